#include "internal/testing/simtest/checks/fanout_oracle.h"

#include <algorithm>
#include <ranges>

namespace narad::simtest {

// ---- links -------------------------------------------------------------------------------------

FanoutOracle::Link* FanoutOracle::find_link(const std::string& epoch) {
  const auto at = std::ranges::find_if(
      links_, [&](const Link& link) { return link.child.attach_epoch == epoch; });
  return at == links_.end() ? nullptr : &*at;
}

void FanoutOracle::linked(const Topic& child, Incarnation parent) {
  if (Link* link = find_link(child.attach_epoch)) {
    if (link->child_partitions != child.partitions) reach_.hit("fan-out: child grew");
    link->child_partitions = child.partitions;
    return;
  }
  const auto same_pair = [&](const Link& link) {
    return link.parent == parent && link.child.incarnation == child.incarnation;
  };
  if (std::ranges::any_of(links_, same_pair)) reach_.hit("fan-out: attached again");
  Link& link = links_.emplace_back();
  link.child = child;
  link.parent = parent;
  link.child_partitions = child.partitions;
  link.attached_at = ++time_;
  oracle_.linked(parent, child);
}

void FanoutOracle::unlinked(const std::string& epoch, RaftIndex at) {
  if (Link* link = find_link(epoch)) link->ended_at = at;
}

void FanoutOracle::from_earliest(const std::string& epoch) {
  if (Link* link = find_link(epoch)) link->from_earliest = true;
}

std::string FanoutOracle::describe(const Link& link, const Record& record) {
  return cat("message ", record.id, " (", to_string(record.log.partition), " offset ",
             record.offset, ") for child ", link.child.name, " (epoch ", link.child.attach_epoch,
             ")");
}

// A node that has not learned of a detach goes on copying. After a force-promote, a link may start
// again from offset 0.
bool FanoutOracle::may_copy(const Link& link, const Record& record) const {
  if (!is_parent(link, record.log)) return false;
  if (link.ended_at && record.applied >= *link.ended_at) return false;
  return record.offset >= link.child.attach_offset(record.log.partition.partition) ||
         logs_.at(record.log).promoted;
}

// The last two conditions do not rely on the attach offsets, which may be wrong themselves.
bool FanoutOracle::must_copy(const Link& link, const Record& record) {
  return record.offset >= link.child.attach_offset(record.log.partition.partition) ||
         record.committed_at > link.attached_at || (link.from_earliest && !record.expired);
}

std::optional<FanoutOracle::Time> FanoutOracle::first_copy(const Link& link,
                                                           std::uint64_t id) const {
  const auto copies = copies_.find({link.child.incarnation, id});
  if (copies == copies_.end()) return std::nullopt;
  const auto first = std::ranges::upper_bound(copies->second, link.attached_at);
  return first == copies->second.end() ? std::nullopt : std::optional(*first);
}

// ---- logs --------------------------------------------------------------------------------------

void FanoutOracle::committed(const LogName& name, const Commit& commit) {
  const StoredRecord& record = commit.record;
  const auto id = Oracle::id_of(record.payload);
  if (!id) return oracle_.seen(name, record);  // reports the damaged payload
  Log& log = logs_[name];
  std::vector<std::size_t>& stored = stored_[{name.incarnation, *id}];
  const auto is_here = [&](std::size_t index) {
    return records_[index].log == name && records_[index].offset == record.offset;
  };
  if (!commit.by_owner) {
    if (std::ranges::any_of(stored, is_here)) return;
  } else if (const auto [at, added] = log.live.emplace(record.offset, records_.size()); !added) {
    if (records_[at->second].id == *id) return;
    return oracle_.violation(cat(to_string(name.partition), " offset ", record.offset,
                                 " was committed as message ", records_[at->second].id,
                                 " and is now ", *id));
  }
  stored.push_back(records_.size());
  ++time_;
  records_.push_back({name, record.offset, *id, record.key, record.commit_time, commit.applied,
                      commit.fresh ? time_ : 0});
  if (!oracle_.is_copy(name.partition.topic, record.payload)) return;
  check_copy(name, *id, record);
  std::vector<Time>& copies = copies_[{name.incarnation, *id}];
  if (!copies.empty()) reach_.hit("fan-out: duplicate copy");
  copies.push_back(time_);
}

// A replica keeps the partition's index. Other children use the key's hash, with any partition
// count that they have had under the link.
bool FanoutOracle::belongs_in(const Link& link, const Record& source, PartitionId partition) {
  if (link.child.replica) return partition == source.log.partition.partition;
  for (std::uint32_t count = link.child.partitions; count <= link.child_partitions; ++count) {
    if (partition_of_key(source.key, count) == partition) return true;
  }
  return false;
}

// Some link must allow the copy, in that partition and at this time.
void FanoutOracle::check_copy(const LogName& log, std::uint64_t id, const StoredRecord& copy) {
  const auto sources = stored_.find({oracle_.topic_of(copy.payload)->second, id});
  // A node that is not ready yet may open a log, and commit to it, without being observed.
  if (sources == stored_.end()) return reach_.hit("fan-out: copy of an unobserved record");
  std::string problem = "is of a record from before the attach or after the detach";
  for (const Link& link : links_ | std::views::reverse) {
    if (link.child.incarnation != log.incarnation) continue;
    for (const std::size_t index : sources->second) {
      const Record& source = records_[index];
      if (!may_copy(link, source)) continue;
      const std::int64_t delay_ms = link.child.fanout_delay_ms;
      const std::int64_t early_ms =
          source.commit_time.value() + delay_ms - logs_.at(source.log).owner_clock.value();
      if (delay_ms > 0 && early_ms > 0) {
        problem = cat("arrived ", early_ms, " ms early");
      } else if (source.key != copy.key) {
        problem = "has another key";
      } else if (!salvage_at_ && !belongs_in(link, source, log.partition.partition)) {
        problem = "is in the wrong partition";
      } else {
        return mark_copy(link, source);
      }
    }
  }
  oracle_.violation(cat("the copy of message ", id, " at ", to_string(log.partition), " offset ",
                        copy.offset, " ", problem));
}

void FanoutOracle::mark_copy(const Link& link, const Record& source) {
  reach_.hit(link.child.fanout_delay_ms > 0 ? "fan-out: delayed copy"
             : link.child.replica           ? "fan-out: copy to a replica"
                                            : "fan-out: plain copy");
  if (link.ended_at && !salvage_at_) reach_.hit("fan-out: copy after the detach");
  if (link.from_earliest && source.committed_at != 0 && source.committed_at < link.attached_at) {
    reach_.hit("fan-out: copy from before the attach");
  }
  if (source.log.partition.partition.value() >= link.child.attach_offsets.size()) {
    reach_.hit("fan-out: copy from a partition that was added later");
  }
}

void FanoutOracle::opened(const LogName& name, Offset hwm) {
  const Log& log = logs_[name];
  if (log.live.empty() || log.live.rbegin()->first < hwm) return;
  oracle_.violation(cat(to_string(name.partition), " ends at ", hwm, ", but offset ",
                        log.live.rbegin()->first, " was committed"));
}

// Marks the event if it meets a link that has records left to copy from or to the log's topic.
void FanoutOracle::mark_pending(const LogName& log, const char* event) {
  for (const Link& link : links_) {
    if (link.ended_at) continue;
    const bool of_parent = is_parent(link, log);
    if (!of_parent && link.child.incarnation != log.incarnation) continue;
    const auto is_affected = [&](const Record* r) { return !of_parent || r->log == log; };
    if (!std::ranges::any_of(missing(link), is_affected)) continue;
    const char* who = !of_parent                       ? "child"
                      : link.child.fanout_delay_ms > 0 ? "delay parent"
                                                       : "parent";
    reach_.hit(cat("fan-out: ", who, " ", event, " with copies pending"));
  }
}

void FanoutOracle::moved(const LogName& log) { mark_pending(log, "moved"); }

void FanoutOracle::promoted(const LogName& name, Offset hwm) {
  mark_pending(name, "promoted");
  Log& log = logs_[name];
  log.promoted = true;
  const auto first = log.live.lower_bound(hwm);
  for (const Link& link : links_) {
    if (first == log.live.end() || link.ended_at || !is_parent(link, name)) continue;
    if (first_copy(link, records_[first->second].id)) reach_.hit("fan-out: copied record stranded");
  }
  log.live.erase(first, log.live.end());
}

void FanoutOracle::gap_accepted(const LogName& name, OffsetRange gap) {
  auto& live = logs_[name].live;
  live.erase(live.lower_bound(gap.from), live.lower_bound(gap.to));
}

void FanoutOracle::expired(const LogName& name, Offset oldest) {
  const auto& live = logs_[name].live;
  for (auto at = live.begin(); at != live.end() && at->first < oldest; ++at) {
    records_[at->second].expired = true;
  }
}

// ---- cursors -----------------------------------------------------------------------------------

void FanoutOracle::dropped(const LogName& log, const Drop& drop) {
  const std::string what = cat("the offsets ", drop.from, " to ", drop.to, " of ",
                               to_string(log.partition), " for child ", drop.child);
  const auto& live = logs_[log].live;
  // Some partitions of the child may have taken their part of a batch before it expired.
  const auto is_copied = [&](const auto& entry) {
    return std::ranges::any_of(links_, [&](const Link& link) {
      return is_parent(link, log) && link.child.name == drop.child &&
             first_copy(link, records_[entry.second].id);
    });
  };
  const auto copied =
      std::count_if(live.lower_bound(drop.from), live.lower_bound(drop.to), is_copied);
  if (drop.counter + static_cast<double>(copied) < static_cast<double>(drop.to.minus(drop.from)))
    oracle_.violation(cat("the metric does not count ", what));
  reach_.hit("fan-out: expired records counted");
  for (auto at = live.lower_bound(drop.from); at != live.end() && at->first < drop.to; ++at) {
    if (!records_[at->second].expired) {
      // A former owner's log may have lost more than the present one.
      if (drop.by_owner) oracle_.violation(cat(what, " were skipped, but had not all expired"));
      return;
    }
    // The report does not name the epoch.
    for (Link& link : links_) {
      if (is_parent(link, log) && link.child.name == drop.child) link.counted.insert(at->second);
    }
  }
}

// The last skip is the last run of expired records below the cursor that have no copy.
void FanoutOracle::cursor_after_crash(const LogName& log, const std::string& epoch, Offset next) {
  Link* link = find_link(epoch);
  if (link == nullptr || link->ended_at) return;
  mark_pending(log, "crashed");
  const auto& live = logs_[log].live;
  bool in_run = false;
  for (auto at = std::reverse_iterator(live.lower_bound(next)); at != live.rend(); ++at) {
    const Record& record = records_[at->second];
    if (link->counted.contains(at->second)) break;
    if (record.expired && !first_copy(*link, record.id)) {
      in_run = true;
      link->counted.insert(at->second);
    } else if (in_run) {
      break;
    }
  }
}

// ---- final checks ------------------------------------------------------------------------------

std::vector<const FanoutOracle::Record*> FanoutOracle::missing(const Link& link) const {
  std::vector<const Record*> found;
  for (const auto& [name, log] : logs_) {
    if (!is_parent(link, name)) continue;
    for (const auto& [offset, index] : log.live) {
      const Record& record = records_[index];
      if (!must_copy(link, record) || link.counted.contains(index)) continue;
      if (first_copy(link, record.id)) continue;
      found.push_back(&record);
    }
  }
  return found;
}

bool FanoutOracle::complete() const {
  return std::ranges::all_of(
      links_, [&](const Link& link) { return link.ended_at || missing(link).empty(); });
}

bool FanoutOracle::is_only_source(const Link& link, const Record& record) const {
  if (stored_.at({link.parent, record.id}).size() > 1) return false;
  return std::ranges::none_of(links_, [&](const Link& other) {
    return &other != &link && other.child.incarnation == link.child.incarnation &&
           may_copy(other, record);
  });
}

// The first copy of a record must follow those of all earlier records with its key. This also holds
// for a link that has ended, and so finds what such a link has skipped.
void FanoutOracle::check_order(const Link& link, const Log& log) {
  constexpr Time kNever = UINT64_MAX;
  struct Latest {
    Time copied_at = 0;
    Offset offset{0};
  };
  std::map<std::string, Latest> by_key;
  for (const auto& [offset, index] : log.live) {
    const Record& record = records_[index];
    if (!must_copy(link, record) || link.counted.contains(index)) continue;
    const Time copied_at = first_copy(link, record.id).value_or(kNever);
    if (copied_at == kNever && record.expired) continue;
    Latest& latest = by_key[record.key];
    if (copied_at >= latest.copied_at) {
      latest = {copied_at, offset};
    } else if (copied_at < salvage_at_.value_or(kNever) && is_only_source(link, record)) {
      return oracle_.violation(cat(describe(link, record), " overtook offset ", latest.offset,
                                   ", which has the same key"));
    }
  }
}

void FanoutOracle::check() {
  for (const Link& link : links_) {
    for (const auto& [name, log] : logs_) {
      if (is_parent(link, name)) check_order(link, log);
    }
    if (link.ended_at) continue;
    const std::vector<const Record*> lost = missing(link);
    if (lost.empty()) continue;
    oracle_.violation(cat(
        describe(link, *lost.front()),
        lost.front()->expired ? " expired without being copied or counted" : " was never copied",
        "; ", lost.size(), " records are missing"));
  }
}

}  // namespace narad::simtest
