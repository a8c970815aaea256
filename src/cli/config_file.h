// The file in which options are preset: lines `name = value`, the names being those of the long
// options. Values are taken as they stand: nothing is quoted, expanded or executed.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace redlock::cli {

struct ConfigLine {
  std::string name;
  std::string value;
  /// FILE:NUMBER, for messages.
  std::string place;
};

/// Reads all of `path`. Blank lines and those that begin with `#` count for nothing; blanks around
/// name and value neither. Fails with the file, the line and what is wrong with it.
Result<std::vector<ConfigLine>> read_config(const std::string& path);

/// The first of the usual places where there is one: below `config_home`, else below `home`, else
/// /etc/redlock-run.conf. Both may be nullptr. Empty: nowhere.
std::string usual_config(const char* config_home, const char* home);

}  // namespace redlock::cli
