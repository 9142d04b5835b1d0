// `narad work`, `topic add --jobs` and `topic discard`, with real jobs and real nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <utility>

#include "cmd/narad/e2e/manual_page_for_test.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

class WorkerProcess : public ::testing::Test {
 protected:
  explicit WorkerProcess(ClusterOptions options = {.nodes = 1}) : cluster_(std::move(options)) {}
  void SetUp() override {
    ASSERT_TRUE(cluster_.start()) << cluster_.why();
    const std::string add = cat(
        "narad topic add jobs --jobs --partitions 3 --redelivery-backoff 1h --replication-factor ",
        cluster_.size());
    ASSERT_TRUE(soon([&] { return sh(add).exit.code == 0; }, 60s, 100ms)) << sh(add).err;
  }

  ChildOptions child_options() {
    return {{{"NARAD_ADDR", url(0)},
             {"NARAD_CONFIG_DIR", directory_ / "config"},
             {"PATH", build_directory() + "/cmd/narad:/usr/bin:/bin"}},
            directory_.path()};
  }
  std::string url(std::size_t node) { return cat("http://127.0.0.1:", cluster_.node(node).port()); }
  Ran sh(const std::string& script) { return run({"/bin/bash", "-ec", script}, child_options()); }
  std::string output_of(const std::string& script) {
    const Ran ran = sh(script);
    EXPECT_EQ(ran.exit.code, 0) << script << "\n" << ran.out << ran.err;
    return ran.out;
  }
  // The job is a shell script in the test's directory.
  std::unique_ptr<Child> start_worker(const std::string& flags, const std::string& job,
                                      const std::string& redirection = "") {
    write_text(directory_ / "job", job);
    const std::string command = cat("exec narad work jobs ", flags, " -- bash job ", redirection);
    return std::make_unique<Child>(std::vector<std::string>{"/bin/bash", "-c", command},
                                   child_options());
  }
  std::string file(const std::string& name) {
    return std::filesystem::exists(directory_ / name) ? read_text(directory_ / name) : "";
  }
  bool gets_lines(const std::string& name, std::ptrdiff_t count) {
    return soon([&] { return std::ranges::count(file(name), '\n') >= count; }, 60s);
  }
  // Whether the process whose id is in the file ends. An orphan may stay a zombie.
  bool dies(const std::string& name) {
    const std::string path = cat("/proc/", std::stoi(file(name)), "/stat");
    return soon([&] { return sh(cat("grep -v ') Z ' ", path)).exit.code != 0; });
  }
  std::string peek() { return output_of("narad topic peek jobs -o jsonl"); }
  static int exit_of(Child& worker) { return worker.wait(90s).value_or(Exit{}).code; }

  TempDir directory_;
  Cluster cluster_;
};

