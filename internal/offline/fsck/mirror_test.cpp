// Tests the check of mirror files.
#include <gmock/gmock.h>

#include "internal/offline/fsck/store_testing.h"
#include "internal/replication/mirror/format.h"
#include "pkg/base/checksum.h"

namespace narad::fsck {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A node with one mirror file of 20 records.
class CheckMirror : public ::testing::Test {
 protected:
  static constexpr OriginId kOrigin{77};
  CheckMirror() {
    std::string write;
    for (std::uint64_t n = 1; n <= 20; ++n) {
      mirror::add_to_write(write, kOrigin, Sequence(n),
                           {testing::kIncarnation, "orders", PartitionId(0), "key", UnixMillis(5),
                            cat("record ", n, std::string(40, 'x'))});
    }
    file = to_text(mirror::encode_file_header(kOrigin, "node-2")) + write.substr(1);
    testing::must(make_directories(*fs, "/data/mirror"));
  }
  Report check(const std::string& target = "/data") {
    testing::put(*fs, path, file);
    Report report;
    check_path(*fs, target, report, {.require_data = true});
    return report;
  }
  const std::unique_ptr<sim::SimFs> fs = testing::sound_store();
  const std::string path = "/data/mirror/" + mirror::file_name({kOrigin, 1});
  std::string file;
};

TEST_F(CheckMirror, SoundFile_IsCleanAndCountedInADataDirectoryAndAlone) {
  file.resize(4096);
  for (const char* target : {"/data", "/data/mirror/"}) {
    const Report report = check(target);
    EXPECT_THAT(report.findings(), IsEmpty()) << report.text();
    EXPECT_THAT(report.text(), HasSubstr("1 mirror file with 20 intact records"));
    EXPECT_THAT(report.json(), HasSubstr(R"("mirror_files":1,"mirror_records":20)"));
  }
}

TEST_F(CheckMirror, EmptyDirectory_IsClean) {
  Report report;
  check_path(*fs, "/data/mirror", report, {.require_data = true});
  EXPECT_THAT(report.findings(), IsEmpty()) << report.text();
}

TEST_F(CheckMirror, FlippedBits_AreProblemsThatCostOnlyTheirRecords) {
  for (const char* text : {"node-2", "record 3", "record 20"}) file[file.find(text)] ^= 1;
  const Report report = check();
  EXPECT_THAT(testing::codes(report, Kind::problem),
              ElementsAre("mirror_header_damaged", "mirror_corrupt", "mirror_corrupt"));
  EXPECT_THAT(report.text(), HasSubstr("what to do: check the disk"));
  EXPECT_EQ(report.counters.mirror_records, 18u);
}

TEST_F(CheckMirror, WhatACrashLeaves_IsOnlyNotes) {
  file.replace(0, 512, 512, '\0').replace(1024, 512, 512, '?').resize(file.size() - 10);
  testing::put(*fs, "/data/mirror/" + mirror::file_name({kOrigin, 2}), "");
  testing::put(*fs, "/data/mirror/" + mirror::file_name({kOrigin, 2}) + ".tmp", "x");
  const Report report = check();
  EXPECT_EQ(report.result(), kClean) << report.text();
  EXPECT_THAT(
      testing::codes(report, Kind::note),
      ElementsAre("mirror_header_damaged", "mirror_corrupt", "torn_tail", "temporary_file"));
}

TEST_F(CheckMirror, FileOfANewerRelease_IsUnchecked) {
  Bytes header = mirror::encode_file_header(kOrigin, "node-2");
  header.resize(header.size() - 8);
  header[4] = std::byte{2};
  ByteWriter(header).u64(xxh3(header, kOrigin.value()));
  file = to_text(header);
  EXPECT_THAT(testing::codes(check(), Kind::unchecked), ElementsAre("newer_format"));
}

}  // namespace
}  // namespace narad::fsck
