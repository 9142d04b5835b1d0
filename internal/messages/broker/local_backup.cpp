// The part of LocalBroker that a backup reads: the positions of a partition, and its records
// whether or not they are settled. It changes nothing.
#include <algorithm>
#include <span>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/formats/backup_json.h"
#include "internal/storage/fanout_cursors/link_files.h"

namespace narad::broker {
namespace {

// A position that leaves out settled records is still correct: a restore repeats them.
constexpr std::size_t kSettledRunsMax = 500'000;
constexpr std::uint64_t kBackupPageRecords = 2000;
constexpr std::size_t kBackupPageBytes = 1U << 20U;
constexpr Nanos kBackupPageTime = std::chrono::milliseconds(500);

PartitionPositions positions_of(delivery::Delivery& consumers, Offset oldest, UnixMillis now) {
  PartitionPositions out;
  const delivery::ConsumerPositions settled = consumers.settled();
  append_run(out.settled, Offset(0), std::max(settled.frontier, oldest));
  const std::span runs(settled.acked_ahead);
  for (const delivery::OffsetRun& run : runs.first(std::min(runs.size(), kSettledRunsMax)))
    append_run(out.settled, run.begin, run.end);
  const delivery::DeliveryHistory history = consumers.history(delivery::HistoryScope::full);
  for (const delivery::DeliveryCount& count : history.counts) {
    if (!count.rescheduled) continue;
    out.rescheduled.push_back(count.offset);
    out.due.push_back(now.plus(static_cast<std::int64_t>(count.wait_ms)));
  }
  return out;
}

struct BackupPage {
  BackupPageHead head;
  std::vector<formats::BackupRecord> records;
  std::size_t bytes = 0;
  bool has_places = false;
};

// Adds the result of one read from `page.head.next`, up to `end`.
Task<Result<void>> read_for_backup(Partition& log, Offset end, BackupPage& page) {
  const Offset from = page.head.next;
  Result<ReadBatch> read = co_await log.read(from, std::min(end.minus(from), kBackupPageRecords),
                                             kBackupPageBytes - page.bytes);
  if (!read && from < log.oldest()) {
    page.head.freed = true;
    page.head.next = std::min(end, log.oldest());
    co_return ok();
  }
  NARAD_CO_TRY(ReadBatch batch, std::move(read));
  if (batch.next <= from)
    co_return Error(Errc::not_owner, "its owner has not confirmed the newest messages yet");
  for (const LostRecords& lost : batch.lost)
    append_run(page.head.unreadable, lost.from, std::min(lost.to, end));
  // From the first segment on, an absent offset is a stand-in's own, which has never been a
  // message.
  for (const LostRecords& absent : batch.absent)
    page.head.freed |= absent.from < std::min(end, log.first_segment().base);
  for (StoredRecord& record : batch.records) {
    if (record.offset >= end) break;
    const MessageId place =
        page.has_places ? record.place_id(log.incarnation(), log.name().partition) : MessageId();
    record.id = record.id_at(log.incarnation(), log.name().partition);
    record.commit_time = log.committed_at(record);
    page.bytes += record.bytes();
    page.records.push_back({std::move(record), place});
  }
  page.head.next = std::min(batch.next, end);
  co_return ok();
}

bool has_child_with_window(const metastore::State& state, const std::string& topic) {
  const metastore::TopicRow* parent = state.topics.find(topic);
  return parent != nullptr &&
         std::ranges::any_of(parent->topic.children, [&](const std::string& name) {
           const metastore::TopicRow* child = state.topics.find(name);
           return child != nullptr && child->topic.ordering.deduplicates();
         });
}

std::string text_of(BackupPage page, const TopicPartition& from, const metastore::State& state) {
  const formats::OriginIsBound is_bound = [&](const DeadLetterOrigin& origin) {
    const metastore::TopicRow* source = state.topics.find(origin.topic);
    return source != nullptr && source->topic.incarnation == origin.incarnation;
  };
  page.head.records = page.records.size();
  std::string text = json::encode(page.head, formats::describe_page_head) + '\n';
  text.reserve(page.bytes * 3 / 2 + 200 * page.records.size());
  for (const formats::BackupRecord& record : page.records)
    formats::append_backup_record(text, from, record, is_bound);
  return text;
}

}  // namespace

Task<Result<PartitionPositions>> LocalBroker::backup_positions(BackupCall call) {
  NARAD_CO_TRY(const Queue queue,
               co_await open_queue(call.partition, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin || (*pin)->by_move != call.ownership) co_return storage::changing_owner();
  const auto links = fanout::partition_links(*metastore_.view(), call.partition);
  fanout::LinkFiles files;
  if (!links.empty()) {
    auto job = [&fs = env_.fs, directory = (*pin)->directory, parent = call.incarnation] {
      return fanout::read_link_files(fs, directory, parent);
    };
    NARAD_CO_TRY(files, co_await blocking(env_, "backup: read the cursors", std::move(job)));
  }
  NARAD_CO_TRY(check(storage::Purpose::inspect, *topic, *pin));
  const Offset oldest = (*pin)->log->oldest(), hwm = (*pin)->log->hwm();
  PartitionPositions out = positions_of(*(*pin)->delivery, oldest, env_.clock.wall_millis());
  for (const fanout::PartitionLink& link : links) {
    const Offset next = fanout::cursor_start(files.records, link, oldest, hwm).next;
    out.children.push_back(
        {link.id.child, link.id.epoch, std::min(link.copied_from, hwm), std::max(next, oldest)});
  }
  co_return out;
}

Task<Result<std::string>> LocalBroker::backup_records(BackupCall call) {
  NARAD_CO_TRY(const Queue queue,
               co_await open_queue(call.partition, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin || (*pin)->by_move != call.ownership) co_return storage::changing_owner();
  BackupPage page;
  page.has_places = has_child_with_window(*metastore_.view(), call.partition.topic);
  const Deadline until = Deadline::after(env_, kBackupPageTime);
  for (std::size_t run = 0; run < call.offsets.size();) {
    const Offset end = call.offsets[run + 1];
    page.head.next = std::max(page.head.next, call.offsets[run]);
    const Result<void> read = co_await read_for_backup(*(*pin)->log, end, page);
    NARAD_CO_TRY(check(storage::Purpose::inspect, *topic, *pin));
    NARAD_CO_TRY(read);
    if (page.head.next == end) run += 2;
    if (page.records.size() >= kBackupPageRecords || page.bytes >= kBackupPageBytes ||
        until.passed(env_))
      break;
  }
  auto job = [page = std::move(page), from = call.partition, view = metastore_.view()]() mutable {
    return text_of(std::move(page), from, *view);
  };
  co_return co_await blocking(env_, "backup: format records", std::move(job));
}

}  // namespace narad::broker
