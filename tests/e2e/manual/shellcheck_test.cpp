// Runs shellcheck on the shell code in the README and the manual.
#include <doctest/doctest.h>

#include <string>

#include "support/base/text.h"
#include "support/manual/document.h"
#include "support/manual/markdown.h"
#include "support/processes/launch.h"

namespace redlock::test {
namespace {

/// Code without a #! line must be valid in any POSIX shell.
void check_with_shellcheck(const std::string& code) {
  const std::string script = code.starts_with("#!") ? code : "#!/bin/sh\n" + code;
  const ProcessResult result = Launch({"shellcheck", "--norc", "-"}).stdin_text(script).run();
  INFO(result.out);
  CHECK_EXIT(result, exit_with(0));
}

TEST_CASE("shellcheck accepts every shell script in the manual") {
  int checked = 0;
  for (const std::string& page : user_documents()) {
    for (const MarkdownSection& section : markdown_sections(source_text(page))) {
      INFO(page, ": ", section.heading);
      for (const std::string& block : section.shell_blocks) {
        check_with_shellcheck(block);
        ++checked;
      }
    }
  }
  CHECK(checked >= 40);
}

/// The README's blocks are indented, so they name no language.
TEST_CASE("shellcheck accepts every code block of the README that is not a crontab") {
  for (const std::string& block : every_code_block(kReadme, kWholePage)) {
    if (!contains(block, " * * * ")) check_with_shellcheck(block);
  }
}

}  // namespace
}  // namespace redlock::test
