// Proves that a new version of a schema accepts what the old one accepts.
//
// The question is always whether a value that satisfies a set of old subschemas satisfies one new
// subschema. It does if each operation of the new subschema follows from an old operation. A change
// for which no rule here gives a proof is refused, even if it is harmless.
#include <algorithm>
#include <map>

#include "pkg/base/text.h"
#include "pkg/jsonschema/errors.h"
#include "pkg/jsonschema/structure.h"

namespace narad::jsonschema {
namespace {

// Bounds the recursion, which follows references as well as nesting.
constexpr std::size_t kLevelsMax = 1000;

// A keyword or subschema of the new version, and what is wrong with it.
struct Problem {
  json::Value at;
  std::string_view text;
};
using Verdict = std::optional<Problem>;  // nullopt: proved

constexpr std::string_view kAdded = "was added";
constexpr std::string_view kNarrowed = "allows fewer values than before";
constexpr std::string_view kChanged = "was changed; it may only stay the same or be removed";

bool allows_everything(const Node& node) { return !node.never && node.ops.empty(); }

bool declares(const Op& members, std::string_view name) {
  return std::binary_search(members.names.begin(), members.names.end(), name);
}

// Returns the other form of a numeric bound: inclusive for exclusive, and the reverse.
std::optional<OpKind> twin_of(OpKind kind) {
  switch (kind) {
    case OpKind::minimum:
      return OpKind::exclusive_minimum;
    case OpKind::exclusive_minimum:
      return OpKind::minimum;
    case OpKind::maximum:
      return OpKind::exclusive_maximum;
    case OpKind::exclusive_maximum:
      return OpKind::maximum;
    default:
      return std::nullopt;
  }
}

bool is_least_count(OpKind kind) {
  return kind == OpKind::min_length || kind == OpKind::min_items || kind == OpKind::min_properties;
}

// Returns whether `after` allows all that `before` does, or nullopt if the kind has no such order.
std::optional<bool> loosens(const Op& before, const Op& after) {
  switch (after.kind) {
    case OpKind::type:
      return (before.types & ~(after.types | ((after.types & kNumber) != 0 ? kInteger : 0))) == 0;
    case OpKind::enumeration:
      return std::ranges::all_of(before.names, [&](const auto& v) { return declares(after, v); });
    case OpKind::minimum:
      return after.decimal <= before.decimal;
    case OpKind::maximum:
      return after.decimal >= before.decimal;
    case OpKind::exclusive_minimum:
      return after.decimal < before.decimal ||
             (after.decimal == before.decimal && before.kind == after.kind);
    case OpKind::exclusive_maximum:
      return after.decimal > before.decimal ||
             (after.decimal == before.decimal && before.kind == after.kind);
    case OpKind::multiple_of:
      return is_multiple(before.decimal, after.decimal);
    case OpKind::min_length:
    case OpKind::min_items:
    case OpKind::min_properties:
      return after.count <= before.count;
    case OpKind::max_length:
    case OpKind::max_items:
    case OpKind::max_properties:
      return after.count >= before.count;
    default:
      return std::nullopt;
  }
}

class Prover {
 public:
  explicit Prover(Versions& versions) : v_(versions) {}

  // Proves that a value that satisfies all old subschemas in `given` satisfies the new `goal`.
  Verdict implies(NodeSet given, NodeId goal) {
    goal = resolved(v_.now, goal);
    const Node& node = v_.now.nodes[goal];
    if (allows_everything(node)) return std::nullopt;
    if (levels_ >= kLevelsMax) too_deep_ = true;
    if (gave_up()) return Problem{node.schema, kChanged};
    const auto same = [&](NodeId id) { return v_.same(id, goal); };
    if (std::ranges::any_of(given, same)) return std::nullopt;
    // A question that is still open counts as proved. That is sound because a cycle always descends
    // into the value, which is finite.
    const auto [entry, fresh] =
        answers_.try_emplace({v_.closure(v_.old, std::move(given), is_conjunction), goal});
    if (!fresh) return entry->second;
    v_.charge(Versions::kEntryWork * (1 + entry->first.first.size()));
    const std::size_t proved_before = proved_.size();
    const std::size_t declared_before = declared_.size();
    ++levels_;
    entry->second = prove(entry->first.first, goal);
    --levels_;
    if (!entry->second) {
      proved_.push_back(entry);
      return std::nullopt;
    }
    // The proofs made in the meantime may have relied on this one.
    for (; proved_.size() > proved_before; proved_.pop_back()) answers_.erase(proved_.back());
    declared_.resize(declared_before);
    return entry->second;
  }

