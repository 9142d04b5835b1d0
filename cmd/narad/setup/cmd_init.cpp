// `narad cluster init`: writes the CA, the secrets and the bundles of a cluster, without a server.
#include <algorithm>
#include <filesystem>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/setup/cluster_directory.h"
#include "cmd/narad/setup/commands.h"
#include "cmd/narad/setup/generated_files.h"
#include "internal/core/config/retired_settings.h"
#include "internal/operations/findings/alert_watch.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/env/real/system.h"
#include "pkg/objstore/sha256.h"

namespace narad::cli {
namespace setup {
namespace {

enum class InitMode : std::uint8_t { create, change, add, remove, renew, rotate, finish_rotation };

constexpr std::pair<InitMode, std::string_view> kInitModeFlags[] = {
    {InitMode::add, "add"},
    {InitMode::remove, "remove"},
    {InitMode::renew, "renew"},
    {InitMode::rotate, "rotate-secret"},
    {InitMode::finish_rotation, "finish-rotation"}};

constexpr std::uint16_t kUnprivilegedPortMin = 1024;
constexpr std::size_t kNewSecretBytes = 32;
constexpr std::size_t kNewPasswordBytes = 16;
constexpr const char* kPublicMetricsKey = "http.metrics_unauthenticated";

// One run of the command.
struct InitRun {
  InitMode mode = InitMode::create;
  std::string out;
  std::string directory;  // `out`, or an update in it
  std::uint64_t update = 0;
  std::vector<NodeDescription> given_nodes;
  ClusterState state;
  UnixMillis now{0};
  UnixMillis expires{0};              // of the new certificates
  std::string current;                // the path under which the newest run is found
  std::vector<std::string> warnings;  // about the settings
  bool has_new_login = false;         // for Prometheus
};

Result<InitRun> read_init_arguments(const Arguments& args) {
  InitRun run;
  for (const auto& [mode, flag] : kInitModeFlags) {
    if (mode == InitMode::remove ? !args.given(flag) : !args.flag(flag)) continue;
    if (run.mode == InitMode::add && mode == InitMode::remove) continue;  // a replacement
    if (run.mode != InitMode::create) {
      return refuse(
          "give only one of --add or --remove, --renew, --rotate-secret and --finish-rotation");
    }
    run.mode = mode;
  }
  if (run.mode == InitMode::create && !args.given("node") &&
      (args.given("set") || args.given("unset") || args.given("sqs") || args.given("defaults")))
    run.mode = InitMode::change;
  run.out = args.text("out");
  if (run.out.empty()) return refuse("--out is required: name the directory for the files");
  while (run.out.size() > 1 && run.out.ends_with('/')) run.out.pop_back();
  if (!is_utf8(run.out)) return refuse("--out must be UTF-8, because contexts.json names it");
  const bool takes_nodes = run.mode == InitMode::create || run.mode == InitMode::add;
  if (takes_nodes != args.given("node")) {
    return refuse(takes_nodes
                      ? "give --node ID=HOST for each new node, or --renew to change a cluster"
                      : "--node is only for a new cluster, or with --add. To change a node's names "
                        "or zone, edit the newest cluster.json, and use --renew");
  }
  if ((args.given("proxy") || args.given("trusted-proxy")) && run.mode != InitMode::create &&
      run.mode != InitMode::renew) {
    return refuse("--proxy and --trusted-proxy are only for a new cluster, or with --renew");
  }
  if (args.given("proxy") && args.text("proxy").empty()) return refuse("--proxy is empty");
  for (const std::string& text : args.list("node")) {
    NARAD_TRY(NodeDescription node, parse_node(text));
    run.given_nodes.push_back(std::move(node));
  }
  run.now = RealClock().wall_millis();
  return run;
}

Result<void> create_state(InitRun& run) {
  run.directory = run.out;
  run.state.description.nodes = run.given_nodes;
  NARAD_TRY(run.state.authority, create_authority(run.now));
  NARAD_TRY(run.state.admin_password, random_secret(kNewPasswordBytes));
  NARAD_TRY(run.state.access_key_secret, random_secret(kNewSecretBytes));
  NARAD_TRY(run.state.secret, random_secret(kNewSecretBytes));
  return ok();
}

Result<void> update_state(InitRun& run, const Arguments& args) {
  NARAD_TRY(run.state, read_cluster_state(run.out));
  NARAD_TRY(run.update, next_update(run.out));
  run.directory = update_directory(run.out, run.update);
  ClusterState& state = run.state;
  for (const std::string& id : args.list("remove")) {
    NARAD_TRY(remove_node(state.description, id));
  }
  for (const NodeDescription& node : run.given_nodes) {
    NARAD_TRY(add_node(state.description, node));
  }
  if (run.mode == InitMode::rotate) {
    if (!state.previous_secret.empty()) {
      return refuse(
          "the last rotation is not finished; install its bundles, and then use --finish-rotation");
    }
    state.previous_secret = state.secret;
    NARAD_TRY(state.secret, random_secret(kNewSecretBytes));
  } else if (run.mode == InitMode::finish_rotation) {
    if (state.previous_secret.empty())
      return refuse("there is no rotation to finish; --rotate-secret begins one");
    state.previous_secret.clear();
  }
  return ok();
}

// The Prometheus of a cluster whose files have no password for it scrapes without a login. Its
// metrics therefore stay public until the operator removes the setting.
Result<void> ensure_prometheus_login(InitRun& run) {
  ClusterState& state = run.state;
  if (!state.prometheus_password.empty()) return ok();
  NARAD_TRY(state.prometheus_password, random_secret(kNewPasswordBytes));
  run.has_new_login = true;
  if (run.mode != InitMode::create) state.description.settings.emplace(kPublicMetricsKey, "true");
  return ok();
}

bool has_public_metrics(const Description& cluster) {
  const auto given = cluster.settings.find(kPublicMetricsKey);
  return given != cluster.settings.end() && given->second == "true";
}

std::string prometheus_user_command(const InitRun& run) {
  return cat("  narad user add prometheus --grant 'monitor:*' --user-password-stdin <",
             shell_path(run.current + "/prometheus-password"), '\n');
}

// Keeps the logins and the further contexts that the operator has saved.
ContextStore contexts_of(const InitRun& run) {
  const Description& cluster = run.state.description;
  ContextStore store = run.state.contexts;
  Connection login{"", "admin", run.state.admin_password};
  std::map<std::string, HostPort> servers{{"proxy", cluster.proxy}};
  for (const NodeDescription& node : cluster.nodes) servers[node.id] = node.http;
  const bool selects_own =
      servers.contains(store.current) || std::ranges::count(cluster.removed, store.current) > 0;
  if (selects_own && store.contexts.contains(store.current)) login = store.contexts[store.current];
  for (const std::string& id : cluster.removed) store.contexts.erase(id);
  const std::string ca_file = std::filesystem::absolute(run.out + "/ca.pem");
  const std::string id =
      objstore::to_hex(objstore::sha256(as_bytes(run.state.authority.certificate)));
  for (const auto& [name, at] : servers) {
    Connection& context = store.contexts.try_emplace(name, login).first->second;
    context.server = cat("https://", at.text());
    context.cluster = id.substr(0, 16);
    // The operator's own CA stays, but not the path of a directory that has moved.
    std::error_code ec;
    if (!std::filesystem::exists(context.ca_file, ec)) context.ca_file = ca_file;
  }
  if (!store.contexts.contains(store.current)) store.current = cluster.nodes.front().id;
  return store;
}

Result<std::vector<NewFile>> files_of_run(InitRun& run) {
  const ClusterState& state = run.state;
  const Description& cluster = state.description;
  const std::string& ca = state.authority.certificate;
  const std::chrono::days lifetime(cluster.days);
  NARAD_TRY(const Issued proxy,
            issue_certificate(state.authority,
                              {"Narad proxy", proxy_hosts(cluster), false, lifetime}, run.now));
  run.expires = proxy.expires;
  std::vector<NewFile> files = {
      {"contexts.json", encode_contexts(contexts_of(run)), true},
      {"haproxy/haproxy.cfg", haproxy_config(cluster)},
      {"haproxy/narad-proxy.pem", proxy.pair.certificate + proxy.pair.key, true},
      {"haproxy/narad-ca.pem", ca},
      {"prometheus/prometheus.yml", prometheus_config(cluster)},
      {"prometheus/narad-alerts.yml", std::string(findings::alert_rules())},
      {"prometheus/narad-password", secret_text(state.prometheus_password), true},
      {"prometheus/narad-ca.pem", ca}};
  for (const NodeDescription& node : cluster.nodes) {
    NARAD_TRY(
        const Issued issued,
        issue_certificate(state.authority, {node.id, node_hosts(node), true, lifetime}, run.now));
    const std::string& id = node.id;
    files.insert(files.end(),
                 {{id + "/narad.json", node_config(cluster, node)},
                  {id + "/update", cat(run.update, '\n')},
                  {id + "/ca.pem", ca},
                  {id + "/node.pem", issued.pair.certificate},
                  {id + "/node.key", issued.pair.key, true},
                  {id + "/cluster-secret", secret_text(state.secret), true},
                  {id + "/previous-cluster-secret", secret_text(state.previous_secret), true},
                  {id + "/admin-password", secret_text(state.admin_password), true},
                  {id + "/access-key-secret", secret_text(state.access_key_secret), true}});
  }
  return files;
}

std::string steps_on_each_node(const InitRun& run) {
  if (run.mode == InitMode::remove) return "";
  const bool adds = run.mode == InitMode::add;
  const bool restarts = run.mode != InitMode::create && !adds && run.mode != InitMode::renew;
  std::string text = cat(
      "\nCopy ", adds ? "the bundle of each new node" : "each bundle",
      " to its machine, and run there", restarts ? ", one node at a time" : "", ":\n",
      "  sudo narad config install ",
      run.given_nodes.size() == 1 ? run.given_nodes.front().id : "BUNDLE", "\n  sudo systemctl ",
      restarts                      ? "restart"
      : run.mode == InitMode::renew ? "reload"
                                    : "enable --now",
      " narad",
      run.mode == InitMode::renew ? "    # or restart, if the installation says so\n" : "\n");
  if (run.mode == InitMode::rotate) {
    text += cat("\nWhen every node has restarted:\n  narad cluster init --finish-rotation --out ",
                shell_path(run.out), "\n");
  }
  return text;
}

std::string init_summary(const InitRun& run) {
  const Description& cluster = run.state.description;
  std::vector<std::string> ids;
  ids.reserve(cluster.nodes.size());
  for (const NodeDescription& node : cluster.nodes) ids.push_back(node.id);
  std::string text =
      cat("Wrote to ", run.directory, ":\n  the bundles ", joined(ids),
          "\n  haproxy, which serves https://", cluster.proxy.text(),
          cluster.sqs ? cat(", and SQS at https://", cluster.sqs_proxy().text()) : "",
          "\n  prometheus\n  contexts.json, for the CLI\nThe new certificates expire on ",
          format_rfc3339(run.expires).substr(0, 10), ".\n", steps_on_each_node(run));
  const std::string use_contexts = cat(
      "  export NARAD_CONFIG_DIR=", shell_quote(std::filesystem::absolute(run.current).string()),
      '\n');
  if (run.mode != InitMode::create) {
    text += cat("\nGive HAProxy and Prometheus their new files, and reload them. For the CLI:\n",
                use_contexts);
    if (!run.has_new_login && !has_public_metrics(cluster)) return text;
    return cat(text,
               "\nThe files for Prometheus have a login. Once every node runs this release, create "
               "its user, or give an existing one this password and grant:\n",
               prometheus_user_command(run));
  }
  return cat(text, "\nThen, on this machine:\n", use_contexts, "  narad cluster doctor\n",
             prometheus_user_command(run), "\nKeep ", run.out,
             " private, and back it up. It holds the CA's key and the admin's password.\n");
}

Result<void> apply_settings(Description& cluster, const Arguments& args) {
  if (args.given("sqs")) cluster.sqs = args.flag("sqs");
  if (args.given("days")) cluster.days = static_cast<std::uint32_t>(args.integer("days"));
  if (args.given("defaults")) {
    NARAD_TRY(set_setting(cluster, cat("defaults=", defaults_of_flag(args.text("defaults")))));
  }
  for (const std::string& key : args.list("unset")) {
    NARAD_TRY(unset_setting(cluster, key));
  }
  for (const std::string& assignment : args.list("set")) {
    if (auto set = set_setting(cluster, assignment); !set)
      return set.error().with_context(cat("--set ", assignment));
  }
  return ok();
}

Result<void> carry_out_init(InitRun& run, const Arguments& args) {
  const bool first = run.mode == InitMode::create;
  NARAD_TRY(first ? create_state(run) : update_state(run, args));
  NARAD_TRY(ensure_prometheus_login(run));
  NARAD_TRY(set_proxy(run.state.description, args.text("proxy"), args.list("trusted-proxy")));
  NARAD_TRY(apply_settings(run.state.description, args));
  NARAD_TRY(check_description(run.state.description));
  NARAD_TRY(run.warnings, check_settings(run.state.description));
  if (has_public_metrics(run.state.description)) {
    run.warnings.push_back(
        cat("anyone can read the topics' names and backlogs in /metrics. Once "
            "Prometheus logs in, run this command with --unset ",
            kPublicMetricsKey));
  }
  // A new cluster is never rolled back to a release that has these settings.
  if (first) {
    std::erase_if(run.state.description.settings, [](const auto& setting) {
      return find_retired_setting(setting.first) != nullptr;
    });
  }
  NARAD_TRY(std::vector<NewFile> files, files_of_run(run));
  NARAD_TRY(write_run(run.directory, run.state, first, std::move(files)));
  NARAD_TRY(run.current, link_current(run.out, run.update));
  return ok();
}

int cluster_init(const Arguments& args, Terminal& terminal) {
  auto read = read_init_arguments(args);
  if (!read) {
    complain(terminal, cat(read.error().text(), "; see narad help cluster init"));
    return kUsage;
  }
  InitRun& run = read.value();
  if (const auto done = carry_out_init(run, args); !done) {
    complain(terminal, done.error().text());
    return kRefused;
  }
  print_out(terminal, init_summary(run));
  if (!run.state.edited_too_old.empty()) {
    complain(terminal, cat("warning: ", run.state.edited_too_old,
                           " was changed after a later run, and was not read; edit ", run.current,
                           "/cluster.json"));
  }
  for (const NodeDescription& node : run.given_nodes) {
    if (std::min(node.http.port, node.cluster_port) >= kUnprivilegedPortMin) continue;
    complain(terminal, cat("notice: ", node.id,
                           " has a port below 1024, which the systemd service may open only if you "
                           "give it CAP_NET_BIND_SERVICE"));
  }
  if (const std::string warning = zone_warning(run.state.description); !warning.empty())
    complain(terminal, cat("warning: ", warning));
  for (const std::string& warning : run.warnings) complain(terminal, cat("warning: ", warning));
  if (args.given("proxy") && run.state.description.trusted_proxies.empty()) {
    complain(terminal,
             "notice: the nodes will see the proxy's address instead of each client's, because its "
             "IP address is unknown; name it in http.trusted_proxies, or with --trusted-proxy");
  }
  return 0;
}

}  // namespace
}  // namespace setup

CommandSpec cluster_init_command() {
  using enum FlagKind;
  return {.name = "init",
          .summary = "Create the certificates, secrets and configuration of a cluster",
          .details =
              "Works offline. It writes a CA, the secrets, the admin's password, and a bundle for "
              "each node, which narad config install puts in place. It also writes contexts for "
              "the CLI, and configurations for HAProxy and Prometheus. New topics of the cluster "
              "get three copies.\n\n"
              "  narad cluster init --out prod \\\n"
              "    --node n1=10.0.0.1 --node n2=10.0.0.2 --node n3=10.0.0.3\n\n"
              "HOST is the name or the IP address at which clients and other nodes reach the node. "
              "Write HOST:PORT, or [IPV6]:PORT, for another port than 7942. These options may "
              "follow, each after a comma:\n\n"
              "- zone=ZONE: the node's rack or availability zone.\n"
              "- cluster-port=PORT: the port for other nodes. The default is the one after PORT.\n"
              "- sqs-port=PORT: the port for SQS. The default is the one after the cluster port.\n"
              "- name=HOST: a further name or address for its certificate. It can be repeated.\n\n"
              "No file is ever replaced. To change the cluster, run the command again with the "
              "same --out, and with --add, --remove, --renew, --rotate-secret, --finish-rotation, "
              "--sqs, --set or --unset. Each such run writes a complete set of files "
              "to a new subdirectory: update-1, update-2 and so on. The link named current points "
              "to the newest set. A later run keeps the passwords and contexts that you have "
              "saved. The CA's key is in no bundle.",
          .flags = {{"out", 0, text, "", "DIR", "directory of the cluster's files (required)"},
                    {"node", 0, list, "", "ID=HOST",
                     "a node; give at least three, or with --add the new ones"},
                    {"proxy", 0, text, "", "HOST[:PORT]",
                     "address at which clients reach HAProxy (default: 127.0.0.1; the default port "
                     "is 7940)"},
                    {"trusted-proxy", 0, list, "", "ADDRESS",
                     "IP address or network from which a proxy calls the nodes (default: that of "
                     "--proxy, if it is an IP address)"},
                    {"sqs", 0, boolean, "false", "",
                     "serve SQS on every node, and on the port after that of the proxy; later runs "
                     "keep this until --sqs=false"},
                    {"set", 0, list, "", "KEY=VALUE",
                     "give every node this setting; later runs keep it"},
                    {"unset", 0, list, "", "KEY", "remove a setting of an earlier --set"},
                    {"days", 0, integer, "365", "N",
                     "lifetime of the new certificates; later runs keep it", 1, 3650},
                    {"add", 0, boolean, "false", "", "write bundles for further nodes"},
                    {"remove", 0, list, "", "ID",
                     "leave a dead or decommissioned node out of the generated files; with --add, "
                     "a new node may take its address"},
                    {"renew", 0, boolean, "false", "", "write bundles with new certificates"},
                    {"rotate-secret", 0, boolean, "false", "",
                     "write bundles with a new cluster secret, which also accept the current one"},
                    {"finish-rotation", 0, boolean, "false", "",
                     "write bundles that no longer accept the previous secret"}},
          .retired_flags = {{"defaults", 0, text}},
          .exit_style = ExitCodeStyle::operators,
          .run = setup::cluster_init};
}

}  // namespace narad::cli
