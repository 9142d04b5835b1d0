// `narad config check` and `narad config show`, which read a node's settings without running it.
#include <algorithm>
#include <filesystem>
#include <set>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/common/store_access.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/serve/certificates.h"
#include "cmd/narad/serve/commands.h"
#include "cmd/narad/serve/config_check.h"
#include "cmd/narad/serve/node_settings.h"
#include "cmd/narad/setup/commands.h"
#include "internal/core/config/names.h"
#include "internal/security/security.h"
#include "pkg/base/quoting.h"
#include "pkg/env/real/real_net.h"
#include "pkg/env/real/runtime.h"
#include "pkg/env/real/system.h"
#include "pkg/json/writer.h"
#include "pkg/objstore/open.h"

namespace narad::cli {
namespace {

// Loads the settings, and prints the warnings and problems.
std::optional<Config> checked_config(const std::string& file, Terminal& terminal,
                                     std::vector<SettingValue>* values) {
  SettingSources sources;
  sources.config_path = file;
  for (const UnknownVariable& unknown : unknown_variables(sources.input.env)) {
    complain(terminal,
             cat("warning: unknown variable ", unknown.name, " is ignored",
                 unknown.nearest.empty() ? "" : cat(" (did you mean ", unknown.nearest, "?)")));
  }
  auto config = sources.load(values);
  if (config) return std::move(config).value();
  print_err(terminal, cat(config.error().text(), "\n"));
  return std::nullopt;
}

// Returns the problems that a node would find only while it starts.
std::vector<std::string> start_up_problems(const Config& config, const CertificateFindings& tls) {
  std::vector<std::string> problems;
  const auto check = [&](std::string_view subject, const auto& result) {
    if (!result) problems.push_back(cat(subject, ": ", result.error().text()));
  };
  const auto check_listener = [&](std::string_view setting, const std::string& address) {
    const auto at = parse_endpoint(address);
    check(setting, at);
    if (at) check(setting, RealNet::check_listen_address(at.value()));
  };
  check_listener("http.addr", config.http.addr);
  if (!config.http.metrics_addr.empty())
    check_listener("http.metrics_addr", config.http.metrics_addr);
  if (!config.sqs.addr.empty()) check_listener("sqs.addr", config.sqs.addr);
  if (!config.cluster.peers.empty()) check_listener("cluster.addr", config.cluster.addr);
  for (const ClusterPeer& peer : config.cluster.peers)
    check("cluster.peers", parse_endpoint(peer.addr));
  if (const std::string& password = config.security.admin_password; !password.empty()) {
    check("the admin password", security::check_admin_password(password));
  }
  std::error_code ec;
  const std::filesystem::path data = config.storage.data_dir;
  if (std::filesystem::exists(data, ec) && !std::filesystem::is_directory(data, ec)) {
    problems.push_back(cat("storage.data_dir: ", data.string(), " is not a directory"));
  }
  problems.insert(problems.end(), tls.problems.begin(), tls.problems.end());
  return problems;
}

// Returns what is allowed, but probably not meant.
std::vector<std::string> warnings_of(const Config& config,
                                     const std::vector<SettingValue>& values) {
  constexpr std::size_t kSecretBytesMin = 16;
  std::vector<std::string> warnings = config.warnings;
  const Config::Http& http = config.http;
  if (std::ranges::any_of(values, [](const SettingValue& v) {
        return v.path == "http.addr" && v.source == "default";
      })) {
    warnings.push_back(cat("http.addr is not set, so the node listens on ", http.addr,
                           ", where other machines cannot reach it"));
  }
  for (const std::string& setting : config.ignored)
    warnings.push_back(cat(setting, " has no effect"));
  if (!config.cluster.secret.empty() && config.cluster.secret.size() < kSecretBytesMin) {
    warnings.emplace_back("the cluster secret is short; generate one with: openssl rand -hex 32");
  }
  std::error_code ec;
  const Config::Security& security = config.security;
  for (const std::string& file :
       std::set{http.tls_key_file, security.cluster_tls_key_file, config.cluster.secret_file,
                config.cluster.previous_secret_file, security.admin_password_file,
                security.access_key_secret_file, config.tiering.credentials_file}) {
    const std::filesystem::file_status status = std::filesystem::status(file, ec);
    if (!ec && (status.permissions() & std::filesystem::perms::others_read) !=
                   std::filesystem::perms::none)
      warnings.push_back(cat("other users can read ", file, "; run chmod o-r on it"));
  }
  const auto audit = std::filesystem::path(config.audit.file).parent_path();
  if (!audit.empty() && !std::filesystem::is_directory(audit, ec)) {
    warnings.push_back(
        cat("audit.file: the directory ", audit.string(), " must exist when the node starts"));
  }
  return warnings;
}

Task<int> probe_store(objstore::Store& store, Env& env, const Config::Tiering& tiering,
                      Terminal& terminal, Result<void>& outcome) {
  if (tiering.read_only) {
    const auto listed = co_await store.list("", "");
    outcome = listed ? ok() : Result<void>(listed.error());
    co_return 0;
  }
  std::vector<objstore::Expiry> announced;
  outcome = co_await objstore::probe(store, env.random, &announced);
  if (!outcome) co_return 0;
  objstore::Lifecycle lifecycle{.ignored = tiering.ignored_rules};
  if (auto rules = co_await store.lifecycle_rules()) lifecycle.rules = std::move(rules).value();
  const objstore::Object full_segment{"", 64u << 20};
  if (const auto expiry = lifecycle.expiry_of(full_segment, env.clock.wall_millis(), announced)) {
    complain(terminal,
             cat("warning: tiering.store: the store says of a new object that ", expiry->text(),
                 ". Remove the rule, because an object may be the only copy of its messages. If it "
                 "only expires old versions, name it in tiering.ignored_rules"));
  }
  if (const auto doubt = lifecycle.doubt_of(full_segment, env.clock.wall_millis(), announced)) {
    complain(terminal,
             cat("warning: tiering.store: the store says of a new object that ", doubt->text(),
                 ". If objects of that class can be read without a restore, name the class in "
                 "tiering.ignored_rules. Otherwise remove the rule"));
  }
  co_return 0;
}

// Writes, reads and removes a small object, or only lists a read-only store. Returns the name of
// the store.
Result<std::string> try_store(const Config& config, Terminal& terminal) {
  StoreAccess access;
  Runtime& runtime = access.runtime();
  NARAD_TRY(access.open(config));
  Result<void> tried = Error(Errc::unavailable, "the test of the store was interrupted");
  runtime.run(probe_store(access.store(), runtime.env(), config.tiering, terminal, tried));
  if (tried) return access.store().name();
  std::string text = cat("tiering.store: ", tried.error().text());
  if (tried.error().has(kCertificateRejected)) {
    text += config.tiering.ca_file.empty()
                ? "; the certificate was checked against the system's CAs; name another CA in "
                  "tiering.ca_file"
                : cat("; the certificate was checked against ", config.tiering.ca_file);
  }
  return tried.error().with_text(text);
}

int config_check(const Arguments& args, Terminal& terminal) {
  return check_config_file(args.text("config"), terminal);
}

std::string as_json(const std::vector<SettingValue>& values) {
  json::Writer w;
  w.begin_object().member("version", 1).key("settings").begin_array();
  for (const SettingValue& v : values) {
    w.begin_object()
        .member("name", v.path)
        .member("value", v.value)
        .member("source", v.source)
        .end_object();
  }
  w.end_array().end_object();
  return w.take() + "\n";
}

std::string as_table(const std::vector<SettingValue>& values) {
  std::vector<Row> rows;
  for (const SettingValue& v : values) {
    if (v.path.starts_with("timing.") && v.source == "default") continue;
    // The value comes last, because a list of peers is much longer than everything else.
    rows.push_back({v.path, printable(v.source, false), printable(v.value, false)});
  }
  return together(align({{"SETTING"}, {"SOURCE"}, {"VALUE"}}, rows));
}

int config_show(const Arguments& args, Terminal& terminal) {
  std::vector<SettingValue> values;
  if (!checked_config(args.text("config"), terminal, &values)) return 1;
  const bool one = args.operand_count() == 1;
  if (one) {
    const std::string key = lower_case(args.operand(0));
    std::erase_if(values, [&](const SettingValue& v) { return lower_case(v.path) != key; });
    if (values.empty()) {
      complain(terminal, cat("unknown setting \"", args.operand(0), "\"", suggest_key(key)));
      return 1;
    }
  }
  if (args.text("output") == "json") {
    print_out(terminal, as_json(values));
  } else {
    print_out(terminal, one ? values.front().value + "\n" : as_table(values));
  }
  return 0;
}

}  // namespace

std::vector<std::string> config_problems(const Config& config) {
  return start_up_problems(config, inspect_certificates(config, RealClock().wall_millis()));
}

int check_config_file(const std::string& file, Terminal& terminal) {
  std::vector<SettingValue> values;
  const auto config = checked_config(file, terminal, &values);
  if (!config) return 1;
  const CertificateFindings tls = inspect_certificates(*config, RealClock().wall_millis());
  for (const auto& warnings : {warnings_of(*config, values), tls.warnings}) {
    for (const std::string& warning : warnings) complain(terminal, cat("warning: ", warning));
  }
  std::vector<std::string> problems = start_up_problems(*config, tls);
  std::string store;
  if (!config->tiering.store.empty()) {
    const auto tried = try_store(*config, terminal);
    if (tried) {
      store = tried.value();
    } else {
      problems.push_back(tried.error().text());
    }
  }
  for (const std::string& problem : problems) print_err(terminal, cat("config: ", problem, "\n"));
  if (!problems.empty()) return 1;
  if (!store.empty()) print_out(terminal, cat("The object store ", store, " works.\n"));
  print_out(terminal, file.empty() ? "The defaults and the environment are valid. No file was "
                                     "checked; name one with --config.\n"
                                   : cat(file, " is valid.\n"));
  return 0;
}

CommandSpec config_group() {
  const FlagSpec file = {"config", 0, FlagKind::text, "", "PATH", "JSON configuration file"};
  CommandSpec group = {
      .name = "config",
      .summary = "Check, show or install the settings of a node without running it",
      .details =
          "These commands read the defaults, the --config file and the NARAD_* variables, as narad "
          "serve does. "
          "Run them as the node's user and with its environment to get the node's result.\n\n"
          "The exit status is 0 if the settings are valid, 1 if they are not, and 2 for a usage "
          "error.",
      .exit_style = ExitCodeStyle::operators};
  group.children = {
      {.name = "check",
       .summary = "Check the settings, and the secrets, TLS files and object store that they name",
       .details = "Lists the problems, including certificates that peers would reject, and warns "
                  "of certificates that expire within 14 days. It opens no port and does not look "
                  "into the data directory.\n\n"
                  "If tiering.store is set, it writes, reads, lists and removes a small object "
                  "there, and names the cause of a failure.",
       .flags = {file},
       .exit_style = ExitCodeStyle::operators,
       .run = config_check},
      {.name = "show",
       .operands = "[SETTING]",
       .operands_max = 1,
       .summary = "Show the value of each setting and where it comes from",
       .details =
           "Secrets are hidden. With SETTING, such as storage.data_dir, it prints only that value.",
       .flags = {file, kTextOutput},
       .exit_style = ExitCodeStyle::operators,
       .run = config_show},
      config_install_command()};
  return group;
}

}  // namespace narad::cli
