#include "cmd/narad-bench/secure_cluster.h"

#include <stdexcept>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

void await_ok(std::uint16_t port, const std::string& target, const std::string& authorization) {
  const auto is_ok = [&] {
    Http http(port);
    http.use_tls();
    const auto answer = http.request("GET", target, "", {{"Authorization", authorization}});
    return answer && answer->status == 200;
  };
  if (!soon(is_ok, std::chrono::seconds(60), Duration(50)))
    throw std::runtime_error(cat("the node on port ", port, " does not answer ", target));
}

}  // namespace

SecureCluster::SecureCluster(const NaradServer& server, const std::vector<std::string>& directories)
    : binary_(server.binary) {
  const std::vector<std::uint16_t> unused = free_ports(3 * directories.size());
  std::vector<std::string> init{"cluster", "init", "--out", files_ / "prod"};
  for (std::size_t i = 0; i < directories.size(); ++i) {
    ports_.push_back(unused[3 * i]);
    init.push_back(cat("--node=", Cluster::id(i), "=127.0.0.1:", unused[3 * i],
                       ",cluster-port=", unused[3 * i + 1], ",sqs-port=", unused[3 * i + 2]));
  }
  narad(init);
  const std::string password = read_text(files_ / "prod/admin-password");
  authorization_ =
      "Basic " + to_base64(as_bytes("admin:" + password.substr(0, password.find('\n'))));
  ChildOptions options{.env = server.env, .cwd = {}};
  options.env["NARAD_LOG_LEVEL"] = "error";  // nothing reads the output
  for (std::size_t i = 0; i < directories.size(); ++i) {
    narad({"config", "install", files_ / ("prod/" + Cluster::id(i)), "--root", directories[i]});
    const std::vector<std::string> serve{binary_, "serve", "--config",
                                         directories[i] + "/etc/narad/narad.json"};
    nodes_.push_back(std::make_unique<Child>(serve, options));
  }
  for (const std::uint16_t port : ports_) await_ok(port, "/readyz", authorization_);
}

std::string SecureCluster::narad(std::vector<std::string> arguments) const {
  arguments.insert(arguments.begin(), binary_);
  Ran ran = run(arguments, {.env = {{"NARAD_CONFIG_DIR", files_ / "prod/current"}}, .cwd = {}});
  if (ran.exit.code != 0) throw std::runtime_error(cat("narad ", arguments[1], ": ", ran.err));
  return std::move(ran.out);
}

std::vector<pid_t> SecureCluster::pids() const {
  std::vector<pid_t> all;
  all.reserve(nodes_.size());
  for (const auto& node : nodes_) all.push_back(node->pid());
  return all;
}

void SecureCluster::create_topic(const std::string& name, int partitions) const {
  narad({"topic", "add", name, "--partitions", cat(partitions)});
  for (const std::uint16_t port : ports_) await_ok(port, "/v1/topics/" + name, authorization_);
}

}  // namespace narad::e2e::peers
