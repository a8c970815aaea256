#include <doctest/doctest.h>
#include <signal.h>

#include <optional>
#include <string>

#include "os/signals.h"

namespace redlock::os {
namespace {

using namespace std::string_literals;

TEST_CASE("signals are parsed by number or case-insensitive name, with optional SIG prefix") {
  for (const char* const text : {"TERM", "SIGTERM", "term", "sigterm", "SigTerm", "15", "015"}) {
    CAPTURE(std::string(text));
    CHECK(parse_signal(text) == SIGTERM);
  }
  CHECK(parse_signal("HUP") == SIGHUP);
  CHECK(parse_signal("INT") == SIGINT);
  CHECK(parse_signal("QUIT") == SIGQUIT);
  CHECK(parse_signal("KILL") == SIGKILL);
  CHECK(parse_signal("USR1") == SIGUSR1);
  CHECK(parse_signal("1") == SIGHUP);
  CHECK(parse_signal(std::to_string(SIGRTMAX)) == SIGRTMAX);
  CHECK(parse_signal("RTMIN") == SIGRTMIN);
  CHECK(parse_signal("SIGRTMIN+3") == SIGRTMIN + 3);
  CHECK(parse_signal("rtmax-2") == SIGRTMAX - 2);
}

TEST_CASE("invalid signals are rejected") {
  for (const char* const text :
       {"",        " ",       "SIG",      "SIGSIGTERM", "TERM ",
        " TERM",   "TERMS",   "TER",      "0",          "-1",
        "-15",     "+15",     "65",       "1000",       "99999999999999999999",
        "15x",     "1.5",     "FOO",      "SIG15",      "0x0f",
        "RTMIN-1", "RTMAX+1", "RTMIN+99", "RTMIN+",     "RTMIN3",
        "RTM"}) {
    CAPTURE(std::string(text));
    CHECK(!parse_signal(text));
  }
  CHECK(!parse_signal("TERM\0"s));
}

TEST_CASE("signal names round-trip") {
  for (int signal = 1; signal <= SIGRTMAX; ++signal) {
    CAPTURE(signal);
    // The C library reserves the signals in between.
    if (signal < 32 || signal >= SIGRTMIN) CHECK(parse_signal(signal_name(signal)) == signal);
  }
  CHECK(signal_name(SIGTERM) == "SIGTERM");
  CHECK(signal_name(SIGSEGV) == "SIGSEGV");
  CHECK(signal_name(SIGRTMIN + 3) == "SIGRTMIN+3");
}

}  // namespace
}  // namespace redlock::os
