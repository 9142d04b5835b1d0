#include "internal/core/wire/member_messages.h"

#include <algorithm>
#include <array>

#include "internal/core/model/disk_fault.h"
#include "internal/core/wire/json_fields.h"
#include "internal/core/wire/member_fields.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kAddressBytesMax = 512;
constexpr std::size_t kDisksMax = 256;

// ---- writing -----------------------------------------------------------------------------------

void write_id(json::Writer& w, std::string_view name, std::uint64_t value) {
  w.member(name, to_hex16(value));
}

void write_member(json::Writer& w, const MemberInfo& m) {
  w.key("member").begin_object().member("id", m.id);
  write_id(w, "replica", m.replica.value());
  w.member("boot_id", m.boot_id)
      .member("http_addr", m.http_addr)
      .member("cluster_addr", m.cluster_addr)
      .key("disks")
      .begin_array();
  for (const std::string& disk : m.disks) w.value(disk);
  w.end_array();
  if (!m.disk_paths.empty()) {
    w.key("disk_paths").begin_array();
    for (const std::string& path : m.disk_paths) w.value(path);
    w.end_array();
  }
  if (!m.disk_faults.empty()) {
    w.key("disk_faults").begin_array();
    for (const std::string& fault : m.disk_faults) w.value(fault);
    w.end_array();
  }
  if (!m.zone.empty()) w.member("zone", m.zone);
  write_release(w, m.release);
  w.end_object();
}

// ---- reading -----------------------------------------------------------------------------------

template <class T, class F>
Result<T> decode(std::string_view what, std::string_view body, F read) {
  return decode_object<T>({what, kMemberMessageBytesMax}, body, read);
}

void read_member(Fields& outer, MemberInfo& m) {
  const auto object = outer.object("member");
  if (!object) return;
  Fields f(*object);
  f.field("id", m.id, kIdBytesMax)
      .id("replica", m.replica)
      .field("boot_id", m.boot_id, kIdBytesMax)
      .field("http_addr", m.http_addr, kAddressBytesMax)
      .field("cluster_addr", m.cluster_addr, kAddressBytesMax)
      .each("disks", kDisksMax, [&](json::Value v) {
        if (!v.is(json::Kind::string) || v.as_string().empty() ||
            v.as_string().size() > kIdBytesMax) {
          f.fail("disks", "contains an invalid disk id");
          return;
        }
        m.disks.emplace_back(v.as_string());
      });
  if (f.has("disk_paths")) {
    f.each("disk_paths", kDisksMax, [&](json::Value v) {
      if (!v.is(json::Kind::string) || v.as_string().size() > kAddressBytesMax) {
        f.fail("disk_paths", "contains an invalid path");
        return;
      }
      m.disk_paths.emplace_back(v.as_string());
    });
    if (m.disk_paths.size() != m.disks.size()) f.fail("disk_paths", "needs one path for each disk");
  }
  if (f.has("disk_faults")) {
    f.each("disk_faults", kDisksMax, [&](json::Value v) {
      if (!v.is(json::Kind::string) || v.as_string().size() > disk_fault::kCodeBytesMax) {
        f.fail("disk_faults", "contains an invalid fault");
        return;
      }
      m.disk_faults.emplace_back(v.as_string());
    });
    if (m.disk_faults.size() != m.disks.size()) f.fail("disk_faults", "needs one for each disk");
  }
  if (f.has("zone")) f.field("zone", m.zone, kZoneBytesMax);
  read_release(f, m.release);
  if (f.ok() && m.id.empty()) f.fail("id", "is empty");
  if (f.ok() && m.replica.value() == 0) f.fail("replica", "is 0");
  if (!f.ok()) outer.fail(cat("member: ", f.problem()));
}

raft::Member read_bootstrap_member(Fields& outer, json::Value v) {
  raft::Member m;
  Fields f(v);
  std::string role;
  f.field("node", m.node, kIdBytesMax).id("replica", m.replica).field("role", role, 16);
  if (f.ok() && role != "voter" && role != "learner") f.fail("role", "is unknown");
  m.role = role == "voter" ? raft::MemberRole::voter : raft::MemberRole::learner;
  if (!f.ok()) outer.fail(cat("founding: ", f.problem()));
  return m;
}

MemberAddress read_address(Fields& outer, json::Value v) {
  MemberAddress a;
  Fields f(v);
  f.field("id", a.id, kIdBytesMax).field("cluster_addr", a.cluster_addr, kAddressBytesMax);
  if (!f.ok()) outer.fail(cat("members: ", f.problem()));
  return a;
}

constexpr std::array kReasons{Refused::not_leader, Refused::unavailable,   Refused::unknown,
                              Refused::replaced,   Refused::other_cluster, Refused::removed,
                              Refused::invalid,    Refused::too_old};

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

std::string encode(const WhoAnswer& m) {
  json::Writer w;
  w.begin_object().member("node", m.node);
  write_id(w, "replica", m.replica.value());
  write_id(w, "cluster", m.cluster_id);
  w.key("founding").begin_array();
  for (const raft::Member& f : m.bootstrap_members) {
    w.begin_object().member("node", f.node);
    write_id(w, "replica", f.replica.value());
    w.member("role", f.role == raft::MemberRole::voter ? "voter" : "learner").end_object();
  }
  w.end_array().member("leader", m.leader).key("members").begin_array();
  for (const MemberAddress& a : m.members) {
    w.begin_object().member("id", a.id).member("cluster_addr", a.cluster_addr).end_object();
  }
  w.end_array().end_object();
  return w.take();
}

