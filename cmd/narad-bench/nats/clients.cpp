#include "cmd/narad-bench/nats/clients.h"

#include <stdexcept>
#include <utility>

#include "cmd/narad-bench/nats/wire.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

// Fits NATS into the generator's turns of request and response. A server may send PING at any time.
// The PONG goes out with the next request, which is soon enough: a server waits for minutes.
class NatsSession {
 public:
  explicit NatsSession(std::string_view inbox) : queued_(nats_greeting(inbox)) {}

  // Commands that go out before the next request.
  std::string& queued() { return queued_; }

  std::string_view with_queued(std::string_view request) {
    if (request.empty() || queued_.empty()) return request;
    sending_.swap(queued_);
    queued_.clear();
    return sending_.append(request);
  }

  // Passes each message in `bytes` that it has not seen before to `on_message`, which returns true
  // for the last one of a response. Returns true once that has arrived, and no partial frame
  // follows.
  template <class OnMessage>
  bool read(std::string_view bytes, OnMessage on_message) {
    while (const auto frame = parse_nats(bytes.substr(parsed_))) {
      parsed_ += frame->size;
      if (frame->kind == NatsFrame::Kind::ping) queued_ += kNatsPong;
      if (frame->kind == NatsFrame::Kind::message && on_message(*frame)) complete_ = true;
    }
    if (!complete_ || parsed_ < bytes.size()) return false;
    complete_ = false;
    parsed_ = 0;
    return true;
  }

 private:
  std::string queued_, sending_;
  std::size_t parsed_ = 0;
  bool complete_ = false;
};

std::string describe_refusal(const NatsFrame& message) {
  return message.status != 0 ? cat("status ", message.status) : std::string(message.body);
}

class NatsProducer : public Producer {
 public:
  NatsProducer(Traffic& traffic, std::string_view inbox, int count)
      : Producer(traffic), session_(inbox) {
    for (int i = 0; i < count; ++i) {
      if (traffic.deduplicated) {
        constexpr std::string_view kField = "NATS/1.0\r\nNats-Msg-Id: ";
        constexpr std::size_t kHeaderBytes = kField.size() + kIdBytes + 4;
        append(cat("HPUB t ", inbox, " ", kHeaderBytes, " ", kHeaderBytes + kPayloadBytes, "\r\n",
                   kField));
        append_deduplication_id();
        append("\r\n\r\n");
      } else {
        append(cat("PUB t ", inbox, " ", kPayloadBytes, "\r\n"));
      }
      append_payload();
      append("\r\n");
    }
  }

  std::string_view request() override { return session_.with_queued(Producer::request()); }

  bool response(std::string_view bytes) override {
    const bool complete = session_.read(bytes, [&](const NatsFrame& message) {
      if (!nats_succeeded(message.body)) {
        throw std::runtime_error("NATS refused a message: " + describe_refusal(message));
      }
      return ++confirmed_ == batch();
    });
    if (!complete) return false;
    confirmed_ = 0;
    count_accepted();
    return true;
  }

 private:
  NatsSession session_;
  std::size_t confirmed_ = 0;
};

class NatsConsumer : public Client {
 public:
  NatsConsumer(Traffic& traffic, std::string_view inbox, int batch, NatsAcks acks)
      : traffic_(traffic),
        batch_(batch),
        acks_(acks),
        pull_(nats_pull(inbox, batch, 500)),
        session_(inbox) {}

  std::string_view request() override {
    acks_sent_ = std::exchange(received_, 0);
    return session_.with_queued(pull_);
  }

  bool response(std::string_view bytes) override {
    const bool complete = session_.read(bytes, [&](const NatsFrame& message) {
      // The pull expired, or this server does not know the new consumer yet.
      if (message.status == 408 || message.status == 503) return true;
      if (message.status != 0)
        throw std::runtime_error("NATS refused a pull: " + describe_refusal(message));
      traffic_.ledger.receive(message.body);
      if (acks_ == NatsAcks::each) append_nats_ack(session_.queued(), message);
      return ++received_ == batch_;
    });
    if (complete) traffic_.acked += acks_sent_;
    return complete;
  }

 private:
  Traffic& traffic_;
  const std::size_t batch_;
  const NatsAcks acks_;
  const std::string pull_;
  NatsSession session_;
  std::size_t received_ = 0;   // since the last pull
  std::size_t acks_sent_ = 0;  // with the last pull
};

}  // namespace

std::unique_ptr<Client> nats_producer(Traffic& traffic, std::string_view inbox, int batch) {
  return std::make_unique<NatsProducer>(traffic, inbox, batch);
}

std::unique_ptr<Client> nats_consumer(Traffic& traffic, std::string_view inbox, int batch,
                                      NatsAcks acks) {
  return std::make_unique<NatsConsumer>(traffic, inbox, batch, acks);
}

}  // namespace narad::e2e::peers
