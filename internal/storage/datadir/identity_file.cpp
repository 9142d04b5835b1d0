#include "internal/storage/datadir/identity_file.h"

#include <boost/json.hpp>

#include "internal/storage/datadir/identity.h"
#include "pkg/base/text.h"

namespace narad::datadir {
namespace {

constexpr int kFormatVersion = 1;

Error damaged(std::string why) { return Error(Errc::data_loss, std::move(why)); }

Result<void> parse_bootstrap_members(const boost::json::value& list,
                                     std::vector<raft::Member>& out) {
  const Error bad(Errc::data_loss, "\"founding\" is not a valid list of replicas");
  if (!list.is_array()) return bad;
  for (const auto& item : list.get_array()) {
    if (!item.is_object()) return bad;
    const boost::json::object& o = item.get_object();
    const auto* node = o.if_contains("node");
    const auto* replica = o.if_contains("replica");
    const auto* voter = o.if_contains("voter");
    if (node == nullptr || !node->is_string() || replica == nullptr || !replica->is_string() ||
        voter == nullptr || !voter->is_bool()) {
      return bad;
    }
    const auto id = parse_hex16(std::string_view(replica->get_string()));
    if (!id) return bad;
    out.push_back({raft::ReplicaId(*id), std::string(node->get_string()),
                   voter->get_bool() ? raft::MemberRole::voter : raft::MemberRole::learner});
  }
  return raft::Configuration::make(out) ? Result<void>(ok()) : Result<void>(bad);
}

bool parse_disk_ids(const boost::json::value& list, std::vector<std::string>& out) {
  if (!list.is_array()) return false;
  for (const auto& id : list.get_array()) {
    if (!id.is_string() || !parse_hex16(std::string_view(id.get_string()))) return false;
    out.emplace_back(id.get_string());
  }
  return true;
}

bool parse_cluster_ids(const boost::json::value& list, std::vector<std::uint64_t>& out) {
  if (!list.is_array()) return false;
  for (const auto& text : list.get_array()) {
    const auto id = text.is_string() ? parse_hex16(text.get_string()) : std::nullopt;
    if (id.value_or(0) == 0) return false;
    out.push_back(*id);
  }
  return true;
}

}  // namespace

Result<Identity> decode_identity(ByteView content) {
  boost::system::error_code ec;
  boost::json::value value =
      boost::json::parse(boost::json::string_view(as_chars(content).data(), content.size()), ec);
  if (ec || !value.is_object()) return damaged("not a JSON object");
  const boost::json::object& object = value.get_object();
  const auto* format = object.if_contains("format");
  if (format == nullptr || !format->is_int64()) return damaged("no format version");
  if (format->get_int64() != kFormatVersion) {
    return Error(Errc::unavailable, cat("format version ", format->get_int64()));
  }
  const auto* node_id = object.if_contains("node_id");
  const auto* cluster_id = object.if_contains("cluster_id");
  const auto* created = object.if_contains("created_at_ms");
  const auto* disks = object.if_contains("disks");
  if (node_id == nullptr || !node_id->is_string() || node_id->get_string().empty()) {
    return damaged("no node_id");
  }
  if (cluster_id == nullptr || !cluster_id->is_string()) return damaged("no cluster_id");
  Identity identity;
  identity.node_id = std::string(node_id->get_string());
  if (!cluster_id->get_string().empty()) {
    auto cluster = parse_hex16(std::string_view(cluster_id->get_string()));
    if (!cluster) return damaged("cluster_id is not 16 hex digits");
    identity.cluster_id = *cluster;
  }
  if (const auto* joined = object.if_contains("joined"); joined != nullptr) {
    if (!joined->is_bool()) return damaged("joined is not true or false");
    identity.joined = joined->get_bool();
  }
  if (const auto* bootstrap_members = object.if_contains("founding");
      bootstrap_members != nullptr) {
    if (auto read = parse_bootstrap_members(*bootstrap_members, identity.bootstrap_members);
        !read) {
      return damaged(read.error().text());
    }
  }
  if (const auto* former = object.if_contains("former_clusters");
      former != nullptr && !parse_cluster_ids(*former, identity.former_clusters)) {
    return damaged("former_clusters is not a list of cluster ids");
  }
  if (created != nullptr && created->is_int64())
    identity.created_at = UnixMillis(created->get_int64());
  if (disks == nullptr || !disks->is_array()) return damaged("no disks");
  const auto* expected = object.if_contains("expected_disks");
  if (!parse_disk_ids(*disks, identity.disk_ids) ||
      (expected != nullptr && !parse_disk_ids(*expected, identity.expected_disk_ids))) {
    return damaged("a disk id is not 16 hex digits");
  }
  return identity;
}

Result<Identity> parse_identity(const std::string& path, ByteView content) {
  auto identity = decode_identity(content);
  if (identity) return identity;
  const std::string& why = identity.error().text();
  if (identity.error().code() == Errc::unavailable) {
    return Error(Errc::unavailable,
                 cat(path, " has ", why, "; this release supports version ", kFormatVersion,
                     ". Run the release that wrote it. If no newer release has run here, the file "
                     "is damaged: move it away and run `narad fsck --repair` on the data "
                     "directory. Nothing was changed."));
  }
  return damaged(cat(path, " is damaged (", why, ")"));
}

std::string encode_identity(const Identity& identity) {
  boost::json::object object{
      {"format", kFormatVersion},
      {"node_id", identity.node_id},
      {"cluster_id", identity.cluster_id == 0 ? std::string() : to_hex16(identity.cluster_id)},
      {"created_at_ms", identity.created_at.value()},
      {"disks", boost::json::value_from(identity.disk_ids)}};
  if (!identity.expected_disk_ids.empty()) {
    object["expected_disks"] = boost::json::value_from(identity.expected_disk_ids);
  }
  if (identity.joined) object["joined"] = true;
  if (!identity.former_clusters.empty()) {
    boost::json::array former;
    for (const std::uint64_t id : identity.former_clusters) former.emplace_back(to_hex16(id));
    object["former_clusters"] = std::move(former);
  }
  if (!identity.bootstrap_members.empty()) {
    boost::json::array bootstrap_members;
    for (const raft::Member& m : identity.bootstrap_members) {
      bootstrap_members.push_back(
          boost::json::object{{"node", m.node},
                              {"replica", to_hex16(m.replica.value())},
                              {"voter", m.role == raft::MemberRole::voter}});
    }
    object["founding"] = std::move(bootstrap_members);
  }
  return boost::json::serialize(object) + "\n";
}

}  // namespace narad::datadir
