#include "internal/replication/mirror/rules.h"
#include "internal/core/model/topics/topic.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace narad::mirror {

bool is_dispatched(const ingress::Claim& claim, Sequence sequence,
                   const ingress::MessageView& message) {
  if (sequence >= claim.end) return false;
  return sequence < claim.checkpoint || claim.backlog.dispatched(sequence, message);
}

void Contents::add(const ingress::Frame& frame) {
  const ingress::MessageView& m = frame.message;
  auto home = homes_.find(std::tuple(m.incarnation, m.partition, m.topic));
  if (home == homes_.end()) {
    home =
        homes_.try_emplace(Backlog::Home{m.incarnation, m.partition, std::string(m.topic)}).first;
  }
  home->second.highest = std::max(home->second.highest, frame.sequence);
  home->second.bytes += frame.bytes;
  highest_ = std::max(highest_, frame.sequence);
  ++records_;
}

void Contents::add(const Contents& other) {
  for (const auto& [home, added] : other.homes_) {
    Share& share = homes_[home];
    share.highest = std::max(share.highest, added.highest);
    share.bytes += added.bytes;
  }
  highest_ = std::max(highest_, other.highest_);
  records_ += other.records_;
}

Contents::Verdict Contents::judge(const ingress::Claim& claim) const {
  std::uint64_t dispatched = 0;
  std::uint64_t waiting = 0;
  bool stalled = false;
  for (const auto& [home, share] : homes_) {
    ingress::MessageView m;
    std::tie(m.incarnation, m.partition, m.topic) = home;
    // A home's records are dispatched in order, so its newest one speaks for all.
    if (is_dispatched(claim, share.highest, m)) {
      dispatched += share.bytes;
      continue;
    }
    waiting += share.bytes;
    const Backlog::Waiting* backlog = claim.backlog.find(m);
    stalled = stalled || (backlog != nullptr && backlog->stalled);
  }
  if (waiting == 0) return Verdict::drop;
  return stalled && dispatched > waiting ? Verdict::compact : Verdict::keep;
}

Contents Contents::only(std::string_view topic, Incarnation incarnation) const {
  Contents part = *this;
  std::erase_if(part.homes_, [&](const auto& item) {
    return std::get<Incarnation>(item.first) != incarnation ||
           std::get<std::string>(item.first) != topic;
  });
  return part;
}

bool ClaimWatch::abandoned(const ingress::Claim& answer, Sequence highest,
                           std::chrono::nanoseconds now) {
  if (awaited_ == Sequence(0) || awaited_ > highest) awaited_ = highest;
  if (answer.end > awaited_) {
    awaited_ = highest;
    since_ = now;
  }
  return now - since_ >= kUnclaimedMax;
}

RaftIndex Outliving::outlived(RaftIndex event, const Held& held) {
  if (std::exchange(awaited_, event) != event) then_ = held;
  then_.end = std::min(then_.end, held.end);  // the write of the last records may have failed
  if (held.checkpoint >= then_.end && held.first_file > then_.last_file) outlived_ = event;
  return outlived_;
}

void DamageWatch::on_claim(const std::string& source, const ingress::Claim& claim) {
  const auto found = ends_.find(source);
  if (found == ends_.end() || claim.end == Sequence(0)) return;
  std::optional<Sequence>& end = found->second;
  if (!end) end = claim.end;
  if (claim.checkpoint >= *end) ends_.erase(found);
}

std::vector<std::string> DamageWatch::sources() const {
  std::vector<std::string> nodes;
  nodes.reserve(ends_.size());
  for (const auto& [source, end] : ends_) nodes.push_back(source);
  return nodes;
}

void SendWindow::adapt(std::uint64_t queued, std::chrono::nanoseconds transit) {
  constexpr std::uint64_t kBytesMin = 64u << 10, kBytesMax = 64u << 20;
  constexpr std::uint64_t kTargetMs = 1000;
  const auto ms = static_cast<std::uint64_t>(transit / std::chrono::milliseconds(1));
  const std::uint64_t carried = queued * kTargetMs / std::max(ms, kTargetMs / 2);
  bytes_ = std::clamp(ms > kTargetMs ? carried : std::max(bytes_, carried), kBytesMin, kBytesMax);
}

std::vector<std::string> order_mirrors(std::vector<Candidate> members, const std::string& self) {
  const auto rank = [&](const Candidate& c) {
    return std::tuple(c.unfit, c.failed_at, c.node < self, std::string_view(c.node));
  };
  std::ranges::sort(members, [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  std::map<std::string_view, int> copies;  // by zone
  const auto own = std::ranges::find(members, self, &Candidate::node);
  if (own != members.end()) ++copies[own->zone];
  std::vector<const Candidate*> left;
  for (const Candidate& member : members) {
    if (member.node != self) left.push_back(&member);
  }
  std::vector<std::string> order;
  while (!left.empty()) {
    // No topic needs more mirrors, so the rest stay in their order.
    const auto next =
        order.size() >= kReplicationFactorMax
            ? left.begin()
            : std::ranges::min_element(left, {}, [&](const Candidate* c) {
                return std::tuple(c->unfit, c->failed_at, c->zone.empty() ? 0 : copies[c->zone]);
              });
    ++copies[(*next)->zone];
    order.push_back((*next)->node);
    left.erase(next);
  }
  return order;
}

}  // namespace narad::mirror
