// Recognizes secrets in text from users, so that no message shows one.
//
// Log masks every line that it writes, so code that only logs needs none of these functions, unless
// it quotes a part of a value. Data on stdout, such as a name in --history, is not masked.
// Every function takes linear time for any text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace redlock {

/// Locates the passwords of URLs in arbitrary text. Returns views into `text`, in order and without
/// overlap: the password in `://USER:PASSWORD@`, with any scheme, and the value of `password=` in a
/// query or a connection string. A view may be empty.
std::vector<std::string_view> find_url_passwords(std::string_view text);

/// Returns `text` with `***` in place of each password or access token in a URL, each value of
/// `password=`, and each PEM block. TEXT in `redis://TEXT@host` is masked too, because it may be a
/// password.
/// The placeholders in `:PASSWORD@` and `://USER@` are kept, because messages use them in examples.
/// So is a port that the next field of a list follows, as in `http://host:80,ref=a/b,by=ann@host`.
std::string mask_secrets(std::string_view text);

/// Whether `text` has a secret that mask_secrets() replaces. TEXT in `redis://TEXT@host` does not
/// count, because it may be a user name.
bool has_secret(std::string_view text);

}  // namespace redlock
