// Tests of the selection, the two ways out (a file and an outbox), and the dump.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "internal/cluster/raftnode/log_store.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
#include "internal/core/model/topics/ordering.h"
#include "internal/core/model/topics/topic.h"
#include "internal/frontend/api/messages/batch.h"
#include "internal/offline/salvage/identity.h"
#include "internal/offline/salvage/ndjson.h"
#include "internal/offline/salvage/outbox.h"
#include "internal/offline/salvage/store_for_test.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::salvage::testing {
namespace {

using Numbers = std::vector<std::uint64_t>;
using Reaction = Outbox::Reaction;

Numbers drain(Selection& selection) {
  Numbers out;
  while (const auto record = selection.next()) out.push_back(record->number);
  return out;
}

void store_acks(FileSystem& fs, const delivery::ConsumerPositions& positions) {
  auto opened = must(delivery::ConsumerFiles::open(fs, kCopy, kIncarnation.value(), Offset(60)));
  must(opened.files->snapshot(positions));
}

TEST(Selection, Against_KeepsWhatTheOtherCopyLacksOrCannotRead) {
  sim::SimFs fs;
  fill_copy(fs);
  fill_copy(fs, {.directory = "/owner", .end = 55});
  fill_copy(fs, {.directory = "/owner", .end = 80, .fill = 'y'});
  ASSERT_TRUE(fs.corrupt(segment(20, "/owner"), kControlBytes + 100, std::byte{1}));
  Selection selection(fs, must(describe_source(fs, kCopy)),
                      {.against = must(describe_copy(fs, "/owner"))});
  EXPECT_EQ(drain(selection), (Numbers{20, 21, 22, 23, 24, 55, 56, 57, 58, 59}));
  EXPECT_EQ(selection.tally().held, 50u);
}

TEST(Selection, Unacked_KeepsDetachedRecordsAndIgnoresDamageBelowTheFrontier) {
  sim::SimFs fs;
  fill_copy(fs);
  store_acks(fs, {Offset(56), {{Offset(57), Offset(59)}}});
  put(fs, kCopy + "/00000000000000000000.cut",
      get(fs, segment(0)).substr(kControlBytes, kFrameBytes));
  ASSERT_TRUE(fs.corrupt(segment(20), kControlBytes + 100, std::byte{1}));
  Selection selection(fs, must(describe_source(fs, kCopy)), {.unacked = true});
  EXPECT_EQ(drain(selection), (Numbers{56, 59, 0, 1, 2, 3, 4}));
  EXPECT_EQ(selection.tally().damaged_gaps, 0u);
}

TEST(Selection, OldestSegmentIsMissing_IsAGapUnlessRetentionExplainsIt) {
  sim::SimFs fs;
  const auto gaps_after = [&](std::int64_t elapsed_ms) {
    Selection selection(fs, must(describe_source(fs, kCopy)),
                        {.now = UnixMillis(1'700'000'000'000 + elapsed_ms)});
    drain(selection);
    return selection.tally().damaged_gaps;
  };
  fill_copy(fs);
  must(fs.remove(segment(0)));
  EXPECT_EQ(gaps_after(kRetentionMillisMin + 1), 1u) << "retention removes the digests too";
  must(fs.remove(join_path(kCopy, seglog::log_file_name(Offset(0), seglog::kSumSuffix))));
  EXPECT_EQ(gaps_after(kRetentionMillisMin + 1), 0u);
  EXPECT_EQ(gaps_after(kRetentionMillisMin), 1u);
  put(fs, join_path(kCopy, seglog::log_file_name(Offset(20), seglog::kStartSuffix)), "");
  EXPECT_EQ(gaps_after(0), 0u);
}

TEST(Selection, NewestSegmentAndTheWatermarkAreMissing_IsAGap) {
  sim::SimFs fs;
  fill_copy(fs);
  must(fs.remove(segment(40)));
  must(fs.remove(kCopy + "/hwm"));
  Selection selection(fs, must(describe_source(fs, kCopy)), {});
  EXPECT_EQ(drain(selection).size(), 40u);
  EXPECT_EQ(selection.tally().damaged_gaps, 1u);
}

TEST(Selection, AcksOfAnotherIncarnation_AreNotUsed) {
  sim::SimFs fs;
  fill_copy(fs);
  store_acks(fs, {Offset(56), {}});
  put(fs, "/data/topics/orders/topic.incarnation", "0000000000000def\n");
  Selection selection(fs, must(describe_source(fs, kCopy)), {.unacked = true});
  EXPECT_EQ(drain(selection).size(), 60u);
}

TEST(Selection, Wal_IsFilteredByTopicAndCheckpoint) {
  sim::SimFs fs;
  fill_wal(fs);
  const Source source = must(describe_source(fs, kWal));
  Selection selection(fs, source, {.unacked = true, .topic = "events"});
  EXPECT_EQ(drain(selection), (Numbers{6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30}));
  EXPECT_EQ(count_topics(fs, source, {}).at("orders"), 15u);
}

Record record_of(std::string key, std::string payload, std::uint64_t number = 0) {
  Record record;
  record.number = number;
  record.key = std::move(key);
  record.payload = std::move(payload);
  return record;
}

TEST(BatchLine, AnyKeyAndPayload_ComesBackFromTheBatchParserUnchanged) {
  std::string all_bytes;
  for (int c = 0; c < 256; ++c) all_bytes += static_cast<char>(c);
  const std::size_t depth = json::kPayloadDepthMax;
  const std::vector<std::string> payloads = {R"({"id": 1,  "x":1.0})",
                                             "\"quoted\"",
                                             " 1",
                                             "1\t",
                                             "{\n}",
                                             "null",
                                             "text",
                                             "caf\xc3\xa9",
                                             "\xff",
                                             "\"\\ud800\"",
                                             all_bytes,
                                             std::string(depth, '[') + std::string(depth, ']'),
                                             std::string(kMessageBytesMax, '\0'),
                                             std::string(kMessageBytesMax, '"')};
  for (const std::string& key : {std::string(), all_bytes.substr(0, 128), all_bytes}) {
    for (const std::string& payload : payloads) {
      const std::string line = must(batch_line(record_of(key, payload)));
      const auto parsed = must(api::parse_ndjson_batch(line));
      ASSERT_EQ(parsed.size(), 1u);
      EXPECT_EQ(parsed[0].key, key);
      EXPECT_TRUE(parsed[0].value == payload) << line.substr(0, 80);
    }
  }
  EXPECT_EQ(must(batch_line(record_of("k", "{\"id\":1}"))),
            "{\"key\":\"k\",\"value\":{\"id\":1}}\n");
}

TEST(BatchLine, RecordThatABrokerWouldRefuse_IsAnError) {
  EXPECT_FALSE(batch_line(record_of("k", "")));
  EXPECT_FALSE(batch_line(record_of(std::string(kKeyBytesMax + 1, 'k'), "x")));
  EXPECT_FALSE(batch_line(record_of("k", std::string(kMessageBytesMax + 1, 'x'))));
}

TEST(OutputFile, FailureOfAnyCall_LeavesTheWholeFileOrNone) {
  for (std::uint64_t n = 1;; ++n) {
    sim::SimFs fs;
    fs.fail_call(sim::FsCall::any, n);
    const auto write = [&]() -> Result<void> {
      NARAD_TRY(const auto file, OutputFile::create(fs, "/out"));
      NARAD_TRY(file->append("one\n"));
      NARAD_TRY(file->append("two\n"));
      return file->finish();
    };
    const bool written = write().has_value();
    const bool fired = fs.failure_fired();
    fs.clear_failures();
    EXPECT_FALSE(must(exists(fs, "/out.partial")));
    fs.power_cycle();
    if (written || must(exists(fs, "/out"))) EXPECT_EQ(get(fs, "/out"), "one\ntwo\n");
    if (!fired) break;
  }
}

TEST(OutputFile, ExistingFiles_AreNeverOverwritten) {
  sim::SimFs fs;
  put(fs, "/out.partial", "earlier");
  const auto file = must(OutputFile::create(fs, "/out"));
  put(fs, "/out", "mine");
  EXPECT_EQ(file->finish().error().code(), Errc::exists);
  EXPECT_EQ(OutputFile::create(fs, "/out").error().code(), Errc::exists);
  EXPECT_EQ(get(fs, "/out"), "mine");
  EXPECT_EQ(get(fs, "/out.partial"), "earlier");
}

Result<std::unique_ptr<Outbox>> open_outbox(FileSystem& fs, std::uint64_t records,
                                            std::string_view destination = "orders",
                                            const std::string& payload = "x") {
  return Outbox::open(fs, "/progress", destination,
                      [=, n = std::uint64_t{0}]() mutable -> std::optional<Record> {
                        if (n == records) return std::nullopt;
                        return record_of("k", payload, n++);
                      });
}

TEST(Outbox, PowerCutAfterAnyFailure_LosesNothingAndRepeatsAtMostOneBatch) {
  constexpr std::uint64_t kRecords = 2 * kBatchRecords + 10;
  for (std::uint64_t n = 1;; ++n) {
    sim::SimFs fs(n);
    Numbers received;
    const auto send = [&]() -> Result<void> {
      NARAD_TRY(const auto outbox, open_outbox(fs, kRecords));
      for (auto batch = outbox->batch(); !batch.empty(); batch = outbox->batch()) {
        for (const Record& record : batch) received.push_back(record.number);
        NARAD_TRY(outbox->accepted());
      }
      return ok();
    };
    fs.fail_call(sim::FsCall::any, n, true);
    if (send()) break;
    fs.clear_failures();
    // A first write that is cut short can leave garbage, which open() refuses. Nothing was sent.
    if (!received.empty()) fs.power_cycle();
    const std::size_t first_run = received.size();
    must(send());
    ASSERT_GE(received.size(), kRecords);
    EXPECT_LE(received.size(), kRecords + kBatchRecords);
    if (received.size() > first_run) EXPECT_LE(received[first_run], first_run);
    EXPECT_EQ(received.back(), kRecords - 1);
  }
}

TEST(Outbox, ProgressOfAnotherRunOrAForeignFile_IsRefused) {
  sim::SimFs fs;
  const auto refusal = [](const auto& result) { return result ? "" : result.error().text(); };
  {
    const auto outbox = must(open_outbox(fs, 10));
    ASSERT_EQ(outbox->batch().size(), 10u);
    must(outbox->accepted());
    EXPECT_NE(refusal(open_outbox(fs, 10)).find("in use"), std::string::npos);
  }
  EXPECT_NE(refusal(open_outbox(fs, 10, "events")).find("another server"), std::string::npos);
  EXPECT_NE(refusal(open_outbox(fs, 10, "orders", "y")).find("has changed"), std::string::npos);
  EXPECT_NE(refusal(open_outbox(fs, 9)).find("has changed"), std::string::npos);
  EXPECT_EQ(must(open_outbox(fs, 12))->batch().size(), 2u);
  put(fs, "/progress", "notes");
  EXPECT_NE(refusal(open_outbox(fs, 10)).find("another kind"), std::string::npos);
  EXPECT_EQ(get(fs, "/progress"), "notes");
}

TEST(Outbox, RefusedRecord_IsIsolatedAfterThoseBeforeItAreSent) {
  sim::SimFs fs;
  const auto outbox = must(open_outbox(fs, 10));
  outbox->batch();
  EXPECT_EQ(outbox->rejected(Error(Errc::busy, "http 429: slow down")), Reaction::retry);
  EXPECT_EQ(outbox->rejected(Error(Errc::unavailable, "http 503: draining")), Reaction::retry);
  EXPECT_EQ(outbox->rejected(Error(Errc::not_found, "http 404: no topic")), Reaction::fail);
  EXPECT_EQ(outbox->rejected(bad_input("schema violation").with_reason(reasons::kRecord, 4)),
            Reaction::smaller);
  EXPECT_EQ(outbox->batch().size(), 3u);
  must(outbox->accepted());
  EXPECT_EQ(outbox->batch().front().number, 3u);
  EXPECT_EQ(outbox->rejected(bad_input("schema violation").with_reason(reasons::kRecord, 1)),
            Reaction::refused);
  must(outbox->skip_refused());
  EXPECT_EQ(outbox->batch().front().number, 4u);
  EXPECT_EQ(outbox->progress().refused, 1u);
}

TEST(Outbox, BodyTooLarge_HalvesTheBatchDownToOneRecord) {
  sim::SimFs fs;
  const auto outbox = must(open_outbox(fs, 10, "orders", std::string(kBatchBytes / 4, 'x')));
  const Error too_large(Errc::too_large, "http 413: request body too large");
  EXPECT_EQ(outbox->batch().size(), 3u);
  EXPECT_EQ(outbox->rejected(too_large), Reaction::smaller);
  EXPECT_EQ(outbox->batch().size(), 1u);
  EXPECT_EQ(outbox->rejected(too_large), Reaction::refused);
}

TEST(BatchLine, IdHeadersAndTheRestOfTheDelay_ComeBackFromTheBatchParser) {
  using std::chrono::milliseconds;
  Record record = record_of("k", "v");
  record.time = UnixMillis(1000);
  record.id = MessageId::from_bytes("0123456789abcdef");
  const std::vector<MessageHeader> headers = {{"Text", "a\n"}, {"bytes", "\xff", true}};
  record.attributes =
      encode_attributes({headers, MessageDelay{UnixMillis(6000), milliseconds(5000)}});
  const auto parsed_at = [&](std::int64_t now_ms) {
    return must(api::parse_ndjson_batch(must(batch_line(record, UnixMillis(now_ms))))).at(0);
  };
  EXPECT_TRUE(parsed_at(4000).id == record.id);
  EXPECT_TRUE(parsed_at(4000).headers == headers);
  EXPECT_EQ(parsed_at(4000).delay, milliseconds(2000));
  EXPECT_EQ(parsed_at(0).delay, milliseconds(5000)) << "a slow clock does not lengthen the delay";
  EXPECT_FALSE(parsed_at(6000).delay);
}

// Returns the milliseconds that each waiting record of kCopy has left.
std::map<std::uint64_t, std::int64_t> waits_at(FileSystem& fs, UnixMillis now) {
  std::map<std::uint64_t, std::int64_t> waits;
  for (const Record& record : Read(read_copy(fs, must(describe_copy(fs, kCopy)))).records) {
    if (const auto left = delay_left(record, now).count(); left > 0) waits[record.number] += left;
  }
  return waits;
}

TEST(DueTimes, HistoryAndJournalWithoutAcks_TheLaterOneCountsForTheLogOnly) {
  using Waits = std::map<std::uint64_t, std::int64_t>;
  sim::SimFs fs;
  fill_copy(fs);
  put(fs, kCopy + "/00000000000000000000.cut",
      get(fs, segment(0)).substr(kControlBytes, kFrameBytes));
  const UnixMillis written(1'700'000'100'000);
  delivery::DeliveryHistory history;
  history.counts = {{Offset(1), 0, 5000, true},
                    {Offset(2), 0, 5000, true},
                    {Offset(3), 2, 5000, true},
                    {Offset(4), 1, 5000, false}};
  put(fs, kCopy + "/consumer.deliveries",
      to_text(delivery::encode_history(kIncarnation.value(), written, history)));
  delivery::LeaseState journal;
  journal.dues = {{{Offset(2), 0, 0, true}, written.plus(500)},
                  {{Offset(3), 1, 90'000, true}, written.plus(-500)},
                  {{Offset(7), 0, 9000, true}, written.plus(500)}};
  put(fs, kCopy + "/consumer.leases",
      to_text(delivery::encode_leases(kIncarnation.value(), {1, 1}, journal)));
  EXPECT_EQ(waits_at(fs, written.plus(1000)), (Waits{{1, 4000}, {3, 4000}, {7, 8500}}));

  put(fs, kCopy + "/consumer.deliveries", "damaged");
  EXPECT_EQ(waits_at(fs, written.plus(1000)), (Waits{{3, 88'500}, {7, 8500}}));
  EXPECT_EQ(must(describe_copy(fs, kCopy)).remarks.size(), 1u);
  put(fs, "/data/topics/orders/topic.incarnation", "0000000000000def\n");
  EXPECT_EQ(waits_at(fs, written), Waits()) << "the files belong to another incarnation";
}

TEST(DueTimes, RescheduledRecord_LosesItsFirstDelayInALineAndInItsAttributes) {
  using std::chrono::milliseconds;
  Record record = record_of("k", "v");
  record.attributes = encode_attributes({{}, MessageDelay{UnixMillis(6000), milliseconds(6000)}});
  record.rescheduled = {UnixMillis(1000), UnixMillis(2000)};
  const auto delay_at = [&](std::int64_t now_ms) {
    return decode_attributes(attributes_with_due_time(record, UnixMillis(now_ms))).delay;
  };
  EXPECT_EQ(must(api::parse_ndjson_batch(must(batch_line(record, UnixMillis(1500))))).at(0).delay,
            milliseconds(500));
  EXPECT_EQ(delay_at(0), (MessageDelay{UnixMillis(2000), milliseconds(1000)}));
  EXPECT_FALSE(delay_at(2000));
}

Record record_with_new_id() {
  Record record = record_of("k", "v", 7);
  record.time = UnixMillis(1'700'000'000'000);
  record.id = MessageIdSource(1, 2).next(record.time);
  return record;
}

TEST(DeduplicationId, MessagesThatShareAnId_AreKeptApart) {
  std::vector<Record> records(8, record_with_new_id());
  records[1].attributes = encode_attributes({.headers = {}, .deduplication_id = "created"});
  records[2].attributes = encode_attributes({.headers = {}, .deduplication_id = "paid"});
  records[3].time = records[0].time.plus(kWindowMillisMin);
  records[4].time = records[5].time = records[0].time.plus(2 * kWindowMillisMin);
  records[5].number = 8;
  DeadLetterOrigin child;
  for (const std::size_t i : {6u, 7u}) {
    child.incarnation = Incarnation(i);
    records[i].attributes = encode_attributes({.headers = {}, .origins = {child}});
  }
  std::set<std::string> ids;
  for (const Record& record : records) ids.insert(deduplication_id_for(record));
  EXPECT_EQ(ids.size(), records.size());
}

TEST(DeduplicationId, SameMessageAtAnotherPlace_IsStillADuplicate) {
  Record repeated = record_with_new_id();
  repeated.number = 9;
  repeated.time = repeated.time.plus(2000);
  EXPECT_EQ(deduplication_id_for(repeated), "") << "its id serves, as for its producer";

  Record original = record_with_new_id();
  original.id = MessageId::from_bytes("0123456789abcdef");
  Record carried = original;
  carried.number = 900;
  carried.time = original.time.plus(3'600'000);
  carried.attributes =
      encode_attributes({.headers = {}, .carried = CarriedFrom{Offset(7), original.time}});
  EXPECT_NE(deduplication_id_for(original), "");
  EXPECT_EQ(deduplication_id_for(carried), deduplication_id_for(original));
}

TEST(RecordIds, RecordWithoutAnId_GetsTheDerivedOneOnlyIfItsPlaceIsKnown) {
  Record record = record_of("k", "v", 7);
  Source source;
  source.copy.emplace().partition = PartitionId(2);
  EXPECT_TRUE(RecordIds(source).of(record).empty());
  source.copy->incarnation = Incarnation(5);
  EXPECT_TRUE(RecordIds(source).of(record) ==
              derived_id(Incarnation(5), PartitionId(2), Offset(7), record.time));
  record.id = MessageId::from_bytes("0123456789abcdef");
  EXPECT_TRUE(RecordIds(source).of(record) == record.id);
}

TEST(Dump, OffsetRange_PrintsItsFrameAndRecordsOnly) {
  sim::SimFs fs;
  fill_copy(fs);
  EXPECT_EQ(dump_text(fs, kCopy, {.markers = false, .numbers = {26, 27}}),
            "frame file=00000000000000000020.log at=340 bytes=264 offset=25 records=5 codec=none "
            "time=2023-11-14T22:13:20.000Z sync_head=true\n"
            "record offset=26 time=2023-11-14T22:13:20.000Z key=key bytes=33 "
            "value=record 10026 xxxxxxxxxxxxxxxxxxxx\n");
}

TEST(Dump, Markers_AreEscapedInTextAndValidInJson) {
  sim::SimFs fs;
  fill_copy(fs);
  store_acks(fs, {Offset(10), {{Offset(12), Offset(14)}}});
  put(fs, kCopy + "/quarantined", "because \x1b[2J\n");
  const std::string text = dump_text(fs, kCopy, {});
  EXPECT_NE(text.find("frontier=10 acked_ahead=[[12,14]]\n"), text.npos) << text;
  EXPECT_NE(text.find("hwm hwm=60 log=5ea1a11c0ffee123 clean=true\n"), text.npos);
  EXPECT_NE(text.find("why=\"because "), text.npos);
  EXPECT_EQ(text.find('\x1b'), text.npos);
  const std::string lines = dump_text(fs, kCopy, {.json = true});
  for (std::size_t at = 0; at < lines.size(); at = lines.find('\n', at) + 1) {
    EXPECT_TRUE(json::is_payload(lines.substr(at, lines.find('\n', at) - at)));
  }
}

TEST(Dump, Rejection_IsShownWithItsEscapedReason) {
  sim::SimFs fs;
  fill_copy(fs);
  delivery::DeliveryHistory history;
  history.counts = {{Offset(12), 1, 0}};
  history.rejections = {{Offset(12), "no \x1b[2J"}};
  put(fs, join_path(kCopy, delivery::kHistoryFileName),
      to_text(delivery::encode_history(kIncarnation.value(), UnixMillis(5), history)));
  const std::string text = dump_text(fs, kCopy, {.frames = false, .records = false});
  EXPECT_NE(text.find(R"(rejection offset=12 reason="no \u001b[2J")"), text.npos) << text;
}

TEST(Dump, StoredLeases_AreShown) {
  sim::SimFs fs;
  fill_copy(fs);
  const delivery::LeaseState state{{Offset(11), {}}, {}, {{Offset(12), 1, 2, 3, 4000}}};
  put(fs, join_path(kCopy, delivery::kLeasesFileName),
      to_text(delivery::encode_leases(kIncarnation.value(), {5, 6}, state)));
  const std::string text = dump_text(fs, kCopy, {.frames = false, .records = false});
  EXPECT_NE(text.find("consumer_leases owner_epoch=5 entry=6 frontier=11"), text.npos) << text;
  EXPECT_NE(text.find("lease offset=12 deliveries=3 length_ms=4000"), text.npos) << text;
}

TEST(Dump, RaftEntries_HaveNoPasswordHashAndChangeNoFile) {
  sim::SimFs fs;
  must(make_directories(fs, "/meta"));
  {
    auto store = std::make_shared<sqlite::GenerationStore>(
        must(sqlite::GenerationStore::open(fs, "/meta", {"raft"})));
    const auto log =
        must(raftnode::LogStore::create(fs, "/meta", store, {raft::ReplicaId(7), "n1", {}, {}}));
    raft::Ready ready;
    for (const char* payload :
         {R"({"op":"create_user","password_hash":"$2b$secret"})", "broken $2b$secret",
          R"({"op":"add_access_key","key_seed":"secret"})"}) {
      ready.entries.push_back({raft::Index(ready.entries.size() + 1), raft::Term(1),
                               raft::EntryKind::command, raft::payload_of(payload)});
    }
    must(log->write({&ready}));
  }
  const std::uint64_t before = fs.digest();
  const std::string text = dump_text(fs, "/meta", {});
  EXPECT_NE(text.find(R"(command={"op":"create_user","password_hash":"[redacted]"})"), text.npos);
  EXPECT_NE(text.find("index=2 term=1 kind=command undecodable_bytes=17"), text.npos) << text;
  EXPECT_EQ(text.find("secret"), text.npos);
  EXPECT_EQ(fs.digest(), before);
}

}  // namespace
}  // namespace narad::salvage::testing
