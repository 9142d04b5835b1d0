#include "cmd/narad/common/contexts.h"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "cmd/narad/common/file.h"
#include "cmd/narad/common/terminal.h"
#include "pkg/base/text.h"
#include "pkg/client/server_url.h"
#include "pkg/http/ascii.h"
#include "pkg/json/fields.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

constexpr std::size_t kStoreBytesMax = 1 << 20;
constexpr std::string_view kDefaultServer = "http://127.0.0.1:7942";

std::string text_member(json::Value object, std::string_view name) {
  return std::string(json::get<std::string_view>(object, name).value_or(""));
}

}  // namespace

Result<std::string> context_path() {
  if (std::string own = environment("NARAD_CONFIG_DIR"); !own.empty()) {
    return cat(own, "/contexts.json");
  }
  if (std::string xdg = environment("XDG_CONFIG_HOME"); !xdg.empty()) {
    return cat(xdg, "/narad/contexts.json");
  }
  if (std::string home = environment("HOME"); !home.empty()) {
    return cat(home, "/.config/narad/contexts.json");
  }
  return Error(Errc::invalid_argument,
               "cannot locate the contexts file: set NARAD_CONFIG_DIR, XDG_CONFIG_HOME or HOME");
}

std::string encode_contexts(const ContextStore& store) {
  json::Writer w;
  w.begin_object();
  if (!store.current.empty()) w.member("current", store.current);
  w.key("contexts").begin_object();
  for (const auto& [name, c] : store.contexts) {
    w.key(name).begin_object().member("server", c.server);
    if (!c.user.empty()) w.member("user", c.user);
    if (!c.password.empty()) w.member("password", c.password);
    if (!c.ca_file.empty()) w.member("cafile", c.ca_file);
    if (!c.cluster.empty()) w.member("cluster", c.cluster);
    w.end_object();
  }
  w.end_object().end_object();
  return cat(json::pretty(w.take()).value_or("{}"), "\n");
}

Result<ContextStore> decode_contexts(std::string_view text) {
  NARAD_TRY(auto document, json::parse_relaxed(text, json::kBodyDepthMax));
  json::Value root = document.root();
  if (!root.is(json::Kind::object)) return Error(Errc::invalid_argument, "expected an object");
  ContextStore store;
  store.current = text_member(root, "current");
  auto contexts = root.find("contexts");
  if (!contexts || contexts->is(json::Kind::null)) return store;
  if (!contexts->is(json::Kind::object)) {
    return Error(Errc::invalid_argument, "\"contexts\" must be an object");
  }
  for (std::size_t i = 0; i < contexts->unique_size(); ++i) {
    json::Member m = contexts->unique_member(i);
    store.contexts[std::string(m.name)] = {text_member(m.value, "server"),
                                           text_member(m.value, "user"),
                                           text_member(m.value, "password"),
                                           text_member(m.value, "cafile"),
                                           false,
                                           text_member(m.value, "cluster")};
  }
  return store;
}

Result<ContextStore> load_contexts(const std::string& path) {
  auto text = read_whole(path, kStoreBytesMax);
  if (!text) {
    int why = text.error().os_errno();
    if (why == ENOENT || why == ENOTDIR) return ContextStore{};
    return text.error();
  }
  auto store = decode_contexts(text.value());
  if (!store) return store.error().with_context(path);
  return store;
}

Result<void> save_contexts(const std::string& path, const ContextStore& store) {
  std::filesystem::path directory = std::filesystem::path(path).parent_path();
  std::error_code ec;
  bool made = std::filesystem::create_directories(directory, ec);
  if (ec) return Error::system(ec.value(), cat("create ", directory.string()));
  if (made) ::chmod(directory.c_str(), 0700);
  return write_private_file(path, encode_contexts(store));
}

bool same_server(std::string_view a, std::string_view b) {
  const auto x = client::parse_server_url(a), y = client::parse_server_url(b);
  if (!x || !y) return false;
  const Endpoint &p = x.value().endpoint, &q = y.value().endpoint;
  return http::equal_ignoring_case(p.host, q.host) && p.port == q.port &&
         x.value().tls == y.value().tls && x.value().base == y.value().base;
}

