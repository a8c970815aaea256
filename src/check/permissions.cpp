#include "check/permissions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/text.h"
#include "check/server_changes.h"
#include "redis/errors.h"
#include "store/keys.h"

namespace redlock::check {
namespace {

constexpr const char* kRequiredCommands[] = {"eval",    "get", "set", "pttl",
                                             "pexpire", "del", "wait"};

/// Optional permissions, and the effect of missing them.
struct OptionalPermission {
  const char* commands;
  const char* effect;
};
constexpr const char* kEffectWithoutScan = "the monitor, other listings and patterns fail";
constexpr OptionalPermission kOptionalPermissions[] = {
    {"scan", kEffectWithoutScan},
    {"zadd zrange zrank zrem publish subscribe unsubscribe",
     "waiters poll instead of being notified"},
    {"role",
     "a lagging replica cannot be distinguished from a master that lost the key, and the replicas "
     "are not checked"},
    {"info", "--min-uptime and the detection of duplicate servers do not work"},
    {"time", "a run with --schedule cannot check its clock"},
    {"cluster|slots",
     "the monitor and other listings fail, there is no fallback if the nodes in the URL fail, and "
     "the other masters are not checked"},
    {"cluster|nodes", "the monitor and other listings fail"},
    {"asking readwrite", "runs and listings cannot follow a slot migration"},
};

/// The ACL pattern for the lock keys whose names match `names`.
LockKey lock_pattern(const std::string& prefix, std::string_view names) {
  return LockKey(store::acl_pattern(prefix).append(names));
}

/// The start of the auxiliary keys and channels of `locks`: `{LOCKS}`, or `LOCKS` with a hash tag.
std::string auxiliary_stem(const LockKey& locks) {
  const std::string key = store::fence_key(locks);
  return key.substr(0, key.rfind(':'));
}

std::string channel_rule(const LockKey& locks) {
  return (auxiliary_stem(locks) == locks.get() ? "&" : "&{") + locks.get();
}

/// Redis rejects a pattern after `~*`.
std::string key_rules(const LockKey& locks) {
  const bool is_enough = locks.get() == "*" || auxiliary_stem(locks) == locks.get();
  return "~" + locks.get() + (is_enough ? "" : " ~{" + locks.get());
}

class PermissionChecks {
 public:
  PermissionChecks(const ServerFacts& facts, const config::Config& config)
      : facts_(facts),
        config_(config),
        user_(facts.url.user),
        is_restricted_(redis::is_key_denied(facts.error_of(Access::other_lock)) &&
                       !redis::is_unspecified_denial(facts.error_of(Access::other_lock))),
        locks_(lock_pattern(config.lock.prefix, is_restricted_ ? kOwnNames : "*")) {}

  std::vector<Finding> all() {
    if (is_restricted_ && redis::is_key_denied(facts_.error_of("eval"))) {
      report_denied_scratch_lock();
      return std::move(findings_);
    }

    const bool has_required = facts_.tried && check_required();
    const bool has_optional = check_optional();
    check_replica_scans();
    if (has_required && has_optional && facts_.replicas_without_scan.empty()) report_sufficient();
    if (!facts_.failures.contains("eval")) check_keys();
    return std::move(findings_);
  }

 private:
  void add(Severity severity, std::string category, std::string text) {
    findings_.push_back({severity, std::move(category), std::move(text)});
  }

  /// No server tells a user which locks its ACL allows, so runs may or may not work.
  void report_denied_scratch_lock() {
    // Redis rejects a channel pattern for a user who has `&*`, so add it only if it is missing.
    std::string own_rules = key_rules(locks_);
    if (redis::denies_access_to(facts_.error_of("subscribe"), " channel"))
      own_rules += " " + channel_rule(locks_);

    const LockKey all_locks = lock_pattern(config_.lock.prefix, "*");
    add(Severity::bad, kIncomplete,
        fmt::format("the ACL denies the temporary locks of --check ({}). If it allows only certain "
                    "locks on purpose, run this in redis-cli on every node:{}If it should allow "
                    "all locks with this prefix, run this instead:{}{}",
                    redis::server_error_text(facts_.error_of("eval")),
                    acl_command(user_, own_rules), acl_command(user_, key_rules(all_locks)),
                    kKeepUser));
  }

