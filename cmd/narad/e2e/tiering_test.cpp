// Tiered topics through the binary, with a directory store and with MinIO.
#include <gmock/gmock.h>
#include <sys/stat.h>

#include <boost/json.hpp>
#include <filesystem>
#include <utility>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"
#include "pkg/env/real/test_certificates.h"
#include "pkg/objstore/minio_for_test.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

// One node with the topic `events`, which has one partition.
class TieredNode : public ::testing::Test {
 protected:
  TieredNode() { std::filesystem::create_directory(directory / "store"); }

  void start() {
    node.env() = settings;
    node.env()["NARAD_TIERING_ROLL_AFTER"] = "1s";
    node.env()["NARAD_TIMING_TIERING_CHECK"] = "100ms";
    ASSERT_TRUE(node.start()) << node.why();
  }
  Ran cli(std::vector<std::string> words) const {
    words.insert(words.begin(), narad_binary());
    ChildOptions options;
    options.env = settings;
    options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", node.port());
    options.env["NARAD_DATA_DIR"] = directory / "data";
    return run(std::move(words), options);
  }
  std::string check_failure() const {
    const Ran ran = cli({"config", "check"});
    EXPECT_EQ(ran.exit.code, 1) << ran.out;
    return ran.err;
  }
  std::int64_t figure(std::string_view name) const {
    const auto topic = boost::json::parse(node.client().get("/v1/topics/events").value().body);
    return topic.at("partition_stats").at(0).at(name).as_int64();
  }
  std::vector<std::string> payloads() const {
    std::vector<std::string> found;
    for (const Record& record : read_all(node.port(), "events")) found.push_back(record.payload);
    return found;
  }
  // Leaves the message "old" only in the store.
  void upload() {
    ASSERT_NO_FATAL_FAILURE(start());
    const Ran added =
        cli({"topic", "add", "events", "--partitions", "1", "--local-retention", "1s"});
    ASSERT_EQ(added.exit.code, 0) << added.err;
    ASSERT_EQ(cli({"pub", "events", "old"}).exit.code, 0);
    ASSERT_TRUE(
        soon([&] { return figure("remote_segments") == 1 && figure("segments") == 1; }, 60s, 50ms))
        << node.log();
  }
  void upload_and_consume() {
    EXPECT_THAT(cli({"config", "check"}).out, HasSubstr(" works.\n"));
    ASSERT_NO_FATAL_FAILURE(upload());
    EXPECT_THAT(cli({"topic", "info", "events"}).err,
                HasSubstr("in the object store; no upload lag"));
    node.kill9();
    ASSERT_NO_FATAL_FAILURE(start());
    EXPECT_EQ(figure("backlog"), 1);
    const auto consumed = node.client().get("/v1/topics/events/consume?wait=10s");
    EXPECT_EQ(text_field(consumed.value().body, "payload"), "old") << consumed->body;
  }
  void lose_partition() {
    ASSERT_NO_FATAL_FAILURE(upload());
    node.terminate();
    std::filesystem::remove_all(directory / "data/topics/events/p00000");
    ASSERT_NO_FATAL_FAILURE(start());
  }

  const TempDir directory;
  std::map<std::string, std::string> settings{{"NARAD_TIERING_STORE", directory / "store"}};
  Broker node{directory / "data"};
};

TEST_F(TieredNode, DirectoryStore_ServesUploadedMessagesAlsoAfterTieringIsTurnedOff) {
  ASSERT_NO_FATAL_FAILURE(upload_and_consume());
  const Ran edited = cli({"topic", "edit", "events", "--local-retention", "off"});
  ASSERT_EQ(edited.exit.code, 0) << edited.err;
  EXPECT_THAT(edited.out, Not(HasSubstr("local_retention_ms")));
  EXPECT_THAT(cli({"topic", "info", "events"}).err, HasSubstr("uploads are turned off"));
  EXPECT_THAT(payloads(), ::testing::ElementsAre("old"));
}

// Opening a FIFO without a writer hangs, as a read from a dead NFS server does.
TEST_F(TieredNode, DirectoryStoreHangs_SigtermStillEndsTheProcess) {
  ASSERT_NO_FATAL_FAILURE(upload());
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory / "store")) {
    if (entry.path().extension() != ".seg") continue;
    const std::string fifo = directory / "fifo";
    ASSERT_EQ(::mkfifo(fifo.c_str(), 0600), 0);
    std::filesystem::rename(fifo, entry.path());
  }
  node.kill9();
  ASSERT_NO_FATAL_FAILURE(start());
  (void)node.client().get("/v1/topics/events/consume?wait=1s");
  const auto exit = node.terminate(30s);
  ASSERT_TRUE(exit) << node.log();
  EXPECT_EQ(exit->code, 0);
}

