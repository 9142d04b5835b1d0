#pragma once
// Structural questions about two versions of a compiled schema, for the compatibility check in
// compatibility.cpp. Pure, and none of it recurses. Internal to this directory.
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "pkg/jsonschema/compiled.h"

namespace narad::jsonschema {

using NodeSet = std::set<NodeId>;
// Selects the in-place operations whose subschemas a closure includes.
using Follow = bool (*)(const Op&);

// Follows subschemas that consist of nothing but a reference. Compilation has ruled out cycles.
NodeId resolved(const Compiled& schema, NodeId id);
// Whether the operation is `$ref`, or a dynamic reference that has only one possible target.
bool is_static_reference(const Op& op);
// Whether a valid value satisfies all of the operation's subschemas: a static reference or allOf.
bool is_conjunction(const Op& op);

// Two versions of a schema, and a limit on the work of comparing them.
class Versions {
 public:
  Versions(const Compiled& old_version, const Compiled& new_version)
      : old(old_version), now(new_version) {}

  const Compiled& old;
  const Compiled& now;

  // The work that is counted for each node that a table keeps, so that memory is limited too.
  static constexpr std::size_t kEntryWork = 16;
  void charge(std::size_t work) { budget_.charge(work); }
  // Charges for reading the values of an operation, which may be long.
  void charge_values(const Op& op);
  // Once this is true, the answers of the other methods mean nothing.
  bool exhausted() const { return budget_.exhausted(); }

  // Returns the subschemas that a `members` operation of the old version applies to `name`. If that
  // cannot be decided, the limit on work is exhausted.
  std::vector<NodeId> old_schemas_for_member(const Op& op, std::string_view name);

  // Returns `nodes` and everything that the selected operations lead to.
  NodeSet closure(const Compiled& schema, NodeSet nodes, Follow follow);
  std::vector<const Op*> ops_of(const Compiled& schema, const NodeSet& nodes, OpKind kind);

  // Whether an old and a new subschema or operation are the same, with references resolved.
  bool same(NodeId before, NodeId after);
  bool same(const Op& before, const Op& after);

  // Returns a declared property, unevaluated* keyword or dynamic reference of the old version that
  // the new version lacks.
  std::optional<json::Value> find_removal();

 private:
  static constexpr std::size_t kWorkMax = 20'000'000;
  using Pair = std::pair<NodeId, NodeId>;  // old, new
  using Pairs = std::vector<Pair>;
  using Sides = std::pair<NodeSet, NodeSet>;

  bool same_apart_from_children(const Op& before, const Op& after, Pairs& children);
  bool same_apart_from_children(Pair pair, Pairs& children);
  bool all_same(const Pairs& pairs);
  NodeSet branches_kept(NodeSet before, const NodeSet& after);
  std::optional<json::Value> find_removal_at(const Sides& sides, std::vector<Sides>& children);

  std::map<Pair, bool> same_;  // every pair that was compared
  Budget budget_{kWorkMax};
};

}  // namespace narad::jsonschema
