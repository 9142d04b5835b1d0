#include "internal/offline/repair/read_disks.h"

#include <algorithm>

#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/identity_file.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/delivery/offset_set.h"
#include "pkg/base/text.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::repair {
namespace {

using delivery::Readability;

// Classifies the result of a function that reads and parses a small file.
template <class T>
Result<Stored<T>> classify(Result<T> read) {
  if (read) return Stored<T>{Health::intact, std::move(read).value()};
  if (read.error().code() == Errc::not_found) return Stored<T>{Health::missing};
  if (read.error().os_errno() != 0) return read.error();
  return Stored<T>{read.error().code() == Errc::unavailable ? Health::newer : Health::damaged};
}

Result<datadir::Identity> read_identity(FileSystem& fs, const std::string& data_dir) {
  NARAD_TRY(const Bytes content,
            read_file(fs, join_path(data_dir, datadir::kIdentityName), kSmallFileBytesMax));
  return datadir::decode_identity(content);
}

Stored<LogId> examine_hwm(const Bytes& content) {
  const Bytes corrected = correct_slot_versions(
      content, [](ByteView slot) { return seglog::decode_hwm_file(slot).value.has_value(); });
  const seglog::HwmState state = seglog::decode_hwm_file(corrected);
  if (state.unsupported) return {Health::newer};
  if (!state.value) return {Health::damaged};
  if (corrected != content) return {Health::damaged, state.value->log, corrected};
  return {Health::intact, state.value->log};
}

// Adds the entries after each damaged one. Returns whether there were any.
bool add_later_entries(ByteView file, delivery::DecodedJournal& journal) {
  constexpr int kGapsMax = 64;  // each one copies the rest of the file
  bool found = false;
  std::uint64_t end = journal.end;
  for (int gap = 0; gap < kGapsMax && end < file.size(); ++gap) {
    const auto at = delivery::find_journal_entry(file, end + 1, journal.identity);
    if (!at) break;
    Bytes rest = delivery::encode_journal_header(journal.identity);
    ByteWriter(rest).bytes(file.subspan(*at));
    const delivery::DecodedJournal more = delivery::decode_journal(rest);
    journal.entries.insert(journal.entries.end(), more.entries.begin(), more.entries.end());
    end = *at + more.end - delivery::kConsumerHeaderBytes;
    found = true;
  }
  return found;
}

// As on a node, only the entries that follow this very snapshot count.
void merge_acks(const delivery::DecodedSnapshot& snapshot, const delivery::DecodedJournal& journal,
                ConsumerFacts& facts) {
  delivery::OffsetSet acked;
  for (const delivery::OffsetRun& run : snapshot.positions.acked_ahead) acked.insert(run);
  for (const delivery::JournalEntry& entry : journal.entries) {
    if (journal.identity != snapshot.id.identity || entry.sequence != snapshot.id.sequence)
      continue;
    for (const delivery::OffsetRun& run : entry.runs) acked.insert(run);
  }
  facts.frontier = acked.run_end(snapshot.positions.frontier);
  if (facts.frontier > Offset(0)) acked.erase({Offset(0), facts.frontier});
  facts.merged = delivery::encode_snapshot(snapshot.id, {facts.frontier, acked.runs()});
}

Result<void> read_consumer_state(FileSystem& fs, const std::string& directory,
                                 PartitionFacts& partition) {
  using delivery::kConsumerFileBytesMax, delivery::kJournalFileName, delivery::kSnapshotFileName;
  NARAD_TRY(const auto snapshot_file,
            read_if_present(fs, join_path(directory, kSnapshotFileName), kConsumerFileBytesMax));
  NARAD_TRY(const auto journal_file,
            read_if_present(fs, join_path(directory, kJournalFileName), kConsumerFileBytesMax));
  ConsumerFacts& facts = partition.consumer;
  delivery::DecodedSnapshot snapshot;
  delivery::DecodedJournal journal;
  if (snapshot_file) {
    facts.files.emplace_back(kSnapshotFileName);
    snapshot = delivery::decode_snapshot(*snapshot_file);
    if (snapshot.version != 0) facts.written_for.emplace_back(snapshot.id.identity);
  }
  if (journal_file) {
    facts.files.emplace_back(kJournalFileName);
    journal = delivery::decode_journal(*journal_file);
    if (journal.version != 0) facts.written_for.emplace_back(journal.identity);
  }
  partition.newer |= snapshot.readability == Readability::unknown_version ||
                     journal.readability == Readability::unknown_version;
  const bool has_snapshot = snapshot.readability == Readability::intact;
  const bool has_journal = journal.readability == Readability::intact;
  const bool orphans = std::ranges::any_of(journal.entries, [&](const auto& entry) {
    return !has_snapshot || entry.sequence > snapshot.id.sequence;
  });
  if (snapshot_file && !has_snapshot) {
    facts.problem = cat(kSnapshotFileName, " ", snapshot.problem);
  } else if (journal_file && (!has_journal || add_later_entries(*journal_file, journal))) {
    facts.problem = cat(kJournalFileName, " ", journal.problem);
  } else if (orphans || (has_snapshot && has_journal && journal.identity != snapshot.id.identity)) {
    facts.problem = cat(kJournalFileName, " continues a ", kSnapshotFileName, " that is missing");
  }
  if (!facts.problem.empty() && has_snapshot) merge_acks(snapshot, journal, facts);
  return ok();
}

Result<void> read_delivery_counts(FileSystem& fs, const std::string& directory,
                                  PartitionFacts& partition) {
  NARAD_TRY(const auto file, read_if_present(fs, join_path(directory, delivery::kHistoryFileName),
                                             delivery::kHistoryFileBytesMax));
  if (!file) return ok();
  const delivery::DecodedHistory counts = delivery::decode_history(*file);
  partition.newer |= counts.readability == Readability::unknown_version;
  partition.consumer.counts_problem = counts.problem;
  if (counts.problem.empty()) partition.consumer.counts_written_for = Incarnation(counts.identity);
  return ok();
}

Result<void> read_lease_facts(FileSystem& fs, const std::string& directory,
                              PartitionFacts& partition) {
  NARAD_TRY(const auto file, read_if_present(fs, join_path(directory, delivery::kLeasesFileName),
                                             delivery::kConsumerFileBytesMax));
  if (!file) return ok();
  const delivery::DecodedLeases leases = delivery::decode_leases(*file, 0);
  partition.newer |= leases.readability == Readability::unknown_version;
  partition.consumer.leases_problem = leases.problem;
  if (leases.version.sequence == 0) return ok();
  partition.consumer.leases_written_for = Incarnation(leases.identity);
  if (!leases.problem.empty()) {
    partition.consumer.readable_leases =
        delivery::encode_leases(leases.identity, leases.version, leases.state);
  }
  return ok();
}

Result<PartitionFacts> read_partition(FileSystem& fs, const std::string& directory,
                                      PartitionId id) {
  PartitionFacts partition;
  partition.id = id;
  NARAD_TRY(const auto names, list_if_present(fs, directory));
  for (const std::string& name : names) {
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base) continue;
    NARAD_TRY(const auto check, seglog::read_control(fs, join_path(directory, name)));
    SegmentFacts& segment = partition.segments.emplace_back();
    segment.base = *base;
    if (check.status == seglog::HeaderStatus::good) segment.log = check.control.log;
    segment.has_digests =
        std::ranges::binary_search(names, seglog::log_file_name(*base, seglog::kSumSuffix));
    partition.newer |= check.status == seglog::HeaderStatus::unsupported;
    partition.replicated |= check.replicated;
  }
  NARAD_TRY(const auto hwm,
            read_if_present(fs, join_path(directory, seglog::kHwmName), kSmallFileBytesMax));
  if (hwm) partition.hwm = examine_hwm(*hwm);
  partition.newer |= partition.hwm.health == Health::newer;
  NARAD_TRY(read_consumer_state(fs, directory, partition));
  NARAD_TRY(read_delivery_counts(fs, directory, partition));
  NARAD_TRY(read_lease_facts(fs, directory, partition));
  return partition;
}

