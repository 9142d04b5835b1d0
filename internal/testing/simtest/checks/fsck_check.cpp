#include "internal/testing/simtest/checks/fsck_check.h"

#include <algorithm>

#include "internal/messages/ingress/wal.h"
#include "internal/offline/fsck/check.h"
#include "internal/storage/transfer/staging_rules.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/knobs.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"

namespace narad::simtest {
namespace {

using fsck::Code;

// The bytes of one frame.
struct Frame {
  std::string path;
  std::uint64_t at = 0;
  std::uint64_t bytes = 0;
};

// Returns the intact frames of a segment that lie below the high watermark stored next to it.
std::vector<Frame> live_frames(const sim::SimFs& disk, const std::string& path) {
  const auto base =
      seglog::parse_log_file_name(path.substr(path.rfind('/') + 1), seglog::kSegmentSuffix);
  const auto file = disk.seen_bytes(join_path(parent_path(path), seglog::kHwmName));
  const auto hwm = file ? seglog::decode_hwm_file(*file).value : std::nullopt;
  const auto bytes = disk.seen_bytes(path);
  if (!base || !hwm || !bytes) return {};
  seglog::MemorySource source(*bytes);
  seglog::ScanOptions options;
  options.log = hwm->log;
  options.expected = *base;
  options.bytes = bytes->size();
  // A failed write can leave a whole frame after the end of a sealed segment.
  for (const std::string& other : disk.all_paths()) {
    if (other <= path || parent_path(other) != parent_path(path)) continue;
    const auto next =
        seglog::parse_log_file_name(other.substr(other.rfind('/') + 1), seglog::kSegmentSuffix);
    options.end = std::min(options.end, next.value_or(seglog::kNoOffset));
  }
  const Offset end = std::min(hwm->hwm, options.end);
  seglog::SegmentScanner scanner(source, options);
  std::vector<Frame> frames;
  for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
    const seglog::ScanItem& item = scanner.item();
    if (item.verified && item.from < end && item.to <= end) {
      frames.push_back({path, item.at, item.bytes});
    }
  }
  return frames;
}

// Returns the live frames of a random segment of a partition.
std::vector<Frame> some_log_frames(const sim::SimFs& disk, sim::Rng& random) {
  std::vector<std::string> segments = disk.all_paths();
  std::erase_if(segments, [](const std::string& path) {
    return path.find("/topics/") == path.npos || !path.ends_with(seglog::kSegmentSuffix);
  });
  if (segments.empty()) return {};
  return live_frames(disk, segments[random.below(segments.size())]);
}

// Returns the frames of the WAL that are not dispatched, and that the disk shows to be durable:
// they are in a sealed segment, or below the end that the checkpoint stores.
std::vector<Frame> live_wal_frames(sim::SimFs& disk) {
  const auto wal = ingress::inspect_wal(disk, kWalDirectory);
  if (!wal) return {};
  const ingress::Checkpoint& checkpoint = wal.value().checkpoint;
  const auto& segments = wal.value().segments;
  std::vector<Frame> frames;
  for (const ingress::SegmentInfo& segment : segments) {
    const Sequence end = &segment != &segments.back()
                             ? segment.end
                             : std::max(checkpoint.durable_end, checkpoint.clean_end);
    const std::string path = ingress::segment_path(kWalDirectory, segment.first);
    const Bytes bytes = disk.seen_bytes(path).value_or(Bytes{});
    ingress::scan_segment(bytes, [&](const ingress::Frame& frame, ByteView stored) {
      if (frame.sequence < checkpoint.lowest || frame.sequence >= end) return;
      frames.push_back(
          {path, static_cast<std::uint64_t>(stored.data() - bytes.data()), stored.size()});
    });
  }
  return frames;
}

// Flips a bit in one of the frames, and returns the frame with `at` set to the changed byte.
std::optional<Frame> flip_one(sim::SimFs& disk, const std::vector<Frame>& frames,
                              sim::Rng& random) {
  if (frames.empty()) return std::nullopt;
  Frame hit = frames[random.below(frames.size())];
  hit.at += random.below(hit.bytes);
  if (!disk.corrupt(hit.path, hit.at, std::byte{1} << random.below(8))) return std::nullopt;
  return hit;
}

// For the defect `log_vanishes`: removes the directory of every partition.
void remove_partitions(sim::SimFs& disk) {
  for (const std::string& path : disk.all_paths()) {
    if (path.find("/topics/") != path.npos && path.ends_with("/hwm")) {
      (void)remove_tree(disk, parent_path(path));
    }
  }
}

// Whether the finding names only offsets whose loss the operator has accepted in that partition.
bool is_accepted_gap(const fsck::Finding& finding, const Oracle& oracle) {
  if (finding.code != Code::segment_short || !finding.offsets) return false;
  const auto names = [&](std::string_view part) { return finding.where.find(part) != part.npos; };
  return std::ranges::any_of(oracle.accepted_gaps(), [&](const auto& entry) {
    const TopicPartition& id = entry.first.partition;
    return entry.second.from.value() <= finding.offsets->from &&
           finding.offsets->to <= entry.second.to.value() &&
           (names(cat("/", id.topic, "/", partition_directory_name(id.partition))) ||
            names(cat("/", transfer::staging_name(id))));
  });
}

}  // namespace

FsckCheck::FsckCheck(Oracle& oracle, sim::Reach& reach, Defect defect, sim::Rng random)
    : oracle_(oracle), reach_(reach), defect_(defect), random_(random) {}

