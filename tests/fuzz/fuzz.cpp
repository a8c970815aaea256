// The entry point for libFuzzer; see scripts/dev/fuzz. The first byte of an input selects the
// target. The directory `seeds` has valid inputs, from which the fuzzer starts.
#include "fuzz/fuzz.h"

#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <utility>

/// RR_ASSERT ends with _exit(), but libFuzzer saves the failing input only after a signal.
extern "C" void _exit(int /*status*/) {
  std::abort();
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace redlock::fuzz;
  constexpr std::pair<char, void (*)(std::string_view)> kTargets[] = {
      {'C', fuzz_config_file}, {'D', fuzz_duration}, {'H', fuzz_history},
      {'J', fuzz_merge},       {'K', fuzz_keys},     {'M', fuzz_marks},
      {'N', fuzz_notices},     {'O', fuzz_record},   {'P', fuzz_password_redaction},
      {'R', fuzz_reply},       {'S', fuzz_schedule}, {'T', fuzz_token},
      {'U', fuzz_url},         {'W', fuzz_secrets},  {'X', fuzz_start},
      {'Z', fuzz_posix_tz}};
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (const auto& [letter, target] : kTargets) {
    if (input.starts_with(letter)) target(input.substr(1));
  }
  return 0;
}
