#include "support/servers/quorum.h"

#include <algorithm>
#include <map>

#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

void append(std::vector<std::string>& argv, const std::vector<std::string>& more) {
  argv.append_range(more);
}

}  // namespace

Quorum::Quorum(std::size_t size, const std::function<Options(std::size_t)>& options_of) {
  for (std::size_t i = 0; i < size; ++i) {
    servers_.push_back(std::make_unique<RedisServer>(options_of(i)));
    urls_.push_back(servers_.back()->url());
  }
}

std::vector<std::string> Quorum::arguments() const {
  std::vector<std::string> argv;
  for (const std::string& url : urls_) append(argv, {"-r", url});
  if (min_uptime_) append(argv, {"--min-uptime", "0"});
  return argv;
}

std::vector<std::optional<std::string>> Quorum::values(const std::string& key) {
  std::vector<std::optional<std::string>> found;
  for (const auto& server : servers_) found.push_back(server->get(key));
  return found;
}

std::size_t Quorum::count(const std::string& key, const std::string& value) {
  const auto found = values(key);
  return static_cast<std::size_t>(std::count_if(found.begin(), found.end(), [&](const auto& one) {
    return one && (value.empty() || *one == value);
  }));
}

std::string Quorum::majority_value(const std::string& key) {
  std::map<std::string, std::size_t> votes;
  for (const auto& value : values(key)) {
    if (value && ++votes[*value] >= majority()) return *value;
  }
  return {};
}

std::string Quorum::keys_left() {
  std::string left;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (test::only_records_left(*servers_[i])) continue;
    for (const std::string& key : servers_[i]->keys()) {
      if (!key.ends_with(":fence")) left += " " + std::to_string(i) + ":" + key;
    }
  }
  return left;
}

void Quorum::each(std::size_t from, std::size_t to,
                  const std::function<void(RedisServer&)>& action) {
  for (std::size_t i = from; i < to; ++i) action(*servers_.at(i));
}

Launch redlock(const Quorum& quorum, const std::vector<std::string>& args) {
  std::vector<std::string> argv = quorum.arguments();
  append(argv, args);
  return redlock(argv);
}

Launch probe_job(const Quorum& quorum, const std::vector<std::string>& options,
                 const std::vector<std::string>& actions) {
  std::vector<std::string> argv = options;
  append(argv, {"job", probe()});
  append(argv, actions);
  return redlock(quorum, argv);
}

}  // namespace redlock::test
