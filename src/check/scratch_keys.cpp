#include "check/scratch_keys.h"

#include <fmt/format.h>

#include <string_view>

#include "os/entropy.h"
#include "store/probes.h"

namespace redlock::check {
namespace {

constexpr std::uint16_t kSlotMask = 0x3fff;

/// Continues the checksum from which Redis Cluster derives a hash slot (CRC-16/XMODEM).
std::uint16_t crc16(std::string_view text, std::uint16_t crc = 0) {
  constexpr std::uint16_t kPolynomial = 0x1021;
  for (const char c : text) {
    crc ^= static_cast<std::uint16_t>(static_cast<unsigned char>(c) << 8);
    for (int bit = 0; bit < 8; ++bit) {
      const bool carries = (crc & 0x8000) != 0;
      crc = static_cast<std::uint16_t>(crc << 1);
      if (carries) crc ^= kPolynomial;
    }
  }
  return crc;
}

}  // namespace

LockKey unique_key_in_slot(const LockKey& key, std::int64_t slot) {
  const std::string stem = fmt::format("{} {}-", key.get(), os::random_bits());
  const std::uint16_t stem_crc = crc16(stem);

  std::uint32_t number = 0;
  while ((crc16(std::to_string(number), stem_crc) & kSlotMask) != (slot & kSlotMask)) ++number;
  return LockKey(stem + std::to_string(number));
}

LockKey unique_key_beside(const LockKey& key) {
  return unique_key_in_slot(key, crc16(key.get()));
}

LockKey other_lock_key(const std::string& prefix) {
  return LockKey(prefix + "-" + os::random_id());
}

redis::Command declare_key(const LockKey& key, const std::string& auxiliary_key) {
  return store::check_keys_command({key.get(), auxiliary_key});
}

}  // namespace redlock::check