Result<DiskFacts> read_disk(FileSystem& fs, const std::string& path) {
  DiskFacts facts;
  facts.path = path;
  NARAD_TRY(facts.id, classify(datadir::read_disk_id(fs, path)));
  const datadir::Disk disk{"", path, ""};
  NARAD_TRY(const bool has_topics, exists(fs, join_path(path, datadir::kTopicsName)));
  if (!has_topics) return facts;
  NARAD_TRY(const auto topics, datadir::list_topic_directories(fs, disk));
  for (const std::string& name : topics) {
    if (!validate_topic_name(name)) continue;
    TopicFacts& topic = facts.topics.emplace_back();
    topic.name = name;
    NARAD_TRY(topic.incarnation,
              classify(datadir::read_topic_incarnation(fs, datadir::topic_path(disk, name))));
    NARAD_TRY(const auto ids, datadir::list_partition_directories(fs, disk, name));
    for (const PartitionId id : ids) {
      NARAD_TRY(auto partition, read_partition(fs, datadir::partition_path(disk, {name, id}), id));
      topic.partitions.push_back(std::move(partition));
    }
  }
  return facts;
}

}  // namespace

Result<std::vector<std::string>> list_if_present(FileSystem& fs, const std::string& directory) {
  auto names = fs.list(directory);
  if (!names && names.error().code() == Errc::not_found) return std::vector<std::string>();
  return names;
}

Result<std::optional<Bytes>> read_if_present(FileSystem& fs, const std::string& path,
                                             std::uint64_t limit) {
  auto content = read_file(fs, path, limit);
  if (content) return std::optional(std::move(content).value());
  if (content.error().code() == Errc::not_found) return std::optional<Bytes>();
  if (content.error().code() == Errc::too_large) return std::optional(Bytes());
  return content.error();
}

Bytes correct_slot_versions(Bytes file, bool (*verifies)(ByteView slot)) {
  constexpr std::size_t kVersionAt = 4;
  constexpr std::uint32_t kVersion = 1;
  for (std::size_t at = 0; at < two_slot::kFileBytes && at + two_slot::kSlotBytes <= file.size();
       at += two_slot::kSlotBytes) {
    const ByteView stored = ByteView(file).subspan(at, two_slot::kSlotBytes);
    Bytes slot(stored.begin(), stored.end());
    store_le(slot.data() + kVersionAt, kVersion);
    if (verifies(slot)) store_le(file.data() + at + kVersionAt, kVersion);
  }
  return file;
}

Result<Survey> read_disks(FileSystem& fs, Random& random, const std::vector<std::string>& disks) {
  Survey survey;
  NARAD_TRY(survey.identity, classify(read_identity(fs, disks.front())));
  for (const std::string& path : disks) {
    NARAD_TRY(DiskFacts disk, read_disk(fs, path));
    survey.disks.push_back(std::move(disk));
  }
  NARAD_TRY(read_wal(fs, survey));
  NARAD_TRY(read_metastore(fs, random, survey));
  return survey;
}

}  // namespace narad::repair
