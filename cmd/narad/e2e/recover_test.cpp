// Runs the commands of the manual for a lost quorum and a partial copy.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

// Defines `ssh NODE sudo COMMAND` as a local function that acts on that node's process and
// directory. Then stores a message on each node, and destroys n2 and n3.
constexpr const char* kLostQuorum = R"sh(
mkdir -p /tmp/narad-tour
export NARAD_CLUSTER_PEERS=n1@127.0.0.1:7951,n2@127.0.0.1:7952,n3@127.0.0.1:7953,n4@127.0.0.1:7954
export NARAD_SECURITY_ALLOW_INSECURE_CLUSTER=true NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT=true
export NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR=1
export NARAD_CLUSTER_SECRET=$RANDOM$RANDOM-a-secret-for-this-test-alone NARAD_ADDR=http://127.0.0.1:7961
pause() { sleep 0.1; ((SECONDS < 100)) || exit 1; }
launch() {
  local n=$1
  (NARAD_CLUSTER_ADDR=127.0.0.1:795$n exec narad serve --node-id n$n --addr 127.0.0.1:796$n \
    --data-dir /tmp/narad-tour/n$n) >>/tmp/narad-tour/n$n.log 2>&1 &
  pid[n]=$!
}
await() { local n=$1; until curl -sf -o /dev/null http://127.0.0.1:796$n/readyz; do pause; done; }
ssh() {
  local n=${1#n}
  shift 2
  case "$*" in
    "systemctl stop narad") kill ${pid[n]}; wait ${pid[n]} ;;
    "systemctl start narad") launch $n; await $n ;;
    *) "${@/#\/var\/lib\/narad//tmp/narad-tour/n$n}" </dev/null ;;
  esac
}
for n in 1 2 3 4; do launch $n; done
for n in 1 2 3 4; do await $n; done
narad topic add orders --partitions 4
for p in 0 1 2 3; do narad pub orders "kept on $p" --partition $p; done
for p in 0 1 2 3; do
  until grep -rqs "kept on $p" /tmp/narad-tour/n$((p + 1))/topics/orders/p0000$p; do pause; done
done
for n in 2 3; do kill -9 ${pid[n]}; wait ${pid[n]} || true; rm -r /tmp/narad-tour/n$n; done
report() {
  set +e
  cat /tmp/narad-tour/n1/audit/offline.log
  # The balancer may be moving a partition, which then delivers nothing for a moment.
  for p in 0 3; do
    for _ in {1..50}; do
      curl -s "$NARAD_ADDR/v1/topics/orders/consume?partition=$p&wait=1s" | grep "kept on" && break
      sleep 0.1
    done
  done
  kill -9 $(jobs -p) 2>/dev/null || true
}
trap report EXIT
)sh";

// Makes the first `narad cluster moves promote` find a move whose source, n4, died halfway.
constexpr const char* kPartialCopy = R"sh(
narad() {
  if [[ "$*" == "cluster moves promote"* && -z ${staged:-} ]]; then
    staged=1
    for i in {1..60}; do narad pub orders "$(head -c 3000 /dev/urandom | base64 -w0)" --partition 3 2>/dev/null; done
    narad cluster moves start orders 3 --to n1 --max-rate 16KB/s
    until grep -rqs "kept on 3" /tmp/narad-tour/n1/.moves; do pause; done
    kill -9 ${pid[4]}; wait ${pid[4]} || true
    until narad cluster moves -o text | grep -q source_dead_copy_behind; do pause; done
  fi
  command narad "$@"
}
)sh";

// The steps of the page, for a cluster with a further survivor and a member that will not return.
constexpr const char* kRecoveryWithOneCopy = R"sh(
for n in n1 n4; do ssh $n sudo systemctl stop narad; done
for n in n1 n4; do ssh $n sudo narad recover quorum /var/lib/narad || true; done
ssh n1 sudo narad recover quorum /var/lib/narad --yes
ssh n1 sudo systemctl start narad
ssh n4 sudo mv /var/lib/narad/metastore /var/lib/narad.old-metastore
for n in n4 n2; do ssh $n sudo systemctl start narad; done
narad cluster members -o text
narad cluster reset-partition --node n2 --accept-loss -o text
narad cluster decommission n3 --wal-lost --reset-partitions --accept-loss --wait
)sh";