TEST_F(TieredNode, OfflineTools_CheckTheObjectsAndSalvageADownload) {
  ASSERT_NO_FATAL_FAILURE(upload());
  ASSERT_TRUE(node.terminate());
  const std::string data = directory / "data", config = directory / "narad.json";
  const Ran clean = cli({"fsck", "--remote", data});
  EXPECT_EQ(clean.exit.code, 0) << clean.out << clean.err;
  EXPECT_THAT(clean.out,
              ::testing::ContainsRegex("and 1 remote segment .*, 1 object in the store"));

  std::string object;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory / "store")) {
    if (entry.path().extension() == ".seg") object = entry.path();
  }
  const std::string download = directory / "download";
  std::filesystem::rename(object, download);
  const Ran missing = cli({"fsck", "--remote", "-o", "json", data});
  EXPECT_EQ(missing.exit.code, 4);
  EXPECT_THAT(missing.out, HasSubstr(R"("code":"object_missing")"));
  EXPECT_EQ(cli({"fsck", data}).exit.code, 0);

  const auto with_store = std::exchange(settings, {});
  const Ran unset = cli({"fsck", "--remote", data});
  EXPECT_EQ(unset.exit.code, 16);
  EXPECT_THAT(unset.err, HasSubstr("tiering.store is not set"));
  write_text(config, cat(R"({"tiering":{"store":")", directory / "unmounted", R"("}})"));
  const Ran unreachable = cli({"fsck", "--remote", "--config", config, data});
  EXPECT_EQ(unreachable.exit.code, 8) << unreachable.err;
  EXPECT_THAT(unreachable.out, HasSubstr("the remaining objects were not checked"));
  EXPECT_THAT(cli({"fsck", "--config", config, data}).err, HasSubstr("--config needs --remote"));
  EXPECT_THAT(cli({"fsck", "--remote", "--resume", data}).err, HasSubstr("cannot be combined"));

  const Ran dumped = cli({"fsck", "dump", download});
  EXPECT_EQ(dumped.exit.code, 0) << dumped.out << dumped.err;
  EXPECT_THAT(dumped.out, HasSubstr("record offset=0"));
  settings = with_store;
  ASSERT_NO_FATAL_FAILURE(start());
  node.create_topic("rescued", 1);
  const Ran salvaged = cli({"fsck", "salvage", download, "--produce", "--topic", "rescued",
                            "--progress", directory / "progress"});
  EXPECT_EQ(salvaged.exit.code, 0) << salvaged.out << salvaged.err;
  const auto consumed = node.client().get("/v1/topics/rescued/consume?wait=30s");
  EXPECT_EQ(text_field(consumed.value().body, "payload"), "old") << consumed->body;
}

TEST_F(TieredNode, LocalRetentionCannotWork_IsRefusedWithTheReason) {
  settings.clear();
  ASSERT_NO_FATAL_FAILURE(start());
  const auto refusal = [&](const char* local) {
    return cli({"topic", "add", "events", "--retention", "1h", "--local-retention", local}).err;
  };
  EXPECT_THAT(refusal("500ms"), HasSubstr("must be at least 1s, or off"));
  EXPECT_THAT(refusal("2h"), HasSubstr("must not exceed --retention"));
  EXPECT_THAT(refusal("1s"), HasSubstr("Set tiering.store on every node"));
}

TEST_F(TieredNode, DirectoryIsMissingOrInsideTheDataDirectory_ConfigCheckSaysSo) {
  settings["NARAD_TIERING_STORE"] = directory / "unmounted";
  EXPECT_THAT(check_failure(), ::testing::ContainsRegex("tiering.store: .*unmounted"));
  EXPECT_FALSE(std::filesystem::exists(directory / "unmounted"));
  std::filesystem::create_directory(directory / "data");
  std::filesystem::create_directory_symlink(directory / "data", directory / "link");
  settings["NARAD_TIERING_STORE"] = directory / "link/objects";
  EXPECT_THAT(check_failure(), HasSubstr("is inside the data directory"));
  node.env() = settings;
  EXPECT_FALSE(node.start());
  EXPECT_THAT(node.why(), HasSubstr("is inside the data directory"));
}

