// What a caller can observe of one step, in a form that does not vary between executions.
#pragma once

#include <algorithm>
#include <cctype>
#include <cmath>
#include <ctime>
#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "e2e/compatibility/differential/scenario.h"
#include "support/base/text.h"
#include "support/processes/launch.h"

namespace redlock::test::differential {

inline bool any_contains(const Words& lines, const std::string& phrase) {
  return std::ranges::any_of(lines,
                             [&](const std::string& line) { return contains(line, phrase); });
}

struct Observation {
  std::string status;
  bool ran = false;
  End end = End::at_once;
  /// A busy machine has prolonged a brief outage beyond kMinRetryTime.
  bool was_outage_prolonged = false;
  /// The lines of standard output that are not JSON.
  Words output;
  /// By path: the values in JSON output ("stdout/runs/0/host"), in the result file
  /// ("result/outcome") and in the metrics file. The value of an array is its length.
  std::map<std::string, std::string> members;
  /// The lines of standard error. They are compared only with -q, and only by their presence,
  /// because that decides whether cron sends a mail.
  Words errors;

  std::string value(const std::string& path) const {
    const auto member = members.find(path);
    return member == members.end() ? "(missing)" : member->second;
  }
};

/// Replaces ports, run IDs, fencing tokens, the pids of the steps, and slot numbers, which are
/// random. Times and durations are rounded to hours, so a wrong unit or zone is still a difference.
struct Normalizer {
  std::time_t start = std::time(nullptr);
  Words addresses;
  Words pids;

  std::string text(std::string input) const {
    input = without_ports(input);
    input = replace_all(input, "less than 1s", "0ms");
    std::string result;
    for (std::size_t at = 0; at < input.size();) {
      std::size_t end = at;
      while (std::isalnum(static_cast<unsigned char>(input[end])) != 0) ++end;
      if (end > at) {
        result += word(input, at, end);
        at = end;
      } else {
        // The width of a column depends on its values.
        if (input[at] != ' ' || !result.ends_with("  ")) result += input[at];
        ++at;
      }
    }
    return result;
  }

  void add_json(const std::string& path, const nlohmann::json& value, Observation& to) const {
    if (value.is_structured()) {
      to.members[path] = value.is_array() ? "[" + std::to_string(value.size()) + "]" : "{}";
      for (const auto& member : value.items())
        add_json(path + "/" + member.key(), member.value(), to);
    } else if (value.is_number() && path.ends_with("_ms")) {
      to.members[path] = hours(value.get<double>() / 1000);
    } else if (value.is_number() && path.ends_with("/slot")) {
      to.members[path] = "<slot>";
    } else {
      to.members[path] = text(value.dump());
    }
  }

  void add_metric(const std::string& line, Observation& to) const {
    if (line.starts_with('#')) return;
    const std::string series = line.substr(0, line.rfind(' '));
    const double value = std::stod(line.substr(series.size()));
    std::string& member = to.members["metrics/" + without_ports(series)];
    if (contains(series, "_timestamp_seconds") && value > 0) {
      member = time(value);
    } else {
      member = contains(series, "_seconds") ? hours(value) : text(line.substr(series.size() + 1));
    }
  }

 private:
  std::string without_ports(std::string input) const {
    for (std::size_t i = 0; i < addresses.size(); ++i)
      input = replace_all(input, addresses[i], "<server " + std::to_string(i) + ">");
    return input;
  }
  static std::string hours(double seconds) {
    return "<" + std::to_string(std::lround(seconds / 3600)) + "h>";
  }
  std::string time(double seconds) const {
    return "now+" + hours(seconds - static_cast<double>(start));
  }

  /// The replacement for the word from `at` to `end`. Advances `end` for a time or a fraction.
  std::string word(const std::string& input, std::size_t at, std::size_t& end) const {
    const std::string plain = input.substr(at, end - at);
    const auto consists_of = [&plain](const char* characters) {
      return plain.find_first_not_of(characters) == std::string::npos;
    };
    if (plain.size() == 32 && consists_of("0123456789abcdef")) return "<run>";
    if (std::isdigit(static_cast<unsigned char>(plain[0])) == 0) return plain;
    for (const char* format : {"%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%SZ"}) {
      std::tm fields{};
      if (const char* rest = ::strptime(&input[at], format, &fields)) {
        end = static_cast<std::size_t>(rest - input.data());
        return time(static_cast<double>(::timegm(&fields)));
      }
    }
    if (consists_of("0123456789")) {
      if (at > 0 && input[at - 1] == '#') return "<slot>";
      if (plain.size() == 13) return "<fence>";
      if (plain.size() == 10) return time(std::stod(plain));
      if (std::ranges::contains(pids, plain)) return "<pid>";
      if (input[end] != '.' || input.size() < end + 3 || input[end + 2] != 's') return plain;
      end += 3;
      return hours(0);
    }
    if (!consists_of("0123456789dhms")) return plain;
    if (plain.ends_with("ms")) return hours(0);
    const std::map<char, double> units{{'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};
    double seconds = 0;
    double number = 0;
    for (const char c : plain) {
      if (units.contains(c)) seconds += number * units.at(c);
      number = units.contains(c) ? 0 : number * 10 + (c - '0');
    }
    return hours(seconds);
  }
};

}  // namespace redlock::test::differential
