#include "internal/testing/simtest/features/order_oracle.h"

#include <algorithm>
#include <span>

namespace narad::simtest {

OrderOracle::Name OrderOracle::next(const std::string& key) {
  std::vector<Sent>& messages = keys_[key].messages;
  if (messages.empty() || messages.back().confirmed) messages.emplace_back();
  return {key, messages.size() - 1};
}

std::vector<OrderOracle::Name> OrderOracle::unconfirmed() const {
  std::vector<Name> names;
  for (const auto& [name, key] : keys_) {
    if (!key.messages.back().confirmed) names.push_back({name, key.messages.size() - 1});
  }
  return names;
}

std::string OrderOracle::check_place(const Name& name, const Placement& place) {
  std::optional<Placement>& known = keys_.at(name.key).messages.at(name.number).place;
  if (!known) known = place;
  if (known->offset == place.offset && known->id == place.id) return {};
  return cat(text_of(name), " is stored twice, at the offsets ", known->offset, " and ",
             place.offset);
}

std::string OrderOracle::confirmed(const Name& name, const Placement& place) {
  keys_.at(name.key).messages.at(name.number).confirmed = true;
  return check_place(name, place);
}

// Each earlier message of the key is in front of this one in the batch, or it is settled.
std::string OrderOracle::check_order(const std::vector<Delivery>& batch, std::size_t index,
                                     Nanos now) {
  const Name& name = batch[index].name;
  for (std::size_t n = 0; n < name.number; ++n) {
    Sent& earlier = keys_.at(name.key).messages[n];
    const auto is_it = [&](const Delivery& d) {
      return d.name.key == name.key && d.name.number == n;
    };
    if (earlier.settled_at || std::ranges::any_of(std::span(batch).first(index), is_it)) continue;
    if (!earlier.ack_sent)
      return cat(text_of(name), " was delivered before number ", n, " was acked");
    earlier.settled_at = now;
  }
  return {};
}

std::string OrderOracle::delivered(const std::vector<Delivery>& batch, Nanos asked, Nanos now,
                                   Nanos live_until) {
  for (std::size_t i = 0; i < batch.size(); ++i) {
    const Name& name = batch[i].name;
    const Key& key = keys_.at(name.key);
    if (std::string why = check_place(name, batch[i].place); !why.empty()) return why;
    if (const auto& settled = key.messages[name.number].settled_at; settled && *settled < asked)
      return cat(text_of(name), " was delivered again after it was settled");
    for (const auto& [held, until] : key.leases) {
      if (now < std::min(until, live_until))
        return cat(text_of(name), " was delivered while another consumer held number ", held.first);
    }
    if (std::string why = check_order(batch, i, now); !why.empty()) return why;
  }
  for (const Delivery& one : batch) {
    auto& leases = keys_.at(one.name.key).leases;
    std::erase_if(leases, [now](const auto& item) { return item.second <= now; });
    leases[{one.name.number, one.nonce}] = live_until;
  }
  return {};
}

Nanos OrderOracle::ending(const Delivery& lease, bool acks) {
  Key& key = keys_.at(lease.name.key);
  key.messages[lease.name.number].ack_sent |= acks;
  const auto held = key.leases.extract({lease.name.number, lease.nonce});
  if (held && acks) key.acking.insert({held.key(), held.mapped()});
  return held ? held.mapped() : Nanos(0);
}

std::string OrderOracle::ended(const Delivery& lease, bool acks, Answer answer, Nanos live_until,
                               Nanos now) {
  Sent& message = keys_.at(lease.name.key).messages[lease.name.number];
  const bool is_gone = answer == Answer::already_acked || answer == Answer::lease_lost;
  if (is_gone && now < live_until) return cat("a live lease of ", text_of(lease.name), " was lost");
  const auto& acking = keys_.at(lease.name.key).acking;
  if (const auto first = acking.find({lease.name.number, lease.nonce});
      answer == Answer::lease_lost && first != acking.end() && now < first->second)
    return cat("a repeated ack of ", text_of(lease.name), " was told that its lease is lost");
  if (answer == Answer::already_acked && !message.ack_sent)
    return cat(text_of(lease.name), " counts as acked, and nobody has acked it");
  if (!message.settled_at && (answer == Answer::already_acked || (acks && answer == Answer::done)))
    message.settled_at = now;
  return {};
}

std::string OrderOracle::extended(const Delivery& lease, Answer answer, Nanos now,
                                  Nanos live_until) {
  Nanos& until = keys_.at(lease.name.key).leases[{lease.name.number, lease.nonce}];
  if (answer != Answer::done) return ended(lease, false, answer, until, now);
  until = live_until;
  return {};
}

std::string OrderOracle::check_end() const {
  for (const auto& [name, key] : keys_) {
    const auto lost = std::ranges::find(key.messages, false, &Sent::ack_sent);
    if (lost == key.messages.end()) continue;
    return cat(text_of({name, static_cast<std::size_t>(lost - key.messages.begin())}), " is lost");
  }
  return {};
}

}  // namespace narad::simtest
