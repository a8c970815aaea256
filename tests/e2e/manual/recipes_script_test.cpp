// Converts scripts that use flock(1) as the recipes say, and compares their behavior before and
// after, under dash, bash and BusyBox.
#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "support/document.h"
#include "support/lock_run.h"
#include "support/requirements.h"
#include "support/sandbox.h"

namespace redlock::test {
namespace {

const std::string kRestartRecipe = "A script that restarts itself under the lock";
const std::string kBusyBoxShell = "/usr/local/busybox/sh";
const std::string kFlockLines = "exec 9> /run/lock/import\nflock -n 9 || exit 1\n";

/// The text of `block` from `first` up to, but not including, `end`.
std::string lines_between(const std::string& block, const std::string& first,
                          const std::string& end) {
  const std::size_t begin = block.find(first);
  const std::size_t stop = block.find(end, begin);
  REQUIRE_MESSAGE(stop != std::string::npos, "no '" << first << "' to '" << end << "': " << block);
  return block.substr(begin, stop - begin);
}

/// A script that locks a descriptor between `preamble` and `work`.
struct FlockScript {
  /// The shell and its options, as in the #! line.
  std::string shell;
  std::string preamble;
  std::string work;

  std::string original() const { return "#!" + shell + "\n" + preamble + kFlockLines + body(); }

  /// Converted as in "Locking a whole script".
  std::string with_first_line() const {
    const std::string block = recipe("Locking a whole script", "#!/usr/bin/env -S");
    return lines_between(block, "#!", "/bin/bash -e") + shell + lines_between(block, "\n", "cd ") +
           preamble + body();
  }

  /// Converted as in kRestartRecipe, but with `above` before the inserted lines.
  std::string with_restart(const std::string& above = "") const {
    const std::string block = recipe(kRestartRecipe, "UNDER_LOCK");
    return "#!" + shell + "\n" + above + lines_between(block, "if ", "cd ") + preamble + body();
  }

 private:
  std::string body() const { return "echo \"${REDLOCK_NAME-no lock}\" > /srv/lock\n" + work; }
};

/// Scripts in the shapes that public ones have. Each prints what a conversion could change.
std::vector<FlockScript> scripts_for(const std::string& shell) {
  const std::string arguments = "printf '[%s]' \"$#\" \"$@\"\n";
  std::vector<FlockScript> scripts{
      {shell, "", arguments + "exit 3\n"},
      {shell, "", "echo \"$0 $- ${BASH_VERSION-not bash}\"\n"},
      {shell + " -e", "", "false\necho continued\n"},
      {shell + " -eu", "", "echo \"$undefined\"\necho continued\n"},
      {shell, "mode=$1\nshift\n", "echo \"$mode\"\n" + arguments},
      {shell, "while [ $# -gt 0 ]; do echo \"option $1\"; shift; done\n", arguments},
      {shell, "cd \"$(dirname \"$0\")/..\"\n", "pwd\n"},
      {shell, "file=$(mktemp)\ntrap 'rm \"$file\"; echo cleaned' EXIT\n", "exit 4\n"},
      {shell, "read -r header\n", "echo \"header $header\"\ncat\n"},
      {shell, "IFS=:\nexec 3>&1 > /dev/null\n", "echo hidden\necho \"$*\" >&3\n"},
      {shell, "[ $# -eq 9 ] || { echo usage; exit 2; }\n", "echo work\n"},
      {shell, "", "env | grep -c _LOCK=\n"},
      {shell, "", "kill -TERM $$\n"},
  };
  if (shell.ends_with("bash")) {
    scripts.push_back(
        {shell, "", "if [[ $1 == --dry-run ]]; then echo dry; else echo deployed; fi\n"});
    scripts.push_back({shell, "set -o pipefail\nlist=(a 'b c')\n",
                       "false | true || printf '[%s]' \"${list[@]}\"\n"});
  }
  return scripts;
}

/// A host with BusyBox in a directory of its own, on which /srv/script can be replaced and run.
class ScriptHostWithShells {
 public:
  ScriptHostWithShells() {
    const char* const install = "mkdir /usr/local/busybox && busybox --install -s $0";
    const Launch links({"sh", "-c", install, "/usr/local/busybox"});
    CHECK_EXIT(Launch(links).under(sandbox.command_prefix()).run(), exit_with(0));
  }

  /// Runs `script` with the words of `call`, followed by arguments that need quoting.
  ProcessResult run(const std::string& script, const std::vector<std::string>& call) const {
    sandbox.write("/srv/script", script, 0755);
    sandbox.write("/srv/lock", "", 0666);
    std::vector<std::string> argv{"env"};
    if (contains(lines_of(script).front(), kBusyBoxShell))
      argv.emplace_back("PATH=/usr/local/busybox:/usr/local/bin:/usr/bin");
    return sandbox.launch(argv)
        .args(call)
        .args({"--dry-run", "last week", "", "*", "two\nlines"})
        .stdin_text("first\nsecond\n")
        .run();
  }