  bool gave_up() const { return too_deep_ || v_.exhausted(); }
  const std::vector<std::string>& declared() const { return declared_; }

 private:
  using Answers = std::map<std::pair<NodeSet, NodeId>, Verdict>;

  std::vector<const Op*> old_ops(const NodeSet& given, OpKind kind) {
    return v_.ops_of(v_.old, given, kind);
  }

  // Like implies(), for a member or element. All references to a definition ask the same question.
  Verdict descend(const NodeSet& given, NodeId goal) {
    NodeSet targets;
    for (const NodeId id : given) targets.insert(resolved(v_.old, id));
    return implies(std::move(targets), goal);
  }

  Verdict prove(const NodeSet& given, NodeId goal) {
    if (std::ranges::any_of(given, [&](NodeId id) { return v_.old.nodes[id].never; })) {
      return std::nullopt;
    }
    const Node& node = v_.now.nodes[goal];
    if (node.never) return Problem{node.schema, "allows nothing"};
    for (const Op& op : node.ops) {
      if (const Verdict problem = follows(given, op, goal)) return problem;
    }
    return std::nullopt;
  }

  Verdict follows(const NodeSet& given, const Op& op, NodeId owner) {
    switch (op.kind) {
      case OpKind::dynamic_reference:
        if (!is_static_reference(op)) {
          return Problem{op.keyword, "has several possible targets, so no change can be judged"};
        }
        if (old_ops(given, op.kind).empty()) return Problem{op.keyword, kAdded};
        [[fallthrough]];
      case OpKind::reference:
      case OpKind::all_of:
        for (const NodeId part : op.nodes) {
          if (const Verdict problem = implies(given, part)) return problem;
        }
        return std::nullopt;
      case OpKind::any_of:
        return any_of(given, given, op);
      case OpKind::required:
        return required(given, op);
      case OpKind::members:
        return members(given, op);
      case OpKind::elements:
        return elements(given, op);
      case OpKind::unevaluated_items:
      case OpKind::unevaluated_properties:
        return unevaluated(given, op, owner);
      default:
        return from_one_operation(given, op);
    }
  }

  Verdict from_one_operation(const NodeSet& given, const Op& op) {
    if (is_least_count(op.kind) && op.count == 0) return std::nullopt;
    std::vector<const Op*> candidates = old_ops(given, op.kind);
    if (const auto twin = twin_of(op.kind)) {
      for (const Op* other : old_ops(given, *twin)) candidates.push_back(other);
    }
    std::string_view text = kAdded;
    for (const Op* before : candidates) {
      v_.charge_values(*before);
      const auto looser = loosens(*before, op);
      if (looser ? *looser : keeps(*before, op)) return std::nullopt;
      text = looser ? kNarrowed : kChanged;
    }
    return Problem{op.keyword, text};
  }

  // Whether `after` is `before`, or `before` with parts removed.
  bool keeps(const Op& before, const Op& after) {
    switch (after.kind) {
      case OpKind::conditional:
        for (std::size_t i = 0; i < after.nodes.size(); ++i) {
          if (after.nodes[i] != kNoNode && !v_.same(before.nodes[i], after.nodes[i])) return false;
        }
        return true;
      case OpKind::contains:
        return after.count <= before.count && after.most >= before.most &&
               v_.same(before.nodes[0], after.nodes[0]);
      case OpKind::dependent_required:
      case OpKind::dependent_schemas:
        for (std::size_t i = 0; i < after.names.size(); ++i) {
          const auto at = std::ranges::lower_bound(before.names, after.names[i]);
          if (at == before.names.end() || *at != after.names[i]) return false;
          const auto j = static_cast<std::size_t>(at - before.names.begin());
          const bool same = after.kind == OpKind::dependent_required
                                ? before.lists[j] == after.lists[i]
                                : v_.same(before.nodes[j], after.nodes[i]);
          if (!same) return false;
        }
        return true;
      default:
        return v_.same(before, after);
    }
  }

