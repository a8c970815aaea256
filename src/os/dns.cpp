#include "os/dns.h"

#include <netdb.h>
#include <nss.h>
#include <sys/wait.h>

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <optional>
#include <string_view>

#include "base/files.h"
#include "base/static_build.h"
#include "base/text.h"
#include "os/child_process.h"

namespace redlock::os {
namespace {

using Addresses = std::vector<Address>;

/// At most this many addresses are used, because trying more would exceed the connect timeout.
constexpr std::size_t kMaxAddresses = 8;
constexpr std::size_t kMaxTextSize = 65'536;

constexpr const char* kDefaultServices = "files dns";

/// Appends the results to `addresses`, up to kMaxAddresses in total. Returns 0 or an EAI_* code.
int call_getaddrinfo(const std::string& host, std::uint16_t port, int flags, Addresses& addresses) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;

  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
  if (error != 0) return error;

  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    if (addresses.size() == kMaxAddresses || one->ai_addrlen > sizeof(sockaddr_storage)) continue;
    Address& address = addresses.emplace_back();
    std::memcpy(&address.storage, one->ai_addr, one->ai_addrlen);
    address.length = one->ai_addrlen;
  }
  ::freeaddrinfo(found);
  return 0;
}

Result<Addresses> resolve_with_libc(const std::string& host, std::uint16_t port) {
  Addresses addresses;
  const int error = call_getaddrinfo(host, port, AI_ADDRCONFIG, addresses);
  const int system = errno;
  // Retry without AI_ADDRCONFIG, which hides ::1 on a host that has no other IPv6 address.
  if (error != 0) call_getaddrinfo(host, port, 0, addresses);
  if (!addresses.empty()) return addresses;

  if (error == 0) return Error{"no address found"};
  if (error == EAI_AGAIN) {
    return Error{
        .message =
            "the DNS lookup failed or timed out (check the name servers in /etc/resolv.conf)",
        .transient = true};
  }
  return Error{error == EAI_SYSTEM ? std::strerror(system) : ::gai_strerror(error)};
}

/// Resolves `host` by running `getent ahosts`. Returns nullopt if getent cannot be run.
std::optional<Result<Addresses>> resolve_with_getent(const std::string& host, std::uint16_t port) {
  const char* const command[] = {"getent", "ahosts", "--", host.c_str(), nullptr};
  const std::optional<Output> output = capture_output(command, Until::end, kMaxTextSize);
  constexpr int kCommandNotFound = 127;
  if (!output || WEXITSTATUS(output->status.value_or(0)) == kCommandNotFound) return std::nullopt;

  Addresses all;
  for (std::string_view text = output->text; !text.empty();) {
    // getent prints a line `ADDRESS KIND NAME` for each address and kind of socket.
    std::string_view line = take_field(text, "\n");
    const std::string address(take_field(line, " "));
    if (!line.contains("STREAM")) continue;
    call_getaddrinfo(address, port, AI_NUMERICHOST, all);
  }

  if (all.empty()) return Error{::gai_strerror(EAI_NONAME)};
  return all;
}

BuiltIn configured_services() {
  const Result<std::string> file = read_small_file("/etc/nsswitch.conf", kMaxTextSize);
  return built_in_services(file.value_or(""));
}

}  // namespace

BuiltIn built_in_services(std::string_view file) {
  BuiltIn found{.services = kDefaultServices, .all = true};
  while (!file.empty()) {
    std::string_view line = take_field(file, "\n");
    line = trim_blanks(line.substr(0, line.find('#')));
    if (take_field(line, ": \t") != "hosts") continue;

    line.remove_prefix(std::min(line.find_first_not_of(": \t"), line.size()));
    // Discard any earlier `hosts:` line, because glibc uses the last one.
    found = {.services = "", .all = true};
    bool in_action = false;
    for (const std::string_view word : split_words(line)) {
      in_action = in_action || word.starts_with('[');
      if (!in_action && word != "files" && word != "dns") {
        found.all = false;
        break;
      }
      if (word.ends_with(']')) in_action = false;

      if (!found.services.empty()) found.services += ' ';
      found.services += word;
    }
  }
  return found;
}

Result<Addresses> find_addresses(const std::string& host, std::uint16_t port) {
  if (!is_static_build()) return resolve_with_libc(host, port);

  const BuiltIn known = configured_services();
  std::optional<Error> dns_failure;
  if (!known.services.empty()) {
    ::__nss_configure_lookup("hosts", known.services.c_str());
    Result<Addresses> found = resolve_with_libc(host, port);
    if (found || known.all) return found;
    if (found.error().transient) dns_failure = found.error();
  }

  // Ask getent(1) for the other services, which are shared libraries that a static build cannot
  // load. It reports no cause of a failure, so prefer the error from DNS.
  if (auto found = resolve_with_getent(host, port)) {
    if (!found->has_value() && dns_failure) return *dns_failure;
    return *found;
  }

  ::__nss_configure_lookup("hosts", kDefaultServices);
  return resolve_with_libc(host, port);
}

Addresses find_in_hosts_file(const std::string& host, std::uint16_t port) {
  if (!is_static_build() || !configured_services().services.starts_with("files")) return {};
  ::__nss_configure_lookup("hosts", "files");
  const Result<Addresses> found = resolve_with_libc(host, port);
  return found.value_or(Addresses());
}

}  // namespace redlock::os