TEST_F(WorkerProcess, PayloadKeyAndHeaders_ReachTheJobExactlyAndNoShell) {
  const std::string payload = std::string("$(touch hit)\0\xff\n", 15) + std::string(900'000, 'x');
  write_text(directory_ / "sent", payload);
  output_of("narad pub jobs --key '`touch hit`' --header 'h=;touch hit' <sent");
  const auto worker = start_worker("--count 1", R"sh(
    cat >got; cat "$NARAD_JOB_FILE"; echo "$# $NARAD_JOB_TOPIC $NARAD_JOB_DELIVERY $NARAD_JOB_KEY"
    grep SigIgn /proc/self/status; ls /proc/self/fd | xargs)sh");
  ASSERT_EQ(exit_of(*worker), 0) << worker->err();
  EXPECT_TRUE(file("got") == payload);
  EXPECT_THAT(worker->out(), AllOf(HasSubstr(R"("headers":{"h":";touch hit"})"),
                                   HasSubstr("0 jobs 1 `touch hit`\n"),
                                   ContainsRegex("SigIgn:.0+\n"), HasSubstr("\n0 1 2 3\n")));
  EXPECT_FALSE(std::filesystem::exists(directory_ / "hit"));
  EXPECT_EQ(peek(), "");
}

TEST_F(WorkerProcess, EachExitStatus_GetsItsSettlementAndItsReason) {
  output_of("printf '%s\\n' 0 3 65 75 kill own | narad pub jobs --lines");
  const auto worker = start_worker("--count 6 --snooze 1h", R"sh(
    read -r word; printf 'noise\nit was %s\n\n' $word >&2
    [ $word != kill ] || kill -9 $$
    [ $word != own ] || { echo better >"$NARAD_JOB_REASON_FILE"; exit 1; }
    exit $word)sh");
  ASSERT_EQ(exit_of(*worker), 0) << worker->err();
  EXPECT_THAT(peek(), AllOf(HasSubstr(R"("reason":"exit status 3: it was 3")"),
                            HasSubstr(R"("reason":"killed by signal 9: it was kill")"),
                            HasSubstr(R"("reason":"better")"), Not(HasSubstr(R"("payload":0)")),
                            ContainsRegex(R"("payload":75,.*"state":"delayed")")));
  EXPECT_THAT(output_of("narad sub jobs-dead --count 1 -o jsonl"),
              HasSubstr(R"("reason":"rejected","detail":"exit status 65: it was 65")"));
}

TEST_F(WorkerProcess, BadInput_ExitsOneBeforeAnyLease) {
  output_of("narad pub jobs 1; touch plain");
  for (const auto& [words, expected] : {std::pair("jobs", "either a command"),
                                        {"jobs --post http://127.0.0.1:1 -- true", "either"},
                                        {"jobs -- ./plain", "not an executable"},
                                        {"jobs -- 'no such'", "is in PATH"},
                                        {"jobs --post https://127.0.0.1:1", "without TLS"},
                                        {"none -- true", "topic not found"},
                                        {"jobs --visibility 1s -- true", "from 5s"},
                                        {"jobs -s http://127.0.0.1:1, -- true", "host"}}) {
    const Ran ran = sh(cat("narad work ", words));
    EXPECT_EQ(ran.exit.code, 1) << words;
    EXPECT_THAT(ran.err, HasSubstr(expected)) << words;
  }
  EXPECT_THAT(peek(), HasSubstr(R"("state":"ready")"));
}

TEST_F(WorkerProcess, ProgramThatCannotRun_EndsTheWorkerAndUsesNoDelivery) {
  const Ran ran = sh("narad pub jobs 1; echo true >bare; chmod +x bare; narad work jobs -- ./bare");
  EXPECT_EQ(ran.exit.code, 1);
  EXPECT_THAT(ran.err, HasSubstr("must name an installed interpreter"));
  EXPECT_THAT(output_of("narad sub jobs --count 1 -o jsonl"), HasSubstr(R"("delivery_count":1)"));
}

TEST_F(WorkerProcess, JobsThatIgnoreSigtermOrThenSucceed_AreReleasedOnceTheyAreDead) {
  output_of("printf '%s\\n' ignore succeed | narad pub jobs --lines");
  const auto worker = start_worker("--concurrency 2 --grace 100ms", R"sh(
    read -r word; if [ $word = ignore ]; then trap '' TERM; else trap 'exit 0' TERM; fi
    sleep 1000 & echo $! >$word; echo >>started; wait)sh");
  ASSERT_TRUE(gets_lines("started", 2));
  worker->signal(SIGTERM);
  ASSERT_EQ(exit_of(*worker), 0) << worker->err();
  EXPECT_TRUE(dies("ignore") && dies("succeed"));
  EXPECT_THAT(output_of("narad sub jobs --count 2 -o jsonl"),
              Not(HasSubstr(R"("delivery_count":2)")));
}

TEST_F(WorkerProcess, KilledWorker_TakesItsJobAlongAndAnotherRepeatsIt) {
  output_of("narad topic edit jobs --redelivery-backoff 1ms; narad pub jobs 1");
  const auto worker = start_worker("--visibility 5s --name first", "echo $$ >pid; exec sleep 1000");
  ASSERT_TRUE(gets_lines("pid", 1));
  EXPECT_THAT(peek(), HasSubstr(R"("client":"first")"));
  worker->kill9();
  EXPECT_TRUE(dies("pid"));
  EXPECT_EQ(output_of("narad work jobs --until-empty -- printenv NARAD_JOB_DELIVERY"), "2\n");
}

TEST_F(WorkerProcess, EndlessOutputThatNobodyReads_DelaysNoRenewalAndFillsNoMemory) {
  output_of("narad pub jobs 1; mkfifo unread");
  const auto worker = start_worker("--visibility 5s --job-timeout 7s --count 1",
                                   "echo >started; yes & yes last >&2", "<>unread >&0 2>&0");
  ASSERT_TRUE(gets_lines("started", 1));
  double memory_mib = 0;
  ASSERT_TRUE(soon(
      [&] {
        memory_mib = std::max(memory_mib, worker->running() ? usage(worker->pid()).rss_mib : 0);
        return peek().find("leased") == std::string::npos;
      },
      60s, 200ms));
  EXPECT_THAT(peek(), HasSubstr("timed out after 7s"));
  EXPECT_LT(memory_mib, 100);
  EXPECT_EQ(exit_of(*worker), 0);
}

TEST_F(WorkerProcess, JobUnderTheTimeoutProgram_IsStoppedAsAWhole) {
  output_of("narad pub jobs x");
  const auto worker =
      start_worker("--count 1 --job-timeout 1s",
                   "timeout 600 sh -c 'trap \"\" TERM; echo $$ >pid; sleep 600'; exit");
  EXPECT_EQ(exit_of(*worker), 0) << worker->err();
  EXPECT_TRUE(file("pid").empty() || dies("pid"));
}

TEST_F(WorkerProcess, ReaderOfTheOutputExits_EndsTheWorkerAndUsesNoDelivery) {
  output_of("seq 3 | narad pub jobs --lines");
  const Ran ran = sh("set -o pipefail; narad work jobs -- yes | true");
  EXPECT_EQ(ran.exit.code, 1);
  EXPECT_THAT(ran.err, AllOf(HasSubstr("released: the reader"), Not(HasSubstr("nacked"))));
}

TEST_F(WorkerProcess, OnePartitionCannotBeOpened_TheOthersAreWorkedOnAndTheDoctorNamesIt) {
  output_of("for p in 0 1 2; do narad pub jobs --partition $p $p; done");
  ASSERT_TRUE(soon([&] { return std::ranges::count(peek(), '\n') == 3; }));
  cluster_.node(0).kill9();
  output_of(cat("cd ", cluster_.directory(),
                "/*/topics/jobs/p00000; rm -f consumer.offset; mkdir consumer.offset"));
  ASSERT_TRUE(cluster_.start()) << cluster_.why();
  const auto worker = start_worker("--count 2", "echo $(cat) >>finished");
  ASSERT_EQ(exit_of(*worker), 0) << worker->err();
  EXPECT_EQ(output_of("sort finished | xargs"), "1 2\n");
  EXPECT_THAT(sh("narad topic info jobs").err, HasSubstr("consumer.offset"));
  EXPECT_THAT(sh("narad cluster doctor -o text").out,
              AllOf(HasSubstr("critical partitions_offline"), HasSubstr("jobs/0")));
}

TEST_F(WorkerProcess, AmbiguousFlags_AreRefused) {
  EXPECT_THAT(sh("narad work jobs echo --name x").err, HasSubstr("put -- before the command"));
  EXPECT_THAT(sh("narad topic discard jobs --contains a --contains b -y").err,
              HasSubstr("--contains may be given only once"));
}

TEST_F(WorkerProcess, DeletedMessage_StopsItsCommand) {
  output_of("narad pub jobs 1");
  const auto worker =
      start_worker("--visibility 5s --count 1", "echo $NARAD_JOB_ID >id; exec sleep 1000");
  ASSERT_TRUE(gets_lines("id", 1));
  output_of("narad topic delete-message jobs $(cat id)");
  EXPECT_EQ(exit_of(*worker), 0);
  EXPECT_THAT(worker->err(), HasSubstr("stopped: the message was settled"));
}

TEST_F(WorkerProcess, Application_GetsNothingUntilItListensAndThenDecidesByItsStatus) {
  const std::uint16_t port = free_ports(1).front();
  write_text(directory_ / "app.py", R"py(
import http.server, sys
class App(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status = int(self.rfile.read(int(self.headers["Content-Length"])))
        print(self.path, self.headers, flush=True)
        if status == 0: return
        self.send_response(status); self.send_header("Retry-After", "3600"); self.send_header("Location", "/")
        self.end_headers(); self.wfile.write(b"it says why\nmore")
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), App).serve_forever()
)py");
  output_of("printf '%s\\n' 200 422 429 302 0 | narad pub jobs --lines --key k --header a=b");
  Child worker({narad_binary(), "work", "jobs", "--count", "5", "-u", "ana", "-p", "secret",
                "--post", cat("http://127.0.0.1:", port, "/in?x=1")},
               child_options());
  ASSERT_TRUE(
      soon([&] { return worker.err().find("accepts no connections") != std::string::npos; }));
  EXPECT_THAT(peek(), Not(HasSubstr("leased")));
  Child app({"/usr/bin/python3", "app.py", cat(port)}, child_options());
  ASSERT_EQ(exit_of(worker), 0) << worker.err();
  EXPECT_THAT(
      app.out(),
      AllOf(HasSubstr("/in?x=1"), HasSubstr("X-Narad-Key: k"), HasSubstr("X-Narad-Header-a: b"),
            HasSubstr("X-Narad-Delivery-Count: 1"), Not(HasSubstr("Authorization"))));
  EXPECT_THAT(worker.err(),
              AllOf(HasSubstr(": acked"), HasSubstr("rejected: HTTP 422: it says why\n"),
                    HasSubstr("snoozed for 1h"), HasSubstr("nacked: HTTP 302"),
                    Not(HasSubstr("released"))));
}

