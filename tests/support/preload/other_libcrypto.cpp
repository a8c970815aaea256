// Stands for a libcrypto of another major version: other_libcrypto.map gives this function that
// library's symbol version. The real one would crash on the structures of ours.
#include <cstdlib>

// NOLINTNEXTLINE(readability-identifier-naming): the name is OpenSSL's
extern "C" void ERR_clear_error() {
  std::abort();
}
