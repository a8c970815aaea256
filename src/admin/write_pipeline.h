// A query handler for the scripts that modify a job.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "client/batch_client.h"
#include "config/config.h"
#include "store/scripts.h"

namespace redlock::admin {

class WritePipeline : public client::Pipeline {
 protected:
  explicit WritePipeline(const config::Config& config)
      : Pipeline(Routing::sticky), config_(config) {}

  using OnCode = std::function<void(store::scripts::Code)>;
  /// With `optional`, a script whose key the ACL denies is ignored.
  enum class Access { required, optional };
  /// Sends a script whose reply is {CODE}. Any other reply sets `failure`, and `on_code` is not
  /// called. With --wait-replicas, too few acknowledgements set it as well.
  void update(redis::Command script, OnCode on_code = {}, Access access = Access::required);
  /// Like update(), for one of several jobs and a reply of {CODE, ...}. Any other reply sets
  /// `error`, which must outlive the query, instead of `failure`.
  void update_one(redis::Command script, std::optional<redis::Failure>& error, OnReply on_reply);

  /// Records that the pause of the lock `key` ends after `remaining`, which excuses the scheduled
  /// times until then. An error is ignored, because an ACL may omit the occurrence record.
  void store_pause_end(const LockKey& key, Duration remaining);

  const config::Config& config() const { return config_; }

 private:
  void finish_batch() final;

  const config::Config& config_;
  /// A script of the previous batch has succeeded.
  bool needs_wait_ = false;
};

}  // namespace redlock::admin