  /// Checks that `converted` behaves like `original`, and holds the lock wherever that reaches it.
  void check_equivalent(const std::string& original, const std::string& converted,
                        const std::vector<std::string>& call) const {
    CAPTURE(converted);
    CAPTURE(call.front());
    const ProcessResult before = run(original, call);
    const bool locked = !sandbox.read("/srv/lock").empty();
    const ProcessResult after = run(converted, call);
    INFO("stderr: ", after.err);
    CHECK(after.termination == before.termination);
    CHECK(after.out == before.out);
    CHECK(sandbox.read("/srv/lock") == (locked ? "import\n" : ""));
  }

  /// Checks that `script` fails with an error that contains `message`, before it does any work.
  void check_refused(const std::string& script, const std::vector<std::string>& call,
                     const std::string& message) const {
    CAPTURE(script);
    const ProcessResult result = run(script, call);
    CHECK(result.termination != exit_with(0));
    CHECK_MESSAGE(contains(result.err, message), result.err);
    CHECK_SAFETY(sandbox.read("/srv/lock") == "");
  }

  Sandbox sandbox{kGroupMember};
};

const std::vector<std::string> kScriptShells{"/bin/dash", "/bin/bash", kBusyBoxShell};

TEST_CASE("both forms for a whole script keep its shell, options, arguments, input and status") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  for (const std::string& shell : kScriptShells) {
    for (const FlockScript& script : scripts_for(shell)) {
      host.check_equivalent(script.original(), script.with_first_line(), {"./script"});
      host.check_equivalent(script.original(), script.with_restart(), {"./script"});
    }
  }
}

TEST_CASE("a script that restarts itself keeps the shell and the options that its caller chose") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  const FlockScript script{"/bin/sh", "",
                           "echo \"$0 $- ${BASH_VERSION-not bash}\" \"$@\"\nfalse | true\ncat\n"};
  for (const std::vector<std::string>& call : std::vector<std::vector<std::string>>{
           {"dash", "script"},
           {"bash", "-eo", "pipefail", "script"},
           {"bash", "--posix", "-u", "/srv/script"},
           {"busybox", "sh", "-e", "script"},
           {"env", "PATH=/srv:/usr/local/bin:/usr/bin", "script"}}) {
    host.check_equivalent(script.original(), script.with_restart(), call);
  }
}

TEST_CASE(
    "a script fails before its work if its #! line is bypassed, or the restart is misplaced") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  for (const std::string& shell : kScriptShells) {
    const FlockScript script{shell, "", ""};
    const std::vector<std::string> sourced{shell, "-c", ". ./script", "caller"};
    const std::vector<std::string> piped{"sh", "-c", shell + " -s < script"};
    for (const auto& call : {{shell, "script"}, sourced, piped})
      host.check_refused(script.with_first_line(), call, "execute this script directly");
    for (const auto& call : {sourced, piped})
      host.check_refused(script.with_restart(), call, "must start on line 2");
    for (const char* above : {"shift\n", "mode=$1\n", "cd /\n", "trap 'echo cleaned' EXIT\n"})
      host.check_refused(script.with_restart(above), {"./script"}, "must start on line 2");
  }
}

TEST_CASE("a converted script is refused if another one sources it, or if it has no #! line") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  const std::string inner = FlockScript{"/bin/sh", "", ""}.with_restart();
  host.sandbox.write("/srv/inner", inner, 0755);
  for (const std::string& shell : kScriptShells) {
    host.check_refused(FlockScript{shell, ". ./inner\n", ""}.with_restart(), {"./script"},
                       "must start on line 2");
  }
  host.sandbox.write("/srv/inner", "# no shell" + inner.substr(inner.find('\n')), 0755);
  host.check_refused("#!/bin/bash\n./inner\n", {"./script"}, "must start on line 2");
  host.check_refused(FlockScript{"/bin/bash", "", ""}.with_first_line(),
                     {"sh", "-c", "echo '. ./script' | bash --norc -i"},
                     "execute this script directly");
}

