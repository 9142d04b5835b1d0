#pragma once
// LinkTable holds the links of one node and the reports of the other members. It decides which
// nodes are excluded, which need offered connections, and whether this node is excluded itself.
// Pure. See docs/internals/links.md.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/links/link.h"
#include "internal/core/wire/member_messages.h"

namespace narad::links {

class LinkTable {
 public:
  LinkTable(std::string self, Time patience) : self_(std::move(self)), patience_(patience) {}

  // Both sets may include this node. Returns the members that are new.
  std::vector<std::string> set_members(const std::set<std::string>& members,
                                       std::set<std::string> voters);
  // Returns null unless the node is another member.
  Link* link(const std::string& node);

  // Returns the routes on which to probe the member now.
  std::vector<Route> routes_to_probe(const std::string& node, Time now) const;

  bool probes_are_large(const std::string& node, Time now) const;

  wire::LinkReport report(Time now) const;
  // Returns true if the report is a reason to probe sooner.
  bool on_report(const std::string& from, wire::LinkReport report, Time now);

  // Decides whether the member is excluded. Returns true if that has changed.
  bool judge(const std::string& node, Time now);
  bool excludes(const std::string& node) const { return excluded_.contains(node); }
  // Whether the member needs this node to open its connections, and this node can.
  bool should_offer(const std::string& node, Time now) const;

  // Returns why the other members serve without this node, or an empty string.
  std::string why_excluded(Time now) const;
  // Returns one sentence for each link that is known to be broken while both of its nodes run.
  std::vector<std::string> broken_links() const;
  std::vector<std::string> reachable(Time now) const;
  // Returns a sentence if two other members use a relay, and only `node` can be one. Otherwise "".
  // The `absent` members are down or about to stop.
  std::string why_needed_as_relay(const std::string& node, const std::set<std::string>& absent,
                                  Time now) const;

 private:
  struct Member {
    Link link;
    wire::LinkReport report = {};  // its last
    Time reported_at{0};
    Time excluding_since{0};  // when its reports began to exclude this node
  };
  // Returns what the member has recently said about its link to `node`.
  std::optional<wire::LinkStatus> said(const Member& member, const std::string& node,
                                       Time now) const;
  // Returns what `from`, which may be this node, has last said about its link to `to`.
  std::optional<wire::LinkStatus> last_status(const std::string& from, const std::string& to,
                                              Time now) const;

  const std::string self_;
  const Time patience_;
  std::map<std::string, Member> members_;
  std::set<std::string> voters_;
  std::set<std::string> excluded_;
};

}  // namespace narad::links
