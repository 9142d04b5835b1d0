#include "cmd/narad/e2e/network.h"

#include <sched.h>
#include <unistd.h>

#include <stdexcept>

#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

void must_run(std::vector<std::string> argv) {
  std::string line;
  for (const std::string& word : argv) line += word + " ";
  // Name spaces of other tests that end at the same time hold the kernel's lock for seconds.
  Ran ran = run(std::move(argv), {}, 60s);
  if (ran.exit.code != 0) throw std::runtime_error(line + "failed: " + ran.err);
}

}  // namespace

std::string no_networks() {
  if (::geteuid() != 0) return "network namespaces need root";
  // Only what no package can give: a tool that is missing is a failure, and the first use says so.
  constexpr int kNoSuchCommand = 127;
  Ran made = run(
      {"unshare", "-n", "sh", "-c", "ip link add br0 type bridge && nft add table inet faults"});
  if (made.exit.code == 0 || made.exit.code == kNoSuchCommand) return {};
  return "this kernel makes no network namespaces: " + made.err;
}

Network::Network(std::size_t nodes) {
  if (::unshare(CLONE_NEWNET) != 0) throw std::runtime_error("unshare");
  must_run({"ip", "link", "set", "lo", "up"});
  must_run({"ip", "link", "add", "br0", "type", "bridge"});
  must_run({"ip", "link", "set", "br0", "up"});
  must_run({"ip", "addr", "add", "10.77.0.254/24", "dev", "br0"});
  for (std::size_t i = 0; i < nodes; ++i) {
    must_run({"ip", "addr", "add", relay_address(i) + "/24", "dev", "br0"});
    holders_.push_back(std::make_unique<Child>(
        std::vector<std::string>{"unshare", "-n", "sh", "-c", "echo there; exec sleep 86400"}));
    if (!holders_.back()->line_with("there", 10s)) throw std::runtime_error("unshare -n");
    must_run({"ip", "link", "add", cat("v", i), "type", "veth", "peer", "name", cat("e", i)});
    must_run({"ip", "link", "set", cat("e", i), "netns", cat(holders_.back()->pid())});
    must_run({"ip", "link", "set", cat("v", i), "master", "br0", "up"});
    const auto inner = [&](std::vector<std::string> command) {
      std::vector<std::string> argv = inside(i);
      argv.insert(argv.end(), command.begin(), command.end());
      must_run(std::move(argv));
    };
    inner({"ip", "link", "set", "lo", "up"});
    inner({"ip", "addr", "add", address(i) + "/24", "dev", cat("e", i)});
    inner({"ip", "link", "set", cat("e", i), "up"});
    inner({"nft", "add", "table", "inet", "faults"});
    inner({"nft", "add chain inet faults in { type filter hook input priority 0; }"});
  }
}

std::string Network::address(std::size_t node) { return cat("10.77.0.", node + 1); }
std::string Network::relay_address(std::size_t node) { return cat("10.77.0.", node + 101); }

std::vector<std::string> Network::inside(std::size_t node) const {
  return {"nsenter", cat("--net=/proc/", holders_.at(node)->pid(), "/ns/net"), "--"};
}

void Network::rule(std::size_t node, const std::string& text) {
  std::vector<std::string> argv = inside(node);
  argv.insert(argv.end(), {"nft", text});
  must_run(std::move(argv));
}

void Network::cut(std::size_t from, std::size_t to) {
  rule(to, cat("add rule inet faults in ip saddr ", address(from), " drop"));
}

void Network::lose(std::size_t node, int percent) {
  rule(node, cat("add rule inet faults in ip saddr != 10.77.0.254 numgen random mod 100 < ",
                 percent, " drop"));
}

void Network::reset(std::size_t node) {
  rule(node,
       "add rule inet faults in ip saddr != 10.77.0.254 ip protocol tcp reject with tcp reset");
}

void Network::heal(std::size_t node) { rule(node, "flush chain inet faults in"); }

}  // namespace narad::e2e
