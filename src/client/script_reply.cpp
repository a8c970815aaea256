#include "client/script_reply.h"

#include <fmt/format.h>

#include "base/printable.h"
#include "core/requests.h"
#include "redis/errors.h"
#include "store/keys.h"
#include "store/occurrences.h"
#include "store/script_code.h"

namespace redlock::client {

store::ParsedReply parse_script_reply(const redis::Url& url, const store::LeaseParameters& lease,
                                      const store::Request& request, const redis::Reply& reply) {
  // Reconnect if the server demands AUTH: it succeeded earlier, so the credentials have expired.
  if (url.has_password() && redis::requires_authentication(reply.text)) {
    return {store::to_outcome(redis::failed(redis::server_error_text(reply.text))),
            store::FollowUp::reconnect};
  }

  const bool joins = lease.outer_fence && (request.kind == core::RequestKind::acquire ||
                                           request.kind == core::RequestKind::heal);
  if (joins) return store::parse_join_reply(reply, *lease.outer_fence);

  store::ParsedReply parsed = request.reads_starts ? store::parse_once_reply(reply)
                                                   : store::parse_reply(request.kind, reply);
  parsed.outcome.key_denied = redis::is_key_denied(reply.text);

  const std::optional<store::ScriptCode> code = store::code_of(reply);
  if (parsed.outcome.reply_code == core::ReplyCode::misconfigured &&
      code == store::ScriptCode::invalid_counter) {
    parsed.outcome.reason =
        fmt::format("the key '{}' does not contain a valid counter; delete or rename it",
                    printable(store::fence_key(lease.key_of(request.attempt))));
  } else if (parsed.outcome.reply_code == core::ReplyCode::invalid_record &&
             reply.elements.size() == 1) {  // a longer reply has the server's own error text
    const bool in_archive = code == store::ScriptCode::invalid_archive;
    const std::string key = in_archive ? store::archive_key(lease.key, lease.occurrence)
                                       : store::occurrence_key(lease.key);
    parsed.outcome.reason = store::invalid_record_text(key);
  }
  return parsed;
}

}  // namespace redlock::client
