#include "internal/core/wire/member_messages.h"

#include <algorithm>
#include <array>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/topics/store_writer.h"
#include "internal/core/wire/shared_fields.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::wire {
namespace {

constexpr std::size_t kAddressBytesMax = 512;
constexpr std::size_t kDisksMax = 256;
constexpr std::array kRefusals{Refused::not_leader, Refused::unavailable,   Refused::unknown,
                               Refused::replaced,   Refused::other_cluster, Refused::removed,
                               Refused::invalid,    Refused::too_old};

void describe(raft::Member& m, json::Table& t) {
  t("node", m.node);
  t.hex("replica", m.replica);
  std::string role = m.role == raft::MemberRole::voter ? "voter" : "learner";
  t("role", role);
  t.check(role == "voter" || role == "learner", "role", "is unknown");
  if (t.reading()) m.role = role == "voter" ? raft::MemberRole::voter : raft::MemberRole::learner;
}

void describe(MemberAddress& m, json::Table& t) {
  t("id", m.id);
  t("cluster_addr", m.cluster_addr, kAddressBytesMax);
}

void describe(WhoAnswer& m, json::Table& t) {
  t("node", m.node);
  t.check(!m.node.empty(), "node", "is empty");
  t.hex("replica", m.replica);
  t.check(m.replica.value() != 0, "replica", "is 0");
  t.hex("cluster", m.cluster_id);
  t.objects("founding", m.bootstrap_members, describe, kBootstrapNodesMax);
  t.check(m.cluster_id != 0 || m.bootstrap_members.empty(), "founding", "needs a cluster");
  if (const auto made = raft::Configuration::make(m.bootstrap_members); !made) {
    t.check(false, "founding", cat("is invalid: ", made.error().text()));
  }
  t("leader", m.leader);
  t.objects("members", m.members, describe, raft::kMembersMax);
  t.optional("feature_level", m.feature_level);
}

// An optional list with one entry for each of the member's disks.
void per_disk_field(json::Table& t, std::string_view name, const MemberInfo& member,
                    std::vector<std::string>& values, std::size_t bytes_max) {
  if (!t.has(name, !values.empty())) return;
  t.list(name, values, kDisksMax, bytes_max);
  t.check(values.size() == member.disks.size(), name, "needs one entry for each disk");
}

void describe(MemberInfo& m, json::Table& t) {
  t("id", m.id);
  t.check(!m.id.empty(), "id", "is empty");
  t.hex("replica", m.replica);
  t.check(m.replica.value() != 0, "replica", "is 0");
  t("boot_id", m.boot_id);
  t("http_addr", m.http_addr, kAddressBytesMax);
  t("cluster_addr", m.cluster_addr, kAddressBytesMax);
  t.list("disks", m.disks, kDisksMax);
  t.check(!m.disks.empty(), "disks", "is empty");
  t.check(std::ranges::find(m.disks, "") == m.disks.end(), "disks", "contains an empty id");
  per_disk_field(t, "disk_paths", m, m.disk_paths, kAddressBytesMax);
  per_disk_field(t, "disk_faults", m, m.disk_faults, disk_fault::kCodeBytesMax);
  t.optional("zone", m.zone, kZoneBytesMax);
  t.optional("outlived", m.outlived);
  t.optional("store_fault", m.store_fault, store_fault::kCodeBytesMax);
  release_fields(t, m.release);
}

void describe(JoinRequest& m, json::Table& t) {
  t.hex("cluster", m.cluster_id);
  t.object("member", m.member, describe);
}

void describe(JoinAnswer& m, json::Table& t) {
  t.hex("cluster", m.cluster_id);
  t("leader", m.leader);
  t("index", m.index);
}

void describe(HeartbeatRequest& m, json::Table& t) {
  t.object("member", m.member, describe);
  t.object("drain", m.drain, describe_drain);
  capacity_field(t, m.capacity);
  t.optional("wall_ms", m.wall);
  t.optional("doubted_wall_ms", m.doubted_wall);
  t.optional("confirmed_time_ms", m.confirmed_time);
}

void describe(HeartbeatAnswer& m, json::Table& t) {
  t("index", m.index);
  t("term", m.term);
  t("leader", m.leader);
  t("leader_wall_ms", m.wall);
  t.optional("earliest_ms", m.earliest);
  t.optional("latest_ms", m.latest);
}

void describe(LinkNews& m, json::Table& t) {
  using enum LinkStatus;
  t("node", m.node);
  t.choice("status", m.status, std::array{late, unreachable, excluded, relayed, reversed});
}

void describe(LinkReport& m, json::Table& t) {
  t.objects("links", m.links, describe, raft::kMembersMax);
}

void describe(MemberRefusal& m, json::Table& t) {
  t("error", m.error, kFreeTextBytesMax);
  t.choice("reason", m.reason, kRefusals);
  t("leader", m.leader);
  t("removed_at", m.removed_at);
  t("removed_at_ms", m.removed_ms);
}

}  // namespace

