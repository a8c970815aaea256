#include "redis/dns_and_password_lookups.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/files.h"
#include "base/printable.h"
#include "os/child_process.h"
#include "os/descriptors.h"
#include "os/dns.h"

namespace redlock::redis {
namespace {

/// Runs `work` in a child process. `done` receives the result, or "" if the child did not start.
/// `work` gets the pipe for the result, which it needs only if it ends the process itself.
class ForkedLookup : public Lookups::Lookup {
 public:
  using Work = std::function<std::string(int out)>;
  using Done = std::function<void(const std::string& text)>;

  ForkedLookup(os::EventLoop& loop, std::vector<pid_t>& children, const Work& work, Done done)
      : loop_(loop), children_(children), done_(std::move(done)) {
    const pid_t parent = ::getpid();
    if (auto child = os::PipedChild::start([&](int out) { run(work, out, parent); })) {
      child_ = std::move(*child);
      children_.push_back(child_.pid);
    } else {
      // Read /dev/null instead: its EOF makes the event loop, not this call, report the failure.
      child_.pipe.reset(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    }

    if (child_.pipe)
      loop_.watch(child_.pipe.get(), {.readable = true}, [this](os::Readiness) { read(); });
  }
  ~ForkedLookup() override { kill_child(); }

 private:
  static void run(const Work& work, int out, pid_t parent) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    if (::getppid() != parent) ::_exit(0);
    ::prctl(PR_SET_NAME, "redlock-lookup");

    // Start a process group, so that the lookup can be killed together with its descendants.
    ::setpgid(0, 0);
    // Close the runner's descriptors, or the guard would see no EOF when the runner dies.
    int kept[] = {out};
    os::close_all_except(kept);

    // The result fits into the pipe buffer, so one write is enough.
    const std::string text = work(out);
    if (::write(out, text.data(), text.size()) < 0) ::_exit(1);
  }

  void read() {
    if (child_.read(text_)) return;
    kill_child();

    // The callback may destroy this object.
    const Done done = std::move(done_);
    const std::string text = std::move(text_);
    done(text);
  }

  void kill_child() {
    if (child_.pipe) loop_.unwatch(child_.pipe.get());
    child_.pipe.reset();
    if (child_.pid == 0) return;

    ::kill(-child_.pid, SIGKILL);
    child_.kill();
    child_.wait();
    std::erase(children_, child_.pid);
    child_.pid = 0;
  }

  os::EventLoop& loop_;
  std::vector<pid_t>& children_;
  Done done_;
  os::PipedChild child_;
  std::string text_;
};

// --- addresses -----------------------------------------------------------------------------------

constexpr char kSuccessTag = '+';
constexpr char kErrorTag = '-';
constexpr char kTransientTag = '?';

std::string find(const std::string& host, std::uint16_t port) {
  const Result<std::vector<os::Address>> found = os::find_addresses(host, port);
  if (!found) {
    const char tag = found.error().transient ? kTransientTag : kErrorTag;
    return tag + found.error().message;
  }

  const std::vector<os::Address>& addresses = found.value();
  std::string text(1, kSuccessTag);
  text.append(reinterpret_cast<const char*>(addresses.data()),
              addresses.size() * sizeof(os::Address));
  return text;
}

Result<std::vector<os::Address>> parse_addresses(const std::string& host, const std::string& text) {
  if (text.empty()) {
    return Error{fmt::format("cannot resolve '{}': the lookup process failed", host)};
  }
  if (text.front() != kSuccessTag) {
    return Error{.message = fmt::format("cannot resolve '{}': {}", host, text.substr(1)),
                 .transient = text.front() == kTransientTag};
  }

  std::vector<os::Address> addresses((text.size() - 1) / sizeof(os::Address));
  std::memcpy(addresses.data(), text.data() + 1, addresses.size() * sizeof(os::Address));
  return addresses;
}

/// A lookup whose result is already known: calls `deliver` from the event loop.
class CompletedLookup : public Lookups::Lookup {
 public:
  CompletedLookup(os::EventLoop& loop, std::function<void()> deliver)
      : alarm_(loop, std::move(deliver)) {
    alarm_.set(os::EventLoop::now());
  }

 private:
  os::Alarm alarm_;
};

// --- passwords -----------------------------------------------------------------------------------

/// While this object exists, the lookup fails if its password command prompts on the terminal.
///
/// The lookup's process group is in the background, and must stay there, because COMMAND may be
/// using the terminal. If a member reads the terminal or changes its settings, the kernel sends
/// SIGTTIN or SIGTTOU to the whole group instead, which would stop it until the timeout. A helper
/// that creates another group, as timeout(1) does, is not detected.
class TerminalAccessHandler {
 public:
  /// The command gets the default action for both signals, even if the runner's parent has ignored
  /// or blocked them, as bash does within $(...). Otherwise it could turn the echo off.
  explicit TerminalAccessHandler(int out) {
    out_ = out;
    ::sigemptyset(&signals_);
    for (const int signal : {SIGTTIN, SIGTTOU}) {
      ::signal(signal, fail);
      ::sigaddset(&signals_, signal);
    }
    ::sigprocmask(SIG_UNBLOCK, &signals_, nullptr);
  }
  /// A background process of the command must not append the error to a finished result.
  ~TerminalAccessHandler() { ::sigprocmask(SIG_BLOCK, &signals_, nullptr); }

