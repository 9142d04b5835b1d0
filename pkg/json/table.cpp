#include "pkg/json/table.h"

#include <utility>

#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::json {
namespace {

constexpr std::size_t kTableDepthMax = 8;
constexpr std::size_t kWordBytesShown = 64;
constexpr Dialect kLenientTable{};
constexpr Dialect kStrictTable{.refuses_unknown = true};

}  // namespace

std::string Table::write(const Visit& visit) {
  Table table(nullptr);
  table.visit_object(visit);
  return table.writer_.take();
}

void Table::append(Writer& w, const Visit& visit) {
  Table table(nullptr);
  std::swap(table.writer_, w);
  visit(table);
  std::swap(table.writer_, w);
}

std::string Table::read(Value object, const Format& format, const Visit& visit) {
  Table table(&format);
  table.path_.push_back({{}, 0, object});
  table.visit_object(visit);
  return std::move(table.problem_);
}

Result<void> Table::parse(std::string_view text, const Format& format, const Visit& visit) {
  std::string problem = "it is too long";
  if (text.size() <= format.bytes_max) {
    const auto document = Document::parse(std::string(text), kTableDepthMax);
    problem = document ? read(document.value().root(), format, visit) : document.error().text();
  }
  if (problem.empty()) return ok();
  return Error(format.code, cat(format.what, " cannot be read: ", problem));
}

bool Table::has(std::string_view name, bool written) {
  return reading() ? object_->present(name).has_value() : written;
}

void Table::check(bool holds, std::string_view name, std::string_view problem) {
  if (reading() && !holds) fail(problem, name);
}

void Table::raw(std::string_view name, std::string_view json) {
  if (!reading() && !json.empty()) writer_.key(name).raw(json);
}

void Table::hex(std::string_view name, std::uint64_t& value) {
  if (!enter(name)) return;
  visit_hex(value);
  leave();
}

void Table::hex_list(std::string_view name, std::vector<std::optional<std::uint64_t>>& values,
                     std::size_t count_max) {
  if (!enter(name)) return;
  elements(values, count_max, [this](std::optional<std::uint64_t>& value) {
    if (reading() && !path_.back().value.is(Kind::null)) value = 0;
    if (value) visit_hex(*value);
    if (!value && !reading()) writer_.null();
  });
  leave();
}

void Table::base64(std::string_view name, std::string& bytes, std::size_t bytes_max) {
  std::string text = reading() ? std::string() : to_base64(as_bytes(bytes));
  (*this)(name, text, (bytes_max + 2) / 3 * 4);
  if (!reading()) return;
  const std::optional<Bytes> decoded = parse_base64(text);
  if (!decoded) return fail("must be base64", name);
  if (decoded->size() > bytes_max) return fail("is too long", name);
  bytes = to_text(*decoded);
}

bool Table::enter(std::string_view name) {
  if (!reading()) {
    writer_.key(name);
    return true;
  }
  // The field is looked up after a problem too, so that it does not count as unknown.
  const std::optional<Value> value = object_->present(name);
  if (!value && !format_->tolerant) fail("is missing", name);
  if (!value || !problem_.empty()) return false;
  path_.push_back({name, 0, *value});
  return true;
}

void Table::enter_element(std::size_t index) {
  if (reading()) path_.push_back({{}, index, path_.back().value.element(index)});
}

void Table::leave() {
  if (!reading()) return;
  skipped_ = path_.back().unusable;
  path_.pop_back();
}

void Table::visit(std::string& text, std::uint64_t max) {
  if (!reading()) return static_cast<void>(writer_.value(text));
  const auto found = as<std::string_view>(path_.back().value);
  if (!found) return fail("must be a string");
  if (exceeds(found->size(), max != 0 ? max : format_->text_bytes_max)) return fail("is too long");
  text = format_->escapes_text ? printable(*found, false) : std::string(*found);
}

void Table::visit(bool& flag, std::uint64_t) {
  if (!reading()) return static_cast<void>(writer_.value(flag));
  const auto found = as<bool>(path_.back().value);
  if (!found) return fail("must be true or false");
  flag = *found;
}

void Table::visit(std::int64_t& number, std::uint64_t) {
  if (!reading()) return static_cast<void>(writer_.value(number));
  const auto found = as<std::int64_t>(path_.back().value);
  if (!found) return fail("must be an integer");
  number = *found;
}

std::uint64_t Table::whole_number(std::uint64_t number, std::uint64_t type_max, std::uint64_t max,
                                  std::string_view wanted) {
  if (!reading()) {
    writer_.value(number);
    return number;
  }
  const auto found = as<std::uint64_t>(path_.back().value);
  if (!found || *found > type_max) {
    fail(cat("must be ", wanted));
  } else if (exceeds(*found, max != 0 ? max : format_->number_max)) {
    fail("is too large");
  } else {
    return *found;
  }
  return number;
}

void Table::visit_hex(std::uint64_t& bits) {
  if (!reading()) return static_cast<void>(writer_.value(to_hex16(bits)));
  const auto text = as<std::string_view>(path_.back().value);
  if (!text) return fail("must be a string");
  const auto found = parse_hex16(*text);
  if (!found) return fail("must be 16 hex digits");
  bits = *found;
}

std::size_t Table::begin_array(std::size_t count, std::size_t count_max) {
  if (!reading()) {
    writer_.begin_array();
    return count;
  }
  const Value array = path_.back().value;
  if (!array.is(Kind::array)) fail("must be an array");
  if (exceeds(array.size(), count_max)) fail("has too many elements");
  return problem_.empty() && array.is(Kind::array) ? array.size() : 0;
}

void Table::visit_object(const Visit& visit_members) {
  if (!reading()) {
    writer_.begin_object();
    visit_members(*this);
    writer_.end_object();
    return;
  }
  const Value value = path_.back().value;
  if (!value.is(Kind::object)) return fail("must be an object");
  if (format_->strict && value.unique_size() != value.size())
    return fail("has a field more than once");
  Fields fields(value, format_->strict ? kStrictTable : kLenientTable);
  Fields* const outer = std::exchange(object_, &fields);
  visit_members(*this);
  object_ = outer;
  if (const auto unknown = fields.first_unknown()) {
    problem_.clear();  // a misspelled field is also missing, and its spelling is more useful
    fail("is not a known field",
         unknown->empty() ? "\"\"" : shortened(*unknown, kWordBytesShown, "..."));
  }
}

bool Table::exceeds(std::uint64_t size, std::uint64_t max) const {
  return size > max && !format_->tolerant;
}

void Table::fail(std::string_view problem, std::string_view name) {
  if (format_->tolerant) path_.back().unusable = true;
  if (format_->tolerant || !problem_.empty()) return;
  std::string path;
  for (std::size_t i = 1; i < path_.size(); ++i) {
    const Step& step = path_[i];
    path += step.name.empty() ? cat('[', step.index, ']') : cat(i == 1 ? "" : ".", step.name);
  }
  if (!name.empty()) path += cat(path.empty() ? "" : ".", name);
  problem_ = cat(path.empty() ? "the body" : path, ' ', problem);
}

void Table::refuse_word(std::string_view name, std::string_view word) {
  if (format_->tolerant) return;
  fail(cat("has the unknown value \"", shortened(word, kWordBytesShown, "..."), '"'), name);
}

}  // namespace narad::json
