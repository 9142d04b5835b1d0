#include "cmd/narad-bench/nats/servers.h"

#include <algorithm>
#include <boost/json.hpp>
#include <stdexcept>

#include "cmd/narad-bench/nats/connection.h"
#include "cmd/narad-bench/peers_report.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {

NatsServers::NatsServers(const std::string& binary, const std::vector<std::string>& directories) {
  const std::size_t count = directories.size();
  const std::vector<std::uint16_t> ports = free_ports(2 * count);  // for clients, then for routes
  std::string routes;
  for (std::size_t i = 0; i < count; ++i)
    routes += cat("\"nats://127.0.0.1:", ports[count + i], "\"\n");
  for (std::size_t i = 0; i < count; ++i) {
    const std::string name = cat("n", i);
    const std::string path = directory_ / name;
    std::string config = cat("server_name: ", name, "\nlisten: \"127.0.0.1:", ports[i], "\"\n");
    config += cat("log_file: \"", path, ".log\"\n");
    config += cat("jetstream {\nstore_dir: \"", directories[i], "\"\nsync_interval: always\n}\n");
    config += cat("cluster {\nname: peers\nlisten: \"127.0.0.1:", ports[count + i], "\"\n");
    config += cat("routes: [\n", routes, "]\n}\n");
    write_text(path + ".conf", config);
    servers_.push_back(
        {name, ports[i],
         std::make_unique<Child>(std::vector<std::string>{binary, "--config", path + ".conf"})});
  }
}

void NatsServers::create_stream() {
  // A server exits if its port is taken, so this line proves that the port belongs to this child.
  for (const Server& server : servers_) {
    const std::string log = directory_ / (server.name + ".log");
    const auto ready = [&] { return read_text(log).find("Server is ready") != std::string::npos; };
    if (!soon([&] { return ready() || !server.process->running(); }) || !ready()) {
      throw std::runtime_error(cat("the NATS server ", server.name, " did not start"));
    }
  }
  call("STREAM.CREATE.t", cat(R"({"name":"t","subjects":["t"],"storage":"file","num_replicas":)",
                              servers_.size(), "}"));
  const std::string leader = text_field(await_replicas("STREAM.INFO.t"), "leader");
  std::ranges::rotate(servers_, std::ranges::find(servers_, leader, &Server::name));
}

void NatsServers::create_consumer(NatsAcks acks) {
  const char* settings = acks == NatsAcks::each
                             ? R"("ack_policy":"explicit")"
                             : R"("ack_policy":"none","num_replicas":1,"mem_storage":true)";
  call("CONSUMER.CREATE.t.c",
       cat(R"({"stream_name":"t","config":{"durable_name":"c",)", settings, "}}"));
  if (acks == NatsAcks::each) await_replicas("CONSUMER.INFO.t.c");
}

std::uint64_t NatsServers::stored_messages() const {
  return boost::json::parse(call("STREAM.INFO.t"))
      .at("state")
      .at("messages")
      .to_number<std::uint64_t>();
}

void NatsServers::await_all_acked() const {
  call("CONSUMER.INFO.t.c", "", [](const std::string& response) {
    const boost::json::value info = boost::json::parse(response);
    return info.at("num_pending") == 0 && info.at("num_ack_pending") == 0;
  });
}

std::vector<std::uint16_t> NatsServers::ports() const {
  std::vector<std::uint16_t> ports;
  for (const Server& server : servers_) ports.push_back(server.port);
  return ports;
}

std::vector<pid_t> NatsServers::pids() const {
  std::vector<pid_t> pids;
  for (const Server& server : servers_) pids.push_back(server.process->pid());
  return pids;
}

void NatsServers::kill_leader() {
  servers_.front().process->kill9();
  servers_.pop_front();
}

std::string NatsServers::logs() {
  std::string text;
  for (const Server& server : servers_) {
    text += end_of_log(server.name,
                       server.process->err() + read_text(directory_ / (server.name + ".log")));
  }
  return text;
}

std::string NatsServers::call(const std::string& api, const std::string& body,
                              const std::function<bool(const std::string&)>& wanted) const {
  NatsConnection connection(servers_.front().port);
  std::string response;
  const auto succeeds = [&] {
    response = connection.request("$JS.API." + api, body, std::chrono::seconds(1));
    return nats_succeeded(response) && (!wanted || wanted(response));
  };
  if (!soon(succeeds, std::chrono::seconds(30), Duration(50))) {
    throw std::runtime_error(
        cat("gave up on ", api, "; the last response: ", response.empty() ? "none" : response));
  }
  return response;
}

std::string NatsServers::await_replicas(const std::string& api) const {
  return call(api, "", [&](const std::string& response) {
    constexpr std::string_view kCurrent = R"("current":true)";
    std::size_t current = 0;
    for (std::size_t at = 0; (at = response.find(kCurrent, at)) != response.npos; ++at) ++current;
    return !text_field(response, "leader").empty() && current + 1 == servers_.size();
  });
}

}  // namespace narad::e2e::peers
