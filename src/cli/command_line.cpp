#include "cli/command_line.h"

#include <cstddef>
#include <utility>

namespace redlock::cli {
namespace {

class Splitter {
 public:
  explicit Splitter(const std::vector<std::string>& args) : args_(args) {}

  CommandLine split() {
    while (next_ < args_.size()) {
      const std::string& arg = args_[next_++];
      if (arg == "--") {
        take_name();
      } else if (arg.starts_with("--")) {
        take_long(arg);
      } else if (arg.size() > 1 && arg.front() == '-') {
        take_short(arg);
      } else {
        --next_;
        take_name();
      }
    }
    return std::move(line_);
  }

 private:
  void take_name() {
    if (line_.acts && next_ < args_.size()) {
      const std::string& word = args_[next_++];
      if (line_.name) return line_.rest.push_back(word);
      line_.name = word;
      return;
    }
    if (next_ < args_.size()) line_.name = args_[next_++];
    line_.rest.assign(args_.begin() + static_cast<std::ptrdiff_t>(next_), args_.end());
    next_ = args_.size();
  }

  void take_long(const std::string& arg) {
    const std::size_t equals = arg.find('=');
    const bool takes_value = add(arg.substr(0, equals));
    if (equals != std::string::npos) {
      line_.options.back().value = arg.substr(equals + 1);
    } else if (takes_value) {
      take_following_value();
    }
  }

  /// `-nq`, `-rURL`, `-nr URL`.
  void take_short(const std::string& arg) {
    for (std::size_t at = 1; at < arg.size(); ++at) {
      const bool takes_value = add({'-', arg[at]});
      const std::string behind = arg.substr(at + 1);
      if (takes_value && behind.empty()) return take_following_value();
      if (!takes_value && !behind.starts_with('=')) continue;
      line_.options.back().value = takes_value ? behind : behind.substr(1);
      return;
    }
  }

  /// Whether it takes a value.
  bool add(const std::string& name) {
    const OptionInfo* const info = find_option(name);
    line_.options.push_back({.name = name, .info = info});
    line_.acts = line_.acts || (info != nullptr && is_action(*info));
    return info != nullptr && info->type != nullptr;
  }

  void take_following_value() {
    if (next_ < args_.size()) line_.options.back().value = args_[next_++];
  }

  const std::vector<std::string>& args_;
  std::size_t next_ = 0;
  CommandLine line_;
};

}  // namespace

CommandLine split_command_line(const std::vector<std::string>& args) {
  return Splitter(args).split();
}

}  // namespace redlock::cli
