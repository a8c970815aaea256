// Converts scripts that use flock(1) as the recipes say, and compares their behavior before and
// after, under dash, bash and BusyBox, and with the environment of cron.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

const std::string kBusyBoxShell = "/usr/local/busybox/sh";
const std::string kFlockLines = "exec 9> /run/lock/import\nflock -n 9 || exit 1\n";
const std::string kLogLock = "echo \"${REDLOCK_NAME-no lock}\" > /srv/lock\n";

std::string script_wrapper() {
  return conversion("Locking a whole script", "redlock-run ");
}

/// A script that locks a descriptor between `preamble` and `work`.
struct FlockScript {
  /// The shell and its options, as in the #! line.
  std::string shell;
  std::string preamble;
  std::string work;

  std::string text() const {
    return "#!" + shell + "\n" + preamble + kFlockLines + kLogLock + work;
  }
};

/// Scripts in the shapes that public ones have. Each prints what a conversion could change.
std::vector<FlockScript> scripts_for(const std::string& shell) {
  const std::string arguments = "printf '[%s]' \"$#\" \"$@\"\n";
  std::vector<FlockScript> scripts{
      {shell, "", arguments + "exit 3\n"},
      {shell, "", "echo \"$- ${BASH_VERSION-not bash}\"\n"},
      {shell + " -e", "", "false\necho continued\n"},
      {shell + " -eu", "", "echo \"$undefined\"\necho continued\n"},
      {shell, "mode=$1\nshift\n", "echo \"$mode\"\n" + arguments},
      {shell, "while [ $# -gt 0 ]; do echo \"option $1\"; shift; done\n", arguments},
      {shell, "cd \"$(dirname \"$0\")/..\"\n", "pwd\n"},
      {shell, "file=$(mktemp)\ntrap 'rm \"$file\"; echo cleaned' EXIT\n", "exit 4\n"},
      {shell, "read -r header\n", "echo \"header $header\"\ncat\n"},
      {shell, "IFS=:\nexec 3>&1 > /dev/null\n", "echo hidden\necho \"$*\" >&3\n"},
      {shell, "[ $# -eq 9 ] || { echo usage; exit 2; }\n", "echo work\n"},
      {shell, "step() {\nif cat << END\ntext\nEND\nthen echo backup; echo deploy; fi\n}\n",
       "step\n"},
      // Like a script that restarts itself with sudo, which clears the environment.
      {shell, "[ \"$AGAIN\" ] || exec env -u REDLOCK_TOKEN AGAIN=1 \"$0\" \"$@\"\n", arguments},
      {shell, "", "kill -TERM $$\n"},
  };
  if (shell.ends_with("bash")) {
    scripts.push_back(
        {shell, "", "if [[ $1 == --dry-run ]]; then echo dry; else echo deployed; fi\n"});
    scripts.push_back({shell, "set -o pipefail\nlist=(a 'b c')\n",
                       "false | true || printf '[%s]' \"${list[@]}\"\n"});
    scripts.push_back({shell,
                       "set -e\nshopt -s extglob\nkind() { case $1 in +(-)*) false ;; esac; }\n"
                       "shopt -u extglob\n",
                       "kind \"$1\"\necho continued\n"});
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

  /// Runs `script` with the words of `call`, followed by arguments that need quoting. PATH is that
  /// of cron.
  ProcessResult run(const std::string& script, const std::vector<std::string>& call) const {
    sandbox.write("/srv/script", script, 0755);
    sandbox.write("/srv/lock", "", 0666);
    return sandbox.launch({"env", "PATH=/usr/bin:/bin"})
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
    CHECK(sandbox.read("/srv/lock") == (locked ? "import-lock\n" : ""));
  }

  /// Converts `original` as in "Locking a whole script", and calls check_equivalent().
  void check_wrapped(const std::string& original, const std::vector<std::string>& call,
                     const std::string& wrapper = script_wrapper()) const {
    CAPTURE(original);
    sandbox.write("/srv/script.real", replace_all(original, kFlockLines, ""), 0755);
    check_equivalent(original, wrapper, call);
  }

  Sandbox sandbox{kGroupMember};
};

const std::vector<std::string> kScriptShells{"/bin/dash", "/bin/bash", kBusyBoxShell};

TEST_CASE("a wrapped script keeps its shell, options, arguments, input and status") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  for (const std::string& shell : kScriptShells) {
    for (const FlockScript& script : scripts_for(shell))
      host.check_wrapped(script.text(), {"./script"});
  }
}

