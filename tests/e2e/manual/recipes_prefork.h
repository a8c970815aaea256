// A stand-in for a prefork server, for the recipes that use --forward main.
#pragma once

#include <string>

namespace redlock::test {

/// A Sandbox script that appends `line` to /srv/ran once it is ready. On TERM it lets its worker
/// append "finished" to /srv/tasks, then dies of the signal, leaving an idle child behind. A worker
/// that receives TERM itself writes nothing.
inline std::string prefork_script(const std::string& line) {
  return R"(#!/bin/sh
busy=$(mktemp -p /srv)
(while [ -e "$busy" ]; do sleep 0.02; done; echo finished >> /srv/tasks) &
worker=$!
sleep 60 &
trap 'rm "$busy"; wait $worker; trap - TERM; kill $$' TERM
echo ")" +
         line + "\" >> /srv/ran\nwait\n";
}

}  // namespace redlock::test
