// Writes a file that others read at any time, without ever waiting for a disk that hangs.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"

namespace redlock::report {

/// What is to be in the file, by what was there before; that is empty if there was none.
using MakeText = std::function<std::string(const std::string& before)>;

/// Whether others of us write to the same file: then each goes on from what the one before has
/// written.
enum class Sharing { alone, shared };

/// Replaces `path` as a whole: readers see the old text or the new one. What is no regular file,
/// such as a pipe, is written to. Done by a child that has `limit` for it, and some more where it
/// stands in line behind others of us; returns what went wrong.
std::optional<Error> write_report(const std::string& path, Sharing sharing,
                                  const MakeText& make_text, Duration limit);

}  // namespace redlock::report
