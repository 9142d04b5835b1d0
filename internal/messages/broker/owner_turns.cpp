#include "internal/messages/broker/owner_turns.h"

#include <algorithm>

namespace narad::broker {
namespace {

// A message has waited clearly longer than another if it is twice as old, and older by this much.
constexpr std::int64_t kClearlyOlderMs = 100;
// While one consume renews an offer, the others use the old one, unless it is this many pauses old.
constexpr int kOutdatedPauses = 3;

}  // namespace

void OwnerTurns::note_asked(Owner& owner, Time now) const {
  owner.asked_at = now;
  owner.asked_at_turn = turns_;
}

std::optional<std::string> OwnerTurns::take_turn(const Rows& rows, const std::string& self,
                                                 Time now, const Usable& usable) {
  // A consume that finds nothing here asks the others anyway.
  if (!local_oldest_) return std::nullopt;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const Assignment& row = rows[slot_++ % rows.size()];
    if (!row.used) continue;
    if (row.owner_node == self) break;
    Owner& owner = owners_[row.owner_node];
    const bool due = owner.behind || !owner.asked_at || now - *owner.asked_at >= kAskEvery ||
                     turns_ - owner.asked_at_turn >= kTurnsMax;
    if (!due || !usable(row.owner_node)) continue;
    note_asked(owner, now);
    return row.owner_node;
  }
  return std::nullopt;
}

bool OwnerTurns::take_fill(const std::string& node, Time now) {
  Owner& owner = owners_[node];
  const Time pause = owner.attended ? kAskEvery : kFillWait;
  const bool due = owner.behind || !owner.asked_at || now - *owner.asked_at >= pause;
  // One slow answer must not end the filling for good, as no other call may follow it.
  const bool slow =
      owner.asked_at && owner.took > kFillWait && now - *owner.asked_at < 10 * owner.took;
  if (!due || slow) return false;
  note_asked(owner, now);
  return true;
}

// An empty answer says nothing about the time that a slow disk needs to read messages.
OwnerTurns::Time OwnerTurns::patience(const std::string& node) const {
  const auto owner = owners_.find(node);
  if (owner == owners_.end()) return kAskEvery;
  return std::max(probe_patience(node), 4 * owner->second.messages_took);
}

OwnerTurns::Time OwnerTurns::probe_patience(const std::string& node) const {
  const auto owner = owners_.find(node);
  return owner == owners_.end() ? kAskEvery : std::max(kAskEvery, 4 * owner->second.took);
}

void OwnerTurns::on_local(std::optional<UnixMillis> oldest) {
  ++turns_;
  local_oldest_ = oldest;
}

void OwnerTurns::on_answer(const std::string& node, const Answer& answer, Time now,
                           UnixMillis wall) {
  Owner& owner = owners_[node];
  if (answer.oldest) {
    ++turns_;
    owner.messages_took = std::max(answer.took, owner.messages_took * 7 / 8);
  }
  note_asked(owner, now);
  on_probed(node, answer, now);
  const auto age_ms = [wall](std::optional<UnixMillis> at) {
    return std::max<std::int64_t>(wall.value() - at.value_or(wall).value(), 0);
  };
  const std::int64_t here = age_ms(local_oldest_);
  const bool older = age_ms(answer.oldest) > here + std::max(here, kClearlyOlderMs);
  owner.behind = answer.full && (!answer.attended || older);
}

std::vector<std::string> OwnerTurns::take_probes(const std::vector<std::string>& owners,
                                                 bool has_tenants_here, Time now, bool has_waited) {
  const bool has_tenants = has_tenants_here || knows_tenants(owners);
  std::vector<std::string> due;
  for (const std::string& node : owners) {
    Owner& owner = owners_[node];
    // Probes take at most a fifth of a consumer's time, also over a slow link.
    const Time pause = std::max(kProbeEvery, 5 * owner.round_trip);
    // Without tenants, the answers to ordinary turns keep the offers current while consumers work.
    if (owner.offered_at && !has_tenants && !owner.is_outdated &&
        (has_waited || now - *owner.offered_at < 2 * kAskEvery))
      continue;
    if (const Time age = now - owner.offered_at.value_or(now - pause); age >= pause) {
      owner.is_outdated = age >= kOutdatedPauses * pause;
      owner.offered_at = now;
    } else if (!owner.is_outdated) {
      continue;
    }
    due.push_back(node);
  }
  return due;
}

void OwnerTurns::on_probed(const std::string& node, const Answer& answer, Time now) {
  Owner& owner = owners_[node];
  owner.attended = answer.attended;
  owner.took = answer.took;
  // One slow probe must not stop the next ones for long. Answers with messages postpone the probes,
  // so they too must be able to show that a delay has ended.
  if (!answer.oldest) owner.round_trip = 2 * owner.round_trip + kProbeEvery;
  owner.round_trip = std::min(owner.round_trip, answer.took);
  owner.offer = answer.offer;
  owner.is_outdated = false;
  owner.offered_at = now;
}

void OwnerTurns::on_settled(const std::string& node) {
  Owner& owner = owners_[node];
  const auto may_hide = [](const FairOffer::Line& line) { return line.held > 0 && !line.waits(); };
  if (std::ranges::any_of(owner.offer.lines.each, may_hide)) owner.is_outdated = true;
}

bool OwnerTurns::knows_tenants(const std::vector<std::string>& owners) const {
  return std::ranges::any_of(
      owners, [this](const std::string& node) { return source_of(node, 0).offer.has_tenants; });
}

FairTurns::Source OwnerTurns::source_of(const std::string& node, std::uint32_t id) const {
  const auto owner = owners_.find(node);
  if (owner == owners_.end()) return {id, {}};
  return {id, owner->second.offer, owner->second.attended};
}

}  // namespace narad::broker