  Verdict required(const NodeSet& given, const Op& op) {
    std::set<std::string_view> names;
    for (const Op* before : old_ops(given, OpKind::required)) {
      v_.charge_values(*before);
      names.insert(before->names.begin(), before->names.end());
    }
    for (std::size_t i = 0; i < op.names.size(); ++i) {
      if (!names.contains(op.names[i])) return Problem{op.keyword.element(i), "is newly required"};
    }
    return std::nullopt;
  }

  // Either one new branch follows from `given`, or an old anyOf in `latest` divides the values into
  // cases, each of which has such a branch. `hint` is the branch to try first, and to report.
  Verdict any_of(const NodeSet& given, const NodeSet& latest, const Op& op, std::size_t hint = 0) {
    Verdict problem;
    for (std::size_t i = 0; i < op.nodes.size(); ++i) {
      const Verdict branch = implies(given, op.nodes[(hint + i) % op.nodes.size()]);
      if (!branch) return std::nullopt;
      if (!problem) problem = branch;
      if (gave_up()) return problem;
    }
    ++levels_;
    for (const Op* before : old_ops(latest, OpKind::any_of)) {
      problem = each_case(given, *before, op);
      if (!problem) break;
    }
    --levels_;
    return problem;
  }

  Verdict each_case(const NodeSet& given, const Op& before, const Op& op) {
    for (std::size_t i = 0; i < before.nodes.size(); ++i) {
      const NodeSet branch = v_.closure(v_.old, {before.nodes[i]}, is_conjunction);
      NodeSet all = given;
      all.insert(branch.begin(), branch.end());
      const Verdict problem = any_of(all, branch, op, i);
      if (!problem) continue;
      return op.nodes.size() < before.nodes.size() ? Problem{op.keyword, "has lost a branch"}
                                                   : problem;
    }
    return std::nullopt;
  }

  // Whether anything that applies to the value, apart from `properties` in `given`, has a rule
  // about the property. Of an anyOf, only the branch in `given` counts, if there is one.
  bool mentions(const NodeSet& given, const std::string& name) {
    NodeSet others;
    for (const NodeId id : given) {
      for (const Op& op : v_.old.nodes[id].ops) {
        if (!is_in_place(op.kind)) continue;
        const auto known = [&](NodeId child) { return given.contains(child); };
        if (op.kind == OpKind::any_of && std::ranges::any_of(op.nodes, known)) continue;
        others.insert(op.nodes.begin(), op.nodes.end());
      }
    }
    std::erase_if(others, [&](NodeId id) { return id == kNoNode || given.contains(id); });
    others = v_.closure(v_.old, std::move(others), [](const Op&) { return true; });
    others.insert(given.begin(), given.end());
    for (const NodeId id : others) {
      for (const Op& op : v_.old.nodes[id].ops) {
        v_.charge(1 + (op.kind == OpKind::required ? op.names.size() : 0));
        if (op.kind == OpKind::enumeration || (op.kind == OpKind::members && declares(op, name))) {
          return true;
        }
        if (op.kind == OpKind::required && std::ranges::count(op.names, name) > 0) return true;
        if (op.kind == OpKind::unevaluated_properties && !v_.old.nodes[op.nodes[0]].never &&
            !allows_everything(v_.old.nodes[op.nodes[0]])) {
          return true;
        }
      }
    }
    return false;
  }

