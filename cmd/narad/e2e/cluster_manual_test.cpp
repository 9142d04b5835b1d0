// The commands of docs/operate/cluster.md and nodes.md whose output those pages show.
// .ci/cluster-setup follows the same pages with real proxies, and under load.
#include <gtest/gtest.h>

#include <string>

#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

// Each machine is a directory with a loopback address, and n1 stands in for the proxy. The CLI
// prints text, as on a terminal. The doctor ignores what a busy or full test machine causes.
constexpr const char* kMachinesOnLoopback = R"sh(
mkdir /tmp/narad-tour && cd /tmp/narad-tour
narad() {
  case "$1 $2" in
    "cluster init") command narad "${@//10.0.0./127.0.0.}" ;;
    "cluster doctor") command narad "$@" -o text --ignore disk_filling --ignore slow_node --ignore leader_unstable ;;
    "cluster safe-to-stop" | "cluster members") command narad "$@" -o text ;;
    "cluster decommission") [ "$4" = --dry-run ] && set -- "$@" -o text; command narad "$@" ;;
    "ctx select") command narad ctx select n1 ;;
    *) command narad "$@" ;;
  esac
}
start() {
  narad config install prod/current/$1 --root $1 >/dev/null
  command narad serve --config $1/etc/narad/narad.json >$1.log 2>&1 &
}
await() { until "$@" >/dev/null 2>&1; do sleep 0.2; done; }
prints() { narad "${@:2}" | grep -- "$1"; }
)sh";

TEST(ClusterAndNodesPages, CommandsOnOneCluster_PrintWhatThePagesShow) {
  const std::string cluster = "docs/operate/cluster.md", nodes = "docs/operate/nodes.md";
  std::string script = cat(kMachinesOnLoopback, commands_of(cluster, {"1. Create the files"}));
  script += R"sh(
start n1; start n2; start n3
export NARAD_CONFIG_DIR=$PWD/prod/current
for n in n1 n2 n3; do await narad topic add $n --ctx $n --if-not-exists; done
for n in n1 n2 n3; do narad topic rm $n --yes >/dev/null; done
await narad cluster doctor
)sh";
  script += commands_of(cluster, {"3. Check the cluster", "HAProxy"});
  script += "for p in 0 1 2; do narad pub orders --partition $p hello; done\n";
  script += "for p in 0 1 2; do await prints hello replay orders --partition $p; done\n";
  script += commands_of(nodes, {"Restart a node", "If a node is not safe to stop"});
  script += "narad cluster safe-to-stop n2 --release\n";
  script += commands_of(nodes, {"Add a node"});
  script += "start n4; await prints '^n4 .*alive .*non-voter' cluster members\n";
  script += commands_of(nodes, {"Check the new node", "Remove a node"});
  const Ran ran = run_with_own_addresses(script);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
}

}  // namespace
}  // namespace narad::e2e