// Another node plays the endpoint. It is no S3 service, but it responds once TLS has succeeded.
TEST_F(TieredNode, HttpsEndpoint_IsVerifiedAndNoOutputHasASecret) {
  narad::testing::CertificateAuthority own("store"), other("foreign");
  const TlsFiles files = own.issue("server", 3600, "IP:127.0.0.1");
  Broker endpoint(directory / "endpoint");
  endpoint.env() = {{"NARAD_HTTP_TLS_CERT_FILE", files.cert_file},
                    {"NARAD_HTTP_TLS_KEY_FILE", files.key_file}};
  ASSERT_TRUE(endpoint.start()) << endpoint.why();
  settings = {{"NARAD_TIERING_STORE", "s3://bucket/prefix"},
              {"AWS_ENDPOINT_URL", cat("https://127.0.0.1:", endpoint.port())},
              {"AWS_CA_BUNDLE", other.ca_file()},
              {"AWS_ACCESS_KEY_ID", "id"},
              {"AWS_SECRET_ACCESS_KEY", "hush-key"},
              {"AWS_SESSION_TOKEN", "hush-token"}};
  const std::string foreign = check_failure();
  EXPECT_THAT(foreign, HasSubstr("was checked against " + other.ca_file()));
  settings["NARAD_TIERING_CA_FILE"] = directory / "absent.pem";
  EXPECT_THAT(check_failure(), ::testing::ContainsRegex("tiering.ca_file: .*absent.pem"));
  settings["NARAD_TIERING_CA_FILE"] = own.ca_file();
  const std::string checked = check_failure();
  EXPECT_THAT(checked, HasSubstr("HTTP 415"));
  ASSERT_NO_FATAL_FAILURE(start());
  const std::string refused = cli({"topic", "add", "events", "--local-retention", "1s"}).err;
  EXPECT_THAT(refused, HasSubstr("HTTP 415"));
  const std::string shown = cli({"config", "show"}).out;
  EXPECT_THAT(shown, ::testing::ContainsRegex("AWS_SECRET_ACCESS_KEY +.hidden."));
  const std::string metrics = node.client().get("/metrics").value().body;
  EXPECT_THAT(cat(foreign, checked, refused, shown, metrics, node.log()), Not(HasSubstr("hush")));
}

TEST_F(TieredNode, PlainReset_KeepsTheUploadedMessages) {
  ASSERT_NO_FATAL_FAILURE(lose_partition());
  std::vector<std::string> words{"cluster", "reset-partition", "events", "0", "-o", "text"};
  EXPECT_EQ(
      cli({"cluster", "reset-partition", "events", "0", "--from-store", "--dry-run"}).exit.code, 0);
  const Ran asked = cli(words);
  EXPECT_EQ(asked.exit.code, 1);
  EXPECT_THAT(asked.out, ::testing::ContainsRegex("offsets 0 to 0 .* are kept\n"));
  EXPECT_THAT(asked.out, HasSubstr("not uploaded, its acks and its fan-out cursors"));
  words.emplace_back("--accept-loss");
  const Ran done = cli(words);
  ASSERT_EQ(done.exit.code, 0) << done.err;
  EXPECT_THAT(done.out, HasSubstr("in the object store are kept; later messages"));
  ASSERT_EQ(cli({"pub", "events", "new"}).exit.code, 0);
  ASSERT_TRUE(await_records(node.port(), "events", 2, 60s));
  EXPECT_THAT(payloads(), ::testing::ElementsAre("old", "new"));
}

TEST_F(TieredNode, ResetWithGiveUpStore_GivesUpTheUploadedMessages) {
  ASSERT_NO_FATAL_FAILURE(lose_partition());
  EXPECT_THAT(cli({"cluster", "reset-partition", "events", "0", "--give-up-store", "--dry-run",
                   "-o", "text"})
                  .out,
              HasSubstr("are given up\n"));
  const Ran done = cli({"cluster", "reset-partition", "events", "0", "--give-up-store",
                        "--accept-loss", "-o", "json"});
  ASSERT_EQ(done.exit.code, 0) << done.err;
  EXPECT_EQ(figure("remote_bytes"), 0);
}

