// Faults that destroy data or hide it for a while. The oracle is told which records are gone, and
// requires the rest.
#include "internal/testing/simtest/faults/disks.h"

#include <algorithm>

#include "internal/messages/ingress/wal.h"
#include "internal/placement/moves/destination/staging_directories.h"
#include "internal/placement/moves/sweep/local_copy.h"
#include "internal/testing/simtest/checks/store_watch.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/frame.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"

namespace narad::simtest {
namespace {

// Of all partitions in their places: those behind which another segment was begun.
std::vector<std::string> sealed_segments(const sim::SimFs& disk) {
  std::vector<std::string> sealed;
  std::string last;
  for (const std::string& path : disk.all_paths()) {
    if (path.find("/topics/") == path.npos || !path.ends_with(seglog::kSegmentSuffix)) continue;
    if (parent_path(path) == parent_path(last) && disk.durable_bytes(path)) sealed.push_back(last);
    last = path;
  }
  return sealed;
}

// Returns every directory that may be a copy of the partition: installed, staged or quarantined.
std::vector<std::string> copies_of(const sim::SimFs& disk, const TopicPartition& id) {
  const std::string placed = cat("/topics/", id.topic, "/", partition_directory_name(id.partition));
  const std::string staged = cat("/.moves/", transfer::staging_name(id));
  std::vector<std::string> found;
  for (const std::string& path : disk.all_paths()) {
    if (path.back() == '/' && (path.find(placed) != path.npos || path.find(staged) != path.npos))
      found.push_back(path.substr(0, path.size() - 1));
  }
  return found;
}

// Leaves of a staged copy what its record calls synced.
Result<void> cut_to_synced(FileSystem& image, const std::string& directory,
                           const transfer::StagingRecord& record) {
  NARAD_TRY(const auto copy, moves::read_local_copy(image, directory));
  for (const auto& segment : copy.segments) {
    const auto synced =
        std::ranges::find(record.synced, segment.base, &transfer::SyncedSegment::base);
    NARAD_TRY(auto file, image.open(join_path(directory, seglog::segment_name(segment.base)),
                                    OpenMode::read_write));
    NARAD_TRY(file->truncate(synced == record.synced.end() ? 0 : synced->bytes));
  }
  return ok();
}

}  // namespace

std::unique_ptr<sim::SimFs> image_of(const sim::SimFs& disk) {
  auto image = disk.clone();
  image->faults = {};
  image->process_restart();
  return image;
}

Result<std::vector<DurableRecord>> pending_records(FileSystem& fs) {
  const std::string directory = kWalDirectory;
  NARAD_TRY(const ingress::Inspection wal, ingress::inspect_wal(fs, directory));
  std::vector<DurableRecord> out;
  for (const ingress::SegmentInfo& segment : wal.segments) {
    const Sequence from = std::max(segment.first, wal.checkpoint.lowest);
    NARAD_TRY(const auto read, ingress::read_records(fs, directory, segment, from, segment.end,
                                                     SIZE_MAX, UINT64_MAX, {}));
    out.insert(out.end(), read.records.begin(), read.records.end());
  }
  return out;
}

void each_log(const metastore::State* state,
              const std::function<void(const LogName&, const Topic&, const Assignment&)>& visit) {
  if (state == nullptr) return;
  state->topics.for_each([&](const auto& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      visit({{row->topic.name, PartitionId(p)}, row->topic.incarnation}, row->topic,
            row->assignments[p]);
    }
  });
}

void read_segment(ByteView bytes, LogId log, Offset base, Offset from,
                  const std::function<void(StoredRecord)>& found) {
  seglog::MemorySource source(bytes);
  seglog::ScanOptions options;
  options.log = log;
  options.expected = base;
  options.bytes = bytes.size();
  options.verify_from = from;
  seglog::SegmentScanner scanner(source, options);
  Bytes scratch;
  for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
    const auto& item = scanner.item();
    if (!item.verified || item.header.is_control()) continue;
    const auto raw = seglog::raw_payload(item.header, item.stored, scratch);
    if (!raw) continue;
    seglog::RecordReader records(raw.value());
    Offset offset = item.header.base;
    for (auto r = records.next(); r && r.value(); r = records.next(), offset = offset.next()) {
      if (offset < from) continue;
      found({offset, item.header.commit_time, std::string(r.value()->key),
             std::string(r.value()->payload)});
    }
  }
}

