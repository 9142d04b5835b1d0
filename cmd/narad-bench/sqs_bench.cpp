// Compares a signed SendMessage with an authenticated native produce, on one node and in
// alternating runs. Each connection repeats one prepared request, which the node verifies every
// time. With --check, exits 1 if the target is missed.
#include <boost/json.hpp>
#include <cstdio>
#include <cstdlib>
#include <stdexcept>

#include "cmd/narad-bench/batches.h"
#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/peers_load.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"
#include "pkg/objstore/sigv4.h"

namespace narad::e2e::peers {
namespace {

namespace sigv4 = objstore::sigv4;

constexpr int kConnections = 50, kPairs = 7;
constexpr double kSeconds = 2;

struct Load {
  std::uint16_t port = 0;
  std::string request;
  int status = 0;  // of a success
};

class Repeater : public Client {
 public:
  Repeater(const Load& load, std::uint64_t& accepted) : load_(load), accepted_(accepted) {}

  std::string_view request() override { return load_.request; }
  bool response(std::string_view bytes) override {
    const auto parsed = parse_http(bytes);
    if (!parsed) return false;
    if (parsed->status != load_.status) throw std::runtime_error(std::string(bytes));
    ++accepted_;
    return true;
  }

 private:
  const Load& load_;
  std::uint64_t& accepted_;
};

double rate_of(const Load& load) {
  std::uint64_t accepted = 0;
  Generator generator(load.port);
  for (int i = 0; i < kConnections; ++i) generator.add(std::make_unique<Repeater>(load, accepted));
  const auto start = Clock::now();
  generator.run_until([&] { return seconds_since(start) >= kSeconds; });
  return static_cast<double>(accepted) / seconds_since(start);
}

std::string post_text(std::string_view target, const sigv4::Pairs& headers, std::string_view body) {
  std::string text = cat("POST ", target, " HTTP/1.1\r\n");
  for (const auto& [name, value] : headers) text += cat(name, ": ", value, "\r\n");
  return cat(text, "Content-Length: ", body.size(), "\r\n\r\n", body);
}

std::string send_message_text(const objstore::Credentials& key, std::string_view payload) {
  const std::string body =
      cat(R"({"QueueUrl":"http://127.0.0.1/000000000000/t","MessageBody":")", payload, "\"}");
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const UnixMillis now_ms(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  const sigv4::Scope scope{sigv4::format_timestamp(now_ms), "us-east-1", "sqs"};
  sigv4::Request request{"POST",
                         "/",
                         {},
                         {{"Host", "127.0.0.1"},
                          {"Content-Type", "application/x-amz-json-1.0"},
                          {"X-Amz-Target", "AmazonSQS.SendMessage"},
                          {"X-Amz-Date", scope.timestamp}},
                         objstore::to_hex(objstore::sha256(as_bytes(body)))};
  request.headers.emplace_back("Authorization", sigv4::authorization(request, scope, key));
  return post_text("/", request.headers, body);
}

void compare() {
  const TempDir directory;
  const std::uint16_t sqs_port = free_ports(1).front();
  BrokerOptions options;
  options.testing = false;
  options.env = {{"NARAD_SECURITY_ENABLED", "true"},
                 {"NARAD_ADMIN_PASSWORD", "sqs-benchmark"},
                 {"NARAD_SQS_ADDR", cat("127.0.0.1:", sqs_port)}};
  Broker broker(directory.path() + "/data", options);
  if (!broker.start()) throw std::runtime_error("the node does not start: " + broker.why());
  const std::string login = "Basic " + to_base64(as_bytes("admin:sqs-benchmark"));
  Http admin = broker.client();
  admin.set_headers({{"Authorization", login}});
  const auto create = [&admin](const std::string& target, const std::string& body) {
    const auto answer = admin.post(target, body);
    if (!answer || answer->status != 201) throw std::runtime_error("cannot POST " + target);
    return boost::json::parse(answer->body);
  };
  create("/v1/topics", R"({"name":"t","partitions":3})");
  const boost::json::value key = create("/v1/users/admin/keys", "");

  const std::string payload(kPayloadBytes, 'x');
  const Load native{broker.port(),
                    post_text(cat(kTopicPath, "/produce"),
                              {{"Host", "127.0.0.1"},
                               {"Content-Type", "application/octet-stream"},
                               {"Authorization", login}},
                              payload),
                    202};
  const Load sqs{sqs_port,
                 send_message_text({std::string(key.at("access_key_id").as_string()),
                                    std::string(key.at("secret_access_key").as_string()), ""},
                                   payload),
                 200};
  std::vector<double> native_rates, sqs_rates, ratios;
  for (int pair = 0; pair < kPairs; ++pair) {
    native_rates.push_back(rate_of(native));
    sqs_rates.push_back(rate_of(sqs));
    ratios.push_back(sqs_rates.back() / native_rates.back());
  }
  state("native produce", percentile(native_rates, 0.5), "msg/s");
  state("SendMessage", percentile(sqs_rates, 0.5), "msg/s");
  report("SendMessage / native produce", percentile(ratios, 0.5), "x", 0.7);
}

}  // namespace
}  // namespace narad::e2e::peers

int main(int argc, char** argv) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  try {
    narad::e2e::peers::compare();
  } catch (const std::exception& error) {
    std::printf("%s\n", error.what());
    return 2;
  }
  const bool check = argc > 1 && std::string_view(argv[1]) == "--check";
  return check && !narad::e2e::all_good() ? 1 : 0;
}
