#include "cmd/narad/setup/description.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "cmd/narad/common/view_parts.h"
#include "internal/core/config/config.h"
#include "internal/core/config/retired_settings.h"
#include "pkg/base/ip_address.h"
#include "pkg/base/text.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::cli::setup {
namespace {

constexpr std::uint16_t kNodePortDefault = 7942;
constexpr std::size_t kNodesMin = 3;
constexpr std::size_t kIdBytesMax = 64;  // of a zone, and of the common name of a certificate
// Version 2 is written only if it is needed, because an earlier release would drop its members.
constexpr std::uint64_t kDescriptionVersionMax = 2;
constexpr std::uint32_t kDaysMax = 3650;

// These follow from the nodes and from the files of a bundle. An entry matches as a prefix.
constexpr std::string_view kGeneratedKeys[] = {"http.addr",
                                               "http.tls_",
                                               "http.trusted_proxies",
                                               "sqs.addr",
                                               "cluster.",
                                               "security.cluster_tls_",
                                               "security.admin_password_file",
                                               "security.access_key_secret_file"};

// A node's id is the name of its bundle and of its context, so it must differ from these.
constexpr std::array<std::string_view, 12> kReservedIds = {"access-key-secret",
                                                           "admin-password",
                                                           "ca.key",
                                                           "ca.pem",
                                                           "cluster-secret",
                                                           "cluster.json",
                                                           "contexts.json",
                                                           "haproxy",
                                                           "previous-cluster-secret",
                                                           "prometheus",
                                                           "prometheus-password",
                                                           "proxy"};

std::vector<std::string_view> pieces_of(std::string_view text, char separator) {
  std::vector<std::string_view> pieces;
  for (std::size_t at = 0; at <= text.size(); at += pieces.back().size() + 1) {
    pieces.push_back(text.substr(at, text.find(separator, at) - at));
  }
  return pieces;
}

bool is_plain_word(std::string_view text, std::string_view punctuation) {
  const auto is_alphanumeric = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  return !text.empty() && text.size() <= kIdBytesMax && is_alphanumeric(text.front()) &&
         std::ranges::all_of(text, [&](char c) {
           return is_alphanumeric(c) || punctuation.find(c) != punctuation.npos;
         });
}

Result<std::string> parse_host(std::string_view text) {
  const bool bracketed = text.starts_with('[') && text.ends_with(']');
  if (const auto ip = parse_ip_address(bracketed ? text.substr(1, text.size() - 2) : text)) {
    if (!ip->is_unspecified()) return format_ip_address(*ip);
    return bad_input(cat(text, " is not the address of a machine; give the one that others call"));
  }
  const std::string name = lower_case(text.substr(0, text.size() - (text.ends_with('.') ? 1 : 0)));
  const auto labels = pieces_of(name, '.');
  const bool valid = std::ranges::all_of(labels, [](std::string_view label) {
    return is_plain_word(label, "-") && label.size() <= 63 && !label.ends_with('-');
  });
  const bool numeric = labels.back().find_first_not_of("0123456789") == std::string_view::npos;
  if (valid && !numeric && name.size() <= 253) return name;
  return bad_input(
      cat("\"", text,
          "\" is neither an IP address nor a host name; a name has letters, digits, '-' and '.'"));
}

Result<std::uint16_t> parse_port(std::string_view text) {
  if (const auto port = parse_number<std::uint16_t>(text); port && *port != 0) return *port;
  return bad_input(cat("the port \"", text, "\" is not a number from 1 to 65535"));
}

Result<HostPort> parse_host_port(std::string_view text, std::uint16_t default_port) {
  if (text.find("://") != text.npos) return bad_input("write HOST or HOST:PORT, without a scheme");
  HostPort out{"", default_port};
  const std::size_t colon = text.rfind(':');
  if (colon != text.npos && (text.find(':') == colon || text[colon - 1] == ']')) {
    NARAD_TRY(out.port, parse_port(text.substr(colon + 1)));
    text = text.substr(0, colon);
  }
  NARAD_TRY(out.host, parse_host(text));
  if (out.host == "localhost") out.host = "127.0.0.1";
  return out;
}

Result<void> apply_node_option(NodeDescription& node, std::string_view option) {
  const std::size_t equals = option.find('=');
  const std::string_view key = equals == option.npos ? "" : option.substr(0, equals);
  const std::string_view value = option.substr(equals + 1);
  if (key == "name") {
    NARAD_TRY(std::string name, parse_host(value));
    node.names.push_back(std::move(name));
  } else if (key == "cluster-port" && node.cluster_port == 0) {
    NARAD_TRY(node.cluster_port, parse_port(value));
  } else if (key == "sqs-port" && node.sqs_port == 0) {
    NARAD_TRY(node.sqs_port, parse_port(value));
  } else if (key == "zone" && node.zone.empty()) {
    if (!is_plain_word(value, "._-")) {
      return bad_input("a zone has up to 64 letters, digits, '.', '_' or '-', such as eu-west-1a");
    }
    node.zone = value;
  } else {
    return bad_input(cat(
        "\"", option,
        "\" is unknown or repeated; the options are zone=ZONE, cluster-port=PORT, sqs-port=PORT "
        "and name=HOST, and each node needs a --node of its own"));
  }
  return ok();
}

Result<NodeDescription> parse_node_parts(std::string_view text) {
  const auto parts = pieces_of(text, ',');
  const std::size_t equals = parts.front().find('=');
  if (equals == text.npos) return bad_input("write ID=HOST, such as n1=10.0.0.1");
  NodeDescription node;
  node.id = text.substr(0, equals);
  if (!is_plain_word(node.id, "._-")) {
    return bad_input(
        "an id has up to 64 letters, digits, '.', '_' or '-', and starts with a letter or digit");
  }
  const std::string folded = lower_case(node.id);
  if (folded.starts_with("update-") || std::ranges::count(kReservedIds, folded) != 0) {
    return bad_input("this id is the name of a generated file; choose another");
  }
  NARAD_TRY(node.http, parse_host_port(parts.front().substr(equals + 1), kNodePortDefault));
  for (std::size_t i = 1; i < parts.size(); ++i) {
    NARAD_TRY(apply_node_option(node, parts[i]));
  }
  if (node.cluster_port != 0) return node;
  if (node.http.port == UINT16_MAX)
    return bad_input("there is no next port; add cluster-port=PORT");
  node.cluster_port = static_cast<std::uint16_t>(node.http.port + 1);
  return node;
}

std::string node_argument(const NodeDescription& node) {
  std::string text = cat(node.id, '=', node.http.text(), ",cluster-port=", node.cluster_port);
  if (node.sqs_port != 0) text += cat(",sqs-port=", node.sqs_port);
  if (!node.zone.empty()) text += cat(",zone=", node.zone);
  for (const std::string& name : node.names) text += cat(",name=", name);
  return text;
}

Result<void> read_texts(json::Value value, std::vector<std::string>& out) {
  for (std::size_t i = 0; value.is(json::Kind::array) && i < value.size(); ++i) {
    if (value.element(i).is(json::Kind::string)) out.emplace_back(value.element(i).as_string());
  }
  if (value.is(json::Kind::array) && out.size() == value.size()) return ok();
  return bad_input("expected an array of strings");
}

// On an error, `at` is the value that caused it.
Result<void> read_description_member(Description& cluster, const json::Member& m, json::Value& at) {
  const json::Value v = m.value;
  const auto number = v.is(json::Kind::number) ? v.as_uint64().value_or(0) : 0;
  if (m.name == "added") return read_texts(v, cluster.added);
  if (m.name == "removed") return read_texts(v, cluster.removed);
  if (m.name == "trusted_proxies") return read_texts(v, cluster.trusted_proxies);
  if (m.name == "version") {
    if (number == 0 || number > kDescriptionVersionMax)
      return bad_input("it is unknown; use the release that wrote the file");
  } else if (m.name == "days") {
    if (number == 0 || number > kDaysMax)
      return bad_input(cat("expected a number from 1 to ", kDaysMax));
    cluster.days = static_cast<std::uint32_t>(number);
  } else if (m.name == "sqs") {
    if (!v.is(json::Kind::boolean)) return bad_input("expected true or false");
    cluster.sqs = v.as_bool();
  } else if (m.name == "proxy") {
    if (!v.is(json::Kind::string)) return bad_input("expected a string");
    NARAD_TRY(cluster.proxy, parse_host_port(v.as_string(), kProxyPortDefault));
  } else if (m.name == "nodes" || m.name == "settings") {
    std::vector<std::string> texts;
    NARAD_TRY(read_texts(v, texts));
    for (std::size_t i = 0; i < texts.size(); ++i) {
      at = v.element(i);
      if (m.name == "settings") {
        NARAD_TRY(set_setting(cluster, texts[i]));
        continue;
      }
      NARAD_TRY(NodeDescription node, parse_node_parts(texts[i]));
      cluster.nodes.push_back(std::move(node));
    }
  } else {
    return bad_input("there is no such key");
  }
  return ok();
}

}  // namespace