TEST_F(WorkerProcess, AddJobs_CompletesAnInterruptedRunAndLeavesOtherTopicsAlone) {
  const Ran first =
      sh("narad topic add a-dead --retention forever --keep-acked 1h; narad topic add a --jobs");
  EXPECT_THAT(first.err,
              AllOf(HasSubstr("Its jobs wait forever, and finished ones are freed after 1h"),
                    HasSubstr("after 1s; each further wait is 3 times as long, up to 1h"),
                    HasSubstr("After 10 deliveries, it goes to a-dead"),
                    HasSubstr("Its dead letters wait forever")));
  EXPECT_EQ(sh("narad topic add a --jobs").exit.code, 0);
  const Ran other = sh("narad topic add b; narad topic add b --jobs");
  EXPECT_EQ(other.exit.code, 1);
  EXPECT_THAT(other.err, HasSubstr("exists with other settings"));
  for (int run = 0; run < 2; ++run)
    output_of(
        "narad topic add c --jobs --max-deliveries 0 --redelivery-backoff 0 --keep-acked off");
  EXPECT_THAT(output_of("narad topic ls"), Not(ContainsRegex("[bc]-dead")));
}

TEST_F(WorkerProcess, AddJobsIfNotExists_AcceptsATunedQueueButNoPlainTopic) {
  output_of(
      "narad topic edit jobs --max-deliveries 3; narad topic add jobs --jobs --if-not-exists");
  for (const char* flags : {"", "--retention forever"}) {
    const Ran plain = sh(cat("narad topic add p ", flags, R"(
        trap 'narad topic rm p -y' EXIT; narad topic add p --jobs --if-not-exists)"));
    EXPECT_EQ(plain.exit.code, 1) << flags;
    EXPECT_THAT(plain.err, HasSubstr("topic p exists with other settings")) << flags;
  }
  EXPECT_THAT(sh("narad topic rm jobs-dead -y; narad topic add jobs --jobs --if-not-exists").err,
              HasSubstr("its dead-letter topic was deleted"));
}

TEST_F(WorkerProcess, AddJobs_Refused_LeavesTheTopicsAsTheyWere) {
  EXPECT_THAT(sh("narad topic add a-dead --retention 2d; narad topic add a --jobs").err,
              HasSubstr("topic a-dead exists with other settings (retention_ms is 172800000"));
  EXPECT_THAT(
      sh("narad topic add b --jobs --dead-letter-topic jobs-dead --replication-factor 3").err,
      HasSubstr("replication_factor is 1 instead of 3"));
  const std::string invalid = R"(narad topic add c --jobs --schema '{"type":7}')";
  EXPECT_THAT(sh(invalid).err, AllOf(HasSubstr("invalid schema"), Not(HasSubstr("was created"))));
  output_of("narad topic add d-dead --retention forever --keep-acked 1h");
  EXPECT_EQ(sh(invalid + " --dead-letter-topic d-dead").exit.code, 1);
  EXPECT_EQ(output_of("narad topic ls | tail -n +2 | cut -d ' ' -f 1 | xargs"),
            "a-dead d-dead jobs jobs-dead\n");
}

TEST_F(WorkerProcess, AddJobs_BesideARefusedRun_KeepsItsDeadLetterTopic) {
  output_of(R"(for i in $(seq 10); do
      narad topic add q$i --jobs --partitions 9999 & narad topic add q$i --jobs || exit 1
      wait; narad topic info q$i-dead || exit 1
    done)");
}

TEST_F(WorkerProcess, Discard_SettlesOnlyAfterAConditionAndAConfirmation) {
  output_of(R"(printf '%s\n' '"M\u00fcller"' '"Meier"' | narad pub jobs --lines)");
  for (const char* flags : {"-y", "-y --state ready", "-y --key ''", "-y --contains M --state ''",
                            "--contains M </dev/null"})
    EXPECT_EQ(sh(cat("narad topic discard jobs ", flags)).exit.code, 1) << flags;
  EXPECT_EQ(output_of("narad topic discard jobs --contains M --dry-run"),
            "would discard 2 messages from jobs\n");
  EXPECT_THAT(output_of("echo y | narad topic discard jobs --contains M\xc3\xbcller"),
              HasSubstr("discarded 1 message from jobs"));
  EXPECT_THAT(peek(), AllOf(HasSubstr("Meier"), Not(HasSubstr("ller"))));
}

TEST_F(WorkerProcess, ProtectedQueue_RefusesEachCommandThatWouldEmptyIt) {
  output_of("narad pub jobs kept; narad topic edit jobs --protected");
  for (const char* command : {"rm jobs --force", "purge jobs --yes --partial",
                              "discard jobs --contains kept --yes", "edit jobs --retention 1h"}) {
    const Ran ran = sh(cat("narad topic ", command));
    EXPECT_EQ(ran.exit.code, 1) << command;
    EXPECT_THAT(ran.err, HasSubstr("narad topic edit jobs --protected=false")) << command;
  }
  EXPECT_EQ(output_of("narad topic purge jobs --dry-run"), "would purge 1 message from jobs\n");
  EXPECT_THAT(output_of("narad topic ls"), HasSubstr("(protected)"));
  output_of("narad work jobs --count 1 -- true");
  output_of("narad topic edit jobs --protected=false; narad topic rm jobs --yes");
}

// The jobs run until the test creates the file `go`.
class WorkerOnACluster : public WorkerProcess {
 protected:
  WorkerOnACluster() : WorkerProcess({.nodes = 3}) {}

  std::unique_ptr<Child> start_six_jobs() {
    output_of("seq 6 | narad pub jobs --lines");
    EXPECT_TRUE(soon([&] { return can_lose_a_node(cluster_, "jobs"); }, 120s, 50ms));
    auto worker =
        start_worker(cat("--concurrency 6 --visibility 6s -s ", url(0), ',', url(1), ',', url(2)),
                     "n=$(cat); echo $n >>started; until [ -e go ]; do sleep 0.2; done; "
                     "echo $n >>finished");
    EXPECT_TRUE(gets_lines("started", 6));
    return worker;
  }
  void finish_twelve_jobs(Child& worker) {
    write_text(directory_ / "go", "");
    output_of(cat("seq 7 12 | narad pub jobs --lines -s ", url(1)));
    ASSERT_TRUE(soon([&] { return sh("sort -u finished | wc -l").out == "12\n"; }, 60s, 50ms))
        << worker.err();
    worker.signal(SIGTERM);
    EXPECT_EQ(exit_of(worker), 0) << worker.err();
    EXPECT_EQ(output_of(cat("narad topic peek jobs -o jsonl -s ", url(1))), "");
  }
  bool accepts_messages() {
    return soon([&] { return sh(cat("narad topic peek jobs -s ", url(1))).exit.code == 0; }, 90s,
                200ms);
  }
};

// A job may run twice, because the newest leases of an unordered topic end with their owner.
TEST_F(WorkerOnACluster, ItsNodeIsKilled_ItChangesNodesAndFinishesEachJob) {
  const auto worker = start_six_jobs();
  cluster_.node(0).kill9();
  ASSERT_TRUE(accepts_messages());
  finish_twelve_jobs(*worker);
}

TEST_F(WorkerOnACluster, AllNodesRestartWhileTheJobsEnd_EachJobRunsOnce) {
  const auto worker = start_six_jobs();
  for (std::size_t i = 0; i < 3; ++i) cluster_.node(i).child().signal(SIGTERM);
  for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(cluster_.node(i).child().wait(90s));
  write_text(directory_ / "go", "");
  ASSERT_TRUE(gets_lines("finished", 6));
  ASSERT_TRUE(cluster_.start()) << cluster_.why();
  ASSERT_TRUE(accepts_messages());
  finish_twelve_jobs(*worker);
  EXPECT_EQ(output_of("sort -n started | xargs"), "1 2 3 4 5 6 7 8 9 10 11 12\n") << worker->err();
}

TEST_F(WorkerOnACluster, ListOfServers_GivesAJobTheFirstNodeThatAcceptsItsMessage) {
  ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster_, "jobs"); }, 120s, 50ms));
  output_of("narad pub jobs 1; narad cluster safe-to-stop n0 --wait 60s --hold 10m");
  const std::string list = cat("export NARAD_ADDR=", url(0), ',', url(1), "; ");
  EXPECT_THAT(sh(list + "narad work jobs --count 1 -- narad pub jobs 2").err,
              AllOf(HasSubstr("is not ready; using " + url(1)), HasSubstr(": acked")));
  EXPECT_EQ(sh(list + "narad topic ls").err, "") << "a held node serves other commands";
  cluster_.node(0).kill9();
  output_of(list + "narad topic ls");
}