std::string encode(const JoinRequest& m) {
  json::Writer w;
  w.begin_object();
  write_id(w, "cluster", m.cluster_id);
  write_member(w, m.member);
  w.end_object();
  return w.take();
}

std::string encode(const JoinAnswer& m) {
  json::Writer w;
  w.begin_object();
  write_id(w, "cluster", m.cluster_id);
  w.member("leader", m.leader).member("index", m.index).end_object();
  return w.take();
}

std::string encode(const HeartbeatRequest& m) {
  json::Writer w;
  w.begin_object();
  write_member(w, m.member);
  write_drain(w, m.drain);
  write_capacity(w, m.capacity);
  if (m.wall.value() != 0) w.member("wall_ms", m.wall);
  w.end_object();
  return w.take();
}

std::string encode(const HeartbeatAnswer& m) {
  json::Writer w;
  w.begin_object()
      .member("index", m.index)
      .member("term", m.term)
      .member("leader", m.leader)
      .member("leader_wall_ms", m.wall)
      .end_object();
  return w.take();
}

std::string encode(const MemberRefusal& m) {
  json::Writer w;
  w.begin_object()
      .member("error", m.error)
      .member("reason", to_string(m.reason))
      .member("leader", m.leader)
      .member("removed_at", m.removed_at)
      .member("removed_at_ms", m.removed_ms)
      .end_object();
  return w.take();
}

Result<WhoAnswer> decode_who_answer(std::string_view body) {
  return decode<WhoAnswer>("the response to an identity probe", body, [](Fields& f, WhoAnswer& m) {
    f.field("node", m.node, kIdBytesMax)
        .id("replica", m.replica)
        .id("cluster", m.cluster_id)
        .each("founding", kBootstrapNodesMax,
              [&](json::Value v) { m.bootstrap_members.push_back(read_bootstrap_member(f, v)); })
        .field("leader", m.leader, kIdBytesMax)
        .each("members", raft::kMembersMax,
              [&](json::Value v) { m.members.push_back(read_address(f, v)); });
    if (!f.ok()) return;
    if (m.node.empty()) f.fail("node", "is empty");
    if (m.replica.value() == 0) f.fail("replica", "is 0");
    if (auto made = raft::Configuration::make(m.bootstrap_members); !made)
      f.fail(made.error().text());
    if (m.cluster_id == 0 && !m.bootstrap_members.empty()) f.fail("founding", "without a cluster");
  });
}

Result<JoinRequest> decode_join_request(std::string_view body) {
  return decode<JoinRequest>("the join request", body, [](Fields& f, JoinRequest& m) {
    f.id("cluster", m.cluster_id);
    read_member(f, m.member);
    if (f.ok() && m.member.disks.empty()) f.fail("member: disks", "is empty");
  });
}

Result<JoinAnswer> decode_join_answer(std::string_view body) {
  return decode<JoinAnswer>("the join response", body, [](Fields& f, JoinAnswer& m) {
    f.id("cluster", m.cluster_id).field("leader", m.leader, kIdBytesMax).field("index", m.index);
  });
}

Result<HeartbeatRequest> decode_heartbeat_request(std::string_view body) {
  return decode<HeartbeatRequest>("the heartbeat", body, [](Fields& f, HeartbeatRequest& m) {
    read_member(f, m.member);
    if (f.ok() && m.member.disks.empty()) f.fail("member: disks", "is empty");
    read_capacity(f, m.capacity);
    if (f.has("wall_ms")) f.field("wall_ms", m.wall);
    read_drain(f, m.drain);
  });
}

Result<HeartbeatAnswer> decode_heartbeat_answer(std::string_view body) {
  return decode<HeartbeatAnswer>("the heartbeat response", body, [](Fields& f, HeartbeatAnswer& m) {
    f.field("index", m.index)
        .field("term", m.term)
        .field("leader", m.leader, kIdBytesMax)
        .field("leader_wall_ms", m.wall);
  });
}

MemberRefusal decode_refusal(int status, std::string_view body) {
  auto read = decode<MemberRefusal>("the refusal", body, [](Fields& f, MemberRefusal& m) {
    std::string reason;
    f.field("error", m.error, kTextBytesMax)
        .field("reason", reason, 32)
        .field("leader", m.leader, kIdBytesMax)
        .field("removed_at", m.removed_at)
        .field("removed_at_ms", m.removed_ms);
    if (!f.ok()) return;
    const auto known = std::find_if(kReasons.begin(), kReasons.end(),
                                    [&](Refused r) { return to_string(r) == reason; });
    if (known == kReasons.end()) {
      f.fail("reason", "is unknown");
      return;
    }
    m.reason = *known;
  });
  if (read && status_of(read.value().reason) == status) return std::move(read.value());
  MemberRefusal other;
  std::string text(body.substr(0, 200));
  while (!text.empty() && (text.back() == '\n' || text.back() == '\r')) text.pop_back();
  other.error = cat("the peer responded with status ", status, text.empty() ? "" : ": ", text);
  return other;
}

}  // namespace narad::wire
