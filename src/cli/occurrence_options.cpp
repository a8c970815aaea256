// Combines --once-for, --schedule, --attempts and --max-delay with the other options.
#include <fmt/format.h>
#include <unistd.h>

#include <utility>

#include "base/secrets.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "cli/settings.h"
#include "config/further_starts.h"
#include "schedule/canonical_text.h"
#include "schedule/day_fields.h"
#include "schedule/occurrence.h"
#include "schedule/posix_tz.h"
#include "schedule/syntax.h"
#include "schedule/time_zone.h"
#include "schedule/zone_name.h"

namespace redlock::cli {
namespace {

template <class T>
T value_or_fail(Result<T> result) {
  if (!result) fail("--schedule: " + result.error().message);
  return std::move(result).value();
}

/// Whether `text` is what remains of a cron expression without quotes: its minute field, or the
/// file name that the shell has substituted for a `*`.
bool is_first_cron_field(const std::string& text) {
  return schedule::parse_schedule(text + " * * * *").has_value() ||
         ::access(text.c_str(), F_OK) == 0;
}

/// Rejects `zone`, which is part of a calendar expression, if it is not the name of a zone file.
void reject_posix_zone(const std::string& zone) {
  if (!schedule::is_posix_tz(zone) || schedule::read_zone_file(schedule::zone_path(zone))) return;

  // Without the dates of daylight saving time, it was probably meant as an offset from UTC.
  const bool has_dates = zone.contains(',');
  fail(
      fmt::format("--schedule: the zone '{}' is a POSIX TZ string{}; use the name of an installed "
                  "zone, such as Europe/Berlin, or move the string to CRON_TZ",
                  zone, has_dates ? "" : ", in which a positive offset is behind UTC"));
}

/// Rejects a start that would be skipped only because the scheduler ignores TZ, as Debian's cron
/// does: it comes at a scheduled time in the system's zone, and the previous such time had the same
/// ID. `current` is the occurrence in `zone`, which comes from TZ.
void reject_start_in_system_zone(const schedule::Expression& expression,
                                 const schedule::UtcOffset& zone,
                                 const schedule::Occurrence& current, WallTime now) {
  // A later start need not be a mistake, so it is only skipped.
  constexpr Seconds kMaxStartDelay{60};
  if (now - current.due <= kMaxStartDelay) return;
  const Result<schedule::UtcOffset> system = schedule::time_zone(nullptr, nullptr);
  if (!system) return;

  const WallTime start = schedule::current_occurrence(expression, system.value(), now).due;
  if (now - start > kMaxStartDelay) return;

  const WallTime before = start - schedule::kLookAhead - Seconds(1);
  const WallTime previous = schedule::current_occurrence(expression, system.value(), before).due;
  if (schedule::current_occurrence(expression, zone, previous).id != current.id) return;

  // The line can still run on other hosts, and the correction changes the job's IDs.
  fail(
      "--schedule: this is a scheduled time in the system's zone, but not in that of TZ, so the "
      "run would be skipped; if the scheduler ignores TZ, as Debian's cron does, set "
      "CRON_TZ=/etc/localtime for this job (in a crontab, before redlock-run on the job's line); "
      "correct all hosts between two runs");
}

void apply_schedule(Settings& settings, const std::string& text, config::GetEnv get_env,
                    WallTime now) {
  const Result<schedule::ParsedSchedule> parsed = schedule::parse_schedule(text);
  if (!parsed && is_first_cron_field(text)) {
    fail(
        fmt::format("--schedule: the expression ends after '{}'; put all five fields in quotes, as "
                    "in --schedule '30 2 * * *'",
                    text));
  }
  // The parser's error quotes a part of the text, in which Log could not recognize a secret.
  if (!parsed && mask_secrets(text) != text)
    fail("--schedule: the value is not a cron or calendar expression");
  if (!parsed && ascii_lower(trim_blanks(text)).starts_with("oncalendar"))
    fail("--schedule: omit OnCalendar=, and specify only the expression that follows it");
  const auto [expression, own_zone] = value_or_fail(parsed);

  // Use the time zone in the expression if it has one, and otherwise CRON_TZ.
  const char* const cron_tz = own_zone.empty() ? get_env("CRON_TZ") : own_zone.c_str();
  const schedule::UtcOffset zone =
      value_or_fail(own_zone.empty() ? schedule::time_zone(cron_tz, get_env("TZ"))
                                     : schedule::shared_zone(own_zone));
  reject_posix_zone(own_zone);

  const schedule::Occurrence current = schedule::current_occurrence(expression, zone, now);
  if (current.next_due - now > schedule::kMaxSearch) {
    fail(
        "--schedule: daylight saving time skips every scheduled time in this zone; use another "
        "hour, or UTC");
  }

  config::LockConfig& lock = settings.lock;
  // A polled job is started at unscheduled times on purpose.
  const bool uses_tz = or_empty(cron_tz).empty() && get_env("TZ") != nullptr;
  if (settings.action == config::Action::run && uses_tz && !config::may_be_polled(lock))
    reject_start_in_system_zone(expression, zone, current, now);

  lock.occurrence.id = current.id;
  lock.occurrence.details = {.schedule = schedule::canonical_text(expression),
                             .zone = schedule::zone_name(cron_tz, get_env("TZ")),
                             .due = current.due,
                             .next_due = current.next_due,
                             .has_systemd_dst = expression.dst_rule == schedule::DstRule::systemd};
  lock.occurrence.either_day_time = schedule::find_either_day_time(expression, zone, now);
}

}  // namespace

void resolve_occurrence(Settings& settings, config::GetEnv get_env, WallTime now) {
  config::OccurrenceConfig& occurrence = settings.lock.occurrence;
  if (settings.max_delay && !settings.schedule) fail("--max-delay requires --schedule");
  if (!settings.schedule && !occurrence.exists()) {
    if (settings.attempts) fail("--attempts requires --schedule or --once-for");
    return;
  }

  if (settings.schedule && occurrence.exists()) {
    fail(
        "--schedule and --once-for are mutually exclusive, because the scheduled time is the ID; "
        "to retry it after a failure, use --schedule with --attempts");
  }
  const char* const option = settings.schedule ? "--schedule" : "--once-for";
  if (settings.slots > 1) {
    fail(fmt::format(
        "{} cannot be used with --slots, because two slots could run the same occurrence", option));
  }
  using enum config::Action;
  if (settings.action != run && settings.action != status && settings.action != check &&
      settings.action != forget) {
    fail(fmt::format("{} cannot be used with {}; --status shows a single occurrence", option,
                     settings.action_source));
  }

  occurrence.max_starts = settings.attempts.value_or(1);
  occurrence.max_delay = settings.max_delay.value_or(Duration::infinite());
  occurrence.has_max_delay = settings.max_delay.has_value();
  if (settings.schedule) apply_schedule(settings, *settings.schedule, get_env, now);
  if (!settings.schedule && settings.action == run) reject_constant_id(occurrence.id);
}

}  // namespace redlock::cli
