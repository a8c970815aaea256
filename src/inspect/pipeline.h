// A query handler with one callback per command.
#pragma once

#include <functional>
#include <vector>

#include "redis/routed_query.h"

namespace redlock::inspect {

class Pipeline : public redis::QueryHandler {
 public:
  using QueryHandler::QueryHandler;

  redis::Query::Batch next(const std::vector<redis::Reply>& replies, Duration took) final;

 protected:
  using OnReply = std::function<void(const redis::Reply&)>;

  /// Adds `command` to the next batch. Callbacks run in order, receive error replies too, and may
  /// send further commands. They are not called after a connection error.
  void send(redis::Command command, OnReply on_reply);
  /// Sends a redis::status_command(), key by key if a slot migration or the ACL requires it.
  void read_status(const redis::Command& command, const OnReply& on_reply);
  /// May send the last commands of each batch.
  virtual void finish_batch() {}
  /// Whether the next batch has any commands yet.
  bool has_commands() const { return !batch_.empty(); }
  /// The response time of the last batch.
  Duration elapsed() const { return elapsed_; }

 private:
  redis::Query::Batch batch_;
  std::vector<OnReply> callbacks_;
  Duration elapsed_;
};

}  // namespace redlock::inspect
