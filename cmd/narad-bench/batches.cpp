#include "cmd/narad-bench/batches.h"

#include <atomic>
#include <cstdlib>
#include <thread>
#include <vector>

#include "cmd/narad-bench/figures.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad::e2e {

std::string binary_batch(int records, std::size_t bytes) {
  Bytes out;
  ByteWriter w(out);
  w.bytes(as_bytes("NRB1"));
  w.u32(static_cast<std::uint32_t>(records));
  const std::string value(bytes, 'v');
  for (int i = 0; i < records; ++i) {
    const std::string key = cat("k", i);
    w.u32(static_cast<std::uint32_t>(key.size()));
    w.u32(static_cast<std::uint32_t>(value.size()));
    w.bytes(as_bytes(key));
    w.bytes(as_bytes(value));
  }
  return to_text(out);
}

std::vector<std::string> handles_in(const std::string& body) {
  std::vector<std::string> handles;
  for (std::size_t at = 0; (at = body.find("\"receipt_handle\":\"", at)) != std::string::npos;) {
    at += 18;
    handles.push_back(body.substr(at, body.find('"', at) - at));
  }
  return handles;
}

bool ack_batch(Http& http, const std::string& topic, const std::vector<std::string>& handles) {
  std::string body = "{\"mode\":\"ack\",\"handles\":[";
  for (const auto& h : handles) body += cat(body.back() == '[' ? "\"" : ",\"", h, "\"");
  auto acked = http.post(cat("/v1/topics/", topic, "/ack:batch"), body + "]}");
  return acked && acked->status == 200;
}

std::int64_t consume_and_ack_batch(Http& http, const std::string& topic, int max) {
  auto got = http.get(cat("/v1/topics/", topic, "/consume?wait=1s&max=", max));
  if (!got || got->status != 200) return 0;
  const auto handles = handles_in(got->body);
  return ack_batch(http, topic, handles) ? std::ssize(handles) : 0;
}

double rate(std::uint16_t port, int threads, Duration time,
            const std::function<std::int64_t(Http&)>& work) {
  std::atomic<std::int64_t> moved{0};
  std::vector<std::thread> workers;
  workers.reserve(static_cast<std::size_t>(threads));
  const auto start = Clock::now();
  for (int t = 0; t < threads; ++t) {
    workers.emplace_back([&] {
      Http http(port);
      while (Clock::now() - start < time) moved += work(http);
    });
  }
  for (auto& w : workers) w.join();
  return static_cast<double>(moved) / seconds_since(start);
}

std::int64_t stored(std::uint16_t port, const std::string& topic) {
  Http http(port);
  auto info = http.get("/v1/topics/" + topic);
  std::int64_t sum = 0;
  for (std::size_t at = 0;
       info && (at = info->body.find("\"high_watermark\":", at)) != std::string::npos; ++at) {
    sum += std::atoll(info->body.c_str() + at + 17);
  }
  return sum;
}

}  // namespace narad::e2e