TEST_CASE("a script that a converted script starts does not skip its own lock") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  // The inner script acts as a later run would: it cannot join the lease, which is held.
  const FlockScript outer{"/bin/dash", "", "unset REDLOCK_TOKEN\n./inner\n"};
  const FlockScript inner{"/bin/dash", "", "echo overlap\n"};
  for (const std::string& outer_text : {outer.with_first_line(), outer.with_restart()}) {
    for (const std::string& inner_text : {inner.with_first_line(), inner.with_restart()}) {
      host.sandbox.write("/srv/inner", inner_text, 0755);
      const ProcessResult result = host.run(outer_text, {"./script"});
      CHECK(result.termination == exit_with(1));
      CHECK_SAFETY(result.out == "");
    }
  }
}

TEST_CASE("the examples for a command and a whole script run the same program before and after") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  host.sandbox.write("/usr/local/bin/import-orders",
                     "#!/bin/sh\necho \"${REDLOCK_NAME-no lock}\" > /srv/lock\n"
                     "pwd; printf '[%s]' \"$@\"; exit 5\n",
                     0755);
  host.sandbox.write("/srv/nightly-import", "import-orders \"$@\"\necho continued\n");
  host.check_equivalent("#!/bin/sh\n" + recipe("Locking one command", "flock "),
                        "#!/bin/sh\n" + recipe("Locking one command", "redlock-run "),
                        {"./script"});
  const std::string restart = recipe("Locking a whole script", "FLOCKER");
  for (const std::string& original : {recipe("Locking a whole script", kFlockLines),
                                      "#!/bin/bash -e\n" + restart + "import-orders \"$@\"\n"}) {
    host.check_equivalent(original, recipe("Locking a whole script", "HAS_LOCK"), {"./script"});
    host.check_equivalent(original, recipe(kRestartRecipe, "UNDER_LOCK"), {"./script"});
  }
}

TEST_CASE("only the function runs under the lock, and its first error ends the script") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(root_and_group_member());
  for (const char* program : {"fetch-orders", "import-orders", "send-summary"}) {
    sandbox.install_stub(std::string("/usr/local/bin/") + program);
  }
  sandbox.write("/srv/sync", recipe("Locking part of a script", "locked step"), 0755);
  const Launch script = sandbox.launch({"./sync", "north america"});
  const std::string expected =
      "import: fetch-orders [--region] [north america]\nimport: import-orders [north america]\n"
      "no lock: send-summary\n";
  CHECK_EXIT(script.run(), exit_with(0));
  CHECK(sandbox.ran() == expected);

  sandbox.write("/usr/local/bin/fetch-orders", "#!/bin/sh\nexit 3\n", 0755);
  CHECK_EXIT(script.run(), exit_with(3));
  CHECK(sandbox.ran() == expected);
}

TEST_CASE("a locked function has the variables, functions, options and input of the subshell") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  const std::string locked =
      lines_between(recipe("Locking part of a script", "locked step"), "locked()", "region=");
  struct Part {
    std::string preamble;
    std::string work;
  };
  for (const Part& part : std::vector<Part>{
           {"DRY_RUN=1\n", "[ -n \"${DRY_RUN-}\" ] || echo deployed\nenv | grep -c DRY_RUN\n"},
           {"list=(a 'b c')\ndeclare -A map=([k]=$'v\\nw')\nreadonly fixed=1\n",
            "printf '[%s]' \"${list[@]}\" \"${map[k]}\" \"$fixed\" \"$0\" \"$@\"\n"},
           {"declare -A count\nIFS=,\n", "count[eu]=1\ncount[us]=2\necho \"${count[eu]} $*\"\n"},
           {"set -E\ntrap 'exit 3' ERR\n", "false\necho continued\n"},
           {"set -e\nexport SHELLOPTS\n", "echo \"$-\" | tr -d c\n"},
           {"set -euo pipefail\n", "false | true\necho continued\n"},
           {"shopt -s extglob nullglob\nkind() { case $1 in +(-)*) echo option ;; esac; }\n",
            "kind \"$1\"\necho no-such-*\n"},
           {"read -r header\ncd /\numask 027\n", "echo \"$header\"\ncat\npwd\numask\n"},
           {"trap 'echo cleaned' EXIT\nvalue=outer\n", "value=inner\nexit 6\n"}}) {
    const std::string start = "#!/bin/bash\n" + part.preamble;
    const std::string work = "echo \"${REDLOCK_NAME-no lock}\" > /srv/lock\n" + part.work;
    const std::string rest = "echo \"status $? ${value-}\"\n";
    const std::string original = start + "(\nflock 9\n" + work + ") 9> /run/lock/import\n" + rest;
    const std::string converted =
        start + locked + "step() {\n" + work + "}\nlocked step \"$@\"\n" + rest;
    host.check_equivalent(original, converted, {"./script"});
    // As in a pipeline, the script itself runs under another lock.
    host.check_equivalent(original, converted, {"redlock-run", "deploy", "./script"});
  }
}

}  // namespace
}  // namespace redlock::test