  Verdict property(const NodeSet& given, const std::string& name, NodeId goal) {
    NodeSet applying;
    bool declared = false;
    for (const Op* before : old_ops(given, OpKind::members)) {
      v_.charge((1 + before->patterns.size()) * (1 + name.size() / 16));
      declared |= declares(*before, name);
      for (const NodeId id : v_.old_schemas_for_member(*before, name)) {
        if (!allows_everything(v_.old.nodes[id])) applying.insert(id);
      }
    }
    if (declared || !applying.empty()) return descend(applying, goal);
    if (allows_everything(v_.now.nodes[goal])) return std::nullopt;
    if (mentions(given, name)) {
      return Problem{v_.now.nodes[goal].schema,
                     "was added, but other keywords of the previous version cover that property"};
    }
    v_.charge(name.size());
    declared_.push_back(name);
    return std::nullopt;
  }

  bool has_pattern(const Op& op, std::string_view text) {
    v_.charge(op.patterns.size());
    return std::ranges::any_of(
        op.patterns, [&](const auto& p) { return v_.now.pattern_texts[p.first] == text; });
  }

  Verdict members(const NodeSet& given, const Op& op) {
    for (std::size_t i = 0; i < op.names.size() && !gave_up(); ++i) {
      if (const Verdict problem = property(given, op.names[i], op.nodes[i])) return problem;
    }
    const std::vector<const Op*> candidates = old_ops(given, OpKind::members);
    for (const auto& [pattern, goal] : op.patterns) {
      std::string_view text = kAdded;
      for (const Op* before : candidates) {
        v_.charge(before->patterns.size());
        for (const auto& [old_pattern, id] : before->patterns) {
          if (text.empty() || v_.old.pattern_texts[old_pattern] != v_.now.pattern_texts[pattern]) {
            continue;
          }
          text = v_.same(id, goal) ? std::string_view() : kChanged;
        }
      }
      if (!text.empty()) return Problem{v_.now.nodes[goal].schema, text};
    }
    if (op.rest == kNoNode || allows_everything(v_.now.nodes[op.rest])) return std::nullopt;
    Verdict problem = Problem{op.keyword, kAdded};
    for (const Op* before : candidates) {
      if (problem && before->rest != kNoNode) problem = additional_properties(*before, op);
    }
    return problem;
  }

  Verdict additional_properties(const Op& before, const Op& op) {
    for (const auto& [pattern, id] : before.patterns) {
      if (!has_pattern(op, v_.old.pattern_texts[pattern])) {
        return Problem{op.keyword, "now applies to the names of a removed patternProperties entry"};
      }
    }
    for (std::size_t i = 0; i < before.names.size(); ++i) {
      v_.charge(1);
      if (!declares(op, before.names[i]) && descend({before.nodes[i]}, op.rest)) {
        return Problem{op.keyword, "now applies to a property that was declared before"};
      }
    }
    return descend({before.rest}, op.rest);
  }

  Verdict elements(const NodeSet& given, const Op& op) {
    const std::vector<const Op*> candidates = old_ops(given, OpKind::elements);
    std::size_t prefix = op.nodes.size();
    for (const Op* before : candidates) prefix = std::max(prefix, before->nodes.size());
    for (std::size_t index = 0; index <= prefix && !gave_up(); ++index) {
      const NodeId goal = schema_for_element(op, index);
      if (goal == kNoNode || allows_everything(v_.now.nodes[goal])) continue;
      NodeSet applying;
      v_.charge(candidates.size());
      for (const Op* before : candidates) applying.insert(schema_for_element(*before, index));
      applying.erase(kNoNode);
      if (applying.empty()) return Problem{v_.now.nodes[goal].schema, kAdded};
      if (const Verdict problem = descend(applying, goal)) return problem;
    }
    return std::nullopt;
  }

  // An unevaluated* keyword applies to whatever its neighbours do not evaluate, so it must be the
  // same, and they must evaluate at least what they did.
  Verdict unevaluated(const NodeSet& given, const Op& op, NodeId owner) {
    std::string_view text = kAdded;
    for (const NodeId id : given) {
      for (const Op* before : old_ops({id}, op.kind)) {
        if (!v_.same(*before, op)) {
          if (text == kAdded) text = "was changed";
        } else if (evaluates_as_much(id, owner)) {
          return std::nullopt;
        } else {
          text = "depends on neighbouring keywords that were changed or removed";
        }
      }
    }
    return Problem{op.keyword, text};
  }