void read_copy(FileSystem& fs, const std::string& directory,
               const std::function<void(Offset, std::string_view payload)>& found) {
  const auto copy = moves::read_local_copy(fs, directory);
  if (!copy || !copy.value().log) return;
  for (const auto& segment : copy.value().segments) {
    const auto bytes =
        read_file(fs, join_path(directory, seglog::segment_name(segment.base)), 1u << 28);
    if (!bytes) continue;
    read_segment(bytes.value(), *copy.value().log, segment.base, segment.base,
                 [&](const StoredRecord& record) { found(record.offset, record.payload); });
  }
}

// A node loses its whole disk: what only that disk held is gone, and nothing else may be.
void World::wipe(int node) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  if (!machine.up() || std::exchange(replica_lost_, true)) return;
  look();
  machine.kill(sim::Machine::Kill::power_cut);
  destroy_disk(node);
  for (sim::Machine* holder : present_) note_only_copies(node, *holder);
}

// REQUIRES: the machine is down.
void World::destroy_disk(int node) {
  sim::SimFs& disk = machine(node).disk();
  wiped_.insert(node);
  const auto pending = pending_records(*image_of(disk));
  note_copies_lost(node);
  note_data_lost();
  wiped_disk_ = as_chars(disk.seen_bytes("/data/disk.id").value_or(Bytes{}));
  disk.wipe();
  if (!pending) return oracle_.violation(pending.error().text());
  for (const DurableRecord& record : pending.value()) oracle_.destroyed(record.message->payload);
}

// Until the operator has given it up, a partition may have no directory.
void World::note_data_lost() {
  if (fsck_) fsck_->expect({fsck::Code::partition_missing, fsck::Code::no_owner});
}

// What a promotion has stranded there, or will, cannot be asked for any more.
void World::note_copies_lost(int node) {
  const auto image = image_of(machines_[static_cast<std::size_t>(node)]->disk());
  each_log(ownership_.newest().get(), [&](const LogName& log, const Topic&, const Assignment&) {
    for (const std::string& directory : copies_of(*image, log.partition)) {
      read_copy(*image, directory,
                [&](Offset, std::string_view payload) { oracle_.lost_with_disk(log, payload); });
    }
  });
}

// Of moves that run: of one that has ended, the source may just have said that it has everything.
void World::note_only_copies(int source, sim::Machine& holder) {
  if (holder.up() && holder.component<App>().stopping()) return;  // what it knows is not seen
  each_log(ownership_.newest().get(),
           [&](const LogName& log, const Topic& topic, const Assignment& a) {
             if (a.owner_node != host_of(source) || a.target_node != holder.host()) return;
             if (expires_after_.contains(topic.name)) return;
             const auto image = image_of(holder.disk());
             image->power_cycle();
             OnlyCopy copy{log, holder.id(), {}};
             for (const std::string& directory : copies_of(*image, log.partition)) {
               const std::string file = join_path(directory, "staging.json");
               if (holder.disk().durable_bytes(file) != image->seen_bytes(file)) continue;
               const auto found = moves::inspect_staging(*image, directory);
               if (!found || !found.value().record || found.value().record->move_id != a.move_id)
                 continue;
               NARAD_ASSERT(cut_to_synced(*image, directory, *found.value().record));
               read_copy(*image, directory,
                         [&](Offset, std::string_view payload) { copy.payloads.emplace(payload); });
             }
             if (!copy.payloads.empty()) only_copies_.push_back(std::move(copy));
           });
}

