// Finds schemas whose validation time grows exponentially, because one value reaches the same
// subschema along many paths.
//
// The search visits each distinct multiset of subschemas that can apply to a value, starting with
// the root's, and derives from it the multisets for the value's members and elements. It counts
// every branch of anyOf and oneOf, but otherwise only paths that some document can take. It gives
// up after kWorkMax; kStepsMax still bounds the validation of a schema that it misses.
#include <algorithm>
#include <set>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/jsonschema/compiled.h"
#include "pkg/jsonschema/errors.h"

namespace narad::jsonschema {
namespace {

constexpr std::size_t kWorkMax = 1'000'000;
constexpr std::uint64_t kStepsPerWork = 8;

// For each subschema, the number of paths by which one value reaches it.
using Paths = std::map<NodeId, std::uint32_t>;

class PathSearch {
 public:
  PathSearch(const Compiled& schema, Budget& budget) : schema_(schema), budget_(budget) {}

  // A declared name that could not be matched against a pattern, which ended the search.
  std::optional<std::string_view> unmatched_name() const { return unmatched_name_; }

  std::optional<NodeId> run() {
    visit({{0, 1}}, true);
    for (std::size_t depth = 0; depth < kStrictDepthMax && !next_level_.empty(); ++depth) {
      for (const Paths* paths : std::exchange(next_level_, {})) {
        if (ended()) return crowded_;
        visit_members(*paths);
        visit_elements(*paths);
      }
    }
    return crowded_;
  }

 private:
  using Reached = std::vector<std::pair<const Op*, std::uint32_t>>;

  bool ended() {
    budget_.charge((work_ - work_charged_) * kStepsPerWork);
    work_charged_ = work_;
    return crowded_ || unmatched_name_ || work_ > kWorkMax || budget_.exhausted();
  }

  // Adds the subschemas that apply in place, once with every `then` and once with every `else`.
  void visit(const Paths& start, bool may_have_children) {
    for (const std::size_t branch : {1u, 2u}) {
      Paths paths;
      std::vector<std::pair<NodeId, std::uint32_t>> open(start.begin(), start.end());
      bool conditional = false;
      while (!open.empty() && !ended()) {
        const auto [id, count] = open.back();
        open.pop_back();
        ++work_;
        if ((paths[id] += count) > kPathsMax) crowded_ = id;
        for (const Op& op : schema_.nodes[id].ops) {
          if (!is_in_place(op.kind)) continue;
          conditional |= op.kind == OpKind::conditional;
          for (std::size_t i = 0; i < op.nodes.size(); ++i) {
            const bool taken = op.kind != OpKind::conditional || i == 0 || i == branch;
            if (taken && op.nodes[i] != kNoNode) open.emplace_back(op.nodes[i], count);
          }
        }
      }
      std::erase_if(paths, [&](const auto& entry) { return schema_.nodes[entry.first].leaf; });
      if (may_have_children && !paths.empty()) {
        const auto [at, fresh] = seen_.insert(std::move(paths));
        if (fresh) next_level_.push_back(&*at);
      }
      if (!conditional) return;
    }
  }

  Reached ops_of(const Paths& paths, OpKind kind) {
    Reached out;
    work_ += paths.size();
    for (const auto& [id, count] : paths) {
      for (const Op& op : schema_.nodes[id].ops) {
        if (op.kind == kind) out.emplace_back(&op, count);
      }
    }
    return out;
  }

  // Returns the subschemas of the operations of a kind that has only one.
  Paths children_of(const Paths& paths, OpKind kind) {
    Paths out;
    for (const auto& [op, count] : ops_of(paths, kind)) out[op->nodes[0]] += count;
    return out;
  }

  void visit_members(const Paths& paths) {
    visit(children_of(paths, OpKind::property_names), false);
    visit(children_of(paths, OpKind::unevaluated_properties), true);
    const Reached ops = ops_of(paths, OpKind::members);
    std::set<std::string_view> names;
    std::set<std::size_t> patterns;
    Paths others;
    for (const auto& [op, count] : ops) {
      work_ += op->names.size() + op->patterns.size();
      names.insert(op->names.begin(), op->names.end());
      for (const auto& [pattern, node] : op->patterns) patterns.insert(pattern);
      if (op->rest != kNoNode) others[op->rest] += count;
    }
    visit(others, true);
    for (const std::string_view name : names) {
      if (ended()) return;
      Paths member;
      for (const auto& [op, count] : ops) {
        work_ += 1 + op->patterns.size() * (1 + name.size() / 16);
        const auto applying = schemas_for_member(schema_, *op, name, budget_);
        if (!applying) {
          unmatched_name_ = name;
          return;
        }
        for (const NodeId id : *applying) member[id] += count;
      }
      visit(member, true);
    }
    for (const std::size_t matched : patterns) {
      if (ended()) return;
      Paths member;
      for (const auto& [op, count] : ops) {
        work_ += 1 + op->patterns.size();
        if (op->patterns.empty() && op->rest != kNoNode) member[op->rest] += count;
        for (const auto& [pattern, id] : op->patterns) {
          if (pattern == matched) member[id] += count;
        }
      }
      visit(member, true);
    }
  }

  void visit_elements(const Paths& paths) {
    visit(children_of(paths, OpKind::unevaluated_items), true);
    const Reached ops = ops_of(paths, OpKind::elements);
    const Paths everywhere = children_of(paths, OpKind::contains);
    std::size_t prefix = 0;
    for (const auto& [op, count] : ops) prefix = std::max(prefix, op->nodes.size());
    for (std::size_t index = 0; index <= prefix && !ended(); ++index) {
      Paths element = everywhere;
      work_ += ops.size();
      for (const auto& [op, count] : ops) {
        if (const NodeId id = schema_for_element(*op, index); id != kNoNode) element[id] += count;
      }
      visit(element, true);
    }
  }

  const Compiled& schema_;
  Budget& budget_;
  std::set<Paths> seen_;
  std::vector<const Paths*> next_level_;
  std::optional<NodeId> crowded_;
  std::optional<std::string_view> unmatched_name_;
  std::size_t work_ = 0;
  std::size_t work_charged_ = 0;
};

}  // namespace

Result<void> check_paths(const Compiled& schema, Budget& budget) {
  PathSearch paths(schema, budget);
  const auto crowded = paths.run();
  if (budget.exhausted()) return too_expensive(budget);
  if (const auto name = paths.unmatched_name()) {
    return bad_input(cat("the property name ", quoted_beginning(*name),
                         " is too long for a pattern in patternProperties"));
  }
  if (!crowded) return ok();
  const std::string at = short_pointer(schema.document.root(), schema.nodes[*crowded].schema);
  return Error(Errc::invalid_argument,
               cat("one value can reach the schema", at.empty() ? "" : " at ", at, " by more than ",
                   kPathsMax, " paths; refer to it once, outside the branches that share it"));
}

}  // namespace narad::jsonschema
