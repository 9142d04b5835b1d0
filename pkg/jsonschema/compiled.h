#pragma once
// The compiled form of a schema: a graph with one node per subschema, where each node lists its
// operations in execution order. Internal to this directory.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/json/document.h"
#include "pkg/jsonschema/formats.h"
#include "pkg/jsonschema/keywords.h"
#include "pkg/jsonschema/number.h"
#include "pkg/jsonschema/pattern.h"
#include "pkg/jsonschema/schema.h"

namespace narad::jsonschema {

using NodeId = std::uint32_t;
inline constexpr NodeId kNoNode = ~NodeId{0};

enum class OpKind : std::uint8_t {
  // Assertions, which need no subschema.
  type,
  enumeration,  // enum and const
  minimum,
  maximum,
  exclusive_minimum,
  exclusive_maximum,
  multiple_of,
  min_length,
  max_length,
  pattern,
  format,  // only in strict schemas
  min_items,
  max_items,
  unique_items,
  min_properties,
  max_properties,
  required,
  dependent_required,
  // Applied to the same instance value.
  reference,          // $ref
  dynamic_reference,  // $dynamicRef, $recursiveRef
  all_of,
  any_of,
  one_of,
  not_,
  conditional,  // if, then, else
  dependent_schemas,
  // Applied to the members or elements of the instance value.
  property_names,
  members,   // properties, patternProperties, additionalProperties
  elements,  // prefixItems, items, additionalItems
  contains,
  unevaluated_items,
  unevaluated_properties,
};
inline bool is_assertion(OpKind kind) { return kind <= OpKind::dependent_required; }
inline bool is_in_place(OpKind kind) {
  return kind >= OpKind::reference && kind <= OpKind::dependent_schemas;
}

// The bits of `type`. A number with an integral value is both kNumber and kInteger.
enum TypeBit : std::uint8_t {
  kNull = 1,
  kBoolean = 2,
  kNumber = 4,
  kInteger = 8,
  kString = 16,
  kArray = 32,
  kObject = 64
};

// For one dynamic anchor, the resources that have it, each with its node. Sorted by resource.
using AnchorTargets = std::vector<std::pair<std::uint32_t, NodeId>>;

struct Op {
  OpKind kind;
  json::Value keyword;  // the keyword's value in the schema, for messages

  std::uint8_t types = 0;            // type; enumeration: kinds of its values
  double number = 0;                 // minimum …: the nearest float
  Decimal decimal{};                 // minimum …, multiple_of
  FormatCheck format = nullptr;      // format
  std::uint64_t count = 0;           // min_length …; contains: at least
  std::uint64_t most = 0;            // contains: at most
  std::size_t bytes_max = 0;         // enumeration: the longest of `names`
  std::vector<std::string> names{};  // required; enumeration: canonical forms, sorted;
                                     // members, dependent_*: sorted, beside `nodes` or `lists`
  std::vector<NodeId> nodes{};       // children; of conditional: if, then, else
  std::vector<std::vector<std::string>> lists{};           // dependent_required
  std::vector<std::pair<std::size_t, NodeId>> patterns{};  // members: index in Compiled::patterns
  std::size_t pattern = 0;                                 // pattern
  NodeId rest = kNoNode;                                   // members, elements: what remains
  const AnchorTargets* dynamic = nullptr;  // dynamic_reference, if it has a dynamic anchor
};

struct Node {
  json::Value schema;
  std::uint32_t resource = 0;       // the schema resource that contains it
  bool never = false;               // the schema `false`
  bool leaf = true;                 // assertions only
  bool wants_evaluated = false;     // has unevaluatedItems or unevaluatedProperties
  bool contains_evaluates = false;  // matches of `contains` count as evaluated (2020-12)
  std::vector<Op> ops{};
};

struct Compiled {
  explicit Compiled(json::Document d) : document(std::move(d)) {}
  json::Document document;
  std::vector<Node> nodes;  // 0 is the root
  std::vector<Pattern> patterns;
  std::vector<std::string_view> pattern_texts;  // beside `patterns`
  // By name; "" is $recursiveAnchor. All references to an anchor share its entry.
  std::map<std::string, AnchorTargets, std::less<>> dynamic_anchors;
  std::uint64_t memory_bytes = 0;
  Draft draft = Draft::draft2020;
  Mode mode = Mode::lenient;

  Precision precision() const {
    return mode == Mode::strict ? Precision::exact : Precision::integers;
  }
};

// Returns the subschemas that a `members` operation applies to the property `name`, or nullopt if
// one of its patterns cannot be matched against the name within the limits.
std::optional<std::vector<NodeId>> schemas_for_member(const Compiled& schema, const Op& op,
                                                      std::string_view name, Budget& budget);
// Returns the subschema that an `elements` operation applies at `index`, or kNoNode.
inline NodeId schema_for_element(const Op& op, std::size_t index) {
  return index < op.nodes.size() ? op.nodes[index] : op.rest;
}

// Returns invalid_argument if some value reaches one subschema by more than kPathsMax paths, or
// if `budget` runs out.
Result<void> check_paths(const Compiled& schema, Budget& budget);
// Returns invalid_argument if the subschemas that apply to one value form a cycle or a chain that
// is too long.
Result<void> check_chains(const Compiled& schema);

// Validates `document` with at most kStepsMax of the steps in `budget`.
std::optional<Violation> find_violation(const Compiled& schema, const json::Document& document,
                                        Budget& budget);

// Returns the message for a failure of `op` on `value`. For an operation with several parts, `at`
// identifies the part that failed.
std::string describe_failure(const Op& op, json::Value value, std::size_t at);

}  // namespace narad::jsonschema
