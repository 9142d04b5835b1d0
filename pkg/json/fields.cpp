#include "pkg/json/fields.h"

#include <algorithm>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::json {
namespace {

constexpr std::size_t kValueBytesShown = 40;
constexpr std::size_t kNameBytesShown = 100;

bool equal_in_any_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, to_lower, to_lower);
}

}  // namespace

Fields::Fields(std::optional<Value> object, const Dialect& dialect, std::string where)
    : dialect_(&dialect), where_(std::move(where)) {
  if (object && object->is(Kind::object)) {
    object_ = object;
    if (dialect.refuses_unknown) known_.resize(object->size());
  } else if (!(dialect.like_go && object && object->is(Kind::null))) {
    report(dialect.not_object, "", object);
  }
}

template <class Take>
void Fields::each_named(std::string_view name, Take take) {
  if (!object_) return;
  std::optional<Value> earlier;
  for (std::size_t i = 0; i < object_->size() && (dialect_->like_go || !known_.empty()); ++i) {
    const Member m = object_->member(i);
    if (dialect_->like_go ? !equal_in_any_case(m.name, name) : m.name != name) continue;
    if (!known_.empty()) known_[i] = true;
    if (!dialect_->like_go) continue;
    take(m.value);
    if (earlier && earlier->raw() != m.value.raw()) fail(name, "is given more than once");
    earlier = m.value;
  }
  if (dialect_->like_go) return;
  if (const auto last = object_->find(name)) take(*last);
}

template <class Take>
void Fields::read(std::string_view name, Kind wanted, Take take) {
  if (error_) return;
  bool found = false;
  each_named(name, [&](Value v) {
    found = true;
    if (v.is(wanted)) {
      take(v);
    } else if (!(dialect_->skips_null && v.is(Kind::null))) {
      report(dialect_->wrong_kind, name, v, wanted);
    }
  });
  if (!found) report(dialect_->missing, name);
}

Fields& Fields::field(std::string_view name, std::string& out, std::size_t bytes_max) {
  read(name, Kind::string, [&](Value v) {
    if (v.as_string().size() > bytes_max) fail(name, "is too long");
    if (ok()) out = v.as_string();
  });
  return *this;
}

Fields& Fields::field(std::string_view name, bool& out) {
  if (const auto v = find(name, Kind::boolean)) out = v->as_bool();
  return *this;
}

Fields& Fields::field(std::string_view name, std::vector<std::string>& out) {
  read(name, Kind::array, [&](Value v) {
    out.clear();
    for (std::size_t i = 0; i < v.size() && ok(); ++i) {
      const Value item = v.element(i);
      out.emplace_back(as<std::string_view>(item).value_or(""));
      if (item.is(Kind::string) || item.is(Kind::null)) continue;
      report(dialect_->wrong_kind, cat(name, "[", i, "]"), item, Kind::string);
    }
  });
  return *this;
}

// A negative number is returned in two's complement.
std::optional<std::uint64_t> Fields::integer(std::string_view name, std::int64_t min,
                                             std::uint64_t max) {
  std::optional<std::uint64_t> out;
  const auto take = [&](Value v, auto n) {
    if (!n) return report(dialect_->not_integer, name, v);
    if (std::cmp_less(*n, min) || std::cmp_greater(*n, max))
      report(dialect_->out_of_range, name, v);
    if (ok()) out = static_cast<std::uint64_t>(*n);
  };
  read(name, Kind::number, [&](Value v) {
    return min < 0 || dialect_->int64_only ? take(v, v.as_int64()) : take(v, v.as_uint64());
  });
  return out;
}

Fields& Fields::id(std::string_view name, std::uint64_t& out) {
  read(name, Kind::string, [&](Value v) {
    const auto bits = parse_hex16(v.as_string());
    if (!bits) fail(name, v.as_string().size() > 16 ? "is too long" : "is not 16 hex digits");
    out = bits.value_or(out);
  });
  return *this;
}

Fields& Fields::raw(std::string_view name, std::optional<std::string>& out) {
  out.reset();
  each_named(name, [&](Value v) { out.emplace(v.raw()); });
  return *this;
}

Fields& Fields::each(std::string_view name, std::size_t max,
                     const std::function<void(Value)>& item) {
  const auto list = find(name, Kind::array);
  if (list && list->size() > max) fail(name, "has too many elements");
  for (std::size_t i = 0; list && i < list->size() && ok(); ++i) item(list->element(i));
  return *this;
}

Fields& Fields::each(std::string_view name, const std::function<Result<void>(Value)>& item) {
  return each(name, SIZE_MAX, [&](Value v) {
    if (auto done = item(v); !done && ok()) error_ = done.error();
  });
}

Fields& Fields::objects(std::string_view name, std::size_t max,
                        const std::function<void(Fields&)>& item) {
  return each(name, max, [&](Value v) {
    Fields element(v, *dialect_);
    item(element);
    if (!element.finish()) fail(name, element.problem());
  });
}

Fields& Fields::object(std::string_view name, const std::function<Result<void>(Value)>& item) {
  const auto nested = object(name);
  if (!nested) return *this;
  if (auto done = item(*nested); !done && ok()) error_ = done.error();
  return *this;
}

std::optional<Value> Fields::find(std::string_view name, Kind kind) {
  std::optional<Value> last;
  read(name, kind, [&](Value v) { last = v; });
  return ok() ? last : std::nullopt;
}

std::optional<Value> Fields::present(std::string_view name) {
  std::optional<Value> last;
  each_named(name, [&](Value v) { last = v; });
  return last && last->is(Kind::null) ? std::nullopt : last;
}

bool Fields::has(std::string_view name) const { return ok() && object_ && object_->find(name); }

std::optional<std::string_view> Fields::first_unknown() const {
  for (std::size_t i = 0; object_ && i < known_.size(); ++i) {
    if (!known_[i]) return object_->member(i).name;
  }
  return std::nullopt;
}

void Fields::report(std::string_view text, std::string_view name, std::optional<Value> found,
                    Kind wanted) {
  if (error_ || text.empty()) return;
  const std::string path = where_.empty() ? std::string(name) : cat(where_, ".", name);
  std::string out;
  for (std::size_t open = text.find('{'); open != text.npos; open = text.find('{')) {
    const std::string_view word = text.substr(open, text.find('}', open) + 1 - open);
    out += text.substr(0, open);
    text.remove_prefix(open + word.size());
    if (word == "{name}") out += path;
    if (word == "{field}") out += quote(path);
    if (word == "{where}" && !where_.empty()) out += cat(where_, ": ");
    if (word == "{wanted}") out += describe(wanted);
    if (word == "{found}" && found) out += describe(found->kind());
    if (word == "{value}" && found) out += shortened(found->raw(), kValueBytesShown);
  }
  fail(cat(out, text));
}

Fields& Fields::fail(std::string_view problem) {
  if (!error_) error_.emplace(dialect_->code, cat(dialect_->prefix, problem));
  return *this;
}

Fields& Fields::fail(std::string_view name, std::string_view problem) {
  return fail(cat("field \"", name, "\" ", problem));
}

std::string Fields::problem() const { return error_ ? error_->text() : std::string(); }

Result<void> Fields::finish() {
  if (const auto name = first_unknown()) {
    report("unknown field {field}", shortened(*name, kNameBytesShown, "..."));
  }
  if (error_) return *error_;
  return narad::ok();
}

}  // namespace narad::json