  /// Adds the ACL SETUSER rules that fix this error of `command`. They omit permissions that the
  /// user is known to have, because Redis rejects a pattern that a wider one covers.
  void add_rules(std::string& rules, const std::string& command, const std::string& error) const {
    const auto add_rule = [&rules](const std::string& rule) {
      if (!rules.contains(" " + rule)) rules += " " + rule;
    };

    if (redis::is_unspecified_denial(error)) {
      // Dragonfly does not say what was denied, so guess keys or channels from the command.
      if (command == "get" || command == "zadd") add_rule(key_rules(locks_));
      if (command == "publish") add_rule(channel_rule(locks_));
    } else if (redis::denies_access_to(error, " channel")) {
      return add_rule(channel_rule(locks_));
    } else if (redis::denies_access_to(error, " key")) {
      return add_rule(key_rules(locks_));
    }

    // If EVAL is denied, suggest all required commands, because none of them could be tested.
    add_rule(command == "eval" ? "+eval +get +set +pttl +pexpire +del" : "+" + command);
  }

  /// Names the required commands that a script cannot call. Returns whether there are none.
  bool check_disabled() {
    std::vector<std::string> disabled;
    for (const char* const command : kRequiredCommands) {
      if (redis::is_unknown_in_script(facts_.error_of(command)))
        disabled.push_back(command_name(command));
    }

    if (disabled.empty()) return true;
    add(Severity::bad, "locks",
        fmt::format("the server does not support {}; correct its rename-command settings",
                    fmt::join(disabled, ", ")));
    return false;
  }

  /// Returns whether all commands that locking requires have succeeded.
  bool check_required() {
    const bool has_all = check_disabled();

    std::string missing;
    std::string denial;
    for (const char* const command : kRequiredCommands) {
      const std::string error = facts_.error_of(command);
      if (error.empty() || redis::is_unknown_in_script(error)) continue;

      const std::string reason = redis::classify_error(error).reason;
      if (redis::is_script_rejected(error)) {
        add(Severity::warning, "scripts",
            "--slots does not work on this server, and waiters poll: " + reason);
        return false;
      }
      if (!redis::is_denied_by_acl(error)) {
        add(Severity::bad, "locks", "cannot be acquired now: " + reason);
        return false;
      }

      if (denial.empty()) denial = reason;
      add_rules(missing, command, error);
    }

    if (missing.empty()) return has_all;
    add(Severity::bad, "rights",
        fmt::format("missing permissions ({}); {}", denial, acl_remedy(user_, missing.substr(1))));
    return false;
  }

  /// Warns of the optional commands that are denied or unsupported. Returns whether all succeeded.
  bool check_optional() {
    bool succeeded = true;
    std::string effects;
    std::string all_missing;
    for (const OptionalPermission& permission : kOptionalPermissions) {
      std::string missing;
      std::vector<std::string> unsupported;
      for (const std::string_view name : split_words(permission.commands, " ")) {
        const std::string command(name);
        const std::string error = facts_.error_of(command);
        if (error.empty()) continue;

        succeeded = false;
        if (redis::is_denied_by_acl(error)) {
          add_rules(missing, command, error);
        } else if (!is_request_failure(error)) {
          unsupported.push_back(command_name(command));
        }
      }

      if (!unsupported.empty()) {
        add(Severity::warning, "rights",
            fmt::format("the server does not support {}: {}", fmt::join(unsupported, ", "),
                        permission.effect));
      } else if (!missing.empty()) {
        effects += fmt::format("without{}: {}\n", missing, permission.effect);
        all_missing += missing;
      }
    }

    if (!effects.empty()) {
      add(Severity::warning, "rights",
          effects + "To grant these permissions, " + acl_remedy(user_, all_missing.substr(1)));
    }
    return succeeded;
  }

