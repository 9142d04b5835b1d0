#include "internal/frontend/api/route_inputs.h"

#include <initializer_list>
#include <map>
#include <optional>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"

namespace narad::api {
namespace {

using InputsByPattern = std::map<std::string, RouteInputs, std::less<>>;
using MaybeValue = std::optional<json::Value>;

MaybeValue descend(MaybeValue from, std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) {
    from = from && from->is(json::Kind::object) ? from->find(name) : std::nullopt;
  }
  return from;
}

// Follows a "$ref" to one of `components`. Returns any other value unchanged.
MaybeValue dereferenced(MaybeValue value, MaybeValue components) {
  const MaybeValue reference = descend(value, {"$ref"});
  if (!reference) return value;
  const std::string_view path = reference->as_string();
  return descend(components, {path.substr(path.rfind('/') + 1)});
}

void add_query_parameters(json::Value root, json::Value owner, RouteInputs& out) {
  const MaybeValue list = owner.find("parameters");
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    const MaybeValue parameter =
        dereferenced(list->element(i), descend(root, {"components", "parameters"}));
    if (descend(parameter, {"in"}).value().as_string() != "query") continue;
    const MaybeValue type = descend(parameter, {"schema", "type"});
    out.query.push_back(
        {std::string(descend(parameter, {"name"}).value().as_string()),
         descend(parameter, {"schema", "enum"}) || (type && type->raw() == R"("boolean")")});
  }
  NARAD_ASSERT(out.query.size() <= 64);
}

RouteInputs read_operation(json::Value root, json::Value path, json::Value operation) {
  RouteInputs out;
  add_query_parameters(root, path, out);
  add_query_parameters(root, operation, out);
  out.reads_body = operation.find("requestBody").has_value();
  const MaybeValue schema =
      dereferenced(descend(operation, {"requestBody", "content", "application/json", "schema"}),
                   descend(root, {"components", "schemas"}));
  const MaybeValue fields = descend(schema, {"properties"});
  for (std::size_t i = 0; fields && i < fields->size(); ++i) {
    out.body_fields.emplace_back(fields->member(i).name);
  }
  return out;
}

InputsByPattern read_all_inputs() {
  const auto document = json::Document::parse(std::string(openapi_document()), json::kBodyDepthMax);
  NARAD_ASSERT(document.has_value(), document.error().text());
  const json::Value root = document.value().root();
  const json::Value paths = root.find("paths").value();
  InputsByPattern all;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    const json::Member path = paths.member(i);
    for (const std::string_view method : {"get", "post", "put", "patch", "delete"}) {
      const MaybeValue operation = path.value.find(method);
      if (!operation) continue;
      std::string upper(method);
      for (char& c : upper) c = static_cast<char>(c - 'a' + 'A');
      all.emplace(cat(upper, ' ', path.name), read_operation(root, path.value, *operation));
    }
  }
  return all;
}

}  // namespace

const RouteInputs& inputs_of(std::string_view pattern) {
  static const InputsByPattern all = read_all_inputs();
  static const RouteInputs none;
  const auto found = all.find(pattern);
  return found == all.end() ? none : found->second;
}

}  // namespace narad::api
