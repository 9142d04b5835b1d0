#include "internal/testing/simtest/checks/oracle.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "pkg/base/checksum.h"

namespace narad::simtest {
namespace {

std::string name_of(const LogName& log) {
  return cat(to_string(log.partition), "@", to_hex16(log.incarnation.value()));
}

// Bytes that follow from the number: printable or not, so that no code may care. Eight at a time:
// every payload that is seen anywhere is held against them.
class Filler {
 public:
  explicit Filler(std::uint64_t id) : state_(id * 0x9e3779b97f4a7c15ull + 1) {}
  std::uint64_t next() {
    state_ ^= state_ << 13;
    state_ ^= state_ >> 7;
    state_ ^= state_ << 17;
    return state_;
  }

 private:
  std::uint64_t state_;
};

std::string head_of(std::uint64_t id, std::size_t bytes) { return cat("m", id, ";", bytes, ";"); }

}  // namespace

std::string Oracle::payload(std::uint64_t id, std::size_t bytes) {
  std::string out = head_of(id, bytes);
  std::size_t at = out.size();
  out.resize(std::max(at, bytes));
  for (Filler filler(id); at < out.size(); at += sizeof(std::uint64_t)) {
    const std::uint64_t word = filler.next();
    std::memcpy(out.data() + at, &word, std::min(sizeof word, out.size() - at));
  }
  return out;
}

// Whether it is payload(id, bytes).
bool Oracle::is_payload(std::string_view text, std::uint64_t id, std::size_t bytes) {
  const std::string head = head_of(id, bytes);
  if (text.size() != std::max(head.size(), bytes) || !text.starts_with(head)) return false;
  Filler filler(id);
  std::size_t at = head.size();
  for (; at + sizeof(std::uint64_t) <= text.size(); at += sizeof(std::uint64_t)) {
    std::uint64_t word = 0;
    std::memcpy(&word, text.data() + at, sizeof word);
    if (word != filler.next()) return false;
  }
  const std::uint64_t last = filler.next();
  if (std::memcmp(text.data() + at, &last, text.size() - at) != 0) return false;
  return true;
}

std::optional<std::uint64_t> Oracle::id_of(std::string_view text) {
  if (text.empty() || text[0] != 'm') return std::nullopt;
  const std::size_t first = text.find(';');
  if (first == std::string_view::npos) return std::nullopt;
  const std::size_t second = text.find(';', first + 1);
  if (second == std::string_view::npos) return std::nullopt;
  auto id = parse_number<std::uint64_t>(text.substr(1, first - 1));
  auto bytes = parse_number<std::size_t>(text.substr(first + 1, second - first - 1));
  if (!id || !bytes || *bytes > (1u << 26) || !is_payload(text, *id, *bytes)) return std::nullopt;
  return id;
}

void Oracle::violation(std::string text) {
  if (violations_.size() < 50) violations_.push_back(std::move(text));
}

std::uint64_t Oracle::sent(const std::string& topic, Incarnation incarnation) {
  const std::uint64_t id = ++last_id_;
  messages_[id] = Sent{topic, incarnation, State::unknown, Nanos(0)};
  ++counts_.sent;
  return id;
}

void Oracle::accepted(std::uint64_t id, Nanos now) {
  Sent& m = messages_.at(id);
  m.state = State::accepted;
  m.accepted_at = now;
  ++counts_.accepted;
}

void Oracle::refused(std::uint64_t id) {
  messages_.at(id).state = State::refused;
  ++counts_.refused;
}

std::vector<std::uint64_t> Oracle::accepted_by(Incarnation incarnation) const {
  std::vector<std::uint64_t> ids;
  for (const auto& [id, m] : messages_) {
    if (m.incarnation == incarnation && m.state == State::accepted) ids.push_back(id);
  }
  return ids;
}

void Oracle::seen(const LogName& log, const StoredRecord& record) {
  const auto id = id_of(record.payload);
  const auto where = [&] { return cat(name_of(log), " offset ", record.offset); };
  if (!id || !messages_.contains(*id)) {
    return violation(
        cat(where(), " holds a payload that nobody sent (", record.payload.size(), " bytes)"));
  }
  const Sent& m = messages_.at(*id);
  const bool is_own = m.topic == log.partition.topic && m.incarnation == log.incarnation;
  if (!is_own && !links_.contains({m.incarnation, log.incarnation})) {
    violation(cat(where(), " holds message ", *id, " of another life or topic"));
  }
  if (m.state == State::refused) {
    violation(cat(where(), " holds message ", *id, ", which was refused for certain"));
  }
  Position& p = logs_[log][record.offset];
  // What a dead owner wrote last may stand where its successor wrote something else.
  if (p.id != 0 && p.id != *id) {
    if (contested(log) && record.offset >= contested_.at(log)) {
      if (is_own && messages_.at(p.id).incarnation == log.incarnation) {
        incarnations_[{m.topic, m.incarnation}].rivals.emplace(p.id, *id);
      }
    } else {
      violation(cat(where(), " was message ", p.id, " and is now ", *id));
    }
  }
  p.id = *id;
  ++counts_.read;
}

void Oracle::delivered(const LogName& log, const StoredRecord& record, int boot, Nanos asked,
                       Nanos now, Nanos visibility) {
  seen(log, record);
  Position& p = logs_[log][record.offset];
  ++counts_.delivered;
  // The delivery of a copy says nothing about the message in its own topic.
  if (p.id != 0 && messages_.at(p.id).incarnation == log.incarnation) {
    messages_.at(p.id).delivered = true;
    ++messages_.at(p.id).deliveries;
  }
  if (std::exchange(p.delivered, true)) ++counts_.redelivered;
  // An answer that took longer than a lease lasts (a slow disk under another partition of it) says
  // what was so once: since then others may have had the record, and acked it.
  const bool outlived = now - asked >= visibility;
  if (outlived && boot == p.lease_boot && asked < p.noted) return;
  const auto where = [&] { return cat(name_of(log), " offset ", record.offset); };
  if (p.ack_durable && boot >= 0 && (boot != p.lease_boot || judges(p, boot, asked))) {
    violation(cat(where(), " was delivered although its ack was on disk"));
  }
  const bool same_boot = judges(p, boot, asked);
  if (p.acked && same_boot) violation(cat(where(), " was delivered after it was acked"));
  if (!p.acked && same_boot && now < p.lease_until) {
    violation(cat(where(), " was delivered while another lease was live for ",
                  format_duration(p.lease_until - now)));
  }
  p.acked = false;
  p.lease_boot = boot;
  p.lease_until = asked + visibility;
  p.noted = now;
}

void Oracle::acked(const LogName& log, Offset offset, int boot, Nanos now) {
  Position& p = logs_[log][offset];
  p.acked = true;
  p.lease_boot = boot;
  p.noted = now;
  p.acked_at = this->now();
  fresh_acks_[log].insert(offset);
  ++counts_.acked;
}

void Oracle::nacked(const LogName& log, Offset offset) {
  logs_[log][offset].lease_until = Nanos(0);
}

void Oracle::extended(const LogName& log, Offset offset, Nanos now, Nanos visibility) {
  logs_[log][offset].lease_until = now + visibility;
}

void Oracle::acks_durable(const LogName& log) {
  auto fresh = std::move(fresh_acks_[log]);
  fresh_acks_[log].clear();
  for (Offset offset : fresh) {
    Position& p = logs_[log][offset];
    if (p.acked) p.ack_durable = true;
  }
}

void Oracle::moved(const LogName& log, Nanos armed_after, int boot) {
  for (auto& [offset, p] : logs_[log]) {
    const bool known_there = p.ack_durable || p.lease_boot == boot;
    const bool carried = p.acked && known_there && p.acked_at < armed_after;
    p.acked = p.ack_durable = carried;
    p.lease_boot = -1;
    p.lease_until = Nanos(0);
  }
  fresh_acks_[log].clear();
}

void Oracle::promoted(const LogName& log, Offset hwm) {
  Offset& lowest = contested_.emplace(log, hwm).first->second;
  lowest = std::min(lowest, hwm);
  moved(log, Nanos(0), -1);
}

void Oracle::salvaging(std::string_view payload, std::optional<PartitionId> partition,
                       Offset offset) {
  Sent& m = messages_.at(id_of(payload).value());
  m.salvaged = true;
  const auto from = contested_.find({{m.topic, partition.value_or(m.home)}, m.incarnation});
  const bool stranded = from != contested_.end() && offset >= from->second;
  counts_.salvaged += stranded ? 1 : 0;
  const bool may_expire = incarnations_[{m.topic, m.incarnation}].retention.has_value();
  if (!partition || stranded || m.may_be_lost || may_expire) ++m.repeats;
}

void Oracle::may_repeat(std::string_view payload, std::uint64_t times) {
  messages_.at(id_of(payload).value()).repeats += times;
}

std::optional<std::pair<std::string, Incarnation>> Oracle::topic_of(
    std::string_view payload) const {
  const auto m = messages_.find(id_of(payload).value_or(0));
  if (m == messages_.end()) return std::nullopt;
  return std::pair(m->second.topic, m->second.incarnation);
}

void Oracle::lost_with_disk(const LogName& log, std::string_view payload) {
  if (const auto id = id_of(payload)) lost_[log].insert(*id);
}

bool Oracle::is_on_lost_disk(const Sent& m, std::uint64_t id) const {
  for (const auto& [log, hwm] : contested_) {
    if (log.partition.topic != m.topic || log.incarnation != m.incarnation) continue;
    const auto lost = lost_.find(log);
    if (lost != lost_.end() && lost->second.contains(id)) return true;
  }
  return false;
}

// Of two messages at one offset, one is the replaced owner's, whose copy stays until it expires.
void Oracle::check_rivals(const IncarnationState& state) {
  if (state.retention) return;
  const auto explained = [&](std::uint64_t id) {
    const Sent& m = messages_.at(id);
    return m.may_be_lost || m.salvaged || is_on_lost_disk(m, id);
  };
  for (const auto& [one, other] : state.rivals) {
    if (explained(one) || explained(other)) continue;
    violation(cat("messages ", one, " and ", other, " had one offset, and neither was set aside"));
  }
}

void Oracle::destroyed(std::string_view payload) {
  messages_.at(id_of(payload).value()).may_be_lost = true;
}

void Oracle::rotted(Offset offset, std::string_view payload) {
  destroyed(payload);
  const Sent& m = messages_.at(id_of(payload).value());
  incarnations_[{m.topic, m.incarnation}].rotted.insert(offset);
}

bool Oracle::may_lack(const LogName& log, Offset from, Offset to) {
  const std::set<Offset>& rotted = incarnations_[{log.partition.topic, log.incarnation}].rotted;
  const auto has_from = [&](const auto& gap) {
    return gap.first == log && gap.second.from <= from && from < gap.second.to;
  };
  while (from < to && (rotted.contains(from) || std::ranges::any_of(gaps_, has_from))) {
    from = from.next();
  }
  return from == to;
}

void Oracle::hole(const LogName& log, Offset from, Offset to) {
  if (!may_lack(log, from, to)) violation(cat(name_of(log), " lost offsets ", from, " to ", to));
}

void Oracle::topic_deleted(const std::string& topic, Incarnation incarnation) {
  incarnations_[{topic, incarnation}].deleted = true;
  ++counts_.topics_deleted;
}

void Oracle::retention(const std::string& topic, Incarnation incarnation, Nanos retention) {
  auto& state = incarnations_[{topic, incarnation}];
  // The shortest that ever held counts: what it allowed to delete may be gone.
  if (!state.retention || retention < *state.retention) state.retention = retention;
}

bool Oracle::is_copy(const std::string& topic, std::string_view payload) const {
  if (links_.empty()) return false;
  const auto origin = topic_of(payload);
  return origin && origin->first != topic;
}

bool Oracle::ever_deleted(const std::string& topic) const {
  return std::ranges::any_of(incarnations_, [&](const auto& item) {
    return item.first.first == topic && item.second.deleted;
  });
}

std::string Oracle::why_no_progress(const Progress& wanted) const {
  std::uint64_t judged = 0, repeats = 0;
  for (const auto& [id, m] : messages_) {
    if (m.topic != wanted.topic || m.state != State::accepted) continue;
    if (!m.delivered && m.accepted_at < wanted.due_before) {
      return cat("message ", id, ", which was accepted at ", format_duration(m.accepted_at),
                 ", has not been delivered");
    }
    if (m.accepted_at >= wanted.excused_from && m.accepted_at < wanted.excused_until) continue;
    ++judged;
    if (m.deliveries > 1) repeats += m.deliveries - 1;
  }
  if (repeats * 100 <= judged) return {};
  return cat(judged, " messages have had ", repeats, " repeated deliveries");
}

void Oracle::drained() {
  for (auto& [id, m] : messages_) m.withheld = m.state == State::accepted && !m.delivered;
}

void Oracle::log_read(const LogName& log, Offset oldest, Offset hwm,
                      const std::vector<StoredRecord>& records) {
  Offset expected = oldest;
  auto& held = held_[log];
  held.clear();
  std::set<std::pair<std::uint64_t, Offset>> earlier;  // messages, with the next reset after them
  const std::set<Offset>& resets = resets_[log];
  for (const StoredRecord& record : records) {
    if (!may_lack(log, expected, record.offset)) {
      violation(cat(name_of(log), " has no record at offset ", expected, " (next is ",
                    record.offset, ")"));
    }
    expected = record.offset.next();
    const auto id = id_of(record.payload);
    if (!id) continue;
    const auto reset = resets.upper_bound(record.offset);
    const bool is_new = earlier.emplace(*id, reset == resets.end() ? hwm : *reset).second;
    if (++held[*id] > 1 && is_new) --held[*id];
  }
  if (!may_lack(log, expected, hwm))
    violation(cat(name_of(log), " ends at ", expected, ", not at its HWM ", hwm));
  if (auto it = read_.find(log); it != read_.end() && hwm < it->second.second) {
    violation(cat(name_of(log), ": the HWM fell from ", it->second.second, " to ", hwm));
  }
  read_[log] = {oldest, hwm};
}

void Oracle::topic_read(const std::string& topic, Incarnation incarnation, Nanos now,
                        Reroutes reroutes) {
  const IncarnationState& state = incarnations_[{topic, incarnation}];
  check_rivals(state);
  std::map<std::uint64_t, std::uint64_t> times;
  for (const auto& [log, held] : held_) {
    if (log.partition.topic != topic || log.incarnation != incarnation) continue;
    for (const auto& [id, n] : held) times[id] += n;
  }
  for (auto& [id, m] : messages_) {
    if (m.topic != topic || m.incarnation != incarnation) continue;
    const auto it = times.find(id);
    const std::uint64_t n = it == times.end() ? 0 : it->second;
    const bool aged =
        state.retention && (clocks_unsure_ || now - m.accepted_at >= *state.retention);
    const bool excused = aged || (m.may_be_lost && !m.salvaged);
    // Once: a later start may hand over again what was stranded or lost.
    const bool was_withheld = std::exchange(m.withheld, false);
    if (m.state == State::accepted && n == 0 && !excused) {
      // A salvage leaves out what consumers of the copy had acked.
      if (m.salvaged ? m.delivered : is_on_lost_disk(m, id)) continue;
      violation(cat("message ", id, " of ", topic, "@", to_hex16(incarnation.value()),
                    " was accepted and is lost"));
    }
    if (was_withheld && !m.delivered && n > 0 && !excused) {
      violation(cat("message ", id, " of ", topic, " is stored and was never delivered"));
    }
    if (n > 1 + m.repeats) check_duplicates(m, id, n, reroutes);
  }
}

void Oracle::check_duplicates(const Sent& m, std::uint64_t id, std::uint64_t times,
                              Reroutes reroutes) {
  std::string where;
  bool twice_at_home = false;
  for (const auto& [log, held] : held_) {
    if (log.partition.topic != m.topic || log.incarnation != m.incarnation || !held.contains(id))
      continue;
    where += cat(where.empty() ? "" : ", ", to_string(log.partition));
    // A record may be rerouted to one sibling twice.
    const bool home = log.partition.partition == m.home;
    twice_at_home = twice_at_home || (home && held.at(id) > 1 + m.repeats);
  }
  if (reroutes == Reroutes::mirrored || (reroutes == Reroutes::possible && !twice_at_home)) return;
  violation(cat("message ", id, " of ", m.topic, " is stored ", times,
                " times without a reroute (in ", where, ")"));
}

void Oracle::lives_left(const std::set<Incarnation>& incarnations) {
  for (const auto& [id, m] : messages_) {
    if (m.state != State::accepted || incarnations.contains(m.incarnation)) continue;
    if (incarnations_[{m.topic, m.incarnation}].deleted) continue;
    return violation(
        cat("topic ", m.topic, " is gone with message ", id, ", and nobody deleted it"));
  }
}

void Oracle::found_on_disks(Incarnation incarnation, std::set<std::uint64_t> ids) {
  for (const auto& [log, lost] : lost_) ids.insert(lost.begin(), lost.end());
  for (const auto& [id, m] : messages_) {
    if (m.incarnation != incarnation || m.state != State::accepted || m.may_be_lost) continue;
    if (!ids.contains(id)) violation(cat("message ", id, " of ", m.topic, " is on no disk"));
  }
}

Oracle::Counts Oracle::counts() const {
  Counts c = counts_;
  for (const auto& [id, m] : messages_) c.unknown += m.state == State::unknown ? 1 : 0;
  return c;
}

}  // namespace narad::simtest
