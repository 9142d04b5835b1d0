#include "cmd/narad-bench/load.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <cerrno>
#include <stdexcept>

#include <span>
#include "cmd/narad-bench/figures.h"
#include "cmd/narad/e2e/http.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr std::size_t kKeyBytes = 4;
constexpr const char* kBinaryBatch = "application/vnd.narad.batch";
constexpr const char* kJson = "application/json";

// Returns the part of a request that follows its target, up to the value of Content-Length.
std::string headers(const NaradCalls& calls, std::string_view content_type) {
  return cat(" HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Narad-Client: bench\r\n",
             calls.authorization.empty() ? "" : cat("Authorization: ", calls.authorization, "\r\n"),
             "Content-Type: ", content_type, "\r\nContent-Length: ");
}

// Writes the lowest bits of `number`, four in each letter.
void write_letters(std::uint64_t number, std::span<char> to) {
  for (char& letter : to) {
    letter = static_cast<char>('a' + (number & 15U));
    number >>= 4U;
  }
}

void require_status(const HttpResponse& response, int status) {
  if (response.status == status) return;
  throw std::runtime_error(
      cat("Narad responded ", response.status, " instead of ", status, ": ", response.body));
}

class NaradProducer : public Producer {
 public:
  NaradProducer(Traffic& traffic, const NaradCalls& calls, std::size_t count) : Producer(traffic) {
    if (count == 1) {
      append("POST ");
      calls.topics > 1 ? append_topic_path(calls.topics) : append(calls.topic_path);
      append("/produce?key=");
      if (traffic.keys > 0) append_key();
      if (traffic.deduplicated) {
        append("&deduplication_id=");
        append_deduplication_id();
      }
      append(cat(headers(calls, "application/octet-stream"), kPayloadBytes, "\r\n\r\n"));
      append_payload();
      return;
    }
    const std::size_t key_bytes = traffic.keys > 0 ? kKeyBytes : 0;
    append(cat("POST ", calls.topic_path, "/produce:batch", headers(calls, kBinaryBatch),
               8 + count * (8 + key_bytes + kPayloadBytes), "\r\n\r\nNRB1"));
    append_u32(count);
    for (std::size_t i = 0; i < count; ++i) {
      append_u32(key_bytes);
      append_u32(kPayloadBytes);
      if (key_bytes > 0) append_key();
      append_payload();
    }
  }

  bool response(std::string_view bytes) override {
    const auto parsed = parse_http(bytes);
    if (!parsed) return false;
    require_status(*parsed, 202);
    count_accepted();
    return true;
  }

 private:
  void append_u32(std::size_t number) {
    std::byte bytes[4];
    store_le(bytes, static_cast<std::uint32_t>(number));
    append(as_chars(bytes));
  }
};

class RedisProducer : public Producer {
 public:
  RedisProducer(Traffic& traffic, int count) : Producer(traffic) {
    for (int i = 0; i < count; ++i) {
      append(cat("*5\r\n$4\r\nXADD\r\n$1\r\nt\r\n$1\r\n*\r\n$1\r\nv\r\n$", kPayloadBytes, "\r\n"));
      append_payload();
      append("\r\n");
    }
  }

  bool response(std::string_view bytes) override {
    ids_.clear();
    while (ids_.size() < batch()) {
      const std::size_t size = parse_resp(bytes, ids_);
      if (size == 0) return false;
      bytes.remove_prefix(size);
    }
    count_accepted();
    return true;
  }

 private:
  std::vector<std::string_view> ids_;
};

// Consumes, and acks either with the next consume or in a request of its own.
class NaradConsumer : public Client {
 public:
  NaradConsumer(Traffic& traffic, const NaradCalls& calls, int batch)
      : traffic_(traffic), carries_acks_(calls.carries_acks), single_(batch == 1) {
    const std::string consume = cat(calls.topic_path, "/consume?wait=", calls.wait);
    const std::string json = headers(calls, kJson);
    if (carries_acks_) {
      consume_ = cat("POST ", consume, "&max=", batch,
                     headers(calls, cat(kJson, "\r\nAccept: ", kBinaryBatch)));
      return;
    }
    consume_ = cat("GET ", consume, "&encoding=base64", single_ ? "" : cat("&max=", batch), json,
                   "0\r\n\r\n");
    ack_ = cat("POST ", calls.topic_path, single_ ? "/ack?receipt_handle=" : "/ack:batch" + json);
    after_handle_ = json + "0\r\n\r\n";
  }

  std::string_view request() override {
    if (carries_acks_) return with_handles(consume_, "{\"ack\":[");
    if (leased_ == 0) return consume_;
    if (!single_) return with_handles(ack_, "{\"mode\":\"ack\",\"handles\":[");
    return request_.assign(ack_).append(handles_, 1, handles_.size() - 2).append(after_handle_);
  }

