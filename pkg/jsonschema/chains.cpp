// Rejects cycles and long chains among the subschemas that apply to one value.
#include <algorithm>
#include <map>

#include "pkg/base/text.h"
#include "pkg/jsonschema/compiled.h"
#include "pkg/jsonschema/errors.h"

namespace narad::jsonschema {
namespace {

// The longest chain of nested schemas that may apply to a single value.
constexpr std::size_t kChainMax = 256;

// The edges that stay on one value. Its vertices are the schema's nodes, followed by one for each
// dynamic anchor. A dynamic reference leads to its anchor, and the anchor to each possible target,
// so the number of edges is linear in the size of the schema.
std::vector<std::vector<NodeId>> in_place_edges(const Compiled& schema) {
  std::vector<std::vector<NodeId>> edges(schema.nodes.size());
  std::map<const AnchorTargets*, NodeId> vertex_of;
  for (const auto& [name, targets] : schema.dynamic_anchors) {
    vertex_of.emplace(&targets, static_cast<NodeId>(edges.size()));
    auto& from_anchor = edges.emplace_back();
    for (const auto& [resource, node] : targets) from_anchor.push_back(node);
  }
  for (NodeId id = 0; id < schema.nodes.size(); ++id) {
    for (const Op& op : schema.nodes[id].ops) {
      if (!is_in_place(op.kind)) continue;
      for (const NodeId child : op.nodes) {
        if (child != kNoNode) edges[id].push_back(child);
      }
      if (op.dynamic != nullptr) edges[id].push_back(vertex_of.at(op.dynamic));
    }
  }
  return edges;
}

}  // namespace

Result<void> check_chains(const Compiled& schema) {
  const auto edges = in_place_edges(schema);
  const auto is_node = [&](NodeId vertex) { return vertex < schema.nodes.size(); };
  enum : std::uint8_t { kNew, kOpen, kDone };
  std::vector<std::uint8_t> state(edges.size(), kNew);
  std::vector<std::size_t> next(edges.size());    // the edge that is being followed
  std::vector<std::size_t> length(edges.size());  // in nodes, of the longest chain from a vertex
  for (NodeId start = 0; is_node(start); ++start) {
    if (state[start] != kNew) continue;
    state[start] = kOpen;
    for (std::vector<NodeId> open{start}; !open.empty();) {
      const NodeId top = open.back();
      if (next[top] == edges[top].size()) {
        if (is_node(top) && ++length[top] > kChainMax) {
          return bad_input("references in the schema are nested too deep");
        }
        state[top] = kDone;
        open.pop_back();
        continue;
      }
      const NodeId child = edges[top][next[top]];
      if (state[child] == kNew) {
        state[child] = kOpen;
        open.push_back(child);
      } else if (state[child] == kDone) {
        length[top] = std::max(length[top], length[child]);
        ++next[top];
      } else {
        const NodeId in_cycle = is_node(child) ? child : edges[child][next[child]];
        const std::string at = short_pointer(schema.document.root(), schema.nodes[in_cycle].schema);
        return bad_input(cat("the schema", at.empty() ? "" : " at ", at,
                             " refers to itself without going into the instance"));
      }
    }
  }
  return ok();
}

}  // namespace narad::jsonschema
