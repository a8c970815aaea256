#include "incident/incident.h"

#include <chrono>

#include "base/wall_time.h"

namespace redlock::incident {
namespace {

/// How long a repeated start is remembered after its occurrence. This covers a monthly pattern.
constexpr Seconds kRepeatMemory = std::chrono::days(35);

}  // namespace

bool is_recurring(const config::OccurrenceConfig& occurrence,
                  const store::RepeatedStart& previous) {
  return previous.occurrence != occurrence.id &&
         previous.next_due >= occurrence.details.due - kRepeatMemory;
}

std::string skip_reason(const Incidents& incidents) {
  std::string reason;
  for (const Incident& incident : incidents.all) {
    const store::Notice::Kind kind = incident.notice.kind;
    if (kind != store::Notice::Kind::other) reason = store::name_of(kind);
  }
  return reason;
}

}  // namespace redlock::incident
