// Validates a document against a compiled schema. It keeps an explicit stack with one frame per
// (schema, value) pair in progress, so that neither nesting nor references can overflow the call
// stack.
//
// A check that cannot be decided within the limits is neither a pass nor a failure, because `not`
// and other keywords would turn a failure into a pass. It ends the validation instead.
#include <algorithm>
#include <bit>
#include <memory>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/base/utf8.h"
#include "pkg/jsonschema/compiled.h"
#include "pkg/jsonschema/equality.h"
#include "pkg/jsonschema/errors.h"
#include "pkg/jsonschema/schema.h"

namespace narad::jsonschema {
namespace {

using json::Kind;
using json::Value;

std::uint8_t types_of(Value v, Precision precision) {
  switch (v.kind()) {
    case Kind::null:
      return kNull;
    case Kind::boolean:
      return kBoolean;
    case Kind::number:
      return is_integer(v, precision) ? kNumber | kInteger : kNumber;
    case Kind::string:
      return kString;
    case Kind::array:
      return kArray;
    case Kind::object:
      return kObject;
  }
  return 0;
}

// The members or elements that some schema has evaluated, for the unevaluated* keywords.
struct Evaluated {
  bool all = false;
  std::vector<bool> some;

  bool has(std::size_t i) const { return all || (i < some.size() && some[i]); }
  void merge(const Evaluated& other) {
    all |= other.all;
    if (some.size() < other.some.size()) some.resize(other.some.size());
    for (std::size_t i = 0; i < other.some.size(); ++i) {
      if (other.some[i]) some[i] = true;
    }
  }
};

struct Frame {
  NodeId node;
  Value value;
  bool in_place;                         // same value as the frame below
  std::unique_ptr<Evaluated> evaluated;  // only if an unevaluated* keyword needs it
  std::size_t op = 0;                    // the operation under way, and how far it is:
  std::size_t i = 0;
  std::size_t j = 0;
  std::size_t hits = 0;
  bool matched = false;
  bool undecided = false;  // a branch of anyOf was
};

// `wait` is for a child frame, or because a check was undecided.
enum class Step : std::uint8_t { pass, fail, wait };

class Machine {
 public:
  Machine(const Compiled& schema, Value root, Budget& budget)
      : schema_(schema), root_(root), budget_(budget) {}

  std::optional<Violation> run() {
    std::optional<bool> done = start(0, root_, nullptr, false);
    while (!done && !budget_.exhausted() && (!undecided_ || skip_undecided_branch())) {
      done = advance();
    }
    if (budget_.exhausted()) {
      return Violation{
          "", cat("the document needs more than ", kStepsMax, " steps against this schema"), true};
    }
    if (undecided_) {
      const bool name = too_long_.op->kind == OpKind::members;
      return Violation{short_pointer(root_, *too_long_.value),
                       cat(name ? "its name is" : "is", " too long for a pattern of the schema"),
                       true};
    }
    if (*done) return std::nullopt;
    if (failure_.op == nullptr) return Violation{"", "the schema allows nothing"};
    return Violation{short_pointer(root_, *failure_.value),
                     describe_failure(*failure_.op, *failure_.value, failure_.at)};
  }

 private:
  struct Failure {
    const Op* op = nullptr;
    std::optional<Value> value;
    std::size_t at = 0;
  };

  Step fail(const Op& op, Value value, std::size_t at = 0) {
    failure_ = {&op, value, at};
    return Step::fail;
  }

  Step too_long(const Op& op, Value value) {
    too_long_ = {&op, value, 0};
    undecided_ = true;
    return Step::wait;
  }

