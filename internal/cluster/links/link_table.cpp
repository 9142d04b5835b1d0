#include "internal/cluster/links/link_table.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::links {
namespace {

using wire::LinkStatus;

constexpr int kReportKept = 8;  // in units of the patience
constexpr std::size_t kRelaysTriedMax = 3;

bool has_no_route(std::optional<LinkStatus> status) {
  return status == LinkStatus::unreachable || status == LinkStatus::excluded;
}

}  // namespace

std::vector<std::string> LinkTable::set_members(const std::set<std::string>& members,
                                                std::set<std::string> voters) {
  voters_ = std::move(voters);
  std::erase_if(members_, [&](const auto& item) { return !members.contains(item.first); });
  std::erase_if(excluded_, [&](const std::string& node) { return !members.contains(node); });
  std::vector<std::string> added;
  for (const std::string& node : members) {
    if (node != self_ && members_.try_emplace(node, Member{Link(patience_)}).second)
      added.push_back(node);
  }
  return added;
}

Link* LinkTable::link(const std::string& node) {
  const auto found = members_.find(node);
  return found == members_.end() ? nullptr : &found->second.link;
}

std::optional<LinkStatus> LinkTable::said(const Member& member, const std::string& node,
                                          Time now) const {
  const auto found = std::ranges::find(member.report.links, node, &wire::LinkNews::node);
  if (found == member.report.links.end() || now - member.reported_at > kReportKept * patience_)
    return std::nullopt;
  return found->status;
}

std::vector<Route> LinkTable::routes_to_probe(const std::string& node, Time now) const {
  const Link& link = members_.at(node).link;
  std::vector<Route> routes{link.route()};
  const auto add = [&](Route route) {
    if (route != link.route()) routes.push_back(std::move(route));
  };
  add({});
  if (!link.searches(now)) return routes;
  add({Route::Kind::reverse});
  // A relay needs direct routes from this node and to the other. A detour is kept for a while after
  // a repair, so one on either hop only puts the relay last.
  std::size_t relays = 0;
  for (const bool last : {false, true}) {
    for (const auto& [id, member] : members_) {
      const std::optional<LinkStatus> onward = said(member, node, now);
      if (id == node || member.link.unreachable(now) || has_no_route(onward)) continue;
      const bool promising = member.link.route().direct() && !member.link.searches(now) &&
                             onward.value_or(LinkStatus::late) == LinkStatus::late;
      if (promising != last && ++relays <= kRelaysTriedMax) add({Route::Kind::relay, id});
    }
  }
  return routes;
}

bool LinkTable::probes_are_large(const std::string& node, Time now) const {
  const Member& member = members_.at(node);
  return member.link.probes_are_large() || said(member, self_, now).has_value();
}

wire::LinkReport LinkTable::report(Time now) const {
  wire::LinkReport report;
  for (const auto& [id, member] : members_) {
    const Link& link = member.link;
    if (link.route().direct() && !link.searches(now)) continue;
    const bool relayed = link.route().kind == Route::Kind::relay;
    report.links.push_back({id, excludes(id)            ? LinkStatus::excluded
                                : link.unreachable(now) ? LinkStatus::unreachable
                                : link.searches(now)    ? LinkStatus::late
                                : relayed               ? LinkStatus::relayed
                                                        : LinkStatus::reversed});
  }
  return report;
}

bool LinkTable::on_report(const std::string& from, wire::LinkReport report, Time now) {
  const auto sender = members_.find(from);
  if (sender == members_.end()) return false;
  if (said(sender->second, self_, now) != LinkStatus::excluded)
    sender->second.excluding_since = now;
  sender->second.report = std::move(report);
  sender->second.reported_at = now;
  if (said(sender->second, self_, now) == LinkStatus::reversed)
    sender->second.link.on_other_end_reversed();
  // Whoever has trouble with this node may not be the only one.
  const bool about_self = said(sender->second, self_, now).has_value();
  bool sooner = false;
  for (auto& [id, member] : members_) {
    if (about_self || said(sender->second, id, now)) sooner = member.link.on_use() || sooner;
  }
  return sooner;
}