class WorkerBehindARelay : public WorkerProcess {
 protected:
  WorkerBehindARelay() : WorkerProcess({.through_relay = true}) {}
};

// With a min_in_sync of 1, the old owner reports nothing unusual about its partition.
TEST_F(WorkerBehindARelay, ItsNodeIsCutOffAndReplacedAsTheOwner_ItFindsTheWaitingJobs) {
  ASSERT_TRUE(create_with_copies(cluster_, "one", 3, R"("partitions":1,"min_in_sync":1)"));
  ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster_, "one"); }, 120s, 50ms));
  const std::string owner = copies_of(cluster_.node(0), "one").at(0).owner;
  const std::size_t cut = std::stoul(owner.substr(1)), other = (cut + 1) % 3;
  output_of("narad pub one 0; narad work one --until-empty --count 1 -- true");
  cluster_.relay().cut_off(cut);
  ASSERT_TRUE(soon(
      [&] {
        const auto copies = copies_of(cluster_.node(other), "one");
        return !copies.empty() && copies[0].owner != owner;
      },
      60s, 50ms));
  const std::string publish = cat("narad pub one -s ", url(other), ' ');
  const std::string work = cat("timeout 60 narad work one -s ", url(cut), ',', url(other), ' ');
  output_of(publish + "first");
  ASSERT_TRUE(soon(
      [&] {
        return sh(cat("narad topic peek one -s ", url(other))).out.find("first") !=
               std::string::npos;
      },
      60s, 100ms));
  EXPECT_THAT(output_of(work + "--until-empty -- cat"), HasSubstr("first"));
  EXPECT_EQ(output_of(cat(publish, "second >/dev/null; ", work, "--count 1 -- cat")), "second");
}

TEST_F(WorkerBehindARelay, FirstListedNodeIsCutOff_CommandsUseAnotherAndALoneWorkerWarns) {
  ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster_, "jobs"); }, 120s, 50ms));
  const std::string list = cat("export NARAD_ADDR=", url(0), ',', url(1), "; ");
  cluster_.relay().cut_off(0);
  const auto lone = start_worker("", "true");
  ASSERT_TRUE(soon([&] { return lone->err().find("has no leader") != std::string::npos; }, 60s));
  const std::string add = "narad topic add new --replication-factor 2";
  ASSERT_TRUE(soon([&] { return sh(list + add).exit.code == 0; }, 60s, 100ms));
  EXPECT_THAT(sh(list + "narad pub new 1; narad work new --count 1 -- narad pub new 2").err,
              AllOf(HasSubstr("has no leader; using " + url(1)), HasSubstr(": acked")));
  cluster_.node(1).kill9();
  EXPECT_EQ(sh(list + "narad topic ls").err, "") << "a node without a leader is better than none";
}

TEST(WorkersPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/workers.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, AllOf(HasSubstr("mail to ana"), HasSubstr("exit status 65: no recipient")));
}

}  // namespace
}  // namespace narad::e2e
