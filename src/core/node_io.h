// The requests of the lease to a server, and the server's answers, as plain data. This is all that
// the lease knows of Redis.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "core/verdict.h"

namespace redlock::core {

/// Counts the requests of one run; an answer names the request it belongs to.
using RequestId = Strong<struct RequestIdTag, std::uint64_t>;
/// Counts the attempts of one run from 1. Together with the run-id it makes the token, so that a
/// late release of one attempt cannot touch the key of a later one.
using Attempt = Strong<struct AttemptTag, std::uint32_t>;

/// A lock may have several slots, each a key of its own that one run at a time can hold. The number
/// of an attempt determines its slot, so that no late request can reach the wrong one.
constexpr std::uint32_t slot_of(Attempt attempt, std::uint32_t slots) {
  return (attempt.get() + slots - 1) % slots;
}
/// The first attempt after `last` that is for `slot`.
constexpr Attempt next_attempt(Attempt last, std::uint32_t slot, std::uint32_t slots) {
  const std::uint32_t next = last.get() + 1;
  return Attempt(next + (slot + slots - slot_of(Attempt(next), slots)) % slots);
}

enum class RequestKind {
  acquire,  ///< set the key if it is free, or carries an earlier attempt of this very run
  heal,     ///< the same while the lease is held; done even by a server too young to vote
  renew,    ///< give the key a full ttl again and raise the fencing counter, if it is ours
  release,  ///< delete the key if it is ours
  queue,    ///< stand in the waiting line, and be told when it is our turn
};

/// One question to one server.
struct Request {
  RequestId id = {};
  RequestKind kind = RequestKind::acquire;
  Attempt attempt = {};
  /// heal, renew: the counter on the server is raised to at least this.
  FencingToken fence = {};
  /// queue: the place that we had before; 0: the end of the line.
  std::uint64_t place = 0;
  /// release: leave the line as well, and if the lock is free then, call the next.
  bool hand_over = false;
  /// release: how long the key stays taken afterwards; zero: the lock is free at once; infinite:
  /// the key is left as it is, and only `end` is noted.
  /// acquire, heal, renew: the key expires after this time if it is longer than the ttl.
  Duration keep = {};
  /// release: how the run ended; nullopt: COMMAND never ran, and no trace of the attempt is to
  /// stay.
  std::optional<RunEnd> end = {};
};

/// What the server said. `failed` and `unknown` leave open what it has stored: a request that was
/// sent may have been executed, and a proxy's error says little about the server behind it.
enum class Answer {
  granted,        ///< acquire, heal: the key is ours; renew: it has a full ttl; release: deleted
  held,           ///< acquire, heal, queue: somebody else has it
  foreign,        ///< renew, release: it carries another token; said by a master
  gone,           ///< renew, release, queue: there is no such key; said by a master
  young,          ///< acquire: started too recently to vote; nothing was stored
  failed,         ///< the server answered that it cannot do this now; worth another try
  refused,        ///< credentials or rights are missing; another try gives the same
  misconfigured,  ///< not a server that can hold a lock (no such database, not Redis)
  misplaced,      ///< a Sentinel, which certainly does not belong in the list of servers
  unknown,        ///< no answer: connection refused or broken, name not resolved, given up
};

/// Where we stand in a server's waiting line.
struct Standing {
  /// The line goes by this number, the smallest first.
  std::uint64_t place = 0;
  /// How many stand before us.
  std::uint64_t ahead = 0;
  /// The server can call us. It may give us a place in line and yet forbid us to listen.
  bool listening = false;
};

/// One server's answer to one request.
struct Outcome {
  Answer answer = Answer::unknown;
  /// acquire, heal, granted: the server's fencing counter after it. renew, granted:
  /// `raised` says whether the counter has reached the number asked for.
  FencingToken fence;
  bool raised = false;
  /// held: time until the key expires; infinite when it has no ttl.
  Duration remaining;
  /// held, foreign: the holder's token text. Empty when the key is not a plain string.
  std::string holder;
  /// held: identifies the holder; the same for its keys of all attempts.
  std::string holder_id;
  /// acquire, heal, held: for a lock with several slots, the holder_id of each, empty for a free
  /// one. `remaining` and `holder` are then those of the slot that expires first.
  std::vector<std::string> slots;
  /// held: a holder that calls the next one when it is done.
  bool calls_next = false;
  /// held: the holder is a redlock-run whose COMMAND may be running.
  bool runs = false;
  /// held: the holder's COMMAND has ended, and the lock is kept on purpose.
  bool finished = false;
  /// failed, unknown: the cause usually passes by itself, as a timeout, LOADING or a failover do.
  bool transient = false;
  /// queue: set when the answer is held or gone.
  Standing standing;
  /// acquire, granted or held: identifies the server; empty when it did not say.
  std::string server;
  /// acquire: we have no right to ask the server how long it has been up.
  bool uptime_hidden = false;
  /// young, failed, refused, misconfigured, unknown, and where a server cannot call us: its or the
  /// system's words, without any secret.
  std::string reason;
};

}  // namespace redlock::core