std::string HostPort::text() const {
  return host.find(':') == host.npos ? cat(host, ':', port) : cat('[', host, "]:", port);
}

bool HostPort::is_loopback() const {
  const auto ip = parse_ip_address(host);
  return ip && ip->is_loopback();
}

Result<NodeDescription> parse_node(std::string_view text) {
  auto node = parse_node_parts(text);
  if (!node) return node.error().with_context(cat("--node ", text));
  // An earlier release allowed this id, so a stored description may have it.
  if (lower_case(node.value().id) != "current") return node;
  return bad_input(
      cat("--node ", text, ": this id is the name of a generated file; choose another"));
}

Result<void> set_proxy(Description& cluster, std::string_view address,
                       const std::vector<std::string>& trusted) {
  if (!address.empty()) {
    const auto proxy = parse_host_port(address, kProxyPortDefault);
    if (!proxy) return proxy.error().with_context(cat("--proxy ", address));
    cluster.proxy = proxy.value();
    cluster.trusted_proxies.clear();
    // A proxy that listens on loopback calls other machines from another address.
    const bool local_nodes = !cluster.nodes.empty() && cluster.nodes.front().http.is_loopback();
    if (parse_ip_address(cluster.proxy.host) && cluster.proxy.is_loopback() == local_nodes) {
      cluster.trusted_proxies = {cluster.proxy.host};
    }
  }
  if (!trusted.empty()) cluster.trusted_proxies = trusted;
  return ok();
}