  // An anyOf holds if one branch does, whatever the others would say. So after an undecided check,
  // this continues with the next branch of the innermost anyOf, and returns false if there is none.
  // That is not possible if an unevaluated* keyword needs to know what every branch evaluates.
  bool skip_undecided_branch() {
    for (; !stack_.empty(); stack_.pop_back()) {
      Frame& frame = top();
      const Op& op = schema_.nodes[frame.node].ops[frame.op];
      if (op.kind != OpKind::any_of || frame.evaluated || frame.i == op.nodes.size()) continue;
      frame.undecided = true;
      ++frame.i;
      undecided_ = false;
      return true;
    }
    return false;
  }

  bool charge(std::uint64_t steps) { return budget_.charge(steps); }
  // Charges for comparing a name with those of an object or a schema.
  void charge_lookup(std::string_view name) { charge(1 + name.size() / 256); }

  // Records that the top frame has evaluated its current member or element, which is one of `size`.
  void mark_evaluated(std::size_t size) {
    Evaluated* evaluated = top().evaluated.get();
    if (evaluated == nullptr) return;
    if (evaluated->some.size() < size) {
      charge(size / 512);
      evaluated->some.resize(size);
    }
    evaluated->some[top().i] = true;
  }

  // Returns the result directly if no frame is needed. Otherwise pushes one and returns nullopt.
  // Also returns nullopt if the result cannot be decided.
  std::optional<bool> start(NodeId id, Value value, const Op* by, bool in_place,
                            bool track = false) {
    const Node& node = schema_.nodes[id];
    if (!charge(1 + (node.leaf ? node.ops.size() / 4 : 0))) return std::nullopt;
    if (node.never) {
      if (by != nullptr) failure_ = {by, value, 0};
      return false;
    }
    if (node.leaf) {
      for (const Op& op : node.ops) {
        const Step step = assertion(op, value);
        if (step == Step::wait) return std::nullopt;
        if (step == Step::fail) return false;
      }
      return true;
    }
    Frame frame{id, value, in_place, nullptr};
    if (track || node.wants_evaluated) frame.evaluated = std::make_unique<Evaluated>();
    stack_.push_back(std::move(frame));
    return std::nullopt;
  }

  // Evaluates a child of the top frame, or returns nullopt if the frame must wait for it. If a
  // child has just ended, returns that result instead.
  std::optional<bool> child(const Op& op, NodeId id, Value value, bool in_place) {
    if (child_) return std::exchange(child_, std::nullopt);
    const bool track = in_place && stack_.back().evaluated != nullptr && op.kind != OpKind::not_;
    return start(id, value, &op, in_place, track);
  }

  // Runs the top frame until it waits for a child or ends. Returns the result once the last frame
  // ends.
  std::optional<bool> advance() {
    const Node& node = schema_.nodes[stack_.back().node];
    while (!budget_.exhausted()) {
      Frame& frame = stack_.back();
      if (frame.op == node.ops.size()) return end(true);
      charge(1);
      const Op& op = node.ops[frame.op];
      const Step step = is_assertion(op.kind) ? assertion(op, frame.value) : applicator(op, node);
      if (step == Step::wait) return std::nullopt;
      if (step == Step::fail) return end(false);
      ++frame.op;  // no frame was pushed: still the one on top
      frame.i = frame.j = frame.hits = 0;
      frame.matched = frame.undecided = false;
    }
    return std::nullopt;
  }

  std::optional<bool> end(bool result) {
    Frame ended = std::move(stack_.back());
    stack_.pop_back();
    if (stack_.empty()) return result;
    Evaluated* above = stack_.back().evaluated.get();
    const Op& op = schema_.nodes[stack_.back().node].ops[stack_.back().op];
    if (result && ended.in_place && above != nullptr && ended.evaluated &&
        op.kind != OpKind::not_) {
      charge(ended.evaluated->some.size() / 16);
      above->merge(*ended.evaluated);
    }
    child_ = result;
    return std::nullopt;
  }

  // ---- assertions ---------------------------------------------------------------------------

