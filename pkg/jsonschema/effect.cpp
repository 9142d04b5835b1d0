// Recognises a document that compiles, but checks nothing because it was not meant as this schema.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"
#include "pkg/jsonschema/compiled.h"

namespace narad::jsonschema {
namespace {

constexpr std::size_t kShownKeywordBytesMax = 64;

// Returns whether the operation can reject a value even if its subschemas accept every value.
bool rejects_by_itself(const Op& op) {
  if (op.kind == OpKind::required) return !op.names.empty();
  return is_assertion(op.kind) || op.kind == OpKind::not_ || op.kind == OpKind::one_of ||
         op.kind == OpKind::contains || op.kind == OpKind::dynamic_reference;
}

// Returns the subschemas that apply to some part of a payload, or nullopt if one of them can reject
// a value.
std::optional<std::vector<NodeId>> idle_subschemas(const Compiled& schema) {
  std::vector<NodeId> applied;
  std::vector<bool> seen(schema.nodes.size());
  const auto apply = [&](NodeId id) {
    if (id == kNoNode || seen[id]) return;
    seen[id] = true;
    applied.push_back(id);
  };
  apply(0);
  for (std::size_t next = 0; next < applied.size();) {
    const Node& node = schema.nodes[applied[next++]];
    if (node.never || std::ranges::any_of(node.ops, rejects_by_itself)) return std::nullopt;
    for (const Op& op : node.ops) {
      for (const NodeId id : op.nodes) apply(id);
      for (const auto& pattern : op.patterns) apply(pattern.second);
      apply(op.rest);
    }
  }
  return applied;
}

std::optional<std::string_view> first_unknown_keyword(const Compiled& schema,
                                                      const std::vector<NodeId>& subschemas) {
  for (const NodeId id : subschemas) {
    const json::Value object = schema.nodes[id].schema;
    for (std::size_t i = 0; i < object.size(); ++i) {
      const std::string_view name = object.member(i).name;
      const bool is_old_id = schema.draft == Draft::draft4 && name == "id";
      if (find_keyword(name) == nullptr && !is_old_id) return name;
    }
  }
  return std::nullopt;
}

// Says what a document with unknown keywords probably is. REQUIRES: `root` is an object.
std::string_view what_it_looks_like(json::Value root) {
  if (root.find("topic") && root.find("versions"))
    return "a topic's list of versions: give one schema, as narad topic schema --current prints it";
  if (root.find("schema")) return "a wrapper around a schema: give the value of its field schema";
  if (root.find("openapi") || root.find("swagger") || root.find("asyncapi"))
    return "the description of an API: give the schema of one message";
  return "an example of a payload, or a schema with a misspelled keyword: describe the payload "
         "with keywords such as type, properties and required";
}

Error checks_nothing(std::string_view why) {
  return bad_input(cat("invalid schema: it checks nothing", why,
                       ". To accept every JSON payload, give true or {}"));
}

}  // namespace

Result<void> check_effect(const Schema& schema) {
  const Compiled& compiled = schema.compiled();
  const json::Value root = compiled.document.root();
  const std::optional<std::vector<NodeId>> applied = idle_subschemas(compiled);
  if (!applied || !root.is(json::Kind::object)) return ok();
  if (const auto name = first_unknown_keyword(compiled, *applied)) {
    return checks_nothing(cat(", and ", json::quote(shortened(*name, kShownKeywordBytesMax, "...")),
                              " is not a keyword of JSON Schema. It looks like ",
                              what_it_looks_like(root)));
  }
  const bool has_unused_subschemas = applied->size() < compiled.nodes.size();
  if (has_unused_subschemas && (root.find("$defs") || root.find("definitions"))) {
    return checks_nothing(
        ". It looks like a collection of definitions: add a $ref to the one that describes the "
        "payload");
  }
  return ok();
}

}  // namespace narad::jsonschema