bool LinkTable::judge(const std::string& node, Time now) {
  const Link& link = members_.at(node).link;
  std::size_t without_route = voters_.contains(self_) ? 1 : 0;
  bool is_running = excludes(node) || link.half_alive(now);
  for (const auto& [id, member] : members_) {
    if (member.link.unreachable(now)) continue;
    const std::optional<LinkStatus> status = said(member, node, now);
    if (voters_.contains(id) && has_no_route(status)) ++without_route;
    is_running = is_running || status == LinkStatus::excluded;
  }
  const bool excluded = link.unreachable(now) && is_running && 2 * without_route > voters_.size();
  return excluded ? excluded_.insert(node).second : excluded_.erase(node) > 0;
}

bool LinkTable::should_offer(const std::string& node, Time now) const {
  const auto found = members_.find(node);
  if (found == members_.end() || !found->second.link.route().direct()) return false;
  return !found->second.link.searches(now) &&
         said(found->second, self_, now).value_or(LinkStatus::relayed) != LinkStatus::relayed;
}

std::string LinkTable::why_excluded(Time now) const {
  for (const auto& [id, member] : members_) {
    // The first reports after a repair are out of date, and this node's next probe shows that.
    if (said(member, self_, now) != LinkStatus::excluded || !member.link.searches(now) ||
        now - member.excluding_since < patience_) {
      continue;
    }
    return cat("the cluster serves without this node, because ", id,
               " and a majority of the voters cannot exchange full packets with it (check its "
               "MTU and its firewall)");
  }
  return {};
}

std::vector<std::string> LinkTable::reachable(Time now) const {
  std::vector<std::string> nodes;
  for (const auto& [id, member] : members_) {
    if (!member.link.unreachable(now)) nodes.push_back(id);
  }
  return nodes;
}

// A report of any age counts, because an idle member is probed less often than reports expire.
std::optional<LinkStatus> LinkTable::last_status(const std::string& from, const std::string& to,
                                                 Time now) const {
  const wire::LinkReport known = from == self_ ? report(now) : members_.at(from).report;
  const auto found = std::ranges::find(known.links, to, &wire::LinkNews::node);
  return found == known.links.end() ? std::nullopt : std::optional(found->status);
}

std::string LinkTable::why_needed_as_relay(const std::string& node,
                                           const std::set<std::string>& absent, Time now) const {
  std::vector<std::string> others = reachable(now);
  others.push_back(self_);
  std::erase_if(others, [&](const std::string& id) { return id == node || absent.contains(id); });
  const auto is_direct = [&](const std::string& from, const std::string& to) {
    return last_status(from, to, now).value_or(LinkStatus::late) == LinkStatus::late;
  };
  for (const std::string& from : others) {
    for (const std::string& to : others) {
      const auto can_relay = [&](const std::string& via) {
        return via != from && via != to && is_direct(from, via) && is_direct(via, to);
      };
      if (last_status(from, to, now) == LinkStatus::relayed &&
          std::ranges::none_of(others, can_relay))
        return cat(from, " calls ", to, " through ", node);
    }
  }
  return {};
}

std::vector<std::string> LinkTable::broken_links() const {
  std::vector<std::string> texts;
  for (const auto& [id, member] : members_) {
    const Route& route = member.link.route();
    if (excludes(id)) {
      texts.push_back(cat(self_, " hears ", id, ", but cannot exchange full packets with it, so ",
                          id, " is excluded"));
    } else if (member.link.broken()) {
      texts.push_back(cat(self_, " cannot call ", id, " directly, and ",
                          route.via.empty() ? cat("uses connections that ", id, " opens")
                                            : cat("goes through ", route.via)));
    }
  }
  return texts;
}

}  // namespace narad::links
