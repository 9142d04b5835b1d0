#include "internal/messages/broker/long_poll_notifier.h"

#include <algorithm>
#include <utility>

#include "internal/messages/broker/owner_calls.h"
#include "pkg/base/assert.h"

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kInterest = 10s;  // how long an owner remembers; renewed at half of it
constexpr Nanos kInterestMax = 60s;
constexpr Nanos kGather = 2ms;  // between two notifications to one node
constexpr std::size_t kInterestsMax = 200'000;
constexpr std::size_t kRegistrationsMax = 50'000;  // above this, expired entries are dropped

}  // namespace

LongPollNotifier::LongPollNotifier(Env& env, RemoteOwners& owners, storage::Partitions& partitions)
    : env_(env), owners_(owners), partitions_(partitions), tasks_(env) {
  partitions_.on_wake(std::bind_front(&LongPollNotifier::available, this));
}

LongPollNotifier::~LongPollNotifier() = default;

Task<LongPollNotifier::Cover> LongPollNotifier::cover(std::string node, std::string topic) {
  if (registrations_.size() > kRegistrationsMax) forget_expired();
  auto& entry = registrations_[{node, topic}];
  if (!entry) entry = std::make_shared<Registration>(env_);
  const std::shared_ptr<Registration> registration = entry;
  if (registration->calling) {
    // Share the outcome of the call in flight, so that waiters do not call an unresponsive node one
    // after another. Poll again, because a message may have arrived since our last poll.
    co_await registration->done.wait();
    co_return registration->until > env_.clock.mono() ? Cover::fresh : Cover::none;
  }
  const Nanos now = env_.clock.mono();
  if (registration->until > now + kInterest / 2) co_return Cover::held;
  const bool held = registration->until > now;
  registration->calling = true;
  wire::InterestCall call;
  call.ttl_ms = static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(kInterest).count());
  call.topics.push_back(topic);
  struct Release {  // also if the caller is cancelled
    Registration& registration;
    ~Release() {
      registration.calling = false;
      registration.done.notify_all();
    }
  } release{*registration};
  const auto answer = co_await owners_.ask(std::move(node), rpc::kInterest, std::move(call));
  // Counted from before the call: the owner remembers at least as long.
  if (answer) registration->until = now + kInterest;
  if (held) co_return Cover::held;
  co_return answer ? Cover::fresh : Cover::none;
}

void LongPollNotifier::interested(const std::string& node, const wire::InterestCall& call) {
  const Nanos ttl = std::min<Nanos>(
      std::chrono::milliseconds(std::min<std::uint64_t>(call.ttl_ms, 3'600'000)), kInterestMax);
  if (interest_count_ > kInterestsMax / 2) forget_expired();
  for (const std::string& topic : call.topics) {
    auto& nodes = interests_[topic];
    auto it = nodes.find(node);
    if (it == nodes.end()) {
      if (interest_count_ >= kInterestsMax) continue;  // the node still polls periodically
      it = nodes.emplace(node, Interest{}).first;
      ++interest_count_;
    }
    it->second.until = env_.clock.mono() + ttl;
    partitions_.topic_waiters(topic)->set_watched(true);
  }
}

void LongPollNotifier::forget_expired() {
  const Nanos now = env_.clock.mono();
  for (auto topic = interests_.begin(); topic != interests_.end();) {
    interest_count_ -=
        std::erase_if(topic->second, [&](const auto& item) { return item.second.until <= now; });
    if (!topic->second.empty()) {
      ++topic;
      continue;
    }
    partitions_.topic_waiters(topic->first)->set_watched(false);
    topic = interests_.erase(topic);
  }
  NARAD_ASSERT(!interests_.empty() || interest_count_ == 0);
  std::erase_if(registrations_, [&](const auto& item) {
    return !item.second->calling && item.second->until <= now;
  });
}

void LongPollNotifier::woken(const std::string& node, const wire::WakeCall& call) {
  for (const auto& topic : call.topics) {
    partitions_.topic_waiters(topic.name)->wake_for(node, topic.records, topic.partition);
  }
}

void LongPollNotifier::available(const std::string& topic, std::uint64_t records,
                                 delivery::Waiters::Scope of) {
  auto found = interests_.find(topic);
  if (found == interests_.end() || tasks_.stopping()) return;
  const Nanos now = env_.clock.mono();
  auto& nodes = found->second;
  for (auto it = nodes.begin(); it != nodes.end();) {
    if (it->second.until <= now) {
      it = nodes.erase(it);
      NARAD_ASSERT(interest_count_ > 0);
      --interest_count_;
      continue;
    }
    Peer& peer = peers_[it->first];
    peer.pending[{topic, of}] += records;
    if (!peer.sending) {
      peer.sending = true;
      tasks_.spawn("wake elsewhere", send(it->first));
    }
    ++it;
  }
  if (!nodes.empty()) return;
  interests_.erase(found);
  partitions_.topic_waiters(topic)->set_watched(false);
}

Task<void> LongPollNotifier::send(std::string node) {
  for (;;) {
    auto& pending = peers_[node].pending;
    if (pending.empty()) break;
    wire::WakeCall call;
    while (!pending.empty() && call.topics.size() < wire::kItemsMax) {
      auto next = pending.extract(pending.begin());
      call.topics.push_back({std::move(next.key().first), next.mapped(), next.key().second});
    }
    (void)co_await owners_.ask(node, rpc::kWake, std::move(call));
    co_await sleep_for(env_, kGather);
  }
  NARAD_ASSERT(peers_[node].sending, "one task sends to a node");
  peers_[node].sending = false;
}

Task<void> LongPollNotifier::stop() {
  partitions_.on_wake({});
  co_await tasks_.stop();
}

}  // namespace narad::broker
