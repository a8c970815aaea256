#include "redis/url_query.h"

#include <utility>

#include "base/text.h"

namespace redlock::redis {
namespace {

/// These affect neither the location of the lock nor the security of the connection.
constexpr std::string_view kTuningParameters =
    "client_name,clientname,connectionname,protocol,family,encoding,decode_responses,persistent,"
    "timeout,socket_timeout,socket_connect_timeout,connect_timeout,connecttimeout,dial_timeout,"
    "read_timeout,write_timeout,read_write_timeout,socket_keepalive,health_check_interval,"
    "retry_on_timeout,max_retries,min_retry_backoff,max_retry_backoff,max_connections,pool_size,"
    "pool_timeout,min_idle_conns,max_idle_conns,conn_max_idle_time,conn_max_lifetime";

constexpr std::pair<std::string_view, std::string_view> kParameterReplacements[] = {
    {"ssl_ca_certs,ssl[cafile]", "--cacert FILE"},
    {"ssl_ca_path,ssl[capath]", "--cacertdir DIR"},
    {"ssl_certfile,ssl[local_cert]", "--cert FILE"},
    {"ssl_keyfile,ssl[local_pk]", "--key FILE"},
    {"sni,ssl[peer_name]", "--sni HOST"},
    {"auth,pass", "--password-file FILE or REDLOCK_RUN_PASSWORD"},
    {"prefix,keyprefix,key_prefix,namespace", "--prefix STR"},
    {"master_name,sentinelmasterid,redis_sentinel", "redis+sentinel://HOST:PORT/MASTER"},
    {"addr,redis_cluster", "redis+cluster://HOST:PORT,HOST:PORT"},
};

constexpr std::string_view kTlsParameters =
    "ssl,tls,ssl_cert_reqs,ssl_check_hostname,verifypeer,ssl[verify_peer],skip_verify";

constexpr const char* kParameterConflict = "contradicts another part of the URL";

std::optional<std::string> apply_tls_parameter(std::string_view name, std::string_view value,
                                               Url& url) {
  // For a client, Python's CERT_OPTIONAL has the same meaning as CERT_REQUIRED.
  const bool enabled =
      in_comma_list(value, "true,1,yes,on,full,required,cert_required,optional,cert_optional");
  if (!enabled && !in_comma_list(value, "false,0,no,off,none,cert_none")) {
    return name == "ssl_cert_reqs" ? "must be required or none" : "must be true or false";
  }
  if (name == "ssl" || name == "tls") {
    if (url.tls && !enabled) return kParameterConflict;
    url.tls = enabled;
    return std::nullopt;
  }
  if (name == "ssl_check_hostname" && !enabled) {
    return "must not be false; remove it, and use --sni HOST if the certificate has another name";
  }
  const bool verify = name == "skip_verify" ? !enabled : enabled;
  if (url.verify && *url.verify != verify) return kParameterConflict;
  url.verify = verify;
  return std::nullopt;
}

}  // namespace

std::optional<std::string> apply_query_parameter(std::string_view name, const std::string& value,
                                                 Url& url) {
  if (in_comma_list(name, kTuningParameters)) return std::nullopt;
  if (in_comma_list(name, kTlsParameters))
    return apply_tls_parameter(name, ascii_lower(value), url);
  // An alias of `password` would also have to be recognized by find_url_passwords().
  if (in_comma_list(name, "user,username,password")) {
    if (value.empty()) return std::nullopt;
    if (name == "password" && !url.password) url.password.emplace();
    std::string& credential = name == "password" ? *url.password : url.user;
    if (!credential.empty() && credential != value) return kParameterConflict;
    credential = value;
    return std::nullopt;
  }
  for (const auto& [names, replacement] : kParameterReplacements) {
    if (in_comma_list(name, names))
      return std::string("is not supported; use ").append(replacement);
  }
  return "is not supported; remove it";
}

}  // namespace redlock::redis
