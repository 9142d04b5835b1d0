// Compares two schema documents while ignoring their annotations.
#include <algorithm>
#include <set>

#include "pkg/base/text.h"
#include "pkg/jsonschema/compiled.h"
#include "pkg/jsonschema/equality.h"

namespace narad::jsonschema {
namespace {

using json::Kind;
using json::Value;

constexpr std::string_view kAnnotations[] = {"title",   "description", "examples", "$comment",
                                             "default", "deprecated",  "readOnly", "writeOnly"};

// Writes a form of a schema that is equal for two schemas exactly when they differ only in
// annotations. It recurses as deep as the document, which compilation has limited.
class Fingerprint {
 public:
  explicit Fingerprint(const Compiled& schema) {
    for (const Node& node : schema.nodes) subschemas_.insert(node.schema.id());
    add(schema.document.root(), true);
  }
  const std::string& text() const { return text_; }

 private:
  // A reference can make a subschema of an annotation's value, which then matters.
  bool holds_subschema(Value v) const {
    if (subschemas_.contains(v.id())) return true;
    for (std::size_t i = 0; i < v.size(); ++i) {
      if (holds_subschema(v.is(Kind::array) ? v.element(i) : v.member(i).value)) return true;
    }
    return false;
  }

  // `may_be_schema` is false for an object that maps property names, even if it is also the target
  // of a reference.
  void add(Value v, bool may_be_schema) {
    if (v.is(Kind::array)) {
      text_ += '(';
      for (std::size_t i = 0; i < v.size(); ++i) add(v.element(i), true);
      text_ += ')';
    } else if (v.is(Kind::object)) {
      add_object(v, may_be_schema && subschemas_.contains(v.id()));
    } else {
      add_data(v);
    }
  }

  void add_object(Value object, bool is_schema) {
    text_ += '<';
    for (std::size_t i = 0; i < object.unique_size(); ++i) {
      const auto [name, value] = object.unique_member(i);
      const bool annotation = std::ranges::find(kAnnotations, name) != std::end(kAnnotations);
      if (is_schema && annotation && !holds_subschema(value)) continue;
      text_ += cat(name.size(), ":", name);
      if (is_schema && (name == "const" || name == "enum")) {
        add_data(value);
      } else {
        add(value, !is_schema || (name != "dependencies" && name != "dependentRequired"));
      }
    }
    text_ += '>';
  }

  void add_data(Value v) { append_canonical(text_, v, Precision::exact, std::string::npos); }

  std::set<std::uint32_t> subschemas_;
  std::string text_;
};

}  // namespace

bool same_but_for_annotations(const Schema& a, const Schema& b) {
  return Fingerprint(a.compiled()).text() == Fingerprint(b.compiled()).text();
}

}  // namespace narad::jsonschema