Result<void> set_setting(Description& cluster, std::string_view assignment) {
  const std::size_t equals = assignment.find('=');
  if (equals == assignment.npos || !is_utf8(assignment))
    return bad_input("write KEY=VALUE, such as log.level=debug");
  const std::string key = lower_case(assignment.substr(0, equals));
  if (std::ranges::count(describe_settings(), key, &SettingInfo::path) == 0 &&
      find_retired_setting(key) == nullptr)
    return bad_input(cat("there is no setting ", json::quote(key), "; man narad.json lists them"));
  if (std::ranges::any_of(kGeneratedKeys,
                          [&](std::string_view start) { return key.starts_with(start); }))
    return bad_input(cat(key, " is generated; see --node, --sqs and --trusted-proxy"));
  const std::string_view value = assignment.substr(equals + 1);
  const std::string_view host = value.substr(0, value.rfind(':'));
  if (key == "http.metrics_addr" && !host.empty() && host != "0.0.0.0" && host != "[::]")
    return bad_input("every node gets this address, so give only a port, such as :9100");
  cluster.settings[key] = value;
  return ok();
}

Result<void> unset_setting(Description& cluster, const std::string& key) {
  // A new description does not store the retired settings that it was given.
  if (cluster.settings.erase(lower_case(key)) > 0 || find_retired_setting(key) != nullptr)
    return ok();
  return bad_input(cat("--unset ", key, ": the cluster's description has no such setting"));
}

Result<void> add_node(Description& cluster, NodeDescription node) {
  if (std::ranges::count(cluster.removed, node.id) != 0) {
    return bad_input(cat(node.id, " was removed, and its id can never join again; choose another"));
  }
  cluster.added.push_back(node.id);
  cluster.nodes.push_back(std::move(node));
  return ok();
}

Result<void> remove_node(Description& cluster, const std::string& id) {
  if (std::erase_if(cluster.nodes, [&](const NodeDescription& n) { return n.id == id; }) == 0) {
    return bad_input(cat("--remove ", id, ": the cluster has no such node"));
  }
  std::erase(cluster.added, id);
  cluster.removed.push_back(id);
  return ok();
}