// Before their topics are given up: the moves are taken back, their targets have the time to do
// away with what they staged, and it has to be somewhere all the same.
void World::check_only_copies() {
  if (only_copies_.empty()) return;
  abort_moves();
  sim_.run_for(knobs_.config.timing.move_tick * 10);
  for (OnlyCopy& copy : only_copies_) {
    // A staged file whose sync has failed is dropped as a whole.
    if (oracle_.deleted(copy.log) || syncs_failed_.contains(copy.holder)) continue;
    reach_.hit("only copy looked for");
    for (const auto& machine : machines_) {
      const auto image = image_of(machine->disk());
      for (const std::string& directory : copies_of(*image, copy.log.partition)) {
        read_copy(*image, directory, [&](Offset, std::string_view payload) {
          copy.payloads.erase(std::string(payload));
        });
      }
    }
    if (store_)
      store_->read_records(
          [&](Offset, std::string_view payload) { copy.payloads.erase(std::string(payload)); });
    if (copy.payloads.empty()) continue;
    oracle_.violation(cat(copy.payloads.size(), " records of ", to_string(copy.log.partition),
                          " are gone that ", host_of(copy.holder),
                          " had staged when their source lost its disk"));
  }
}

// Before topics are given up, too: what the wiped disk did not hold is in some log or some WAL.
void World::check_surviving_disks() {
  look();
  std::set<std::uint64_t> ids;
  std::set<Incarnation> incarnations;
  const auto found = [&](Offset, std::string_view payload) {
    if (const auto id = Oracle::id_of(payload)) ids.insert(*id);
  };
  for (const auto& machine : machines_) {
    if (machine->boots() == 0) continue;
    const auto image = image_of(machine->disk());
    const auto pending = pending_records(*image);
    if (!pending) return oracle_.violation(pending.error().text());
    for (const DurableRecord& record : pending.value()) found(Offset(0), record.message->payload);
    each_log(ownership_.newest().get(),
             [&](const LogName& log, const Topic& topic, const Assignment&) {
               if (oracle_.deleted(log) || expires_after_.contains(topic.name)) return;
               incarnations.insert(log.incarnation);
               for (const std::string& directory : copies_of(*image, log.partition)) {
                 read_copy(*image, directory, found);
               }
             });
  }
  if (store_) store_->read_records(found);
  for (const Incarnation incarnation : incarnations) oracle_.found_on_disks(incarnation, ids);
}

// The node keeps its partitions and its WAL, and knows nothing of them. It excuses nothing.
void World::empty_raft(int node) {
  // While the cluster bootstraps, this store may hold the only record of it.
  const metastore::ViewPtr& state = ownership_.newest();
  if (state == nullptr || state->members.size() < present_.size()) return;
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  if (std::ranges::count(present_, &machine) == 0 || std::exchange(replica_lost_, true)) return;
  machine.kill(sim::Machine::Kill::power_cut);
  machine.disk().cancel_cut();
  NARAD_ASSERT(remove_tree(machine.disk(), "/data/metastore"));
  NARAD_ASSERT(machine.disk().sync_dir("/data"));
  if (fsck_) fsck_->metadata_emptied(node);
  reach_.hit("Raft store emptied");
}

// The node starts with an empty directory in place of its volume. It excuses nothing.
void World::unmount(int node, Nanos length) {
  if (unmounted_) return;
  unmounted_ = node;
  machines_[static_cast<std::size_t>(node)]->kill(sim::Machine::Kill::power_cut);
  later(length, [this] { mount(); });
}

void World::mount() {
  if (!unmounted_ || std::exchange(mounted_again_, true)) return;
  machines_[static_cast<std::size_t>(*unmounted_)]->kill(sim::Machine::Kill::process_exit);
}

// The bare mount point is a new disk to a node that never saw its volume, and then stays one.
std::vector<std::string> World::volumes_of(int node) const {
  if (!knobs_.volume) return {};
  if (unmounted_ != node) return {"/volume"};
  if (!mounted_again_) return {"/bare"};
  const sim::SimFs& disk = machines_[static_cast<std::size_t>(node)]->disk();
  if (disk.seen_bytes("/bare/disk.id")) return {"/bare", "/volume"};
  return {"/volume"};
}

