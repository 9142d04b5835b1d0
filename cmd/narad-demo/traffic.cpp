#include "cmd/narad-demo/traffic.h"

#include <algorithm>
#include <optional>

#include "pkg/base/text.h"

namespace narad::demo {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kProducers = 8;
constexpr std::size_t kConsumersPerTopic = 4;
constexpr Nanos kRetryPause = milliseconds(20);
constexpr Nanos kSteadyPause = milliseconds(40);  // of each producer, once all was sent once
constexpr Nanos kPoll = seconds(1);
constexpr Nanos kQuietMax = seconds(90);
constexpr std::size_t kAckTries = 5;

client::ClientOptions pool() {
  client::ClientOptions options;
  options.pool.idle_max = kProducers + 3 * kConsumersPerTopic;
  options.timeout = seconds(10);
  return options;
}

}  // namespace

Traffic::Traffic(Env& env, std::string password, const std::vector<Item>& items, bool with_replica)
    : env_(env),
      password_(std::move(password)),
      items_(items),
      with_replica_(with_replica),
      progress_(env),
      tasks_(env) {
  for (const Item& item : items_) {
    if (item.topic == "packages") texts_.push_back(&item);
  }
}

void Traffic::use(const std::string& node, std::uint16_t port) {
  clients_[node] =
      std::make_unique<Client>(env_, cat("http://127.0.0.1:", port), "admin", password_, pool());
}

void Traffic::leave(const std::string& node) {
  const auto at = clients_.find(node);
  if (at == clients_.end()) return;
  left_.push_back(std::move(at->second));
  clients_.erase(at);
}

Client& Traffic::anyone() {
  auto at = clients_.begin();
  std::advance(at, env_.random.next() % clients_.size());
  return *at->second;
}

std::vector<std::string> Traffic::nodes() const {
  std::vector<std::string> names;
  for (const auto& [name, client] : clients_) names.push_back(name);
  return names;
}

void Traffic::start_producers() {
  last_accepted_ = last_delivery_ = env_.clock.mono();
  producing_ = kProducers;
  for (std::size_t i = 0; i < kProducers; ++i) tasks_.spawn("producer", produce());
}

void Traffic::start_consumers() {
  for (std::size_t i = 0; i < kConsumersPerTopic; ++i) {
    for (const char* topic : {"packages", "files"}) tasks_.spawn("consumer", consume(topic));
    if (with_replica_) tasks_.spawn("consumer", consume(kReplica));
  }
}

Task<Result<void>> Traffic::until_accepted(std::uint64_t count) {
  while (accepted_ < count) {
    if (env_.clock.mono() - last_accepted_ > kQuietMax) {
      co_return Error(Errc::unavailable, "the nodes have stopped accepting messages");
    }
    (void)co_await progress_.wait_for(milliseconds(100));
  }
  co_return ok();
}

Task<void> Traffic::finish() {
  ending_ = true;
  while (producing_ > 0) (void)co_await progress_.wait_for(milliseconds(100));
  last_delivery_ = env_.clock.mono();
  while (!finished()) (void)co_await progress_.wait_for(milliseconds(100));
}

Nanos Traffic::take_longest_gap() {
  const Nanos now = env_.clock.mono();
  return std::max(std::exchange(longest_gap_, Nanos(0)), now - last_accepted_);
}

// The number of the next one in the book.
std::size_t Traffic::next_item() {
  if (book_.size() < items_.size()) return book_.add(items_[book_.size()]);
  Item again =
      texts_.empty() ? items_[repeats_ % items_.size()] : *texts_[repeats_ % texts_.size()];
  again.key += cat("#", ++repeats_);
  return book_.add(std::move(again));
}

// Sends item after item, each through any node; one that was not answered is sent again through
// another, since it may not be there.
Task<void> Traffic::produce() {
  while (!ending_ || book_.size() < items_.size()) {
    if (book_.size() >= items_.size()) co_await sleep_for(env_, kSteadyPause);
    const std::size_t number = next_item();
    const Item* item = &book_.item(number);
    std::optional<std::size_t> copy;
    if (with_replica_ && item->topic == "packages") {
      copy = replica_book_.add({kReplica, item->key, item->payload});
    }
    client::ProduceOptions options;
    options.key = item->key;
    for (;;) {
      auto sent = co_await anyone().produce(item->topic, item->payload, options);
      book_.sent(number, sent.has_value());
      if (copy) replica_book_.sent(*copy, sent.has_value());
      if (sent) break;
      co_await sleep_for(env_, kRetryPause);
    }
    ++accepted_;
    const Nanos now = env_.clock.mono();
    longest_gap_ = std::max(longest_gap_, now - std::exchange(last_accepted_, now));
    progress_.notify_all();
  }
  --producing_;
  progress_.notify_all();
}

Task<void> Traffic::consume(std::string topic) {
  client::ConsumeOptions options;
  Book* book = topic == kReplica ? &replica_book_ : &book_;
  std::vector<std::string> unacked;
  for (;;) {
    // A request with acks does not wait, so that they are counted at once.
    options.wait = unacked.empty() ? kPoll : Nanos(0);
    const client::Consumed got =
        co_await anyone().ack_and_consume(topic, std::exchange(unacked, {}), options);
    if (topic != kReplica) acked_ += got.acks.size() - got.failed_acks().size();
    if (!got.acks.empty()) progress_.notify_all();
    for (std::size_t i = 0; got.messages && i < got.messages.value().size(); ++i) {
      const client::Received& m = got.messages.value()[i];
      last_delivery_ = env_.clock.mono();
      book->delivered(m.topic, m.key, m.payload, m.partition.value(), m.offset.value());
      unacked.push_back(m.receipt_handle);
    }
    const std::vector<std::string> again = got.acks_to_retry();
    for (const std::string& handle : again) co_await ack(topic, handle);
    if (!got.messages) co_await sleep_for(env_, kRetryPause);
  }
}

// Through any node; through another if that one died.
Task<void> Traffic::ack(std::string topic, std::string handle) {
  for (std::size_t i = 0; i < kAckTries; ++i) {
    auto acked = co_await anyone().ack(topic, handle);
    if (acked && topic != kReplica) ++acked_;
    progress_.notify_all();
    if (acked || acked.error().code() == Errc::gone) co_return;
    co_await sleep_for(env_, kRetryPause);
  }
}

// Whether every message has arrived, and no duplicate has followed for longer than a lease.
bool Traffic::finished() const {
  const Nanos quiet = env_.clock.mono() - last_delivery_;
  const bool all_delivered = book_.all_delivered() && replica_book_.all_delivered();
  return (all_delivered && quiet > kLease + kPoll) || quiet > kQuietMax;
}

}  // namespace narad::demo