  Step assertion(const Op& op, Value v) {
    switch (op.kind) {
      case OpKind::type:
        if (v.is(Kind::number)) charge(v.raw().size() / 16);
        return (types_of(v, schema_.precision()) & op.types) != 0 ? Step::pass : fail(op, v);
      case OpKind::enumeration:
        return enumeration(op, v);
      case OpKind::minimum:
      case OpKind::maximum:
      case OpKind::exclusive_minimum:
      case OpKind::exclusive_maximum:
      case OpKind::multiple_of:
        return !v.is(Kind::number) || number_fits(op, v) ? Step::pass : fail(op, v);
      case OpKind::min_length:
      case OpKind::max_length:
        return !v.is(Kind::string) || count_fits(op, op.kind == OpKind::min_length, length_of(v))
                   ? Step::pass
                   : fail(op, v);
      case OpKind::min_items:
      case OpKind::max_items:
        return !v.is(Kind::array) || count_fits(op, op.kind == OpKind::min_items, v.size())
                   ? Step::pass
                   : fail(op, v);
      case OpKind::min_properties:
      case OpKind::max_properties:
        return !v.is(Kind::object) ||
                       count_fits(op, op.kind == OpKind::min_properties, v.unique_size())
                   ? Step::pass
                   : fail(op, v);
      case OpKind::pattern:
        return pattern(op, v);
      case OpKind::format:
        return format(op, v);
      case OpKind::unique_items:
        return unique_items(op, v);
      case OpKind::required:
        return required(op, v);
      case OpKind::dependent_required:
        return dependent_required(op, v);
      default:
        NARAD_ASSERT(false, "not an assertion");
    }
  }

  std::size_t length_of(Value v) {
    charge(v.as_string().size() / 256);
    return count_characters(v.as_string());
  }

  static bool count_fits(const Op& op, bool least, std::size_t n) {
    return least ? n >= op.count : n <= op.count;
  }

  bool number_fits(const Op& op, Value v) {
    charge(v.raw().size() / 16);
    if (op.kind == OpKind::multiple_of) {
      const Decimal value = decimal_of(v, schema_.precision());
      // One division for each digit, and for each zero up to the limit of is_multiple().
      const auto zeros = std::clamp<std::int64_t>(value.exponent - op.decimal.exponent, 0, 128);
      charge((value.digits.size() + static_cast<std::uint64_t>(zeros)) / 8);
      return is_multiple(value, op.decimal);
    }
    // Rounding keeps the order, so the digits matter only if the floats are equal.
    std::partial_ordering order = nearest_float(v) <=> op.number;
    if (order == 0) order = decimal_of(v, schema_.precision()) <=> op.decimal;
    switch (op.kind) {
      case OpKind::minimum:
        return order >= 0;
      case OpKind::maximum:
        return order <= 0;
      case OpKind::exclusive_minimum:
        return order > 0;
      default:
        return order < 0;
    }
  }

  Step enumeration(const Op& op, Value v) {
    if ((op.types & (1 << static_cast<int>(v.kind()))) == 0) return fail(op, v);
    std::string form;
    charge(append_canonical(form, v, schema_.precision(), op.bytes_max));
    const bool found = std::binary_search(op.names.begin(), op.names.end(), form);
    return found ? Step::pass : fail(op, v);
  }

  Step pattern(const Op& op, Value v) {
    if (!v.is(Kind::string)) return Step::pass;
    const auto found = schema_.patterns[op.pattern].found_in(v.as_string(), budget_);
    if (!found) return too_long(op, v);
    return *found ? Step::pass : fail(op, v);
  }

  Step format(const Op& op, Value v) {
    if (!v.is(Kind::string)) return Step::pass;
    charge(v.as_string().size() / 64);
    return op.format(v.as_string()) ? Step::pass : fail(op, v);
  }

