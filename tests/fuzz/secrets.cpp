// Fuzzes the recognition of secrets, through which every message passes.
#include <string>
#include <string_view>

#include "base/secrets.h"
#include "fuzz/fuzz.h"

namespace redlock::fuzz {

void fuzz_secrets(std::string_view text) {
  // The passwords are overwritten in place, so they must lie within the text, in order.
  const char* previous_end = text.data();
  for (const std::string_view password : find_url_passwords(text)) {
    RR_ASSERT(password.data() >= previous_end);
    previous_end = password.data() + password.size();
  }
  RR_ASSERT(previous_end <= text.data() + text.size());

  const bool may_have_user_info = text.find('@', text.find("://")) != std::string_view::npos;
  RR_ASSERT(has_secret(text) || may_have_user_info || mask_secrets(text) == text);

  // No surrounding text may reveal a password.
  const std::string secret = "HUNTER2";
  if (text.contains(secret)) return;
  const std::size_t middle = text.size() / 2;
  for (const std::string& url :
       {"redis://u:" + secret + "@h", "redis://:a/" + secret + "@h", "redis://" + secret + "@h"}) {
    std::string message(text);
    message.insert(middle, " " + url + " ");
    RR_ASSERT(mask_secrets(message).find(secret) == std::string::npos);
  }
}

}  // namespace redlock::fuzz