Connection resolve_connection(const Arguments& args, const std::string& password) {
  Connection stored;
  if (auto path = context_path()) {
    if (auto store = load_contexts(path.value())) {
      const std::string named = args.text("ctx");
      auto at = store.value().contexts.find(named.empty() ? store.value().current : named);
      if (at != store.value().contexts.end()) stored = at->second;
    }
  }
  auto pick = [](std::string flag, const char* variable, std::string context,
                 std::string_view otherwise) {
    if (!flag.empty()) return flag;
    if (std::string v = environment(variable); !v.empty()) return v;
    return context.empty() ? std::string(otherwise) : context;
  };
  Connection c;
  const std::string address =
      pick(args.text("server"), "NARAD_ADDR", stored.server, kDefaultServer);
  for (std::string_view rest = address;; rest.remove_prefix(rest.find(',') + 1)) {
    std::string_view server = rest.substr(0, rest.find(','));
    while (server.starts_with(' ')) server.remove_prefix(1);
    while (server.ends_with(' ')) server.remove_suffix(1);
    c.listed.emplace_back(server);
    if (rest.find(',') == rest.npos) break;
  }
  c.server = c.listed.front();
  const bool own =
      c.listed.size() > 1
          ? address == stored.server
          : same_server(c.server, stored.server.empty() ? kDefaultServer : stored.server);
  c.password = pick(password.empty() ? args.text("password") : password, "NARAD_PASS",
                    own ? stored.password : "", "");
  c.login_withheld = c.password.empty() && !stored.password.empty();
  // The context's username is not secret, so it is still used with an explicitly given password.
  c.user = pick(args.text("user"), "NARAD_USER", c.login_withheld ? "" : stored.user, "");
  c.ca_file = pick(args.text("cafile"), "NARAD_CAFILE", stored.ca_file, "");
  return c;
}

std::map<std::string, Connection> other_contexts(const Arguments& args) {
  const auto path = context_path();
  if (!path || args.given("server") || !environment("NARAD_ADDR").empty()) return {};
  auto loaded = load_contexts(path.value());
  if (!loaded) return {};
  ContextStore& store = loaded.value();
  const auto own = store.contexts.extract(args.given("ctx") ? args.text("ctx") : store.current);
  if (!own || own.mapped().cluster.empty()) return {};
  std::erase_if(store.contexts,
                [&](const auto& item) { return item.second.cluster != own.mapped().cluster; });
  if (args.given("cafile") || !environment("NARAD_CAFILE").empty()) {
    for (auto& [name, other] : store.contexts) other.ca_file = resolve_connection(args).ca_file;
  }
  return std::move(store.contexts);
}

Result<void> check_named_context(const Arguments& args) {
  // An empty name is an error too: it may be an unset shell variable, and the current context may
  // be another cluster.
  if (!args.given("ctx")) return ok();
  for (const char* variable : {"NARAD_ADDR", "NARAD_USER", "NARAD_PASS", "NARAD_PASS_FILE"}) {
    if (environment(variable).empty()) continue;
    return Error(Errc::invalid_argument,
                 cat("--ctx cannot be used while ", variable,
                     " is set, because the variable would override the context; unset it"));
  }
  NARAD_TRY(const std::string path, context_path());
  NARAD_TRY(const ContextStore store, load_contexts(path));
  const std::string name = args.text("ctx");
  if (!name.empty() && store.contexts.contains(name)) return ok();
  return Error(Errc::not_found, cat("unknown context \"", name, "\"; narad ctx ls lists them"));
}

Result<void> check_login_is_private(const Connection& connection) {
  const auto url = client::parse_server_url(connection.server);
  if (connection.user.empty() || !url || url.value().tls || is_loopback(url.value().endpoint)) {
    return ok();
  }
  const std::string allowed = environment("NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP");
  for (const char* yes : {"true", "t", "1"}) {
    if (http::equal_ignoring_case(allowed, yes)) return ok();
  }
  return Error(Errc::invalid_argument,
               cat("the password of ", connection.user, " is not sent to ", connection.server,
                   ", because the network could read it; use an https:// address, or set "
                   "NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP=true if the network is trusted"));
}

}  // namespace narad::cli
