// Runs the commands of docs/operate/backup-and-restore.md on one member of a three-node cluster.
#include <gmock/gmock.h>

#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

// `systemctl` controls n1, which owns partition 0. Its second stop precedes the restore, so one
// more message is committed then. `curl` is the page's last command, so it also shows the result.
constexpr const char* kSetup = R"sh(
mkdir -p /tmp/narad-tour
data=/tmp/narad-tour/n1 backup=/tmp/narad-tour/n1.tar.gz stops=0
export NARAD_CLUSTER_PEERS=n1@127.0.0.1:7951,n2@127.0.0.1:7952,n3@127.0.0.1:7953
export NARAD_SECURITY_ENABLED=false TMPDIR=/tmp/narad-tour
start() {
  NARAD_CLUSTER_ADDR=127.0.0.1:$2 narad serve --node-id $1 --addr 127.0.0.1:$3 \
    --data-dir /tmp/narad-tour/$1 >>/tmp/narad-tour/$1.log 2>&1 &
}
get() { command curl -sf "http://127.0.0.1:7942$1"; }
await() { until get "$1" | grep -q "$2"; do sleep 0.05; done; }
commit() {
  command curl -sf "http://127.0.0.1:7942/v1/topics/orders/produce?partition=0" -d "$2" \
    -H 'Content-Type: application/octet-stream'
  await "/v1/topics/orders/consume?partition=0&offset=$1" "$2"
}
sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
systemctl() {
  if [ "$1" = start ]; then start n1 7951 7942; n1=$!; await /readyz ready; return; fi
  stops=$((stops + 1))
  if [ $stops = 2 ]; then commit 1 after-the-backup; fi
  kill $n1; wait $n1
}
curl() {
  command curl -sf "$@"
  await '/v1/topics/orders/consume?partition=0&offset=0' before-the-backup
  get /v1/topics/orders?partition=0
}
start n2 7952 7962; start n3 7953 7963; systemctl start narad
until [ "$(get /v1/cluster/members | grep -o '"alive"' | wc -l)" = 3 ]; do sleep 0.05; done
narad topic add orders --partitions 3
narad cluster moves start orders 0 --to n1
commit 0 before-the-backup
)sh";

TEST(BackupAndRestore, EveryCommandOfThePage_ReturnsAMemberToItsBackup) {
  const Ran ran = run_page("docs/operate/backup-and-restore.md", {.setup = kSetup, .env = {}});
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"({"status":"ready")"));
  EXPECT_THAT(ran.out, HasSubstr(R"("high_watermark":1,)"));
}

}  // namespace
}  // namespace narad::e2e