  Step unique_items(const Op& op, Value v) {
    if (!v.is(Kind::array)) return Step::pass;
    const std::size_t comparisons = v.size() * std::bit_width(v.size());
    if (!charge(v.raw().size() / 16 + comparisons / 2)) return Step::wait;
    const auto again = find_duplicate(v, schema_.precision());
    return again ? fail(op, v.element(*again)) : Step::pass;
  }

  Step required(const Op& op, Value v) {
    if (!v.is(Kind::object)) return Step::pass;
    charge(op.names.size() + op.keyword.raw().size() / 256);
    for (std::size_t i = 0; i < op.names.size(); ++i) {
      if (!v.find(op.names[i])) return fail(op, v, i);
    }
    return Step::pass;
  }

  Step dependent_required(const Op& op, Value v) {
    if (!v.is(Kind::object)) return Step::pass;
    for (std::size_t i = 0; i < op.names.size(); ++i) {
      charge_lookup(op.names[i]);
      if (!v.find(op.names[i])) continue;
      for (const std::string& name : op.lists[i]) {
        charge_lookup(name);
        if (!v.find(name)) return fail(op, v, i);
      }
    }
    return Step::pass;
  }

  // ---- applicators --------------------------------------------------------------------------
  // When a child that an applicator waited for has ended, the applicator is called again and
  // resumes from the state in its frame. After child() returns nullopt, references to the frame are
  // invalid.

  Step applicator(const Op& op, const Node& node) {
    switch (op.kind) {
      case OpKind::reference:
        return reference(op, op.nodes[0]);
      case OpKind::dynamic_reference:
        return reference(op, dynamic_target(op));
      case OpKind::all_of:
        return all_of(op);
      case OpKind::any_of:
        return any_of(op);
      case OpKind::one_of:
        return one_of(op);
      case OpKind::not_:
        return negation(op);
      case OpKind::conditional:
        return conditional(op);
      case OpKind::dependent_schemas:
        return dependent_schemas(op);
      case OpKind::property_names:
        return property_names(op);
      case OpKind::members:
        return members(op);
      case OpKind::elements:
        return elements(op);
      case OpKind::contains:
        return contains(op, node);
      case OpKind::unevaluated_items:
        return unevaluated(op, Kind::array);
      case OpKind::unevaluated_properties:
        return unevaluated(op, Kind::object);
      default:
        NARAD_ASSERT(false, "not an applicator");
    }
  }

  Frame& top() { return stack_.back(); }

  // Returns the outermost matching anchor in the dynamic scope, or else the reference's static
  // target.
  NodeId dynamic_target(const Op& op) {
    if (child_ || op.dynamic == nullptr) return op.nodes[0];
    charge(stack_.size());
    for (const Frame& frame : stack_) {
      const std::uint32_t resource = schema_.nodes[frame.node].resource;
      const auto at =
          std::lower_bound(op.dynamic->begin(), op.dynamic->end(), std::pair(resource, NodeId{0}));
      if (at != op.dynamic->end() && at->first == resource) return at->second;
    }
    return op.nodes[0];
  }

  Step reference(const Op& op, NodeId target) {
    const auto r = child(op, target, top().value, true);
    if (!r) return Step::wait;
    return *r ? Step::pass : Step::fail;
  }

  Step all_of(const Op& op) {
    for (; top().i < op.nodes.size(); ++top().i) {
      const auto r = child(op, op.nodes[top().i], top().value, true);
      if (!r) return Step::wait;
      if (!*r) return Step::fail;
    }
    return Step::pass;
  }

  Step any_of(const Op& op) {
    for (; top().i < op.nodes.size(); ++top().i) {
      const auto r = child(op, op.nodes[top().i], top().value, true);
      if (!r) return Step::wait;
      if (!*r) continue;
      ++top().hits;
      // What the others evaluate counts too.
      if (top().evaluated == nullptr) return Step::pass;
    }
    if (top().hits > 0) return Step::pass;
    undecided_ = top().undecided;
    return undecided_ ? Step::wait : fail(op, top().value);
  }

