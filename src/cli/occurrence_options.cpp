// Combines --once-for, --schedule, --attempts and --max-delay with the other options.
#include <fmt/format.h>

#include "cli/settings.h"
#include "schedule/cron.h"
#include "schedule/dialects.h"
#include "schedule/occurrence.h"
#include "schedule/time_zone.h"

namespace redlock::cli {
namespace {

void apply_schedule(config::LockConfig& lock, const std::string& expression, config::GetEnv get_env,
                    std::int64_t now_ms) {
  const Result<schedule::Cron> cron = schedule::parse_cron(expression);
  if (!cron) fail("--schedule: " + cron.error().message);
  const Result<schedule::UtcOffset> zone = schedule::time_zone(get_env("CRON_TZ"), get_env("TZ"));
  if (!zone) fail("--schedule: " + zone.error().message);
  const schedule::Occurrence current =
      schedule::current_occurrence(cron.value(), zone.value(), now_ms / 1000);
  const Duration until_next = Duration::milliseconds(current.next_due * 1000 - now_ms);
  lock.occurrence.id = current.id;
  lock.occurrence.details = {.schedule = cron.value().text(),
                             .zone = schedule::zone_name(get_env("CRON_TZ"), get_env("TZ")),
                             .due = current.due,
                             .next_due = current.next_due};
  lock.occurrence.dialects = schedule::check_dialects(cron.value(), zone.value(), now_ms / 1000);
  lock.occurrence.limits_wait = lock.wait > until_next;
  if (lock.occurrence.limits_wait) lock.wait = until_next;
}

}  // namespace

void resolve_occurrence(Settings& settings, config::GetEnv get_env, std::int64_t now_ms) {
  config::OccurrenceConfig& occurrence = settings.lock.occurrence;
  if (settings.max_delay && !settings.schedule) fail("--max-delay requires --schedule");
  if (!settings.schedule && !occurrence.exists()) {
    if (settings.attempts) fail("--attempts requires --schedule or --once-for");
    return;
  }
  if (settings.schedule && occurrence.exists())
    fail("--schedule and --once-for are mutually exclusive");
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
  occurrence.max_starts = settings.attempts.value_or(settings.schedule ? 1 : 0);
  occurrence.max_delay = settings.max_delay.value_or(Duration::infinite());
  if (settings.schedule) apply_schedule(settings.lock, *settings.schedule, get_env, now_ms);
}

}  // namespace redlock::cli
