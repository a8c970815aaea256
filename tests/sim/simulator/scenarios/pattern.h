// Splits scenario statements into words and matches them against patterns.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"

namespace redlock::sim {

using Words = std::vector<std::string>;

/// The values of a pattern's placeholders, in order.
struct Captured {
  std::vector<std::size_t> hosts;
  std::vector<std::size_t> servers;
  std::vector<Duration> times;
  std::vector<std::int64_t> numbers;
  std::string rest;  ///< the text matched by "..."
};

Words split_words(std::string_view statement);
/// "1.5s", "200ms"; nullopt for anything else.
std::optional<Duration> parse_time(const std::string& word);

/// A pattern consists of literal words, alternatives such as crash|crashes, and placeholders:
///   HOST    a, b, ...; HOST's matches a's, b's, ...
///   NODES   server 1; servers 1,2; every server
///   TIME    a duration
///   NUMBER  an integer, optionally followed by a percent sign
///   ...     the rest of the statement, if any
std::optional<Captured> match(std::string_view pattern, const Words& words,
                              std::size_t all_servers);

}  // namespace redlock::sim