 private:
  static void fail(int /*signal*/) {
    constexpr std::string_view kResult =
        "---password-command cannot prompt on the terminal (remove the option, run the command "
        "yourself, and pass its output in REDLOCK_RUN_PASSWORD)";
    static_assert(kResult.front() == kErrorTag);
    if (::write(out_, kResult.data(), kResult.size()) < 0) ::_exit(1);

    // Kill the group as a whole. If this process exited first, the command could continue.
    ::kill(-::getpid(), SIGKILL);
  }

  static inline volatile sig_atomic_t out_ = -1;
  sigset_t signals_{};
};

std::string fetch(const PasswordSource& source, const os::InheritedSignals& signals, int out) {
  os::restore_signals(signals);
  const TerminalAccessHandler handler(out);
  ::signal(SIGCHLD, SIG_DFL);  // required to get the command's exit status
  // Do not let the password command read stdin, which belongs to COMMAND.
  os::detach_stdio(false);

  // Change to the runner's original directory. If that fails, stay here, since absolute paths still
  // work, unless this directory was deleted: a shell would complain about that.
  if (::chdir(source.directory.c_str()) != 0 && current_directory().empty()) os::detach_cwd();

  const Result<std::string> password = read_password(source);
  if (!password) return kErrorTag + password.error().message;
  return kSuccessTag + password.value();
}

Result<std::string> parse_password(const std::string& text) {
  if (text.empty()) return Error{"cannot fetch the password: the lookup process failed"};
  if (text.front() == kSuccessTag) return text.substr(1);
  return Error{text.substr(1)};
}

/// The result of a lookup that takes this long is reused; a faster one is repeated per connection.
constexpr Duration kSlowLookup = Duration::milliseconds(100);
/// A slow lookup's result is reused for twice its duration, and at least this, to span a backoff.
constexpr Duration kMinReuse = Duration::seconds(1);

}  // namespace

std::unique_ptr<Lookups::Lookup> ForkedLookups::resolve(const std::string& host, std::uint16_t port,
                                                        Addresses done) {
  const std::vector<os::Address> known = os::find_in_hosts_file(host, port);
  if (!known.empty())
    return std::make_unique<CompletedLookup>(loop_, [done, known] { done(known); });

  return std::make_unique<ForkedLookup>(
      loop_, children_, [&](int /*out*/) { return find(host, port); },
      [host, done = std::move(done)](const std::string& text) {
        done(parse_addresses(host, text));
      });
}

std::unique_ptr<Lookups::Lookup> ForkedLookups::fetch_password(Password done) {
  return std::make_unique<ForkedLookup>(
      loop_, children_, [this](int out) { return fetch(password_, signals_, out); },
      [done = std::move(done)](const std::string& text) { done(parse_password(text)); });
}

template <class T>
SharedLookup<T>::SharedLookup(os::EventLoop& loop, Start start, Duration timeout, Error timed_out)
    : start_(std::move(start)),
      timeout_(timeout),
      alarm_(loop, [this, error = std::move(timed_out)] { finish(error); }) {}

template <class T>
Subscription SharedLookup<T>::request(Done done) {
  auto subscription = std::make_shared<Done>(std::move(done));
  subscribers_.push_back(subscription);

  if (!running_) {
    started_at_ = os::EventLoop::now();
    alarm_.set(started_at_ + timeout_);
    running_ = start_([this](const Result<T>& result) { finish(result); });
  }
  return subscription;
}

template <class T>
void SharedLookup<T>::finish(const Result<T>& result) {
  running_.reset();
  alarm_.set(TimePoint::never());

  if (result) {
    last_ = result.value();
    const TimePoint now = os::EventLoop::now();
    const Duration elapsed = now - started_at_;
    elapsed_ = elapsed_ + elapsed;
    reusable_until_ = elapsed < kSlowLookup ? now : now + std::max(elapsed * 2, kMinReuse);
  }

  for (const std::weak_ptr<Done>& subscriber : std::exchange(subscribers_, {})) {
    if (const std::shared_ptr<Done> done = subscriber.lock()) (*done)(result);
  }
}

template class SharedLookup<std::vector<Address>>;
template class SharedLookup<std::string>;

LookupCache::LookupCache(os::EventLoop& loop, Lookups& lookups, Duration timeout)
    : loop_(loop),
      lookups_(lookups),
      timeout_(timeout),
      password_(
          loop, [&lookups](auto done) { return lookups.fetch_password(std::move(done)); }, timeout,
          Error{password_timeout_text(timeout)}) {}

SharedLookup<std::vector<Address>>& LookupCache::addresses(const Endpoint& endpoint) {
  const auto start = [this, endpoint](auto done) {
    return lookups_.resolve(endpoint.host, endpoint.port, std::move(done));
  };
  const Error timed_out{.message = dns_timeout_text(endpoint.host), .transient = true};
  return addresses_.try_emplace(endpoint.display(), loop_, start, timeout_, timed_out)
      .first->second;
}

Duration LookupCache::take_elapsed() {
  Duration sum = password_.take_elapsed();
  for (auto& [name, lookup] : addresses_) sum = sum + lookup.take_elapsed();
  return sum;
}

std::string dns_timeout_text(const std::string& host) {
  return fmt::format(
      "cannot resolve '{}': the DNS lookup timed out (check the name servers in /etc/resolv.conf)",
      printable(host));
}

std::string password_timeout_text(Duration waited) {
  return fmt::format(
      "no password within {} (--password-command or --password-file timed out; see "
      "--connect-timeout)",
      printable(waited));
}

}  // namespace redlock::redis
