// Ownership and error reporting for OpenSSL calls.
#pragma once

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/printable.h"
#include "base/small_file.h"

namespace redlock::redis {

struct OpenSslDeleter {
  void operator()(SSL* ssl) const { ::SSL_free(ssl); }
  void operator()(SSL_CTX* context) const { ::SSL_CTX_free(context); }
  void operator()(X509_STORE* store) const { ::X509_STORE_free(store); }
  void operator()(X509_STORE_CTX* context) const { ::X509_STORE_CTX_free(context); }
};

template <class T>
using OpenSslPtr = std::unique_ptr<T, OpenSslDeleter>;

inline std::string openssl_error_text(unsigned long error) {
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* const text = ::ERR_reason_error_string(error);
  return text == nullptr ? "unknown error" : text;
}

/// Loads the file or pipe `path` with `load`, an OpenSSL call that takes a file name and returns 1
/// on success. The error message begins with `what`.
template <class Load>
std::optional<Error> load_pem(std::string_view what, const std::string& path, Load load) {
  ::ERR_clear_error();
  const Result<LibraryFile> file = prepare_library_file(path);
  if (file.ok() && load(file.value().name.c_str()) == 1) return std::nullopt;
  return Error{
      fmt::format("{} {} cannot be used: {}", what, printable(path),
                  file.ok() ? openssl_error_text(::ERR_peek_error()) : file.error().message)};
}

}  // namespace redlock::redis
