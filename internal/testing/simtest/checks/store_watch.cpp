#include "internal/testing/simtest/checks/store_watch.h"

#include <set>

#include "internal/storage/tiering/format/pulse.h"
#include "internal/storage/tiering/format/settled.h"
#include "internal/testing/simtest/faults/disks.h"
#include "pkg/objstore/sim/server.h"

namespace narad::simtest {
namespace {

using objstore::sim::Faults;

const std::map<std::string, bool Faults::*>& store_switches() {
  static const std::map<std::string, bool Faults::*> all = {{"store_down", &Faults::down},
                                                            {"store_full", &Faults::full},
                                                            {"store_denies", &Faults::denied}};
  return all;
}

const std::map<std::string, sim::Ppm Faults::*>& store_chances() {
  static const std::map<std::string, sim::Ppm Faults::*> all = {
      {"store_slow", &Faults::slow},
      {"store_error", &Faults::internal_error},
      {"store_slow_down", &Faults::slow_down},
      {"store_error_under_200", &Faults::error_under_200},
      {"store_lost_answer", &Faults::lost_answer},
      {"store_late_put", &Faults::late_put},
      {"store_corrupt_body", &Faults::corrupt_body},
      {"store_truncated_body", &Faults::truncated_body},
      {"store_wrong_range", &Faults::wrong_range},
      {"store_short_page", &Faults::short_page}};
  return all;
}

tiering::Pulse writer_object_in(const objstore::sim::Bucket& bucket, std::uint64_t store_id) {
  const auto object = bucket.objects.find(tiering::writer_key(store_id));
  if (object == bucket.objects.end()) return {};
  return tiering::decode_pulse(object->second).value_or(tiering::Pulse{});
}

std::vector<tiering::Pulse> pulses_in(const objstore::sim::Bucket& bucket, std::uint64_t store_id) {
  const std::string prefix = tiering::pulse_prefix(store_id);
  std::vector<tiering::Pulse> pulses;
  for (auto at = bucket.objects.lower_bound(prefix);
       at != bucket.objects.end() && at->first.starts_with(prefix); ++at) {
    if (const auto pulse = tiering::parse_pulse_name(at->first.substr(prefix.size())))
      pulses.push_back(*pulse);
  }
  return pulses;
}

tiering::Pulse newest_pulse_in(const objstore::sim::Bucket& bucket, std::uint64_t store_id) {
  const auto newest =
      tiering::newest_pulses(pulses_in(bucket, store_id), writer_object_in(bucket, store_id));
  return newest.empty() ? tiering::Pulse{} : newest.front();
}

}  // namespace

StoreWatch::StoreWatch(sim::Sim& sim, sim::SimNet& net, sim::NodeId id, Oracle& oracle,
                       sim::Reach& reach)
    : sim_(sim),
      oracle_(oracle),
      reach_(reach),
      machine_(sim, net, id, "s3"),
      newest_(std::make_shared<const metastore::State>()) {
  objstore::sim::serve_on(machine_, bucket_);
}

void StoreWatch::make_odd() {
  bucket_.versions_max = 25;
  bucket_.write_interval = kSimulatedPulse / 10;
  bucket_.repeats_start = true;
  bucket_.expiration = R"(expiry-date="Thu, 01 Jan 1970 00:00:00 GMT", rule-id="versions")";
  bucket_.lifecycle = "<Rule><ID>versions</ID><NoncurrentVersionExpiration/></Rule>";
}

std::vector<sim::FaultKind> StoreWatch::fault_kinds() {
  std::vector<sim::FaultKind> kinds;
  for (const auto& item : store_switches()) kinds.push_back({item.first, 2, 5'000});
  for (const auto& item : store_chances()) kinds.push_back({item.first, 1, 8'000});
  kinds.push_back({"store_rival", 2, 12'000});
  return kinds;
}

bool StoreWatch::apply(const sim::Fault& fault) {
  const auto for_a_while = [&](auto member, auto value) {
    bucket_.faults.*member = value;
    sim_.after(std::chrono::milliseconds(fault.number), sim::kWorld, "store heals",
               [this, member](bool) { bucket_.faults.*member = {}; });
    return true;
  };
  bucket_.faults.slow_max = bucket_.faults.late_max = std::chrono::seconds(4);
  if (fault.kind == "store_rival") {
    write_as_rival(sim_.now() + std::chrono::milliseconds(fault.number), fault.number % 3 == 0);
    return true;
  }
  if (fault.kind == "store_setting") {
    // The first store that a cluster writes to is its own, so no other is wrong before that.
    if (fault.number != 1 && (newest_->store_id == 0 || bucket_.objects.empty())) return true;
    wrong_stores_[fault.node] = fault.number == 1 ? "" : settings().store + "/other";
    return true;
  }
  if (store_switches().contains(fault.kind))
    return for_a_while(store_switches().at(fault.kind), true);
  return store_chances().contains(fault.kind) &&
         for_a_while(store_chances().at(fault.kind), sim::kAlways / 2);
}

void StoreWatch::misconfigure(int node, Config& config) const {
  const auto wrong = wrong_stores_.find(node);
  if (wrong == wrong_stores_.end()) return;
  config.tiering.store = wrong->second;
  reach_.hit(wrong->second.empty() ? "tiering: node without the store"
                                   : "tiering: node with another store");
}

std::vector<int> StoreWatch::correct_settings() {
  std::vector<int> nodes;
  for (const auto& [node, store] : std::exchange(wrong_stores_, {})) nodes.push_back(node);
  return nodes;
}

// A copy of the cluster pulses as this cluster does, or as release 0.13.0 does.
void StoreWatch::write_as_rival(Nanos until, bool is_old_release) {
  if (sim_.now() >= until) return rival_since_.reset();
  if (newest_->store_id != 0) {
    if (!rival_since_) rival_since_ = newest_->applied;
    const std::uint64_t id = newest_->store_id;
    const tiering::Pulse read =
        is_old_release ? writer_object_in(bucket_, id) : newest_pulse_in(bucket_, id);
    const tiering::Pulse next{read.serial + 1, static_cast<std::uint64_t>(sim_.now().count())};
    const std::string key =
        is_old_release ? tiering::writer_key(id) : tiering::pulse_prefix(id) + pulse_name(next);
    bucket_.objects[key] = tiering::encode_pulse(next);
  }
  sim_.after(kSimulatedPulse, sim::kWorld, "rival pulse",
             [this, until, is_old_release](bool) { write_as_rival(until, is_old_release); });
}

std::optional<metastore::ClaimStore> StoreWatch::claim() const {
  if (newest_->store_writer.doubt.empty()) return std::nullopt;
  return metastore::ClaimStore{newest_->store_id,
                               newest_pulse_in(bucket_, newest_->store_id).token};
}

std::string StoreWatch::prefix_of(const LogName& log, const Assignment& row) const {
  return tiering::partition_prefix(newest_->store_id, log.incarnation, log.partition.partition,
                                   row.remote);
}

std::vector<tiering::RemoteSegment> StoreWatch::segments_in_store(const LogName& log,
                                                                  const Assignment& row) const {
  const std::string prefix = prefix_of(log, row);
  std::vector<tiering::RemoteSegment> segments;
  for (auto at = bucket_.objects.lower_bound(prefix);
       at != bucket_.objects.end() && at->first.starts_with(prefix); ++at) {
    const auto segment = tiering::parse_name(at->first.substr(prefix.size()));
    if (segment && segment->object_bytes() == at->second.size()) segments.push_back(*segment);
  }
  return segments;
}

void StoreWatch::shown(const metastore::ViewPtr& state, std::optional<UnixMillis> latest_wall) {
  if (state->cluster_id != newest_->cluster_id) excuse_forgotten(*state);
  const metastore::ViewPtr before = std::exchange(newest_, state);
  if (state->cluster_id != before->cluster_id) rival_since_.reset();
  if (rival_since_ && state->store_writer.sole_after > *rival_since_)
    oracle_.violation(
        "the cluster took itself for the store's only writer while a copy was writing");
  if (!state->store_writer.doubt.empty()) reach_.hit("tiering: second writer noticed");
  each_log(state.get(), [&](const LogName& log, const Topic& topic, const Assignment& row) {
    const Assignment* was = before->assignment(log.partition.topic, log.partition.partition);
    if (was != nullptr && row.reset_id != was->reset_id) {
      Offset end(0);
      for (const auto& segment : segments_in_store(log, row)) end = std::max(end, segment.end);
      oracle_.reset_from_store(log, end);
    }
    if (!row.remote.active() ||
        (was != nullptr && was->remote == row.remote && was->changed_at == row.changed_at))
      return;
    tiering::Chain& chain = chains_[prefix_of(log, row)];
    if (was != nullptr && was->incarnation == row.incarnation && was->remote.active() &&
        was->remote.series == row.remote.series) {
      if (row.remote.start > was->remote.start)
        check_expiry(log, topic, chain, row.remote, latest_wall);
      if (!was->remote.empty() && row.owner_node != was->owner_node)
        reach_.hit("tiering: new owner of remote records");
      if (!was->remote.empty() && row.reset_id != was->reset_id)
        reach_.hit("tiering: reset from the store");
    }
    chain = chain_in_store(log, row);
    const auto overlaps = [](const auto& a, const auto& b) { return b.base < a.end; };
    if (std::ranges::adjacent_find(chain.segments, overlaps) != chain.segments.end())
      reach_.hit("tiering: objects overlap");
    // A node that is stopping is not observed, so it may be the only one to know of an expiry or a
    // deletion.
    if (!chain.complete() && topic.retention_ms == 0 && !oracle_.deleted(log)) {
      oracle_.violation(cat("the store lacks offsets ", chain.missing.from, " to ",
                            chain.missing.to, " of ", to_string(log.partition)));
    }
  });
}

// A quorum recovery can lose the entry that began a remote log. The manual says what an operator
// must do then, and the simulation's operator does not.
void StoreWatch::excuse_forgotten(const metastore::State& recovered) {
  each_log(newest_.get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    const Assignment* now = recovered.assignment(log.partition.topic, log.partition.partition);
    if (!row.remote.active() || (now != nullptr && now->remote.active())) return;
    forgot_objects_ = true;
    read_log(log, row, [&](Offset, std::string_view payload) { oracle_.destroyed(payload); });
  });
}

void StoreWatch::check_expiry(const LogName& log, const Topic& topic, const tiering::Chain& before,
                              const RemoteLog& now, std::optional<UnixMillis> latest_wall) {
  if (topic.retention_ms == 0)
    return oracle_.violation(cat("records of ", to_string(log.partition),
                                 " expired, although its topic keeps them for ever"));
  for (const tiering::RemoteSegment& segment : before.segments) {
    if (segment.end > now.start || !latest_wall) break;
    reach_.hit("tiering: object expired");
    // The file time of a copy that has caught up is later than its records.
    if (latest_wall->value() - std::min(segment.first_commit, segment.written).value() >=
        topic.retention_ms)
      continue;
    oracle_.violation(cat("the object at offset ", segment.base, " of ", to_string(log.partition),
                          " expired too early"));
  }
}

std::string StoreWatch::find_orphan() const {
  if (forgot_objects_) return {};
  std::map<std::string, Offset> starts;  // by prefix
  std::vector<std::string> before_resets;
  std::set<std::string> manifests;
  std::size_t pulses_and_probes = 0;
  bool uses_store = false;
  each_log(newest_.get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    starts[prefix_of(log, row)] = row.remote.keeps_fork()
                                      ? std::min(row.remote.start, row.remote.fork_from)
                                      : row.remote.start;
    uses_store = uses_store || row.remote.active();
    manifests.insert(
        cat(tiering::topic_prefix(newest_->store_id, log.incarnation), tiering::kManifestName));
    if (row.remote.series != RaftIndex(0))
      before_resets.push_back(cat(tiering::topic_prefix(newest_->store_id, log.incarnation),
                                  log.partition.partition, '/'));
  });
  for (const auto& [key, bytes] : bucket_.objects) {
    // A marker stays behind if its id was not chosen, and the proposer could not find that out.
    if (key.ends_with("/marker") || key.ends_with("/writer") || manifests.contains(key)) continue;
    if (key.starts_with(tiering::pulse_prefix(newest_->store_id)) ||
        key.starts_with(tiering::probe_prefix(newest_->store_id))) {
      // They are removed in batches, while the cluster uses its store.
      if (++pulses_and_probes > 4 * kStorePulsesKept && uses_store) return key;
      continue;
    }
    const std::size_t name = key.rfind('/') + 1;
    const auto start = starts.find(key.substr(0, name));
    if (start != starts.end() &&
        (key.ends_with(tiering::kPositionName) || tiering::parse_settled_name(key.substr(name))))
      continue;
    const auto holds_key = [&key = key](const std::string& prefix) {
      return key.starts_with(prefix);
    };
    if (start == starts.end() ? std::ranges::none_of(before_resets, holds_key)
                              : tiering::end_in_name(key.substr(name)) <= start->second)
      return key;
  }
  return {};
}

void StoreWatch::read_records(const Found& found) const {
  each_log(newest_.get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    read_log(log, row, found);
  });
}

void StoreWatch::read_log(const LogName& log, const Assignment& row, const Found& found) const {
  for (const tiering::RemoteSegment& segment : chain_in_store(log, row).segments) {
    const ByteView object = as_bytes(bucket_.objects.at(prefix_of(log, row) + name_of(segment)));
    read_segment(object.first(segment.segment_bytes), segment.log, segment.base, Offset(0),
                 [&](const StoredRecord& record) { found(record.offset, record.payload); });
  }
}

}  // namespace narad::simtest