TEST_F(TieredNode, Minio_ServesUploadedMessagesAndRefusesAWrongKey) {
  if (objstore::Minio::program().empty()) GTEST_SKIP() << objstore::Minio::kHowToGet;
  const auto minio = objstore::Minio::start();
  ASSERT_TRUE(minio) << minio.error().text();
  const objstore::Settings s3 = minio.value()->settings("cluster");
  write_text(directory / "credentials",
             cat("[work]\naws_access_key_id = ", s3.access_key_id,
                 "\naws_secret_access_key = ", s3.secret_access_key, "\n"));
  settings = {{"NARAD_TIERING_STORE", s3.store},
              {"NARAD_TIERING_ENDPOINT", s3.endpoint},
              {"AWS_SHARED_CREDENTIALS_FILE", directory / "credentials"},
              {"AWS_PROFILE", "work"}};
  ASSERT_NO_FATAL_FAILURE(upload_and_consume());
  EXPECT_THAT(node.log(), Not(HasSubstr(s3.secret_access_key)));
  settings["NARAD_TIERING_STORE"] = "s3://absent";
  EXPECT_THAT(check_failure(), HasSubstr("NoSuchBucket"));
  settings["NARAD_TIERING_STORE"] = s3.store;
  settings["AWS_ACCESS_KEY_ID"] = s3.access_key_id;
  settings["AWS_SECRET_ACCESS_KEY"] = "wrong";
  EXPECT_THAT(check_failure(), HasSubstr("SignatureDoesNotMatch"));
}

TEST(TieringPage, CommandsWithADirectoryStore_PrintWhatThePageShows) {
  // `sudo` acts on the files of the test's node.
  const std::string setup = R"sh(
mkdir -p /tmp/narad-tour/{store,etc/narad} && cd /tmp/narad-tour
echo '{"tiering": {"store": "/tmp/narad-tour/store"}}' >etc/narad/narad.json
sudo() { shift 2; "${@/#\/etc/$PWD/etc}"; }
NARAD_TIERING_STORE=$PWD/store NARAD_TIERING_ROLL_AFTER=1s NARAD_TIMING_TIERING_CHECK=100ms \
  narad server start --dev --port 7942 --data-dir node >node.log 2>&1 &
until api /readyz 2>/dev/null; do sleep 0.1; done
narad topic add orders
)sh";
  const std::string upload = R"sh(
narad pub clicks hello
until api /v1/topics/clicks | grep -q '"remote_segments":1'; do sleep 0.1; done
)sh";
  const std::string page = "docs/operate/tiering.md";
  const Ran ran =
      run_with_own_ports(cat(setup, commands_of(page, {"Set up the store", "Tier a topic"}), upload,
                             commands_of(page, {"Watch it"})));
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
}

TEST(TieredCluster, DeadOwnerIsDecommissioned_ItsUploadedMessagesAreKept) {
  const TempDir store;
  Cluster cluster(ClusterOptions{.env = {{"NARAD_TIMING_HEARTBEAT", "200ms"},
                                         {"NARAD_TIMING_DEAD_AFTER", "2s"},
                                         {"NARAD_TIERING_STORE", store.path()},
                                         {"NARAD_TIERING_ROLL_AFTER", "1s"}}});
  ASSERT_TRUE(cluster.start()) << cluster.why();
  const Broker& node = cluster.node(0);
  const auto cli = [&](std::vector<std::string> words) {
    words.insert(words.begin(), narad_binary());
    ChildOptions options;
    options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", node.port());
    return run(std::move(words), options);
  };
  const auto await = [&](const std::string& target, const std::string& text) {
    const auto shown = [&] {
      return node.client().get(target).value_or(Answer{}).body.find(text) != std::string::npos;
    };
    return soon(shown, 60s, 50ms);
  };
  ASSERT_TRUE(await("/v1/cluster/members", R"("id":"n2")"));
  ASSERT_EQ(
      cli({"topic", "add", "events", "--partitions", "3", "--local-retention", "1s"}).exit.code, 0);
  ASSERT_EQ(cli({"pub", "events", "--partition", "2", "old"}).exit.code, 0);
  ASSERT_TRUE(await("/v1/topics/events", R"("remote_segments":1)"));
  cluster.node(2).kill9();
  ASSERT_TRUE(await("/v1/cluster/members", R"("status":"dead")"));
  ASSERT_TRUE(cluster.add()) << cluster.why();

  std::vector<std::string> words{"cluster", "decommission", "n2", "--reset-partitions",
                                 "--wal-lost"};
  ASSERT_TRUE(
      soon([&] { return cli(words).err.find("--accept-loss") != std::string::npos; }, 60s, 200ms));
  words.emplace_back("--accept-loss");
  const Ran done = cli(words);
  EXPECT_THAT(done.out, HasSubstr("in the object store are kept")) << done.err;
  ASSERT_TRUE(await("/v1/topics/events/consume?partition=2&offset=0", R"("payload":"old")"));
}

}  // namespace
}  // namespace narad::e2e
