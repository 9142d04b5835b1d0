// Full and read-only disks under the real binary, on small file systems made for the test (needs
// root).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <filesystem>
#include <set>
#include <thread>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/tmpfs.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

TEST(FullDisk, Produce_IsRefusedCleanlyAndRecoversWithoutARestart) {
  TempDir dir;
  Tmpfs disk(dir / "disk", "24m");
  if (disk.not_permitted()) GTEST_SKIP() << kNeedsMount;
  ASSERT_EQ(disk.error(), 0) << std::strerror(disk.error());
  Broker broker((dir / "disk") + "/data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  Http http(broker.port());
  std::size_t accepted = 0;
  std::optional<Answer> refused;
  for (int n = 0; n < 200 && !refused; ++n) {
    auto answer = http.post("/v1/topics/t/produce", cat(n, ":", std::string(256 * 1024, 'f')));
    ASSERT_TRUE(answer) << "the connection broke; the process must outlive a full disk";
    if (answer->status == 202) {
      ++accepted;
    } else {
      refused = answer;
    }
  }
  ASSERT_TRUE(refused) << "24 MiB never filled";
  EXPECT_EQ(refused->status, 503) << refused->body;
  EXPECT_THAT(refused->body, ::testing::ContainsRegex("is nearly full|No space left"));
  EXPECT_TRUE(broker.child().running());
  EXPECT_NE(http.get("/readyz")->body.find("\"troubles\":["), std::string::npos);
  // Reads and acks go on.
  auto got = http.get("/v1/topics/t/consume?wait=5s");
  ASSERT_TRUE(got);
  EXPECT_EQ(got->status, 200) << got->body;
  EXPECT_TRUE(soon([&] {
    return http.get("/metrics")->body.find("\nnarad_ingress_refused_total 1\n") !=
           std::string::npos;
  }));

  ASSERT_TRUE(disk.resize("256m"));
  const auto until = Clock::now() + std::chrono::seconds(30);
  bool taken = false;
  while (!taken && Clock::now() < until) {
    auto answer = http.post("/v1/topics/t/produce", "after");
    ASSERT_TRUE(answer);
    taken = answer->status == 202;
    if (!taken) std::this_thread::yield();
  }
  EXPECT_TRUE(taken) << "space came back, and produce is still refused after 30 s";
  ASSERT_TRUE(await_records(broker.port(), "t", static_cast<std::int64_t>(accepted) + 1,
                            std::chrono::seconds(30)));
  auto records = read_all(broker.port(), "t");
  std::set<std::string> payloads;
  for (auto& r : records) payloads.insert(r.payload.substr(0, r.payload.find(':')));
  for (std::size_t n = 0; n < accepted; ++n) EXPECT_TRUE(payloads.contains(std::to_string(n))) << n;
  EXPECT_TRUE(payloads.contains("after"));
}

TEST(FullDisk, NoByteIsFree_TheNodeRestartsAndAnOperatorCanAckAndDelete) {
  TempDir dir;
  Tmpfs disk(dir / "disk", "64m");
  if (disk.not_permitted()) GTEST_SKIP() << kNeedsMount;
  ASSERT_EQ(disk.error(), 0) << std::strerror(disk.error());
  Broker broker(dir / "disk/data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  for (int n = 0; n < 8; ++n) {
    ASSERT_EQ(broker.client().post("/v1/topics/t/produce", std::string(1 << 19, 'm'))->status, 202);
  }
  ASSERT_TRUE(await_records(broker.port(), "t", 8, std::chrono::seconds(30)));
  broker.kill9();
  write_text(dir / "disk/ballast", std::string(64u << 20, 'b'));
  ASSERT_EQ(std::filesystem::space(dir / "disk").available, 0u);

  ASSERT_TRUE(broker.start()) << broker.why();
  Http http(broker.port());
  const auto got = http.get("/v1/topics/t/consume?wait=5s");
  ASSERT_EQ(got->status, 200) << got->body;
  const std::string handle = url_encode(text_field(got->body, "receipt_handle"));
  EXPECT_EQ(http.post("/v1/topics/t/ack?receipt_handle=" + handle)->status, 204);
  // The ingress WAL cannot be opened without space, so its messages cannot be counted.
  const std::string shorter = R"({"retention_ms":3600000})";
  EXPECT_THAT(http.request("PATCH", "/v1/topics/t", shorter)->body,
              ::testing::HasSubstr("its ingress WAL is not open"));
  EXPECT_EQ(http.request("PATCH", "/v1/topics/t?accept_loss=true", shorter)->status, 200);
  EXPECT_EQ(http.request("DELETE", "/v1/topics/t")->status, 204);
  EXPECT_TRUE(soon([&] { return !std::filesystem::exists(dir / "disk/data/topics/t"); }));
}

TEST(Codec, Zstd_TakesAFractionOfTheRoom) {
  TempDir dir;
  const std::string config = dir / "narad.json";
  write_text(config, R"({"storage":{"codec":"zstd"}})");
  BrokerOptions options;
  options.args = {"--config", config};
  Broker broker(dir / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  const std::string payload(512 * 1024, 'a');
  for (int n = 0; n < 8; ++n)
    ASSERT_EQ(Http(broker.port()).post("/v1/topics/t/produce", payload)->status, 202);
  ASSERT_TRUE(await_records(broker.port(), "t", 8, std::chrono::seconds(30)));
  std::uintmax_t stored = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(dir / "data/topics")) {
    if (entry.is_regular_file()) stored += entry.file_size();
  }
  EXPECT_LT(stored, payload.size()) << "4 MiB of one letter";
  for (const Record& r : read_all(broker.port(), "t")) EXPECT_TRUE(r.payload == payload);
}

TEST(ReadOnlyDisk, Start_IsRefusedWithAReason) {
  TempDir dir;
  Tmpfs disk(dir / "disk", "16m");
  if (disk.not_permitted()) GTEST_SKIP() << kNeedsMount;
  ASSERT_EQ(disk.error(), 0) << std::strerror(disk.error());
  {
    Broker broker((dir / "disk") + "/data");
    ASSERT_TRUE(broker.start()) << broker.why();
    broker.create_topic("t", 1);
    ASSERT_EQ(Http(broker.port()).post("/v1/topics/t/produce", "kept")->status, 202);
    ASSERT_EQ(broker.terminate()->code, 0);
  }
  ASSERT_TRUE(disk.read_only());
  Broker broker((dir / "disk") + "/data");
  EXPECT_FALSE(broker.start());
  EXPECT_NE(broker.why().find("Read-only file system"), std::string::npos) << broker.why();
  EXPECT_EQ(broker.child().wait(std::chrono::seconds(5))->code, 1);
}

// A tmpfs does not become read-only while a file of it is open for writing. An ext4 does, as after
// an error of its device.
class Ext4 {
 public:
  explicit Ext4(std::string path) : path_(std::move(path)), image_(path_ + ".image") {
    std::filesystem::create_directory(path_);
  }
  ~Ext4() { ::umount2(path_.c_str(), MNT_DETACH); }
  bool format() { return works({"/sbin/mkfs.ext4", "-q", image_, "256M"}); }
  bool mount() { return works({"mount", "-o", "loop,errors=remount-ro", image_, path_}); }
  bool turn_read_only() { return works({"mount", "-o", "remount,abort", path_}); }
  bool mount_again() { return works({"umount", path_}) && mount(); }

 private:
  static bool works(const std::vector<std::string>& command) { return run(command).exit.code == 0; }
  std::string path_, image_;
};

TEST(ReadOnlyDisk, UnderARunningNode_NothingMoreIsAcceptedAndNothingAcceptedIsLost) {
  TempDir dir;
  Ext4 disk(dir / "disk");
  ASSERT_TRUE(disk.format()) << "needs mkfs.ext4: apt-get install e2fsprogs";
  if (!disk.mount()) GTEST_SKIP() << "needs root and a loop device";
  Broker broker(dir / "disk/data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  Http http(broker.port());
  std::vector<std::string> accepted;
  for (int n = 0; n < 20; ++n) {
    ASSERT_EQ(http.post("/v1/topics/t/produce", accepted.emplace_back(cat("m", n)))->status, 202);
  }
  ASSERT_TRUE(await_records(broker.port(), "t", 20, std::chrono::seconds(30)));

  ASSERT_TRUE(disk.turn_read_only());
  const auto refused = http.post("/v1/topics/t/produce", "refused");
  ASSERT_TRUE(refused) << broker.log();
  EXPECT_EQ(refused->status, 503) << refused->body;
  EXPECT_NE(refused->body.find("Read-only file system"), std::string::npos) << refused->body;
  EXPECT_NE(http.get("/readyz")->body.find("Read-only file system"), std::string::npos);
  EXPECT_EQ(read_all(broker.port(), "t").size(), accepted.size()) << "reads go on";
  broker.kill9();

  ASSERT_TRUE(disk.mount_again());
  ASSERT_TRUE(broker.start()) << broker.why();
  ASSERT_EQ(broker.client().post("/v1/topics/t/produce", accepted.emplace_back("after"))->status,
            202);
  ASSERT_TRUE(await_records(broker.port(), "t", 21, std::chrono::seconds(30)));
  std::vector<std::string> stored;
  for (const Record& r : read_all(broker.port(), "t")) stored.push_back(r.payload);
  EXPECT_EQ(stored, accepted);
}

}  // namespace
}  // namespace narad::e2e