FsckCheck::Node World::disk_of(int node) const {
  std::vector<std::string> roots = volumes_of(node);
  roots.insert(roots.begin(), knobs_.config.storage.data_dir);
  return {node, &machines_[static_cast<std::size_t>(node)]->disk(), std::move(roots)};
}

// The disks of running nodes are read as if all processes were killed at this instant.
void World::check_all_disks(const char* when, FsckCheck::Copies copies) {
  if (!fsck_) return;
  std::vector<FsckCheck::Node> nodes;
  for (const sim::Machine* machine : present_) nodes.push_back(disk_of(machine->id()));
  fsck_->check(nodes, when, copies);
}

// Only a node whose disk was damaged or rolled back may say that it has lost data.
void World::check_restore_errors() {
  constexpr const char* kErrors[] = {
      "this node has lost data that it had stored; it was probably restored from a snapshot or "
      "backup",
      "a partition has lost committed records"};
  constexpr const char* kBrokenPromises[] = {
      "committed records are lost: no in-sync replica has them",
      "the owner lacks records of this replica that may have been committed; they are delivered "
      "only after a salvage"};
  for (const auto& machine : machines_) {
    for (const char* message : kBrokenPromises) {
      const auto* line = machine->log().last(message);
      if (line != nullptr) oracle_.violation(cat(machine->host(), " says: ", line->text));
    }
    for (const char* message : kErrors) {
      if (machine->log().count(message) == 0 || damaged_.contains(machine->id())) continue;
      const auto* line = machine->log().last(message);
      oracle_.violation(cat(machine->host(), " says that it has lost data, on an intact disk: ",
                            line != nullptr ? line->text : message));
    }
  }
}

// One bit of a sealed segment flips, on that node or the next that has one. It may cost the records
// of its frame; moves and decommissions have to end all the same.
void World::rot(int node, std::uint64_t number) {
  for (int i = 0; i < knobs_.nodes; ++i) {
    const int victim = (node + i) % knobs_.nodes;
    sim::SimFs& disk = machine(victim).disk();
    const std::vector<std::string> sealed = sealed_segments(disk);
    if (sealed.empty()) continue;
    const std::string& path = sealed[number % sealed.size()];
    std::map<Offset, std::string> hit;
    const auto before = image_of(disk);
    read_copy(*before, parent_path(path),
              [&](Offset offset, std::string_view payload) { hit.emplace(offset, payload); });
    const auto at = disk.flip_bit(path);
    read_copy(*image_of(disk), parent_path(path),
              [&](Offset offset, std::string_view) { hit.erase(offset); });
    for (const auto& [offset, payload] : hit) oracle_.rotted(offset, payload);
    sim_.note(sim::kWorld, cat("rot at byte ", at.value_or(0), " of ", path));
    reach_.hit("records rotted", hit.size());
    damaged_.insert(victim);
    if (fsck_ && at) fsck_->rotted(disk_of(victim), *before, path, *at);
    return;
  }
}

// One of the next writes to a staged segment, on any node, is stored with a flipped bit. This
// excuses no loss: the destination has to find the damage and copy again.
void World::rot_staging(std::uint64_t number) {
  auto writes_left = std::make_shared<std::uint64_t>(number % 4 + 1);
  const auto damage = [this, number, writes_left](const std::string& path,
                                                  std::span<std::byte> bytes) {
    if (path.find("/.moves/") == path.npos || !path.ends_with(seglog::kSegmentSuffix)) return;
    if (*writes_left == 0 || --*writes_left > 0) return;
    bytes[number % bytes.size()] ^= std::byte{1} << (number % 8);
    reach_.hit("staged segment damaged");
    if (fsck_) fsck_->staging_rotted();
  };
  for (const auto& machine : machines_) machine->disk().set_write_filter(damage);
}

}  // namespace narad::simtest
