// Models the Lua scripts (src/store/scripts.h): a server executes one request.
#pragma once

#include "model/rules.h"
#include "model/state.h"

namespace redlock::model {

struct Sender {
  std::uint8_t client = 0;
  std::uint8_t run = 0;
  std::uint8_t floor = 0;
  bool private_server = false;  ///< the request goes to the server of Mutant::private_server
};

/// Executes the request in `message` and replaces it with the reply. A request for an occurrence
/// requires a sender with a valid tag_of().
void serve(Server& server, const Sender& sender, Message& message, const Rules& rules);

void delete_key(Server& server);

}  // namespace redlock::model