Result<void> check_description(const Description& cluster) {
  if (cluster.nodes.size() < kNodesMin) {
    return bad_input(cat(
        "a cluster needs at least three nodes to survive the loss of one, and this one would have ",
        cluster.nodes.size()));
  }
  std::set<std::string> ids;
  std::map<std::string, std::string> users = {{cluster.proxy.text(), "the proxy"}};
  if (cluster.sqs) users.emplace(cluster.sqs_proxy().text(), "the SQS port of the proxy");
  for (const NodeDescription& node : cluster.nodes) {
    if (!ids.insert(lower_case(node.id)).second) {
      return bad_input(cat("the cluster already has a node ", node.id, "; each needs its own id"));
    }
    std::vector addresses{std::pair(node.http.text(), node.id),
                          std::pair(node.cluster().text(), cat("the cluster port of ", node.id))};
    if (cluster.sqs) addresses.emplace_back(node.sqs().text(), cat("the SQS port of ", node.id));
    if (cluster.sqs && (node.sqs().port == 0 || cluster.sqs_proxy().port == 0))
      return bad_input("there is no next port for SQS; choose lower ports");
    for (const auto& [address, user] : addresses) {
      const auto [at, fresh] = users.emplace(address, user);
      if (fresh) continue;
      return bad_input(cat(at->second, " and ", user, " would both use ", address,
                           "; give one another port. A node uses PORT and, unless cluster-port is "
                           "set, the next one. SQS takes the port after the cluster port, unless "
                           "sqs-port is set, and that after the proxy's"));
    }
    if (node.http.is_loopback() != cluster.nodes.front().http.is_loopback()) {
      return bad_input(cat("only one of ", cluster.nodes.front().id, " and ", node.id,
                           " has a loopback address, which other machines cannot reach; use such "
                           "addresses for all nodes or for none"));
    }
  }
  for (const std::string& proxy : cluster.trusted_proxies) {
    if (parse_ip_network(proxy)) continue;
    return bad_input(cat("--trusted-proxy ", proxy,
                         ": write an IP address or a network, such as 10.0.0.9 or 10.0.1.0/24"));
  }
  return ok();
}

std::string zone_warning(const Description& cluster) {
  std::map<std::string, std::size_t> named;
  std::size_t zones = 0;
  for (const NodeDescription& node : cluster.nodes) {
    if (node.zone.empty() || ++named[node.zone] == 1) ++zones;
  }
  if (zones >= kNodesMin) return {};
  const auto largest =
      std::ranges::max_element(named, {}, [](const auto& item) { return item.second; });
  return cat("the nodes are in fewer than three zones, so the loss of zone ", largest->first,
             " can stop the cluster and lose messages; put a node in a further zone");
}

std::string encode_description(const Description& cluster) {
  json::Writer w;
  w.begin_object()
      .member("version", cluster.sqs || !cluster.settings.empty() ? 2 : 1)
      .key("nodes")
      .begin_array();
  for (const NodeDescription& node : cluster.nodes) w.value(node_argument(node));
  w.end_array();
  write_texts(w, "added", cluster.added);
  write_texts(w, "removed", cluster.removed);
  w.member("proxy", cluster.proxy.text());
  write_texts(w, "trusted_proxies", cluster.trusted_proxies);
  w.member("sqs", cluster.sqs).member("days", cluster.days).key("settings").begin_array();
  for (const auto& [key, value] : cluster.settings) w.value(cat(key, '=', value));
  w.end_array().end_object();
  return cat(json::pretty(w.take()).value_or("{}"), "\n");
}

Result<Description> decode_description(std::string_view text) {
  NARAD_TRY(const auto document, json::parse_relaxed(text, json::kBodyDepthMax));
  const json::Value root = document.root();
  if (!root.is(json::Kind::object) || !root.find("version"))
    return bad_input(R"(line 1: expected an object with a "version")");
  Description cluster;
  for (std::size_t i = 0; i < root.size(); ++i) {
    const json::Member member = root.member(i);
    json::Value at = member.value;
    const Result<void> read = read_description_member(cluster, member, at);
    if (!read)
      return read.error().with_context(
          cat(json::position_of(document, at), ": ", json::quote(member.name)));
  }
  const Result<void> checked = check_description(cluster);
  if (checked) return cluster;
  return checked.error().with_context(
      json::position_of(document, root.find("nodes").value_or(root)));
}

}  // namespace narad::cli::setup
