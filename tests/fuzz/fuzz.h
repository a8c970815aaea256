// The targets of the fuzzer. Each asserts properties that hold for any `text`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "redis/reply.h"

namespace redlock::fuzz {

void fuzz_config_file(std::string_view text);
void fuzz_keys(std::string_view text);
void fuzz_merge(std::string_view text);
void fuzz_secrets(std::string_view text);

// parsers.cpp
void fuzz_duration(std::string_view text);
void fuzz_password_redaction(std::string_view text);
void fuzz_posix_tz(std::string_view text);
void fuzz_reply(std::string_view text);
void fuzz_schedule(std::string_view text);
void fuzz_url(std::string_view text);

// stored_formats.cpp
void fuzz_history(std::string_view text);
void fuzz_marks(std::string_view text);
void fuzz_notices(std::string_view text);
void fuzz_record(std::string_view text);
void fuzz_start(std::string_view text);
void fuzz_token(std::string_view text);

/// Separates the parts of an input. No format gives this character a meaning.
inline constexpr std::string_view kSeparator = "|";

inline bool is_printable(std::string_view text) {
  return std::ranges::none_of(text, [](unsigned char c) { return c < 0x20 || c == 0x7F; });
}

/// The reply of lua/read_history.lua for a key with this value and this PTTL.
inline redis::Reply stored_value(std::string_view value, std::int64_t ttl_ms) {
  using Kind = redis::Reply::Kind;
  return {.kind = Kind::array,
          .elements = {{.kind = Kind::text, .text = std::string(value)},
                       {.kind = Kind::integer, .integer = ttl_ms}}};
}

}  // namespace redlock::fuzz