// Stores a message on each partition of the manual's cluster, and destroys n2 and n3.
constexpr const char* kTwoOfThreeLost = R"sh(
pause() { sleep 0.1; ((SECONDS < 150)) || exit 1; }
ssh() {
  local n=${1#n}
  shift 2
  case "$*" in
    "systemctl stop narad") kill ${pid[n]}; wait ${pid[n]} ;;
    "systemctl start narad")
      start $n
      until curl -sf --cacert "$ca" https://127.0.0.$n:7942/readyz; do pause; done ;;
    *) "${@/#\/var/$PWD/n$n/var}" </dev/null ;;
  esac
}
for p in 0 1 2; do narad pub tasks "kept on $p" --partition $p; done
for p in 0 1 2; do until grep -rqs "kept on $p" n1/var/lib/narad/topics; do pause; done; done
narad cluster promote-replica --all -o text
for n in 2 3; do kill -9 ${pid[n]}; wait ${pid[n]} || true; find n$n/var/lib/narad -mindepth 1 -delete; done
until narad cluster members -o text 2>&1 | grep 'knows no leader'; do pause; done
narad() {
  if [[ "$*" == *"promote-replica --all --accept-loss" ]]; then
    command narad cluster promote-replica --all -o text || echo "without consent: $?"
  fi
  command narad "$@"
}
)sh";

TEST(DisasterRecovery, TwoOfThreeNodesLost_TheCommandsOfThePageBringBackEveryMessage) {
  const Ran ran = run_with_own_addresses(
      commands_of("docs/getting-started.md", {"Start a cluster"}) + kTwoOfThreeLost +
      commands_of("docs/operate/recovery.md", {"The quorum is lost"}) + R"sh(
for p in 0 1 2; do narad sub tasks --partition $p --count 1; done
narad cluster promote-replica --all -o json
)sh");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* expected :
       {"no partition needs a promotion", "without consent: 1", "kept on 0", "kept on 1",
        "kept on 2", R"("partitions": [])", "narad cluster promote-replica --all."}) {
    EXPECT_THAT(ran.out, HasSubstr(expected));
  }
}

TEST(DisasterRecovery, TopicWithOneCopy_IsResetOrPromotedFromAPartialCopy) {
  PageOptions options;
  options.setup = std::string(kLostQuorum) + kPartialCopy + kRecoveryWithOneCopy;
  options.env = {{"NARAD_SECURITY_ENABLED", "false"},
                 {"NARAD_TESTING", "1"},
                 {"NARAD_TIMING_HEARTBEAT", "500ms"},
                 {"NARAD_TIMING_DEAD_AFTER", "4s"},
                 {"NARAD_TIMING_JOIN_RETRY", "300ms"}};
  options.sections = {"Promote a partial copy"};
  const Ran ran = run_page("docs/operate/one-copy.md", options);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.err, HasSubstr("run the command again with --yes"));
  EXPECT_THAT(ran.out,
              HasSubstr("n2 loses its vote, and has the only copy of 1 partition with messages"));
  EXPECT_THAT(ran.out, HasSubstr("Node n1 is now the only voter"));
  EXPECT_THAT(ran.out, HasSubstr("\"action\":\"recover_quorum\""));
  EXPECT_THAT(ran.out, HasSubstr("records missing:"));
  EXPECT_THAT(ran.out, HasSubstr("orders/3 is now on n1"));
  EXPECT_THAT(ran.out, HasSubstr("kept on 0"));
  EXPECT_THAT(ran.out, HasSubstr("kept on 3"));
}

}  // namespace
}  // namespace narad::e2e
