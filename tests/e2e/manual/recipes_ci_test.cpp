// Runs the commands of the GitHub Actions and GitLab recipes on a simulated runner.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstddef>
#include <string>

#include "support/document.h"
#include "support/lock_run.h"
#include "support/requirements.h"
#include "support/sandbox.h"

namespace redlock::test {
namespace {

/// A host without redlock-run or its configuration file. /srv is the checkout, with the tarball.
class CiRunner {
 public:
  explicit CiRunner(const std::string& user) : sandbox(user), secret(sandbox.password()) {
    const char* const pack =
        "name=redlock-run-1.0.0-20260101.000000-linux-x86_64; mkdir vendor temp && "
        "tar -C /usr/local --transform \"s,^,$name/,\" -c bin | gzip -1 > vendor/$name.tar.gz";
    CHECK_EXIT(sandbox.shell(pack).run(), exit_with(0));
    sandbox.remove("/usr/local/bin/redlock-run");
    sandbox.remove("/etc/redlock-run.conf");
    sandbox.write("/srv/deploy.sh",
                  "#!/bin/sh\necho \"begin $1\" >> /srv/ran\n"
                  "until [ -e go ]; do sleep 0.02; done\necho end >> /srv/ran\n",
                  0755);
    sandbox.install_stub("/srv/verify.sh");
  }

  /// Runs the workflow's steps, each in its own shell, up to the deployment, which is returned.
  Launch github_step() const {
    const std::string workflow = recipe("GitHub Actions", "# .github/workflows/deploy.yml");
    const std::string deployment = value_in(line_in(workflow, "./deploy.sh"), "- run: ");
    const auto step = [&](const std::string& command) {
      std::string path = sandbox.read("/srv/path");
      if (!path.empty()) path.back() = ':';
      return script(command, workflow, "${{ secrets.LOCK_PASSWORD }}")
          .env("RUNNER_TEMP", "/srv/temp")
          .env("GITHUB_PATH", "/srv/path")
          .env("PATH", path + "/usr/bin:/bin");
    };
    for (const std::string& command : steps_in(workflow, "- run: ")) {
      if (command == deployment) break;
      CHECK_EXIT(step(command).run(), exit_with(0));
    }
    return step(deployment);
  }

  /// before_script and the script of `job`, which share one shell.
  Launch gitlab_job(const std::string& job) const {
    const std::string file =
        recipe("GitLab CI/CD", "# .gitlab-ci.yml") + recipe("GitLab CI/CD", "./publish.sh");
    std::string commands;
    for (const std::string& key : {std::string("default"), job}) {
      for (const std::string& line : steps_in(entry(file, key), "- ")) commands += line + '\n';
    }
    return script(commands, entry(file, "variables"), "$LOCK_PASSWORD").env("TMPDIR", "/srv/temp");
  }

  Sandbox sandbox;
  /// The stored value of LOCK_PASSWORD.
  std::string secret;

 private:
  /// The top-level entry `key` of a YAML file.
  static std::string entry(const std::string& file, const std::string& key) {
    const std::size_t begin = file.find('\n' + key + ":\n");
    REQUIRE_MESSAGE(begin != std::string::npos, key);
    std::size_t end = file.find('\n', begin + 1);
    while (file[end + 1] == ' ') end = file.find('\n', end + 1);
    return file.substr(begin, end - begin);
  }

  /// Runs from a file, as runners do: `bash -c` would execute the last command without forking.
  Launch script(const std::string& commands, const std::string& yaml,
                const std::string& secret_reference) const {
    sandbox.write("/srv/step.sh", commands + '\n');
    Launch launch = sandbox.launch({"bash", "-e", "step.sh"}).env("CI", "true");
    for (const auto& [name, value] : variables_in(yaml)) {
      launch.env(name, value == secret_reference ? secret : value);
    }
    return launch;
  }
};

TEST_CASE("CI: two concurrent pipelines deploy and verify sequentially, and both succeed") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    CiRunner runner(github ? kGroupMember : "root");
    const Launch job = github ? runner.github_step() : runner.gitlab_job("deploy");
    Run first = job.start();
    first.run_until([&] { return !runner.sandbox.ran().empty(); });
    Run second = job.start();
    second.run_until(
        [&] { return runner.sandbox.server().exists("{lock:deploy-production}:waiters"); });
    runner.sandbox.write("/srv/go", "");
    CHECK_EXIT(first.wait(), exit_with(0));
    CHECK_EXIT(second.wait(), exit_with(0));
    const std::string pipeline = "begin production\nend\ndeploy-production: verify.sh\n";
    CHECK(runner.sandbox.ran() == pipeline + pipeline);
  }
}

TEST_CASE("CI: without the secret, the job fails and does not deploy") {
  SKIP_UNLESS(is_privileged());
  CiRunner runner(kGroupMember);
  runner.secret.clear();
  CHECK_EXIT(runner.github_step().run(), exit_with(77));
  CHECK_EXIT(runner.gitlab_job("deploy").run(), exit_with(77));
  CHECK(runner.sandbox.ran() == "");
}

TEST_CASE("GitHub Actions: cancelling the step stops the deployment and releases the lock") {
  SKIP_UNLESS(is_privileged());
  CiRunner runner(root_and_group_member());
  Run step = runner.github_step().start();
  step.run_until([&] { return !runner.sandbox.ran().empty(); });
  step.signal(SIGINT);
  CHECK_EXIT(step.wait(), killed_by(SIGINT));
  CHECK(!runner.sandbox.server().exists("lock:deploy-production"));
  CHECK(runner.sandbox.ran() == "begin production\n");
}

TEST_CASE("GitLab: a retry repeats the step only after a failure; a new pipeline runs it again") {
  SKIP_UNLESS(is_privileged());
  CiRunner runner(root_and_group_member());
  Sandbox& sandbox = runner.sandbox;
  Launch job = runner.gitlab_job("release");
  const auto run = [&job](const char* pipeline) {
    return job.env("CI_PIPELINE_ID", pipeline).run();
  };
  sandbox.write("/srv/smoke-test.sh", "#!/bin/sh\necho test >> /srv/ran\n", 0755);
  sandbox.write("/srv/publish.sh", "#!/bin/sh\nexit 3\n", 0755);
  CHECK_EXIT(run("41"), exit_with(3));
  sandbox.write("/srv/publish.sh", "#!/bin/sh\necho $CI_PIPELINE_ID >> /srv/ran\n", 0755);
  for (const char* pipeline : {"41", "41", "42", "41"}) CHECK_EXIT(run(pipeline), exit_with(0));
  CHECK(sandbox.ran() == "41\ntest\ntest\n42\ntest\ntest\n");

  // IDs are not ordered, so an older pipeline can still publish.
  CHECK_EXIT(run("40"), exit_with(0));
  CHECK(sandbox.ran().ends_with("\n40\ntest\n"));
}

}  // namespace
}  // namespace redlock::test
