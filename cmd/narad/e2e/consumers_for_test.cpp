#include "cmd/narad/e2e/consumers_for_test.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <deque>
#include <utility>

#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

// The payloads and the handles of an answer of many messages.
struct Leased {
  std::vector<std::string> payloads;
  json::array handles;
};
Leased leased_in(const std::string& body) {
  Leased leased;
  const json::value answer = json::parse(body);
  for (const auto& message : answer.at("messages").as_array()) {
    leased.payloads.emplace_back(message.at("payload").as_string());
    leased.handles.push_back(message.at("receipt_handle"));
  }
  return leased;
}

}  // namespace

std::set<std::string> consume_all(Cluster& cluster, const std::string& topic,
                                  std::set<std::string> payloads, Duration limit,
                                  std::optional<std::size_t> unused) {
  const auto usable = [&](std::size_t i) {
    return i != unused && cluster.node(i).child().running();
  };
  auto until = Clock::now() + limit;
  std::deque<Http> clients;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    clients.emplace_back(cluster.node(i).port(), cluster.node(i).host());
  }
  for (std::size_t turn = 0; !payloads.empty() && Clock::now() < until; ++turn) {
    const std::size_t i = turn % cluster.size();
    if (!usable(i)) continue;
    auto got = clients[i].get(cat("/v1/topics/", topic, "/consume?wait=200ms&max=50"));
    if (!got || got->status != 200) continue;
    Leased leased = leased_in(got->body);
    const std::size_t before = payloads.size();
    for (const std::string& payload : leased.payloads) payloads.erase(payload);
    if (payloads.size() < before) until = Clock::now() + limit;
    // What nobody acks comes again only when its lease has ended: a node that is gone acks nothing.
    std::size_t other = (i + 1) % cluster.size();
    while (other != i && !usable(other)) other = (other + 1) % cluster.size();
    const json::object ack{{"mode", "ack"}, {"handles", std::move(leased.handles)}};
    auto acked = clients[other].post(cat("/v1/topics/", topic, "/ack:batch"), json::serialize(ack));
    if (!acked || acked->status >= 500) continue;
    EXPECT_EQ(acked->status, 200) << acked->body;
    const json::value outcome = json::parse(acked->body);
    for (const auto& result : outcome.at("results").as_array()) {
      const auto status = result.at("status").to_number<int>();
      EXPECT_TRUE(status == 204 || status == 410 || status >= 500) << status;
    }
  }
  return payloads;
}

std::vector<Record> read_all(std::uint16_t port, const std::string& topic) {
  std::vector<Record> records;
  Http http(port);
  auto info = http.get("/v1/topics/" + topic);
  EXPECT_TRUE(describes_whole_topic(info));
  if (!describes_whole_topic(info)) return records;
  const json::value described = json::parse(info->body);
  for (const auto& stat : described.as_object().at("partition_stats").as_array()) {
    const auto& s = stat.as_object();
    const std::int64_t partition = s.at("index").to_number<std::int64_t>();
    const std::int64_t hwm = s.at("high_watermark").to_number<std::int64_t>();
    for (std::int64_t offset = s.at("oldest_offset").to_number<std::int64_t>(); offset < hwm;
         ++offset) {
      auto answer =
          http.get(cat("/v1/topics/", topic, "/consume?encoding=base64&partition=", partition,
                       "&offset=", offset));
      EXPECT_TRUE(answer && answer->status == 200)
          << "partition " << partition << " offset " << offset << ": "
          << (answer ? cat(answer->status, " ", answer->body) : "no answer");
      if (!answer || answer->status != 200) return records;
      const json::value body = json::parse(answer->body);
      const auto& m = body.as_object();
      Record record;
      record.partition = static_cast<int>(partition);
      record.offset = m.at("offset").to_number<std::int64_t>();
      if (const json::value* key = m.if_contains("key")) record.key = std::string(key->as_string());
      auto payload = parse_base64(std::string_view(m.at("payload").as_string()));
      EXPECT_TRUE(payload);
      if (payload) record.payload = to_text(*payload);
      EXPECT_EQ(record.offset, offset);
      records.push_back(std::move(record));
    }
  }
  return records;
}

Consumers::Consumers(Cluster& cluster, const std::string& topic) : by_node_(cluster.size()) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    threads_.emplace_back(
        [this, i, topic, port = cluster.node(i).port(), host = cluster.node(i).host()] {
          Http http(port, host);
          run(http, topic, by_node_[i]);
        });
  }
}

void Consumers::stop() {
  stop_ = true;
  for (auto& thread : std::exchange(threads_, {})) thread.join();
}

void Consumers::run(Http& http, const std::string& topic, OfNode& seen) {
  while (!stop_) {
    const auto got = http.get(cat("/v1/topics/", topic, "/consume?wait=200ms"));
    std::this_thread::sleep_for(10ms);  // the work that a message is
    if (!got || got->status == 204) continue;
    if (got->status != 200) {
      seen.refusals.insert(cat("consume: ", got->status, " ", got->body));
      continue;
    }
    seen.payloads.insert(text_field(got->body, "payload"));
    const auto acked =
        http.post(cat("/v1/topics/", topic,
                      "/ack?receipt_handle=", url_encode(text_field(got->body, "receipt_handle"))));
    if (acked && acked->status != 204 && acked->status != 410) {
      seen.refusals.insert(cat("ack: ", acked->status, " ", acked->body));
    }
  }
}

}  // namespace narad::e2e
