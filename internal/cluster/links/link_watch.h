#pragma once
// LinkWatch probes this node's links to the other members, and applies what link_table.h decides to
// the peer client and server. The node owns it. Runs on the
// node's loop, and stores nothing.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/links/link_table.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"

namespace narad::metastore {
class Metastore;
}

namespace narad::links {

class LinkWatch final : private peer::LinkObserver {
 public:
  // The references outlive stop(). Adds a route, so call it before the server listens.
  // `failover_after` is the silence after which a node loses its partitions. A detour is found
  // sooner than that.
  LinkWatch(Env& env, std::string self, Nanos failover_after, metastore::Metastore& metastore,
            peer::Peers& peers, peer::Server& server);

  void start() { tasks_.spawn("links: members", follow_members()); }
  Task<void> stop();

  // See LinkTable.
  std::string why_excluded() const { return table_.why_excluded(env_.clock.mono()); }
  std::vector<std::string> broken_links() const { return table_.broken_links(); }
  std::vector<std::string> reachable() const { return table_.reachable(env_.clock.mono()); }
  std::string why_needed_as_relay(const std::string& node,
                                  const std::set<std::string>& absent) const {
    return table_.why_needed_as_relay(node, absent, env_.clock.mono());
  }
  // Ends the detours through that node where the direct route works, and gives their calls time to
  // finish.
  Task<void> leave_relay(std::string relay);

 private:
  bool on_calling(const std::string& node) override;
  bool on_called_by(const std::string& node) override;
  void on_answer(const std::string& node) override;

  Task<void> follow_members();
  Task<void> watch(std::string node);
  void look(const std::string& node, Link& link);
  void judge(const std::string& node);
  Task<void> probe(std::string node, Route route, std::size_t bytes);
  Task<void> tell_excluded(std::string node);
  Task<void> offer(std::string node);
  Task<http::Response> answer(peer::Sender sender, http::Request request);
  // Returns this node's report, with spaces up to that size.
  std::string padded_report(std::size_t bytes) const;
  void take_report(const std::string& from, std::string_view body);

  Env& env_;
  const Nanos patience_;
  metastore::Metastore& metastore_;
  peer::Peers& peers_;
  peer::Server& server_;
  LinkTable table_;
  std::set<std::string> watched_;
  // The nodes and routes of the tasks that are running.
  std::set<std::pair<std::string, Route>> probing_;
  std::set<std::string> telling_;
  std::multiset<std::string> offering_;
  Event rescheduled_;  // the next look of some link may be sooner
  TaskGroup tasks_;
};

}  // namespace narad::links