TEST_CASE("the wrapper finds its script through links and PATH, with BusyBox and in a nested run") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  CHECK_EXIT(host.sandbox.shell("mkdir 'my tools' && ln -s ../script 'my tools/link'").run(),
             exit_with(0));

  const FlockScript script{"/bin/sh", "", "pwd; printf '[%s]' \"$@\"\n"};
  for (const std::vector<std::string>& call : std::vector<std::vector<std::string>>{
           {"my tools/link"},
           {"env", "--chdir=/", "PATH=/srv:/usr/bin", "script"},
           {"env", "PATH=/usr/local/busybox:/usr/bin", "sh", "script"},
           {"/usr/local/bin/redlock-run", "deploy", "./script"},
           {"/usr/local/bin/redlock-run", "import-lock", "./script"}}) {
    host.check_wrapped(script.text(), call);
  }
}

TEST_CASE("a wrapped script finds the occurrence and the slot of its caller under other names") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/import", script_wrapper(), 0755);
  sandbox.write("/srv/import.real", "#!/bin/sh\nenv | grep -E '^REDLOCK_(OCCURRENCE|SLOT)'\n",
                0755);

  CHECK(sandbox.shell("redlock-run --once-for 4.2 job ./import").run().out ==
        "REDLOCK_OCCURRENCE_OUTER=4.2\n");
  CHECK(sandbox.shell("redlock-run --slots 2 pool ./import")
            .run()
            .out.starts_with("REDLOCK_SLOT_OUTER="));
}

TEST_CASE("a wrapper that repeats the caller's shell passes on its options") {
  SKIP_UNLESS(is_privileged());
  const FlockScript script{"/bin/sh", "",
                           "echo \"${BASH_VERSION-not bash}\"\nfalse\necho continued\n"};
  ScriptHostWithShells().check_wrapped(script.text(), {"bash", "-e", "script"},
                                       replace_all(script_wrapper(), " -- ", " -- bash -e "));
}

TEST_CASE("the wrapper does not start its script while the lock is held, even with REDLOCK_NAME") {
  SKIP_UNLESS(is_privileged());
  ScriptHostWithShells host;
  host.sandbox.install_stub("/srv/script.real");
  host.sandbox.server().set_px("lock:import-lock", "another host", 600'000);

  CHECK_EXIT(host.run(script_wrapper(), {"REDLOCK_NAME=import-lock", "./script"}), exit_with(1));
  CHECK_SAFETY(host.sandbox.ran() == "");
}

TEST_CASE("the three examples run the same programs before and after, and stop at the same error") {
  SKIP_UNLESS(is_privileged());
  const ScriptHostWithShells host;
  const Sandbox& sandbox = host.sandbox;
  const std::string part = "Locking part of a script";
  const std::string print_call = "#!/bin/sh\npwd; printf '[%s]' \"$0\" \"$@\"\n";
  sandbox.write("/srv/fetch-orders", print_call, 0755);
  sandbox.write("/srv/send-summary", print_call + "echo \"${REDLOCK_NAME-no lock}\"\n", 0755);
  sandbox.write("/srv/nightly-import", "#!/bin/sh -e\nimport-orders\necho continued\n", 0755);
  sandbox.write("/srv/import-region", conversion(part, "\nfetch-orders"), 0755);

  const std::vector<std::string> call{"PATH=/srv:/usr/bin:/bin", "./script", "north america"};
  for (const char* end : {"exit 0\n", "exit 5\n"}) {
    sandbox.write("/srv/import-orders", print_call + kLogLock + end, 0755);
    host.check_equivalent("#!/bin/sh\n" + conversion("Locking one command", "flock "),
                          "#!/bin/sh\n" + conversion("Locking one command", "redlock-run "), call);
    host.check_wrapped(conversion("Locking a whole script", kFlockLines), call);
    host.check_equivalent(conversion(part, "flock 9"), conversion(part, "redlock-run "), call);
    CHECK(sandbox.read("/srv/lock") == "import-lock\n");
  }
}

}  // namespace
}  // namespace redlock::test
