#include "render/format.h"

#include "base/assert.h"

namespace redlock::render {

const char* name_of(core::RequestKind kind) {
  switch (kind) {
    case core::RequestKind::acquire:
      return "acquire";
    case core::RequestKind::heal:
      return "heal";
    case core::RequestKind::renew:
      return "renew";
    case core::RequestKind::release:
      return "release";
    case core::RequestKind::queue:
      return "queue";
  }
  RR_UNREACHABLE();
}

const char* name_of(core::ReplyCode reply_code) {
  switch (reply_code) {
    case core::ReplyCode::granted:
      return "granted";
    case core::ReplyCode::held:
      return "held";
    case core::ReplyCode::foreign:
      return "foreign";
    case core::ReplyCode::gone:
      return "gone";
    case core::ReplyCode::below_min_uptime:
      return "young";
    case core::ReplyCode::finished:
      return "finished";
    case core::ReplyCode::invalid_record:
    case core::ReplyCode::failed:
      return "failed";
    case core::ReplyCode::refused:
      return "refused";
    case core::ReplyCode::misconfigured:
      return "misconfigured";
    case core::ReplyCode::is_sentinel:
      return "misplaced";
    case core::ReplyCode::unknown:
      return "unknown";
  }
  RR_UNREACHABLE();
}

std::string strip_trailing_period(std::string text) {
  if (text.ends_with('.')) text.pop_back();
  return text;
}

}  // namespace redlock::render