std::string_view to_string(Refused reason) {
  switch (reason) {
    case Refused::not_leader:
      return "not_leader";
    case Refused::unavailable:
      return "unavailable";
    case Refused::unknown:
      return "unknown";
    case Refused::replaced:
      return "replaced";
    case Refused::other_cluster:
      return "other_cluster";
    case Refused::removed:
      return "removed";
    case Refused::invalid:
      return "invalid";
    case Refused::too_old:
      return "too_old";
  }
  NARAD_ASSERT(false, "unknown reason");
}

int status_of(Refused reason) {
  switch (reason) {
    case Refused::not_leader:
      return 421;
    case Refused::unavailable:
      return 503;
    case Refused::unknown:
      return 404;
    case Refused::replaced:
    case Refused::other_cluster:
      return 409;
    case Refused::removed:
      return 410;
    case Refused::invalid:
      return 400;
    case Refused::too_old:
      return 426;
  }
  NARAD_ASSERT(false, "unknown reason");
}

std::string_view to_string(LinkStatus status) {
  constexpr std::array<std::string_view, 5> kNames{"late", "unreachable", "excluded", "relayed",
                                                   "reversed"};
  return kNames.at(static_cast<std::size_t>(status));
}

std::string encode(const LinkReport& m) { return json::encode(m, describe); }

Result<LinkReport> decode_link_report(std::string_view body) {
  return json::decode<LinkReport>(body_format("the report on links", kMemberMessageBytesMax), body,
                                  describe);
}

std::string encode(const WhoAnswer& m) { return json::encode(m, describe); }
std::string encode(const JoinRequest& m) { return json::encode(m, describe); }
std::string encode(const JoinAnswer& m) { return json::encode(m, describe); }
std::string encode(const HeartbeatRequest& m) { return json::encode(m, describe); }
std::string encode(const HeartbeatAnswer& m) { return json::encode(m, describe); }
std::string encode(const MemberRefusal& m) { return json::encode(m, describe); }

Result<WhoAnswer> decode_who_answer(std::string_view body) {
  return json::decode<WhoAnswer>(
      body_format("the response to an identity probe", kMemberMessageBytesMax), body, describe);
}

Result<JoinRequest> decode_join_request(std::string_view body) {
  return json::decode<JoinRequest>(body_format("the join request", kMemberMessageBytesMax), body,
                                   describe);
}

Result<JoinAnswer> decode_join_answer(std::string_view body) {
  return json::decode<JoinAnswer>(body_format("the join response", kMemberMessageBytesMax), body,
                                  describe);
}

Result<HeartbeatRequest> decode_heartbeat_request(std::string_view body) {
  return json::decode<HeartbeatRequest>(body_format("the heartbeat", kMemberMessageBytesMax), body,
                                        describe);
}

Result<HeartbeatAnswer> decode_heartbeat_answer(std::string_view body) {
  return json::decode<HeartbeatAnswer>(
      body_format("the heartbeat response", kMemberMessageBytesMax), body, describe);
}

MemberRefusal decode_refusal(int status, std::string_view body) {
  auto read = json::decode<MemberRefusal>(body_format("the refusal", kMemberMessageBytesMax), body,
                                          describe);
  if (read && status_of(read.value().reason) == status) return std::move(read.value());
  MemberRefusal other;
  std::string text(body.substr(0, 200));
  while (!text.empty() && (text.back() == '\n' || text.back() == '\r')) text.pop_back();
  other.error = cat("the peer responded with status ", status, text.empty() ? "" : ": ", text);
  return other;
}

}  // namespace narad::wire
