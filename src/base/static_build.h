// A static build (RR_STATIC=ON) must never load shared libraries, because they need the system's C
// library. The linker warns about three functions that could do so:
//   getaddrinfo     os/dns.cpp restricts it to the built-in name services
//   gethostbyname   used only for connections that OpenSSL opens itself, and there are none
//   dlopen          used for OpenSSL's configuration file, which redis/tls.cpp skips
#pragma once

namespace redlock {

/// Whether the C library is linked statically. It is not inline, so that switching RR_STATIC
/// between PARTIAL and ON recompiles only one file.
bool is_static_build();

}  // namespace redlock
