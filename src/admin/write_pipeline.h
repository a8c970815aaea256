// The base class of the query handlers that change a job: it checks the reply to each script, and
// applies --wait-replicas.
#pragma once

#include <functional>
#include <optional>

#include "client/batch_client.h"
#include "config/config.h"
#include "store/script_code.h"

namespace redlock::admin {

class WritePipeline : public client::Pipeline {
 protected:
  explicit WritePipeline(const config::Config& config)
      : Pipeline(Routing::sticky), config_(config) {}

  using OnCode = std::function<void(store::ScriptCode)>;
  /// With `optional`, it is not an error if the ACL denies the script's key.
  enum class Access { required, optional };
  /// Sends a script whose reply is {CODE, ...}. Any other reply is stored in `error`, which must
  /// outlive the query. `on_reply` is not called once `error` is set. With --wait-replicas, too few
  /// acknowledgments set `failure`.
  void update(redis::Command script, std::optional<redis::Failure>& error, OnReply on_reply,
              Access access = Access::required);
  /// Sends a script and passes its CODE to `on_code`. An error makes the whole server fail.
  void update(redis::Command script, OnCode on_code = {}, Access access = Access::required);

  const config::Config& config() const { return config_; }

 private:
  void finish_batch() final;

  const config::Config& config_;
  /// Whether a script has succeeded with --wait-replicas, so that the next batch must send WAIT.
  bool needs_wait_ = false;
};

}  // namespace redlock::admin
