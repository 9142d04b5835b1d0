#include "pkg/jsonschema/structure.h"

#include <algorithm>
#include <map>

namespace narad::jsonschema {
namespace {

std::vector<std::string> sorted(std::vector<std::string> names) {
  std::ranges::sort(names);
  return names;
}

}  // namespace

NodeId resolved(const Compiled& schema, NodeId id) {
  while (id != kNoNode) {
    const std::vector<Op>& ops = schema.nodes[id].ops;
    if (ops.size() != 1 || ops[0].kind != OpKind::reference) return id;
    id = ops[0].nodes[0];
  }
  return id;
}

bool is_static_reference(const Op& op) {
  if (op.kind != OpKind::reference && op.kind != OpKind::dynamic_reference) return false;
  return op.dynamic == nullptr ||
         std::ranges::all_of(*op.dynamic, [&](const auto& to) { return to.second == op.nodes[0]; });
}

bool is_conjunction(const Op& op) { return op.kind == OpKind::all_of || is_static_reference(op); }

void Versions::charge_values(const Op& op) {
  std::size_t bytes = is_assertion(op.kind) ? op.keyword.raw().size() : 0;
  for (const std::string& name : op.names) bytes += name.size();
  charge(op.names.size() + op.patterns.size() + bytes / 64);
}

std::vector<NodeId> Versions::old_schemas_for_member(const Op& op, std::string_view name) {
  auto applying = schemas_for_member(old, op, name, budget_);
  if (applying) return std::move(*applying);
  charge(kWorkMax + 1);
  return {};
}

NodeSet Versions::closure(const Compiled& schema, NodeSet nodes, Follow follow) {
  std::vector<NodeId> open(nodes.begin(), nodes.end());
  while (!open.empty()) {
    const Node& node = schema.nodes[open.back()];
    open.pop_back();
    charge(1);
    for (const Op& op : node.ops) {
      if (!is_in_place(op.kind) || !follow(op)) continue;
      charge(op.nodes.size());
      for (const NodeId child : op.nodes) {
        if (child != kNoNode && nodes.insert(child).second) open.push_back(child);
      }
    }
  }
  return nodes;
}

std::vector<const Op*> Versions::ops_of(const Compiled& schema, const NodeSet& nodes, OpKind kind) {
  std::vector<const Op*> out;
  charge(nodes.size());
  for (const NodeId id : nodes) {
    for (const Op& op : schema.nodes[id].ops) {
      if (op.kind == kind) out.push_back(&op);
    }
  }
  return out;
}

bool Versions::same_apart_from_children(const Op& before, const Op& after, Pairs& children) {
  charge(1 + after.nodes.size());
  charge_values(after);
  if (before.kind != after.kind || before.types != after.types || before.decimal != after.decimal ||
      before.count != after.count || before.most != after.most || before.lists != after.lists ||
      before.nodes.size() != after.nodes.size() ||
      before.patterns.size() != after.patterns.size()) {
    return false;
  }
  if (before.kind == OpKind::required) return sorted(before.names) == sorted(after.names);
  if (before.kind == OpKind::pattern || before.kind == OpKind::format) {
    return before.keyword.as_string() == after.keyword.as_string();
  }
  if (before.kind == OpKind::dynamic_reference &&
      !(is_static_reference(before) && is_static_reference(after))) {
    return false;
  }
  for (std::size_t i = 0; i < before.nodes.size(); ++i) {
    children.emplace_back(before.nodes[i], after.nodes[i]);
  }
  for (std::size_t i = 0; i < before.patterns.size(); ++i) {
    const auto &a = before.patterns[i], &b = after.patterns[i];
    if (old.pattern_texts[a.first] != now.pattern_texts[b.first]) return false;
    children.emplace_back(a.second, b.second);
  }
  children.emplace_back(before.rest, after.rest);
  return before.names == after.names;
}

bool Versions::same_apart_from_children(Pair pair, Pairs& children) {
  if (pair.first == kNoNode || pair.second == kNoNode) return pair.first == pair.second;
  const Node& a = old.nodes[pair.first];
  const Node& b = now.nodes[pair.second];
  if (a.never != b.never || a.ops.size() != b.ops.size()) return false;
  for (std::size_t i = 0; i < a.ops.size(); ++i) {
    if (!same_apart_from_children(a.ops[i], b.ops[i], children)) return false;
  }
  return true;
}

// Visits every pair below `pairs` that is not known yet, and then marks those that lead to a
// difference. The others are the same, even if they are recursive. No pair is visited twice.
bool Versions::all_same(const Pairs& pairs) {
  const auto resolve = [&](Pair pair) {
    return Pair(resolved(old, pair.first), resolved(now, pair.second));
  };
  std::multimap<Pair, Pair> parents;
  Pairs open, different;
  for (const Pair& pair : pairs) open.push_back(resolve(pair));
  while (!open.empty() && !exhausted()) {
    const Pair pair = open.back();
    open.pop_back();
    charge(1);
    const auto [entry, fresh] = same_.try_emplace(pair, true);
    Pairs children;
    if (fresh) {
      charge(kEntryWork);
      entry->second = same_apart_from_children(pair, children);
    }
    if (!entry->second) {
      different.push_back(pair);
      continue;
    }
    charge(kEntryWork * children.size());
    for (const Pair& child : children) {
      open.push_back(resolve(child));
      parents.emplace(open.back(), pair);
    }
  }
  if (exhausted()) return false;
  while (!different.empty()) {
    const auto [first, last] = parents.equal_range(different.back());
    different.pop_back();
    for (auto edge = first; edge != last; ++edge) {
      same_[edge->second] = false;
      different.push_back(edge->second);
    }
    parents.erase(first, last);
  }
  return std::ranges::all_of(pairs, [&](Pair pair) { return same_.at(resolve(pair)); });
}

bool Versions::same(NodeId before, NodeId after) { return all_same({{before, after}}); }

bool Versions::same(const Op& before, const Op& after) {
  Pairs children;
  return same_apart_from_children(before, after, children) && all_same(children);
}

// Returns `before` with the targets of its references, and with the branches of allOf and anyOf
// unless the new version has dropped some. A branch may go as a whole, with what it declares.
NodeSet Versions::branches_kept(NodeSet before, const NodeSet& after) {
  for (std::size_t size = 0; size != before.size() && !exhausted();) {
    before = closure(old, std::move(before), is_static_reference);
    size = before.size();
    for (const OpKind kind : {OpKind::all_of, OpKind::any_of}) {
      std::size_t branches = 0;
      for (const Op* op : ops_of(now, after, kind)) branches += op->nodes.size();
      for (const Op* op : ops_of(old, before, kind)) {
        if (op->nodes.size() <= branches) before.insert(op->nodes.begin(), op->nodes.end());
      }
    }
  }
  return before;
}

std::optional<json::Value> Versions::find_removal_at(const Sides& sides,
                                                     std::vector<Sides>& children) {
  const NodeSet after = closure(now, sides.second, [](const Op&) { return true; });
  const NodeSet before = branches_kept(sides.first, after);
  for (const OpKind kind :
       {OpKind::unevaluated_items, OpKind::unevaluated_properties, OpKind::dynamic_reference}) {
    const auto ops = ops_of(old, before, kind);
    if (!ops.empty() && ops_of(now, after, kind).empty()) return ops[0]->keyword;
  }
  for (const OpKind kind : {OpKind::members, OpKind::elements}) {
    // The subschemas by property name and by index. The last entry is for the remaining values.
    std::map<std::pair<std::string_view, std::size_t>, Sides> below;
    const auto collect = [&](const Compiled& schema, const NodeSet& nodes, NodeSet Sides::* side) {
      for (const Op* op : ops_of(schema, nodes, kind)) {
        charge(op->nodes.size());
        charge_values(*op);
        for (std::size_t i = 0; i < op->nodes.size(); ++i) {
          auto& entry = kind == OpKind::members ? below[{op->names[i], 0}] : below[{"", i}];
          (entry.*side).insert(op->nodes[i]);
        }
        if (op->rest != kNoNode) (below[{"", kNoNode}].*side).insert(op->rest);
      }
    };
    collect(old, before, &Sides::first);
    collect(now, after, &Sides::second);
    for (auto& [place, pair] : below) {
      if (pair.first.empty()) continue;
      if (!pair.second.empty()) {
        children.push_back(std::move(pair));
      } else if (kind == OpKind::members && place.second == 0) {
        return old.nodes[*pair.first.begin()].schema;
      }
    }
  }
  return std::nullopt;
}

std::optional<json::Value> Versions::find_removal() {
  std::set<Sides> seen{Sides(NodeSet{0}, NodeSet{0})};
  std::vector<const Sides*> open{&*seen.begin()};
  while (!open.empty() && !exhausted()) {
    const Sides& sides = *open.back();
    open.pop_back();
    std::vector<Sides> children;
    if (const auto removed = find_removal_at(sides, children)) return removed;
    for (Sides& child : children) {
      const auto [at, fresh] = seen.insert(std::move(child));
      if (!fresh) continue;
      charge(kEntryWork * (at->first.size() + at->second.size()));
      open.push_back(&*at);
    }
  }
  return std::nullopt;
}

}  // namespace narad::jsonschema