  bool response(std::string_view bytes) override {
    const auto parsed = parse_http(bytes);
    if (!parsed) return false;
    if (!carries_acks_ && leased_ > 0) {
      require_status(*parsed, single_ ? 204 : 200);
      count_acked(single_ ? 1 : successes_in(parsed->body));
      return true;
    }
    if (parsed->status != 204) require_status(*parsed, 200);
    count_acked(parsed->acked);
    leased_ = read_messages(parsed->body, traffic_.ledger, handles_);
    traffic_.received += leased_;
    while (leased_ > 0 && traffic_.left.size() < traffic_.received / traffic_.leave_one_in)
      leave_last();
    return true;
  }

 private:
  void leave_last() {
    const std::size_t quote = handles_.rfind('"', handles_.size() - 2);
    traffic_.left.push_back(handles_.substr(quote + 1, handles_.size() - quote - 2));
    handles_.resize(quote == 0 ? 0 : quote - 1);
    --leased_;
    ++traffic_.acked;
  }

  static std::size_t successes_in(std::string_view body) {
    std::size_t count = 0;
    for (std::size_t at = 0; (at = body.find("status\":204", at)) != body.npos; ++at) ++count;
    return count;
  }

  std::string_view with_handles(const std::string& head, std::string_view opening) {
    request_.assign(head).append(std::to_string(opening.size() + handles_.size() + 2));
    return request_.append("\r\n\r\n").append(opening).append(handles_).append("]}");
  }

  void count_acked(std::size_t count) {
    if (count != leased_) throw std::runtime_error(cat(count, " of ", leased_, " acks succeeded"));
    traffic_.acked += count;
    leased_ = 0;
    handles_.clear();
  }

  Traffic& traffic_;
  const bool carries_acks_;
  const bool single_;
  std::string consume_, ack_, after_handle_;  // the constant parts of requests
  std::string request_;
  std::string handles_;  // of the leased messages
  std::size_t leased_ = 0;
};

class RedisReader : public Client {
 public:
  RedisReader(Ledger& ledger, bool& finished) : ledger_(ledger), finished_(finished) {}

  std::string_view request() override { return finished_ ? std::string_view() : request_; }

  bool response(std::string_view bytes) override {
    strings_.clear();
    if (parse_resp(bytes, strings_) == 0) return false;
    // Each entry has an id, the field's name and the payload.
    for (std::size_t i = 2; i < strings_.size(); i += 3) ledger_.receive(strings_[i]);
    finished_ = strings_.size() < 3;
    if (!finished_) request_ = cat("XRANGE t (", strings_[strings_.size() - 3], " + COUNT 500\r\n");
    return true;
  }

 private:
  Ledger& ledger_;
  bool& finished_;
  std::string request_ = "XRANGE t - + COUNT 500\r\n";
  std::vector<std::string_view> strings_;
};

}  // namespace

std::string numbered_topic_path(std::size_t number) { return cat(kTopicPath, 1000 + number); }

std::string_view Producer::request() {
  const std::uint64_t sent = traffic_.ledger.issued();
  if (sent >= traffic_.sent_max || sent - traffic_.acked >= traffic_.ahead_max) return {};
  if (topics_ > 1) {
    const std::string path = numbered_topic_path(sent % topics_);
    request_.replace(topic_at_, path.size(), path);
  }
  for (std::size_t i = 0; i < payloads_at_.size(); ++i) {
    const std::uint64_t number = traffic_.ledger.issue();
    write_payload(number, &request_[payloads_at_[i]]);
    if (id_at_ != 0) write_letters(number, {&request_[id_at_], kIdBytes});
    if (!keys_at_.empty())
      write_letters(number % traffic_.keys, {&request_[keys_at_[i]], kKeyBytes});
  }
  if (traffic_.latencies_ms != nullptr) sent_at_ = Clock::now();
  if (traffic_.sent_at != nullptr) traffic_.sent_at->resize(traffic_.ledger.issued(), Clock::now());
  return request_;
}

void Producer::append_topic_path(std::size_t topics) {
  topics_ = topics;
  topic_at_ = request_.size();
  request_ += numbered_topic_path(0);
}

void Producer::append_key() {
  keys_at_.push_back(request_.size());
  request_.append(kKeyBytes, ' ');
}

void Producer::append_deduplication_id() {
  id_at_ = request_.size();
  request_.append(kIdBytes, ' ');
}

void Producer::append_payload() {
  payloads_at_.push_back(request_.size());
  request_.append(kPayloadBytes, ' ');
}

void Producer::count_accepted() {
  traffic_.accepted += batch();
  if (traffic_.latencies_ms != nullptr) {
    traffic_.latencies_ms->push_back(seconds_since(sent_at_) * 1e3);
  }
}

