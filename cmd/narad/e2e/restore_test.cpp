// Runs the commands of docs/operate/backup.md on one member of a three-node cluster.
#include <gmock/gmock.h>

#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

// `systemctl` controls n1, which has the only copy of partition 0. Its second stop precedes the
// restore, so one more message is committed then. The last start shows the result.
constexpr const char* kSetup = R"sh(
data=$PWD/n1/var/lib/narad backup=$PWD/n1.tar.gz stops=0
export TMPDIR=$PWD
await() { until api "$1" 2>/dev/null | grep "$2"; do sleep 0.05; done; }
commit() {
  api "/v1/topics/orders/produce?partition=0" -d "$2"
  await "/v1/topics/orders/consume?partition=0&offset=$1" "$2" >/dev/null
}
sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
systemctl() {
  if [ "$1" = start ]; then
    start 1
    await '/v1/topics/orders/consume?partition=0&offset=0' before-the-backup
    if [ $stops = 2 ]; then api /readyz; api '/v1/topics/orders?partition=0'; fi
    return
  fi
  stops=$((stops + 1))
  if [ $stops = 2 ]; then commit 1 after-the-backup; fi
  kill ${pid[1]}; wait ${pid[1]}
}
narad topic add orders --partitions 3 --replication-factor 1
narad cluster moves start orders 0 --to n1
commit 0 before-the-backup
)sh";

TEST(BackupAndRestore, EveryCommandOfThePage_ReturnsAMemberToItsBackup) {
  const Ran ran =
      run_on_manual_cluster("docs/operate/backup.md",
                            {.setup = kSetup, .env = {}, .sections = {"Take a backup", "Restore"}});
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"({"status":"ready")"));
  EXPECT_THAT(ran.out, HasSubstr(R"("high_watermark":1,)"));
}

TEST(BackupAndRestore, DeletedTopic_GetsItsUnackedMessagesBackWithoutAnOutage) {
  const Ran ran =
      run_with_own_addresses(commands_of("docs/getting-started.md", {"Start a cluster"}) + R"sh(
narad topic add orders
for p in 0 1 2; do narad pub orders "order $p" --partition $p; done
for p in 0 1 2; do until grep -rqs "order $p" n1/var/lib/narad/topics; do sleep 0.1; done; done
narad cluster export >definitions.json
# The first node to stop lacks order 3.
kill ${pid[1]}; wait ${pid[1]}
url=https://127.0.0.3:7942
until api /v1/topics/orders/produce?partition=0 -d "order 3"; do sleep 0.1; done
until grep -rqs "order 3" n3/var/lib/narad/topics; do sleep 0.1; done
kill ${pid[2]} ${pid[3]}; wait
check=$PWD/backup; mkdir "$check"
for n in 1 2 3; do cp -a n$n/var/lib/narad "$check/n$n"; done
for n in 1 2 3; do start $n; done
narad cluster safe-to-stop n1 --wait 2m  # begins before any node is ready
narad topic rm orders --yes
narad cluster import definitions.json
)sh" + commands_of("docs/operate/backup.md", {"Restore one topic"}) +
                             "narad sub orders --count 4");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* order : {"order 0", "order 1", "order 2", "order 3"})
    EXPECT_THAT(ran.out, HasSubstr(order));
}

}  // namespace
}  // namespace narad::e2e
