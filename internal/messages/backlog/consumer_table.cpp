#include "internal/messages/backlog/consumer_table.h"

#include <utility>

#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::backlog {
namespace {

// A header's value may have any bytes.
std::string printable_client_name(std::string_view client) {
  std::string name(client);
  const bool is_text = is_utf8(name);
  for (char& c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte == 0x7f || (byte > 0x7f && !is_text)) c = '?';
  }
  return name;
}

}  // namespace

ConsumerTable::Key ConsumerTable::begin_poll(Time now, Incarnation topic, std::string_view user,
                                             std::string_view client, std::string_view address,
                                             bool uses_sqs, HolderPtr* holder) {
  // An AWS SDK puts the name of its application at the end.
  std::string brief;
  if (client.size() > kClientNameBytesMax)
    client = brief = abridged(client, kClientNameBytesMax - 4);
  const Key key = xxh3(as_bytes(user), xxh3(as_bytes(client), xxh3(as_bytes(address), 0))) | 1;
  auto entry = entries_.find({topic, key});
  if (entry == entries_.end()) {
    // One client with ever new names must not make the other topics look unattended.
    if (entries_.size() >= capacity_ && !current(now, topic, 1).empty()) {
      refused_at_ = now;
      return 0;
    }
    const SeenConsumer seen{std::string(user), printable_client_name(client), std::string(address)};
    entry = entries_.emplace(std::pair(topic, key), Entry{seen}).first;
  }
  SeenConsumer& seen = entry->second.seen;
  ++seen.waiting_polls;
  if (std::exchange(seen.uses_sqs, uses_sqs) != uses_sqs || !entry->second.holder) {
    Holder who{seen.user, seen.client, seen.address, uses_sqs};
    entry->second.holder =
        who.bytes() <= kHolderBytesMax ? std::make_shared<const Holder>(std::move(who)) : nullptr;
  }
  if (holder != nullptr) *holder = entry->second.holder;
  return key;
}

void ConsumerTable::end_poll(Time now, Incarnation topic, Key key, std::uint64_t deliveries) {
  const auto entry = entries_.find({topic, key});
  if (entry == entries_.end()) return;
  --entry->second.seen.waiting_polls;
  entry->second.seen.deliveries += deliveries;
  entry->second.polled_at = now;
}

void ConsumerTable::forget_old(Time now) {
  std::erase_if(entries_, [now](const auto& entry) { return entry.second.is_old(now); });
}

std::vector<const ConsumerTable::Entries::value_type*> ConsumerTable::current(
    Time now, Incarnation topic, std::size_t most) const {
  std::vector<const Entries::value_type*> found;
  for (auto entry = entries_.lower_bound({topic, 0});
       entry != entries_.end() && entry->first.first == topic && found.size() < most; ++entry) {
    if (!entry->second.is_old(now)) found.push_back(&*entry);
  }
  return found;
}

std::vector<SeenConsumer> ConsumerTable::of(Time now, Incarnation topic) const {
  std::vector<SeenConsumer> consumers;
  for (const auto* entry : current(now, topic, kConsumersListedMax)) {
    SeenConsumer& seen = consumers.emplace_back(entry->second.seen);
    const Time idle = seen.waiting_polls > 0 ? Time(0) : now - entry->second.polled_at;
    seen.idle_ms = static_cast<std::uint64_t>(idle / std::chrono::milliseconds(1));
  }
  return consumers;
}

std::vector<ConsumerTable::Key> ConsumerTable::keys_of(Time now, Incarnation topic) const {
  std::vector<Key> keys;
  for (const auto* entry : current(now, topic, kConsumersListedMax))
    keys.push_back(entry->first.second);
  return keys;
}

std::map<Incarnation, std::size_t> ConsumerTable::counts() const {
  std::map<Incarnation, std::size_t> counts;
  for (const auto& [name, entry] : entries_) ++counts[name.first];
  return counts;
}

bool ConsumerTable::is_incomplete(Time now, Incarnation topic) const {
  return (refused_at_ && now - *refused_at_ <= kConsumerMemory) ||
         current(now, topic, kConsumersListedMax + 1).size() > kConsumersListedMax;
}

}  // namespace narad::backlog