std::unique_ptr<Client> narad_producer(Traffic& traffic, const NaradCalls& calls, int batch) {
  return std::make_unique<NaradProducer>(traffic, calls, batch);
}
std::unique_ptr<Client> narad_consumer(Traffic& traffic, const NaradCalls& calls, int batch) {
  return std::make_unique<NaradConsumer>(traffic, calls, batch);
}
std::unique_ptr<Client> redis_producer(Traffic& traffic, int batch) {
  return std::make_unique<RedisProducer>(traffic, batch);
}
std::unique_ptr<Client> redis_reader(Ledger& ledger, bool& finished) {
  return std::make_unique<RedisReader>(ledger, finished);
}

struct Generator::Connection {
  explicit Connection(std::uint16_t port) : tcp(port) {}
  Http tcp;  // only carries the bytes; its socket blocks and has TCP_NODELAY
  std::unique_ptr<Client> client;
  std::string buffer = std::string(4096, '\0');
  std::size_t filled = 0;
};

Generator::Generator(std::uint16_t port) : Generator(std::vector{port}) {}

Generator::Generator(std::vector<std::uint16_t> ports, Transport transport)
    : ports_(std::move(ports)), transport_(transport), epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}

Generator::~Generator() { ::close(epoll_); }

void Generator::connect(Connection& connection) {
  connection.tcp.disconnect();
  epoll_event event{EPOLLIN, {&connection}};
  if (!connection.tcp.connect() ||
      ::epoll_ctl(epoll_, EPOLL_CTL_ADD, connection.tcp.socket(), &event) != 0) {
    throw std::runtime_error("cannot connect to the server");
  }
}

void Generator::add(std::unique_ptr<Client> client) {
  const std::uint16_t port = ports_[connections_.size() % ports_.size()];
  Connection& connection = *connections_.emplace_back(std::make_unique<Connection>(port));
  connection.client = std::move(client);
  if (transport_.tls) connection.tcp.use_tls();
  connect(connection);
  paused_.push_back(&connection);
}

void Generator::send_next(Connection& connection) {
  const std::string_view request = connection.client->request();
  if (request.empty()) return paused_.push_back(&connection);
  if (!connection.tcp.send(request)) throw std::runtime_error("the server closed a connection");
}

void Generator::receive(Connection& connection) {
  // epoll would not report the rest of a TLS record.
  const std::size_t room_min = transport_.tls ? 16 * 1024 : 1;
  std::string& buffer = connection.buffer;
  while (buffer.size() - connection.filled < room_min) buffer.resize(4 * buffer.size());
  const ssize_t received =
      connection.tcp.receive(&buffer[connection.filled], buffer.size() - connection.filled);
  if (received < 0 && errno == EINTR) return;
  if (received <= 0) throw std::runtime_error("the server closed a connection");
  connection.filled += static_cast<std::size_t>(received);
  if (!connection.client->response({buffer.data(), connection.filled})) return;
  connection.filled = 0;
  if (transport_.reconnects) connect(connection);
  send_next(connection);
}

void Generator::run_until(const std::function<bool()>& done) {
  constexpr int kEventsMax = 256;
  constexpr int kSilenceSecondsMax = 30;
  epoll_event events[kEventsMax];
  std::vector<Connection*> resumed;
  for (auto heard_at = Clock::now(); !done();) {
    resumed.swap(paused_);
    for (Connection* connection : resumed) send_next(*connection);
    resumed.clear();
    // `done` may let a paused client go on as time passes.
    const int ready = ::epoll_wait(epoll_, events, kEventsMax, paused_.empty() ? 1000 : 1);
    if (ready > 0) heard_at = Clock::now();
    if (ready <= 0 && seconds_since(heard_at) > kSilenceSecondsMax) {
      throw std::runtime_error(cat("no response for ", kSilenceSecondsMax, " s"));
    }
    for (int i = 0; i < ready; ++i) receive(*static_cast<Connection*>(events[i].data.ptr));
  }
}

SteadyLoad::SteadyLoad(std::vector<std::uint16_t> ports, const std::string& topic,
                       double messages_per_second, int batch) {
  const auto produce = [this, ports = std::move(ports), topic, messages_per_second, batch] {
    std::vector<double> latencies_ms;
    Traffic traffic;
    traffic.latencies_ms = &latencies_ms;
    Generator generator(ports);
    const NaradCalls calls{.authorization = "", .topic_path = "/v1/topics/" + topic};
    for (std::size_t i = 0; i < ports.size(); ++i)
      generator.add(narad_producer(traffic, calls, batch));
    generator.run_until([&, start = Clock::now()] {
      traffic.sent_max = 1 + static_cast<std::uint64_t>(seconds_since(start) * messages_per_second);
      return stopping_ && !latencies_ms.empty();
    });
    return latencies_ms;
  };
  latencies_ms_ = std::async(std::launch::async, produce);
}

std::vector<double> SteadyLoad::stop() {
  stopping_ = true;
  return latencies_ms_.get();
}

}  // namespace narad::e2e::peers
