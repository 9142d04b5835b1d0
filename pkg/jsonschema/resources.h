#pragma once
// Resources is an index of the subschemas in a schema document, with their URIs and anchors. It is
// used to resolve references. Internal to this directory.
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "pkg/json/document.h"
#include "pkg/jsonschema/budget.h"
#include "pkg/jsonschema/keywords.h"
#include "pkg/jsonschema/uri.h"

namespace narad::jsonschema {

struct Resource {
  Uri base;
  json::Value root;
  std::map<std::string, json::Value, std::less<>> anchors;  // includes dynamic anchors
  std::map<std::string, json::Value, std::less<>> dynamic_anchors;
  bool recursive_anchor = false;
};

class Resources {
 public:
  // Determines the draft and finds all subschemas reachable through keywords. Checks the shape of
  // each keyword's value along the way. REQUIRES: `budget` outlives the result.
  static Result<Resources> discover(json::Value root, Budget& budget);

  Draft draft() const { return draft_; }
  const std::vector<Resource>& all() const { return resources_; }
  // Every subschema found, in the order of discovery.
  const std::vector<json::Value>& schemas() const { return schemas_; }
  // Returns the index of the resource that contains `schema`. REQUIRES: it is in schemas().
  std::uint32_t resource_of(json::Value schema) const { return owner_.at(schema.id()); }

  struct Target {
    json::Value schema;
    bool dynamic = false;  // named by a $dynamicAnchor
    std::string anchor;
  };
  // Resolves a reference that appears in `resource`. If the target is not yet known as a subschema,
  // it is added, along with the subschemas below it.
  Result<Target> resolve(std::uint32_t resource, std::string_view reference);

  // Describes a location for error messages: "the schema" or "the schema at /properties/a".
  std::string place(json::Value at) const;

 private:
  Resources(json::Value root, Budget& budget) : root_(root), budget_(&budget) {}
  Result<void> find_draft();
  Result<void> add(json::Value schema, std::uint32_t resource);
  Result<void> enter(json::Value schema, std::uint32_t resource);
  Result<std::uint32_t> identify(json::Value schema, std::uint32_t resource);
  Result<void> add_anchor(std::uint32_t resource, std::string name, json::Value schema,
                          bool dynamic);
  Result<void> add_anchors(json::Value schema, std::uint32_t resource);
  Result<void> check_keyword(const Keyword& keyword, json::Value schema, json::Value value) const;
  Result<Uri> absolute(std::uint32_t resource, const Uri& reference);
  Result<Target> follow_pointer(std::uint32_t resource, std::string_view pointer);

  json::Value root_;
  Budget* budget_;
  Draft draft_ = Draft::draft2020;
  std::vector<Resource> resources_;
  std::map<std::string, std::uint32_t, std::less<>> by_uri_;
  std::vector<json::Value> schemas_;
  std::unordered_map<std::uint32_t, std::uint32_t> owner_;  // value id → resource
  std::vector<std::pair<json::Value, std::uint32_t>> queue_;
};

// Returns whether `schema` has a `$ref` that makes its other keywords ineffective, as it does up to
// draft 7.
bool hides_siblings(Draft draft, json::Value schema);

// Returns the subschemas in a keyword's value, in text order.
std::vector<json::Value> subschemas_of(Shape shape, json::Value value);

}  // namespace narad::jsonschema
