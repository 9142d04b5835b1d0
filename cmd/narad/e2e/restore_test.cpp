// Runs the commands of docs/operate/backup.md and stopped-backup.md on a three-node cluster.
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
      run_on_manual_cluster("docs/operate/stopped-backup.md",
                            {.setup = kSetup, .env = {}, .sections = {"Take a backup", "Restore"}});
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"({"status":"ready")"));
  EXPECT_THAT(ran.out, HasSubstr(R"("high_watermark":1,)"));
}

TEST(BackupAndRestore, CommandsOfTheManual_BringBackADeletedTopic) {
  const Ran ran =
      run_with_own_addresses(commands_of("docs/getting-started.md", {"Start a cluster"}) + R"sh(
narad topic add orders --jobs
seq 3 | sed 's/^/order /' | narad pub orders --lines
)sh" + commands_of("docs/operate/backup.md", {"Take a backup"}) +
                             "narad topic rm orders --yes\n" +
                             commands_of("docs/operate/backup.md", {"Restore one topic"}) + R"sh(
narad sub orders --count 6 | grep -o 'order [0-9]' | sort | xargs echo
)sh");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("order 1 order 1 order 2 order 2 order 3 order 3"));
}

// The other nodes are paused at first, so the restore is still running at the kill.
TEST(BackupAndRestore, NodeOfARestoreDies_AnotherNodeFinishesIt) {
  const Ran ran =
      run_with_own_addresses(commands_of("docs/getting-started.md", {"Start a cluster"}) + R"sh(
seq 3 | sed 's/^/task /' | narad pub tasks --lines
narad cluster backup saved
narad topic rm tasks --yes
kill -STOP ${pid[2]} ${pid[3]}
narad cluster restore saved --topic tasks --replication-factor 2 2>said & restore=$!
until grep -qs retrying said; do kill -0 $restore || break; sleep 0.1; done
kill -9 ${pid[1]}
kill -CONT ${pid[2]} ${pid[3]}
wait $restore || { cat said; exit 1; }
narad sub tasks --count 3 | grep -o 'task [0-9]' | sort | xargs echo
)sh");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("task 1 task 2 task 3"));
}

TEST(BackupAndRestore, BadFilesAndOptions_ChangeNothing) {
  const Ran ran =
      run_with_own_addresses(commands_of("docs/getting-started.md", {"Start a cluster"}) + R"sh(
fails() { local wanted=$1 status=0; shift; "$@" 2>&1 || status=$?; [ $status = $wanted ]; }
narad topic add orders
narad pub orders 'order 1'
narad topic rm tasks --yes; narad topic rm tasks-dead --yes
mkdir b; cd b
narad cluster backup good
narad cluster backup - >piped
narad cluster restore piped --check >/dev/null
stat -c 'mode %a' good
fails 1 narad cluster backup good
fails 1 narad cluster backup other --topic 'mail-*'
fails 1 narad cluster restore good
narad topic rm orders --yes
head -n -1 good >cut; fails 1 narad cluster restore cut
sed 's/order 1/order 2/' good >altered; fails 1 narad cluster restore altered
fails 1 narad cluster restore <(cat good)
fails 1 narad cluster restore good --replication-factor 5
fails 1 narad cluster restore good --progress /nowhere/progress
fails 2 narad cluster restore good --check --append
narad cluster restore good --dry-run >/dev/null
fails 1 narad topic info orders
narad cluster restore good >/dev/null
narad topic add single --replication-factor 1
kill -9 ${pid[3]}
fails 1 narad cluster backup whole --retry-for 0
fails 1 narad cluster backup part --retry-for 0 --partial
fails 1 narad cluster restore part --check -o text
echo files: $(ls -A)
)sh");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* text :
       {"mode 600", "never overwrites", "no topic matches", "add --append", "lacks its last line",
        "SHA-256 does not match", "not a regular file", "name a writable file", "node n3",
        "INCOMPLETE backup", "files: altered cut good part piped\n"})
    EXPECT_THAT(ran.out, HasSubstr(text));
}

}  // namespace
}  // namespace narad::e2e
