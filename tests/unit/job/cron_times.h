// The times at which Debian's cron starts a job. This uses the C library, and none of the program's
// code. Times are in seconds since the epoch.
#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

namespace redlock::test {

class CronTimes {
 public:
  using Time = std::int64_t;

  /// `expression` has five numeric fields. The offsets and transitions of `zone` must be multiples
  /// of half an hour. No time before `begin` may be passed to last_until().
  CronTimes(const std::string& expression, std::string zone, Time begin) : zone_(std::move(zone)) {
    std::istringstream words(expression);
    for (std::size_t i = 0; i < fields_.size(); ++i) {
      std::string word;
      words >> word;
      fields_.at(i) = parse_field(word, i == kDay || i == kMonth ? 1 : 0);
    }
    for (Time span = kChunk; times_.empty() || times_.front() > begin; span *= 4) {
      times_.clear();
      local_end_ = 0;
      end_ = begin - (begin % kHalfHour) - span;
      while (end_ <= begin) extend();
    }
  }

  Time first_after(Time time) { return *upper_bound(time); }
  Time last_until(Time time) { return *(upper_bound(time) - 1); }

 private:
  static constexpr Time kHalfHour = 1800;
  static constexpr Time kChunk = 500 * kHalfHour;
  enum : std::size_t { kMinute, kHour, kDay, kMonth, kWeekday };

  struct Field {
    std::bitset<60> values;
    bool starts_with_star = false;
  };

  /// Parses a list of `*`, `N` or `N-M`, each with an optional `/STEP`.
  static Field parse_field(const std::string& word, std::size_t lowest) {
    Field field{.values = {}, .starts_with_star = word.starts_with('*')};
    std::istringstream items(word);
    for (std::string item; std::getline(items, item, ',');) {
      const auto number_after = [&item](char mark, std::size_t otherwise) {
        const std::size_t at = item.find(mark);
        return at == std::string::npos ? otherwise : std::stoul(item.substr(at + 1));
      };
      const std::size_t first = item.starts_with('*') ? lowest : std::stoul(item);
      const std::size_t last = item.starts_with('*') ? 59 : number_after('-', first);
      for (std::size_t i = first; i <= last; i += number_after('/', 1)) field.values.set(i);
    }
    return field;
  }

  /// The times that match in the half hour from the local time `local`, as offsets from it.
  std::vector<Time> matches(std::time_t local) const {
    std::tm parts{};
    ::gmtime_r(&local, &parts);
    const auto has = [this](std::size_t field, int value) {
      return fields_[field].values[static_cast<std::size_t>(value)];
    };
    if (!has(kHour, parts.tm_hour) || !has(kMonth, parts.tm_mon + 1)) return {};
    const bool is_day = has(kDay, parts.tm_mday);
    const bool is_weekday = has(kWeekday, parts.tm_wday);
    const bool needs_both = fields_[kDay].starts_with_star || fields_[kWeekday].starts_with_star;
    if (needs_both ? !(is_day && is_weekday) : !(is_day || is_weekday)) return {};
    std::vector<Time> offsets;
    for (int minute = 0; minute < 30; ++minute) {
      if (has(kMinute, parts.tm_min + minute)) offsets.push_back(Time{minute} * 60);
    }
    return offsets;
  }

  /// Adds the times of the half hour from `end_`. A job with a wildcard in its minute or hour
  /// follows the local clock. Any other starts at the transition for the times that this skips, and
  /// does not start again at the times that it repeats.
  void add_half_hour() {
    const std::time_t utc = end_;
    std::tm parts{};
    const Time local = utc + ::localtime_r(&utc, &parts)->tm_gmtoff;
    const bool is_fixed = !fields_[kMinute].starts_with_star && !fields_[kHour].starts_with_star;
    for (; is_fixed && local_end_ != 0 && local_end_ < local; local_end_ += kHalfHour) {
      if (!matches(local_end_).empty()) times_.push_back(utc);
    }
    if (!is_fixed || local >= local_end_) {
      for (const Time offset : matches(local)) times_.push_back(utc + offset);
    }
    local_end_ = std::max(local_end_, local + kHalfHour);
    end_ += kHalfHour;
  }

  void extend() {
    const char* const variable = std::getenv("TZ");
    const auto previous = variable == nullptr ? std::nullopt : std::optional<std::string>(variable);
    ::setenv("TZ", zone_.c_str(), 1);
    ::tzset();
    for (const Time until = end_ + kChunk; end_ < until;) add_half_hour();
    previous ? ::setenv("TZ", previous->c_str(), 1) : ::unsetenv("TZ");
    ::tzset();
  }

  const Time* upper_bound(Time time) {
    while (times_.back() <= time) extend();
    return std::upper_bound(times_.data(), times_.data() + times_.size(), time);
  }

  std::string zone_;
  std::array<Field, 5> fields_;
  /// All times before `end_`, in order.
  std::vector<Time> times_;
  Time end_ = 0;
  /// The latest local time that the clock has reached.
  Time local_end_ = 0;
};

}  // namespace redlock::test
