#include "inspect/job_json.h"

#include "inspect/job_text.h"
#include "report/format.h"
#include "report/holder_text.h"

namespace redlock::inspect {
namespace {

void add_holder(JsonObject& object, const Job& job, const store::LockStatus& status) {
  std::string who = "null";
  if (const std::optional<store::Holder> holder = holder_of(job, status)) {
    JsonObject members;
    members.text("host", holder->host)
        .number("pid", holder->pid)
        .text("since", report::utc_time(holder->since))
        .flag("over", holder->finished);
    if (!holder->user.empty()) members.text("user", holder->user).text("note", holder->note);
    who = members.done();
  }
  const bool ends = !status.remaining.is_infinite();
  object.json("holder", who)
      .number("ends_in_ms", ends ? std::optional(status.remaining.ms()) : std::nullopt)
      .text("token", status.holder);
}

std::string server_json(const Job& job, const Lock::Server& server) {
  JsonObject one;
  one.text("server", server.name);
  if (!server.status) return one.text("state", "unknown").text("problem", server.error).done();
  if (!server.has_key()) return one.text("state", server.status->pause ? "paused" : "free").done();
  add_holder(one.text("state", "held"), job, *server.status);
  return one.done();
}

JsonObject lock_json_with_servers(const Job& job, const Lock& lock) {
  JsonObject object = lock_json(job, lock);
  if (job.pause && !lock.holder) object.number("waiting", lock.waiting());
  std::vector<std::string> servers;
  servers.reserve(lock.servers.size());
  for (const Lock::Server& server : lock.servers) servers.push_back(server_json(job, server));
  return object.json("servers", json_array(servers));
}

}  // namespace

JsonObject job_json(const std::string& name, const LockKey& key) {
  return JsonObject().text("name", name).text("key", key.get());
}

JsonObject lock_json(const Job& job, const Lock& lock) {
  static constexpr const char* kStates[] = {"free", "held", "split", "unknown"};
  JsonObject object = job_json(lock.name, lock.key);
  object.text("state",
              job.is_only_paused(lock) ? "paused" : kStates[static_cast<std::size_t>(lock.state)]);
  if (lock.holder) {
    add_holder(object, job, *lock.holder);
    object
        .json("fencing_token",
              lock.holder->has_valid_counter ? std::to_string(lock.holder->fence) : "null")
        .number("waiting", lock.holder->waiting);
  }
  return object.number("servers_agreeing", static_cast<std::int64_t>(lock.agreeing));
}

JsonObject status_json(const Job& job) {
  const std::vector<const Lock*> slots = shown_slots(job);
  JsonObject object = JsonObject().text("name", job.name);
  if (!job.has_slots_option()) {
    // Without --slots, readers expect the members of one lock. They describe the first holder.
    Lock summary = slots.empty() || job.lock().is_taken() ? job.lock() : *slots.front();
    summary.name = job.name;
    summary.key = job.key;
    object = lock_json_with_servers(job, summary);
  }
  std::vector<std::string> all;
  all.reserve(slots.size());
  for (const Lock* slot : slots) all.push_back(lock_json_with_servers(job, *slot).done());
  if (!all.empty()) object.json("slots", json_array(all));
  add_pause(object, job);
  if (job.pause_spread.is_partial())
    object.text("partial_pause", partial_pause_text(job.pause_spread));
  return object;
}

JsonObject run_json(const Run& run) {
  using enum store::RunState;
  const auto value_if = [&run](bool matters) {
    return matters ? std::optional<std::int64_t>(run.value.value_or(0)) : std::nullopt;
  };
  JsonObject object;
  object.text("started", report::utc_time(run.started));
  if (run.origin.host.empty()) {
    object.json("host", "null").json("pid", "null");
  } else {
    object.text("host", run.origin.host).number("pid", run.origin.pid);
  }
  if (run.slot > 0) object.number("slot", run.slot);
  if (!run.occurrence.empty()) object.text("occurrence", run.occurrence);
  if (run.forwarded_signal != 0) object.number("forwarded_signal", run.forwarded_signal);
  return object.number("took_ms", run.took ? std::optional(run.took->ms()) : std::nullopt)
      .text("outcome", run.state_name())
      .number("exit_status", value_if(run.state == success || run.state == failure))
      .number("signal", value_if(run.state == killed))
      .flag("lost_lock", run.lost_lock || run.state == lost || run.state == broken);
}

void add_pause(JsonObject& object, const Job& job) {
  if (job.pause) object.json("pause", report::pause_json(job.pause->origin, job.pause->remaining));
}

}  // namespace redlock::inspect