  Step one_of(const Op& op) {
    for (; top().i < op.nodes.size(); ++top().i) {
      const auto r = child(op, op.nodes[top().i], top().value, true);
      if (!r) return Step::wait;
      if (*r && ++top().hits > 1) return fail(op, top().value, top().i);
    }
    return top().hits == 1 ? Step::pass : fail(op, top().value);
  }

  Step negation(const Op& op) {
    const auto r = child(op, op.nodes[0], top().value, true);
    if (!r) return Step::wait;
    return *r ? fail(op, top().value) : Step::pass;
  }

  Step conditional(const Op& op) {
    if (top().i == 0) {
      const bool matters =
          op.nodes[1] != kNoNode || op.nodes[2] != kNoNode || top().evaluated != nullptr;
      if (!matters) return Step::pass;
      const auto r = child(op, op.nodes[0], top().value, true);
      if (!r) return Step::wait;
      top().i = *r ? 1 : 2;
    }
    const NodeId branch = op.nodes[top().i];
    if (branch == kNoNode) return Step::pass;
    const auto r = child(op, branch, top().value, true);
    if (!r) return Step::wait;
    return *r ? Step::pass : Step::fail;
  }

  Step dependent_schemas(const Op& op) {
    if (!top().value.is(Kind::object)) return Step::pass;
    for (; top().i < op.nodes.size(); ++top().i) {
      charge_lookup(op.names[top().i]);
      if (!child_ && !top().value.find(op.names[top().i])) continue;
      const auto r = child(op, op.nodes[top().i], top().value, true);
      if (!r) return Step::wait;
      if (!*r) return Step::fail;
    }
    return Step::pass;
  }

  Step property_names(const Op& op) {
    const Value object = top().value;
    if (!object.is(Kind::object)) return Step::pass;
    for (; top().i < object.unique_size(); ++top().i) {
      const auto r = child(op, op.nodes[0], object.unique_name(top().i), false);
      if (!r) return Step::wait;
      if (!*r) return fail(op, object, top().i);
    }
    return Step::pass;
  }

  // For each member, in this order: its own schema, those of the patterns that match its name, or,
  // if none of these exist, the one for the rest.
  Step members(const Op& op) {
    const Value object = top().value;
    if (!object.is(Kind::object)) return Step::pass;
    const std::size_t ways = 1 + op.patterns.size() + 1;
    for (; top().i < object.unique_size(); ++top().i, top().j = 0, top().matched = false) {
      const json::Member member = object.unique_member(top().i);
      for (; top().j < ways; ++top().j) {
        NodeId target = kNoNode;
        if (!child_) {
          const auto way = way_for(op, top().j, member.name, top().matched);
          if (!way) return too_long(op, member.value);
          target = *way;
          if (target == kNoNode) continue;
          top().matched = true;
        }
        const auto r = child(op, target, member.value, false);
        if (!r) return Step::wait;
        if (!*r) return Step::fail;
        mark_evaluated(object.unique_size());
      }
    }
    return Step::pass;
  }

  // Returns kNoNode if this `way` does not apply, or nullopt if the name is too long for the
  // pattern.
  std::optional<NodeId> way_for(const Op& op, std::size_t way, std::string_view name,
                                bool matched) {
    if (way == 0) {
      const auto at = std::lower_bound(op.names.begin(), op.names.end(), name);
      const bool found = at != op.names.end() && *at == name;
      // A member that has a subschema is charged a step when that is evaluated.
      charge(name.size() / 256 + (found || op.rest != kNoNode ? 0 : 1));
      return found ? op.nodes[static_cast<std::size_t>(at - op.names.begin())] : kNoNode;
    }
    if (way <= op.patterns.size()) {
      charge(1);
      const auto& [pattern, node] = op.patterns[way - 1];
      const auto found = schema_.patterns[pattern].found_in(name, budget_);
      if (!found) return std::nullopt;
      return *found ? node : kNoNode;
    }
    return matched ? kNoNode : op.rest;
  }

