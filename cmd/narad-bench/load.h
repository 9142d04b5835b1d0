#pragma once
// The load generator of the benchmarks. One thread drives all connections with epoll, for every
// kind of server. It shares the machine with the server, so it reuses each request's
// buffer and makes one send call for it. Each connection has one request or pipeline in progress.
// A refused request, a broken connection or a failed check throws std::runtime_error.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cmd/narad-bench/peers_wire.h"

namespace narad::e2e::peers {

// The path of the topic that the Narad clients use by default.
inline constexpr const char* kTopicPath = "/v1/topics/t";
inline constexpr std::size_t kIdBytes = 16;
inline constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max();

// Returns the path of one of many topics. All have the same length. REQUIRES: number < 9000.
std::string numbered_topic_path(std::size_t number);

// The state that the clients of one run share.
struct Traffic {
  Ledger ledger;
  std::uint64_t accepted = 0;
  std::uint64_t acked = 0;
  // Producers pause once they have sent this many messages, or are this far ahead of the acks.
  std::uint64_t sent_max = kUnlimited;
  std::uint64_t ahead_max = kUnlimited;
  std::uint64_t keys = kUnlimited;  // the messages go round this many; 0: they have none
  // Consumers leave one in this many messages leased, and count it as acked.
  std::uint64_t leave_one_in = kUnlimited;
  std::uint64_t received = 0;
  std::vector<std::string> left = {};  // their receipt handles
  bool deduplicated = false;           // each single message has a deduplication id
  // If set, producers record the time of each request.
  std::vector<double>* latencies_ms = nullptr;
  // If set, producers record when they send each message, under its number.
  std::vector<std::chrono::steady_clock::time_point>* sent_at = nullptr;
};

// The protocol of one connection.
class Client {
 public:
  virtual ~Client() = default;
  // Returns the next request, or nothing to pause. The view is valid until the next call.
  virtual std::string_view request() = 0;
  // Handles what has arrived since the request. Returns false if the response is incomplete.
  virtual bool response(std::string_view bytes) = 0;
};

// Sends one prepared request again and again, with new payloads and keys written into it.
class Producer : public Client {
 public:
  explicit Producer(Traffic& traffic) : traffic_(traffic) {}
  std::string_view request() override;

 protected:
  // These build the request.
  void append(std::string_view text) { request_ += text; }
  void append_topic_path(std::size_t topics);  // each request goes to the next of these topics
  void append_key();
  void append_deduplication_id();  // of kIdBytes; only in a request with one message
  void append_payload();
  std::size_t batch() const { return payloads_at_.size(); }
  // Records that the server has accepted every message of the request.
  void count_accepted();

 private:
  Traffic& traffic_;
  std::string request_;
  std::size_t topics_ = 1;
  std::size_t topic_at_ = 0;
  std::size_t id_at_ = 0;  // 0: the request has none
  std::vector<std::size_t> keys_at_;
  std::vector<std::size_t> payloads_at_;
  std::chrono::steady_clock::time_point sent_at_;
};

// How to call a Narad node.
struct NaradCalls {
  std::string authorization;  // the header's value; empty if security is off
  bool carries_acks =
      false;  // whether a consume carries the acks, and asks for the binary response
  std::string topic_path = kTopicPath;
  std::size_t topics = 1;      // if there are more, single produces go round numbered_topic_path()
  std::string wait = "500ms";  // of a consume
};

// `batch` is the number of messages in a request or pipeline. With 1, the Narad clients use the
// calls for single messages.
std::unique_ptr<Client> narad_producer(Traffic& traffic, const NaradCalls& calls, int batch);
std::unique_ptr<Client> narad_consumer(Traffic& traffic, const NaradCalls& calls, int batch);
std::unique_ptr<Client> redis_producer(Traffic& traffic, int batch);
// Gives the whole stream to the ledger, and then sets `finished`.
std::unique_ptr<Client> redis_reader(Ledger& ledger, bool& finished);

struct Transport {
  bool tls = false;
  bool reconnects = false;  // for each request; with TLS, it offers to resume its session
};

// Connections to one server, or to the nodes of one cluster, on 127.0.0.1.
class Generator {
 public:
  explicit Generator(std::uint16_t port);
  explicit Generator(std::vector<std::uint16_t> ports, Transport transport = {});
  Generator(const Generator&) = delete;
  ~Generator();

  // Opens a connection for `client`. The ports take turns, starting with the first.
  void add(std::unique_ptr<Client> client);
  // Runs the clients until `done` returns true. Requests may still be in progress then.
  void run_until(const std::function<bool()>& done);

 private:
  struct Connection;
  void connect(Connection& connection);
  void send_next(Connection& connection);
  void receive(Connection& connection);

  std::vector<std::uint16_t> ports_;
  Transport transport_;
  int epoll_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::vector<Connection*> paused_;
};

// Produces into a topic at a steady rate, on a thread of its own, with one connection to each port.
class SteadyLoad {
 public:
  SteadyLoad(std::vector<std::uint16_t> ports, const std::string& topic, double messages_per_second,
             int batch = 1);
  SteadyLoad(const SteadyLoad&) = delete;
  ~SteadyLoad() { stopping_ = true; }

  // Returns the time that each request took, in milliseconds. Throws what the generator threw.
  std::vector<double> stop();

 private:
  std::atomic<bool> stopping_{false};
  std::future<std::vector<double>> latencies_ms_;  // its destructor waits for the thread
};

}  // namespace narad::e2e::peers
