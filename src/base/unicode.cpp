#include "base/unicode.h"

#include <utf8proc.h>

#include <algorithm>

namespace redlock {

bool Character::is_unprintable() const {
  if (code_point < 0x80) return code_point < ' ' || code_point == 0x7F;
  if (code_point == 0xFEFF || (code_point >= 0xE0000 && code_point <= 0xE007F)) return true;

  const utf8proc_property_t& property = *::utf8proc_get_property(code_point);
  if (property.category != UTF8PROC_CATEGORY_CF) return property.control_boundary != 0;
  // The format characters without a direction, such as joiners, are part of words in many scripts.
  return property.ignorable != 0 && property.bidi_class != UTF8PROC_BIDI_CLASS_BN;
}

bool Character::is_space() const {
  if (code_point < 0x80) return code_point == ' ' || (code_point >= '\t' && code_point <= '\r');
  return code_point == 0x85 || ::utf8proc_category_string(code_point)[0] == 'Z';
}

Character take_character(std::string_view& text) {
  Character character;
  const utf8proc_ssize_t size =
      ::utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text),
                         &character.code_point);

  character.bytes = text.substr(0, size > 0 ? static_cast<std::size_t>(size) : 1);
  text.remove_prefix(character.bytes.size());
  return character;
}

std::string replace_characters(std::string_view text, bool (Character::*matches)() const,
                               std::string (*replacement)(Character)) {
  std::string result;
  const char* unchanged = text.data();
  for (;;) {
    // Skip visible ASCII characters without decoding them; they are almost all of the text.
    text = {std::ranges::find_if(text, [](char c) { return c <= ' ' || c > '~'; }), text.end()};
    if (text.empty()) return result.append(unchanged, text.data());

    const Character character = take_character(text);
    if (!(character.*matches)()) continue;

    result.append(unchanged, character.bytes.data()).append(replacement(character));
    unchanged = text.data();
  }
}

std::string_view trim_spaces(std::string_view text) {
  std::string_view trimmed = text.substr(text.size());
  while (!text.empty()) {
    const Character character = take_character(text);
    if (character.is_space()) continue;
    trimmed = {trimmed.empty() ? character.bytes.data() : trimmed.data(), text.data()};
  }
  return trimmed;
}

std::size_t display_width(std::string_view text) {
  std::size_t columns = 0;
  while (!text.empty()) {
    const utf8proc_property_t& property = *::utf8proc_get_property(take_character(text).code_point);
    // Terminals join the parts of a Hangul syllable, and give a column to a spacing mark, and to a
    // sign that precedes a number.
    if (property.boundclass == UTF8PROC_BOUNDCLASS_V ||
        property.boundclass == UTF8PROC_BOUNDCLASS_T)
      continue;
    const bool is_spacing = property.category == UTF8PROC_CATEGORY_MC ||
                            property.boundclass == UTF8PROC_BOUNDCLASS_PREPEND;
    columns += is_spacing ? 1U : property.charwidth;
  }
  return columns;
}

}  // namespace redlock
