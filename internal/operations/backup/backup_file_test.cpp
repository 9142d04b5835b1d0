#include "internal/operations/backup/backup_file.h"

#include <gmock/gmock.h>

#include <fstream>
#include <iterator>

#include "internal/messages/formats/backup_json.h"
#include "internal/operations/backup/restore_plan.h"
#include "pkg/base/text.h"

namespace narad::backup {
namespace {

using testing::HasSubstr;

// Its reads are short, so that lines span several of them.
FileReader reader_of(const std::string& text, std::size_t read_max = 100) {
  return FileReader([&text, read_max](std::span<std::byte> buffer, std::uint64_t at) {
    return Result<std::size_t>(
        text.copy(reinterpret_cast<char*>(buffer.data()), std::min(buffer.size(), read_max), at));
  });
}

std::string problem_of(const std::string& text) {
  for (FileReader reader = reader_of(text, SIZE_MAX);;) {
    const auto record = reader.next();
    if (!record) return record.error().text();
    if (!record.value()) return "";
  }
}

std::string file_with(const PartitionPositions& positions) {
  std::string text, lines;
  FileWriter writer([&text](std::string_view part) -> Result<void> {
    text += part;
    return ok();
  });
  const TopicPartition source{"orders", PartitionId(1)};
  formats::append_backup_record(lines, source, {{Offset(7), UnixMillis(5), "k", "a\nb"}}, {});
  Catalog catalog;
  catalog.definitions = parse_export(R"({"topics":[{"name":"orders"}],"users":[]})").value();
  catalog.sections[3] = {source, positions};
  EXPECT_TRUE(writer.begin(UnixMillis(9)) && writer.add_records(3, lines, 1) &&
              writer.finish(catalog));
  return text;
}

TEST(BackupFile, LongPositions_SurviveOnSeveralLines) {
  PartitionPositions positions;
  for (std::uint64_t n = 0; n < 50'000; ++n) positions.settled.emplace_back(n);
  positions.rescheduled = {Offset(7)};
  positions.due = {UnixMillis(70)};
  const std::string text = file_with(positions);
  FileReader reader = reader_of(text);
  const Record record = reader.next().value().value();
  EXPECT_EQ(record.section, 3U);
  EXPECT_EQ(record.offset, Offset(7));
  EXPECT_THAT(record.message, testing::EndsWith(R"("key":"k","value":"a\nb"})"));
  EXPECT_FALSE(reader.next().value());
  EXPECT_EQ(reader.catalog().sections.at(3).positions, positions);
}

TEST(BackupFile, EveryCutAndEveryChangedByte_IsRefused) {
  const std::string text = file_with({{Offset(0), Offset(7)}, {}, {}, {}});
  ASSERT_EQ(problem_of(text), "");
  for (std::size_t at = 0; at < text.size(); ++at) {
    EXPECT_NE(problem_of(text.substr(0, at)), "") << at;
    std::string changed = text;
    changed[at] ^= 1;
    EXPECT_NE(problem_of(changed), "") << at;
  }
  EXPECT_THAT(problem_of(text + text), HasSubstr("follows the last line"));
  EXPECT_THAT(problem_of(text + ' '), HasSubstr("follows the last line"));
}

TEST(BackupFile, NewerVersionsAndHugeLines_AreNamed) {
  const std::string head = R"({"narad_backup":1,"started_at_ms":1})"
                           "\n";
  EXPECT_THAT(problem_of("{\"narad_backup\":2}\n"), HasSubstr("it has version 2"));
  EXPECT_THAT(problem_of("\x28\xb5\x2f\xfd"), HasSubstr("decompress"));
  EXPECT_THAT(problem_of(head + std::string(kLineBytesMax + 1, ' ')), HasSubstr("16 MiB"));
  EXPECT_THAT(problem_of(cat(head, R"({"user":)", std::string(100, '['), '\n')),
              HasSubstr("line 2 is damaged"));
}

TEST(BackupFile, FrozenVersion1_IsReadWhole) {
  std::ifstream file("testdata/compat/backup-1.ndjson");
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  const Catalog catalog = reader_of(text).skim().value();
  std::map<std::string, std::pair<int, int>> found;  // messages, and delayed ones
  FileReader reader = reader_of(text);
  for (auto record = reader.next().value(); record; record = reader.next().value()) {
    for (const Restored& message : restored_from(*record, catalog, {})) {
      ++found[*message.topic].first;
      found[*message.topic].second += message.due > catalog.ended ? 1 : 0;
    }
  }
  const decltype(found) expected{
      {"orders", {3, 2}}, {"orders-dead", {1, 0}}, {"orders-later", {5, 5}}, {"payments", {2, 0}}};
  EXPECT_EQ(found, expected);
  EXPECT_TRUE(catalog.definitions.topics.at("payments").paused);
  EXPECT_TRUE(catalog.definitions.users.contains("billing"));
}

}  // namespace
}  // namespace narad::backup