  Step elements(const Op& op) {
    const Value array = top().value;
    if (!array.is(Kind::array)) return Step::pass;
    const std::size_t covered =
        op.rest != kNoNode ? array.size() : std::min(array.size(), op.nodes.size());
    for (; top().i < covered; ++top().i) {
      const NodeId target = top().i < op.nodes.size() ? op.nodes[top().i] : op.rest;
      const auto r = child(op, target, array.element(top().i), false);
      if (!r) return Step::wait;
      if (!*r) return Step::fail;
      mark_evaluated(array.size());
    }
    return Step::pass;
  }

  Step contains(const Op& op, const Node& node) {
    const Value array = top().value;
    if (!array.is(Kind::array)) return Step::pass;
    for (; top().i < array.size(); ++top().i) {
      const auto r = child(op, op.nodes[0], array.element(top().i), false);
      if (!r) return Step::wait;
      if (!*r) continue;
      if (++top().hits > op.most) return fail(op, array, 1);
      const bool marks = top().evaluated != nullptr && node.contains_evaluates;
      if (marks) mark_evaluated(array.size());
      const bool bounded = op.most < array.size();
      if (!marks && !bounded && top().hits >= op.count) return Step::pass;
    }
    return top().hits >= op.count ? Step::pass : fail(op, array);
  }

  Step unevaluated(const Op& op, Kind kind) {
    const Value value = top().value;
    if (!value.is(kind)) return Step::pass;
    const bool array = kind == Kind::array;
    const std::size_t size = array ? value.size() : value.unique_size();
    for (; top().i < size; ++top().i) {
      charge(1);
      if (!child_ && top().evaluated->has(top().i)) continue;
      const Value inner = array ? value.element(top().i) : value.unique_member(top().i).value;
      const auto r = child(op, op.nodes[0], inner, false);
      if (!r) return Step::wait;
      if (!*r) return Step::fail;
    }
    top().evaluated->all = true;
    return Step::pass;
  }

  const Compiled& schema_;
  Value root_;
  Budget& budget_;
  std::vector<Frame> stack_;
  std::optional<bool> child_;  // the result of the child that just ended
  Failure failure_;
  bool undecided_ = false;
  Failure too_long_;  // the latest check that was undecided
};

}  // namespace

std::string to_string(const Violation& violation) {
  return cat("at ", violation.path.empty() ? "the top" : violation.path, ": ", violation.text);
}

Schema::Schema(std::shared_ptr<const Compiled> compiled) : compiled_(std::move(compiled)) {}

std::optional<Violation> Schema::check(const json::Document& document) const {
  Budget unlimited;
  return find_violation(*compiled_, document, unlimited);
}

std::optional<Violation> find_violation(const Compiled& schema, const json::Document& document,
                                        Budget& budget) {
  Budget own = budget.part(kStepsMax);
  auto violation = Machine(schema, document.root(), own).run();
  // A document that overruns its own limit must not exhaust a budget that has more than that left.
  budget.charge(std::min(own.steps(), own.steps_max() + 1));
  return violation;
}

std::optional<std::vector<NodeId>> schemas_for_member(const Compiled& schema, const Op& op,
                                                      std::string_view name, Budget& budget) {
  std::vector<NodeId> out;
  const auto at = std::lower_bound(op.names.begin(), op.names.end(), name);
  if (at != op.names.end() && *at == name) {
    out.push_back(op.nodes[static_cast<std::size_t>(at - op.names.begin())]);
  }
  for (const auto& [pattern, node] : op.patterns) {
    const auto found = schema.patterns[pattern].found_in(name, budget);
    if (!found) return std::nullopt;
    if (*found) out.push_back(node);
  }
  if (out.empty() && op.rest != kNoNode) out.push_back(op.rest);
  return out;
}

}  // namespace narad::jsonschema