  void check_replica_scans() {
    for (const std::string& replica : facts_.replicas_without_scan) {
      add(Severity::warning, "rights",
          fmt::format("replica {} denies SCAN: after a failover to it, {}; to allow it, {}",
                      replica, kEffectWithoutScan, acl_remedy(user_, "+scan", "that replica")));
    }
  }

  void report_sufficient() {
    const std::vector<std::string> key_errors = facts_.key_errors();
    const auto is_denied = [this](Access access) {
      return redis::is_key_denied(facts_.error_of(access));
    };
    const Access needed[] = {Access::history, Access::pause, Access::record, Access::archive};
    if (std::ranges::any_of(needed, is_denied) ||
        is_request_failure(facts_.error_of(Access::other_lock)) ||
        std::ranges::any_of(key_errors, is_request_failure))
      return;

    const bool complete = facts_.unusable_replicas.empty() && facts_.unchecked_replicas.empty() &&
                          std::ranges::none_of(key_errors, redis::is_key_denied);
    std::string text = complete ? "complete" : "sufficient on this node";
    if (is_restricted_) {
      text =
          "sufficient for the temporary locks; use a run to test each lock that the ACL allows; "
          "for any other lock, a run or a listing gets NOPERM";
    } else if (complete && facts_.has_replicas()) {
      text += " on this node; on replicas, only the basic permissions are checked";
    }
    add(Severity::good, "rights", text);
  }

  /// If the server denies `access`, adds `finding` with the reason and returns true. If the ACL is
  /// the cause, the finding advises `rules`.
  bool report_denial(Access access, const std::string& rules, Finding finding) {
    const std::string error = facts_.error_of(access);
    if (error.empty()) return false;

    finding.text += (finding.text.empty() ? "" : ": ") + redis::classify_error(error).reason;
    if (redis::is_denied_by_acl(error))
      finding.text += "; to allow it, " + acl_remedy(user_, rules);
    findings_.push_back(std::move(finding));
    return true;
  }

  void check_keys() {
    if (std::ranges::any_of(facts_.key_errors(), is_request_failure)) return;
    if (report_denial(Access::lock, key_rules(locks_), {Severity::bad, "keys", ""})) return;

    report_denial(Access::history, "~" + auxiliary_stem(locks_) + ":history*", history_finding());
    check_occurrence_keys();
    report_denial(Access::pause, "~" + store::pause_key(locks_),
                  {Severity::bad, "pause", "runs, --pause and --resume fail"});
  }

  /// A run omits the history if a proxy cannot route its key, but not if the ACL denies it.
  Finding history_finding() const {
    if (redis::is_key_denied(facts_.error_of(Access::history)))
      return {Severity::bad, "history", "runs fail, because they cannot be recorded"};
    return {Severity::warning, "history", "runs are not recorded, so they cannot be monitored"};
  }

  void check_occurrence_keys() {
    const Severity severity = config_.lock.occurrence.exists() ? Severity::bad : Severity::warning;
    const Finding record{severity, "occurrences",
                         "--schedule, --once-for and --remind cannot access their record"};
    const Finding remind{Severity::warning, "occurrences", "--remind cannot store its state"};
    if (!report_denial(Access::record, "~" + store::occurrence_key(locks_), record))
      report_denial(Access::remind, key_rules(locks_), remind);

    report_denial(
        Access::archive, "~" + auxiliary_stem(locks_) + ":archive/*",
        {severity, "occurrences", "--schedule and --once-for cannot access their archives"});
  }

  const ServerFacts& facts_;
  const config::Config& config_;
  const std::string& user_;
  /// The ACL allows only some of the locks with this prefix, if any.
  const bool is_restricted_;
  /// The locks for which the advice allows keys. It must not lift a restriction.
  const LockKey locks_;
  std::vector<Finding> findings_;
};

}  // namespace

bool is_required(std::string_view command) {
  return std::ranges::contains(kRequiredCommands, command);
}

std::vector<Finding> check_permissions(const ServerFacts& facts, const config::Config& config) {
  return PermissionChecks(facts, config).all();
}

}  // namespace redlock::check