void FsckCheck::rotted(const Node& node, const sim::SimFs& before, const std::string& path,
                       std::uint64_t byte) {
  // <disk>/topics/<topic>/p00001[.quarantine]/<segment>
  const std::string directory = parent_path(path), topic_path = parent_path(directory);
  const std::string topic = topic_path.substr(topic_path.rfind('/') + 1);
  const std::string name = directory.substr(directory.rfind('/') + 1);
  const PartitionId partition(
      parse_number<std::uint32_t>(name.substr(1, name.find('.') - 1)).value());
  rotted_copies_.insert(cat("/", topic, "/", partition_directory_name(partition)));
  rotted_copies_.insert(cat("/", transfer::staging_name({topic, partition})));
  const auto holds = [&](const Frame& f) { return f.at <= byte && byte < f.at + f.bytes; };
  if (!std::ranges::any_of(live_frames(before, path), holds)) return;
  rots_[{node.id, path}] = {byte, node.disk->seen_bytes(path).value()};
  check({node}, "after bit rot");
}

void FsckCheck::replica_lost() {
  expect({Code::partition_missing, Code::replica_missing, Code::no_owner, Code::segment_corrupt,
          Code::segment_short, Code::acked_records_lost, Code::consumer_ahead_of_log,
          Code::cursor_ahead_of_log});
}

fsck::Report FsckCheck::run(const std::vector<Node>& nodes) const {
  std::vector<std::unique_ptr<sim::SimFs>> images;
  std::vector<fsck::Target> targets;
  for (const Node& node : nodes) {
    sim::SimFs& image = *images.emplace_back(image_of(*node.disk));
    if (defect_ == Defect::log_vanishes && nodes.size() > 1) remove_partitions(image);
    if (defect_ == Defect::crash_damages_log) {
      sim::Rng random = random_;
      flip_one(image, some_log_frames(image, random), random);
    }
    for (const std::string& root : node.roots) {
      // Until its first start has written these files, a directory is not a data directory.
      const char* name = root == node.roots.front() ? "node.json" : "disk.id";
      if (image.seen_bytes(join_path(root, name))) targets.push_back({&image, root});
    }
  }
  fsck::CheckOptions options;
  options.payloads = defect_ != Defect::fsck_skips_payloads;
  fsck::Report report;
  if (!targets.empty()) fsck::check_targets(targets, report, options);
  return report;
}

bool FsckCheck::is_injected(const fsck::Finding& finding) const {
  if (expected_.contains(finding.code) || is_accepted_gap(finding, oracle_)) return true;
  // A rollback can restore the log that an earlier owner created before the partition was used.
  if (finding.code == Code::replicas_differ) {
    return expected_.contains(Code::replica_missing) && finding.what.ends_with("different logs");
  }
  constexpr Code kOfRot[] = {Code::segment_corrupt,
                             Code::receipt_mismatch,
                             Code::digests_damaged,
                             Code::consumer_snapshot_damaged,
                             Code::consumer_journal_damaged,
                             Code::delivery_counts_damaged,
                             Code::cursor_damaged};
  if (std::ranges::count(kOfRot, finding.code) == 0) return false;
  const auto names = [&](std::string_view part) { return finding.where.find(part) != part.npos; };
  return (staging_rotted_ && names("/.moves/")) || std::ranges::any_of(rotted_copies_, names);
}

void FsckCheck::require_rot(const fsck::Report& report, int node, const std::string& path,
                            std::uint64_t byte) {
  const auto covers = [&](const fsck::Finding& f) {
    return f.kind == fsck::Kind::problem && f.where == path && f.bytes && f.bytes->from <= byte &&
           byte < f.bytes->to;
  };
  if (std::ranges::any_of(report.findings(), covers)) return;
  oracle_.violation(
      cat("fsck does not report the rot at byte ", byte, " of ", host_of(node), ":", path));
}

void FsckCheck::check(const std::vector<Node>& nodes, const char* when, Copies copies) {
  const fsck::Report report = run(nodes);
  reach_.hit(cat("fsck: ", when));
  for (const fsck::Finding& finding : report.findings()) {
    if (finding.kind == fsck::Kind::note || is_injected(finding)) continue;
    if (finding.code == Code::partition_missing && nodes.size() == 1 && nodes[0].id == behind_)
      continue;
    if (fsck::is_about_copy(finding.code) && copies == Copies::may_remain) {
      reach_.hit(cat("fsck: ", to_string(finding.code)));
      continue;
    }
    oracle_.violation(cat("fsck reports ", to_string(finding.code), " on ",
                          nodes.size() == 1 ? host_of(nodes[0].id) : "the cluster", " ", when, ": ",
                          finding.where, " ", finding.what));
  }
  for (const Node& node : nodes) {
    for (const auto& [place, rot] : rots_) {
      if (place.first != node.id || node.disk->seen_bytes(place.second) != rot.contents) continue;
      require_rot(report, node.id, place.second, rot.byte);
    }
  }
}

void FsckCheck::probe(const Node& node) {
  const auto image = image_of(*node.disk);
  const auto in_log = flip_one(*image, some_log_frames(*image, random_), random_);
  const auto in_wal = flip_one(*image, live_wal_frames(*image), random_);
  if (!in_log && !in_wal) return;
  const fsck::Report report = run({{node.id, image.get(), node.roots}});
  for (const auto& hit : {in_log, in_wal}) {
    if (hit) require_rot(report, node.id, hit->path, hit->at);
  }
  if (in_log) reach_.hit("fsck: rot in a log");
  if (in_wal) reach_.hit("fsck: rot in a WAL");
}

}  // namespace narad::simtest