  bool evaluates_as_much(NodeId old_owner, NodeId owner) {
    const NodeSet after = v_.closure(v_.now, {owner}, is_conjunction);
    NodeSet nested = after;
    nested.erase(owner);
    for (const NodeId id : v_.closure(v_.old, {old_owner}, is_conjunction)) {
      for (const Op& op : v_.old.nodes[id].ops) {
        const bool is_unevaluated = op.kind >= OpKind::unevaluated_items;
        if (is_assertion(op.kind) || is_conjunction(op) || op.kind == OpKind::not_ ||
            op.kind == OpKind::property_names || (is_unevaluated && id == old_owner)) {
          continue;
        }
        const auto others = v_.ops_of(v_.now, is_unevaluated ? nested : after, op.kind);
        const auto covers = [&](const Op* other) { return evaluates_as_much(op, *other); };
        if (std::ranges::none_of(others, covers)) return false;
      }
    }
    return true;
  }

  bool evaluates_as_much(const Op& before, const Op& after) {
    // A nested unevaluated* keyword evaluates everything, whatever its subschema is.
    if (before.kind >= OpKind::unevaluated_items) return true;
    if (before.kind != OpKind::members && before.kind != OpKind::elements) {
      return v_.same(before, after);
    }
    if (after.rest != kNoNode || before.rest != kNoNode) return after.rest != kNoNode;
    v_.charge_values(before);
    return before.nodes.size() <= after.nodes.size() &&
           std::ranges::includes(after.names, before.names) &&
           std::ranges::all_of(before.patterns, [&](const auto& p) {
             return has_pattern(after, v_.old.pattern_texts[p.first]);
           });
  }

  Versions& v_;
  Answers answers_;
  std::vector<Answers::iterator> proved_;  // in the order of completion
  std::vector<std::string> declared_;      // properties that the old version did not mention
  std::size_t levels_ = 0;
  bool too_deep_ = false;
};

Error incompatible(std::string_view text) {
  return Error(Errc::invalid_argument,
               cat("schema is not compatible with the previous version: ", text));
}

std::string place(const Compiled& schema, json::Value at) {
  const std::string pointer = short_pointer(schema.document.root(), at);
  if (pointer.empty()) return "the schema";
  return at.is(json::Kind::string) ? cat(pointer, " (", beginning_of(at.raw()), ")") : pointer;
}

bool asserts_formats(const Compiled& schema) {
  return std::ranges::any_of(schema.nodes, [](const Node& node) {
    return std::ranges::any_of(node.ops, [](const Op& op) { return op.kind == OpKind::format; });
  });
}

}  // namespace

Result<std::vector<std::string>> check_widening(const Schema& previous, const Schema& next) {
  Versions versions(previous.compiled(), next.compiled());
  if (versions.old.draft != versions.now.draft) {
    return incompatible(cat("/$schema was changed from ", to_string(versions.old.draft), " to ",
                            to_string(versions.now.draft)));
  }
  Prover prover(versions);
  const std::optional<json::Value> removed = versions.find_removal();
  const Verdict problem = removed ? std::nullopt : prover.implies({0}, 0);
  if (prover.gave_up()) {
    return incompatible("the two are too complex to compare; change fewer subschemas at a time");
  }
  if (removed) return incompatible(cat(place(versions.old, *removed), " was removed"));
  if (!problem) return prover.declared();
  const bool new_formats = versions.old.mode == Mode::lenient && asserts_formats(versions.now);
  return incompatible(cat(place(versions.now, problem->at), " ", problem->text,
                          new_formats ? ". The previous version is not strict and asserts no "
                                        "format, so every known format counts as added"
                                      : ""));
}

}  // namespace narad::jsonschema
