// Parses documents within the limits of a mode, and classifies the reasons for rejecting them.
#include <cstdlib>

#include "pkg/base/text.h"
#include "pkg/json/text.h"
#include "pkg/jsonschema/compiled.h"
#include "pkg/jsonschema/errors.h"

namespace narad::jsonschema {
namespace {

using json::Kind;
using json::Value;

bool in_range(Value number, Mode mode) {
  const std::string_view raw = number.raw();
  if (mode == Mode::strict) return std::abs(written_exponent(raw)) <= kStrictExponentMax;
  // A number with fewer than 300 digits and no exponent always fits a double.
  return (raw.size() < 300 && raw.find_first_of("eE") == std::string_view::npos) ||
         number.as_double().has_value();
}

std::optional<Value> find_out_of_range(Value root, Mode mode) {
  std::vector<Value> open{root};
  while (!open.empty()) {
    const Value v = open.back();
    open.pop_back();
    if (v.is(Kind::number) && !in_range(v, mode)) return v;
    for (std::size_t i = 0; i < v.size(); ++i) {
      const Value child = v.is(Kind::array) ? v.element(i) : v.member(i).value;
      if (child.is(Kind::array) || child.is(Kind::object)) {
        open.push_back(child);
      } else if (child.is(Kind::number) && !in_range(child, mode)) {
        return child;
      }
    }
  }
  return std::nullopt;
}

// Sets `reason` if the result is an error.
Result<json::Document> parse(std::string text, Mode mode, Reason& reason) {
  const std::size_t depth_max = mode == Mode::strict ? kStrictDepthMax : kDepthMax;
  auto document = json::Document::parse(std::move(text), depth_max);
  if (!document) {
    reason = document.error().has(json::kTooDeep) ? Reason::depth : Reason::malformed;
    return document.error().with_context("not valid JSON");
  }
  const Value root = document.value().root();
  const auto number = find_out_of_range(root, mode);
  if (!number) return document;
  reason = Reason::number;
  const std::string path = short_pointer(root, *number);
  return Error(Errc::invalid_argument,
               cat("the number at ", path.empty() ? "the top" : path,
                   mode == Mode::strict ? cat(" has an exponent beyond ±", kStrictExponentMax)
                                        : " does not fit a 64-bit float"));
}

}  // namespace

std::string_view to_string(Reason reason) {
  switch (reason) {
    case Reason::malformed:
      return "malformed";
    case Reason::depth:
      return "depth";
    case Reason::number:
      return "number";
    case Reason::invalid:
      return "invalid";
    case Reason::too_complex:
      return "too_complex";
  }
  return "?";
}

Result<json::Document> parse_document(std::string text, Mode mode) {
  Reason unused = Reason::malformed;
  return parse(std::move(text), mode, unused);
}

std::optional<Rejection> Schema::rejection(std::string document) const {
  Budget unlimited;
  return rejection(std::move(document), unlimited);
}

std::optional<Rejection> Schema::rejection(std::string document, Budget& budget) const {
  Reason reason = Reason::malformed;
  const auto parsed = parse(std::move(document), compiled_->mode, reason);
  if (!parsed) return Rejection{reason, parsed.error()};
  const auto violation = find_violation(*compiled_, parsed.value(), budget);
  if (!violation) return std::nullopt;
  return Rejection{violation->too_complex ? Reason::too_complex : Reason::invalid,
                   Error(Errc::invalid_argument, cat("schema violation ", to_string(*violation)))};
}

Result<void> Schema::validate(std::string document) const {
  if (auto rejected = rejection(std::move(document))) return std::move(rejected->error);
  return ok();
}

}  // namespace narad::jsonschema
