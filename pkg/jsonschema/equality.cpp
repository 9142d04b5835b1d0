#include "pkg/jsonschema/equality.h"

#include <algorithm>
#include <cstring>
#include <vector>

#include "pkg/base/text.h"

namespace narad::jsonschema {
namespace {

using json::Kind;
using json::Value;

void append_count(std::string& out, std::size_t n) {
  const auto wide = static_cast<std::uint32_t>(n);
  char bytes[4];
  std::memcpy(bytes, &wide, 4);
  out.append(bytes, 4);
}

void append_text(std::string& out, std::string_view text) {
  append_count(out, text.size());
  out += text;
}

double number_of(Value value) {
  const double d = value.as_double().value_or(0);
  return d == 0 ? 0.0 : d;  // no negative zero
}

// A scalar, or the opening of a container.
void append_head(std::string& out, Value value, Precision precision) {
  switch (value.kind()) {
    case Kind::null:
      out += 'n';
      return;
    case Kind::boolean:
      out += value.as_bool() ? 't' : 'f';
      return;
    case Kind::number: {
      if (const auto decimal = beyond_float(value, precision)) {
        out += decimal->negative ? '-' : '+';
        append_text(out, cat(decimal->digits, "e", decimal->exponent));
        return;
      }
      const double d = number_of(value);
      char bytes[8];
      std::memcpy(bytes, &d, 8);
      out += 'd';
      out.append(bytes, 8);
      return;
    }
    case Kind::string:
      out += 's';
      append_text(out, value.as_string());
      return;
    case Kind::array:
      out += '[';
      append_count(out, value.size());
      return;
    case Kind::object:
      out += '{';
      append_count(out, value.unique_size());
      return;
  }
}

bool is_container(Value value) { return value.is(Kind::array) || value.is(Kind::object); }

template <class T>
std::optional<std::size_t> equal_neighbours(std::vector<std::pair<T, std::size_t>>& sorted) {
  std::sort(sorted.begin(), sorted.end());
  const auto at =
      std::adjacent_find(sorted.begin(), sorted.end(),
                         [](const auto& a, const auto& b) { return a.first == b.first; });
  if (at == sorted.end()) return std::nullopt;
  return std::next(at)->second;
}

}  // namespace

std::size_t append_canonical(std::string& out, Value value, Precision precision,
                             std::size_t bytes_max) {
  struct Open {
    Value container;
    std::size_t next;
  };
  const std::size_t limit =
      bytes_max > out.max_size() - out.size() ? out.max_size() : out.size() + bytes_max;
  const std::size_t size_before = out.size();
  // A number has a short form, but all of its digits are read.
  const auto digits_of = [](Value v) { return v.is(Kind::number) ? v.raw().size() : 0; };
  std::size_t digits = digits_of(value);
  std::size_t children = 0;
  std::vector<Open> open;
  append_head(out, value, precision);
  if (is_container(value)) open.push_back({value, 0});
  while (!open.empty() && out.size() <= limit) {
    Open& top = open.back();
    const bool array = top.container.is(Kind::array);
    const std::size_t size = array ? top.container.size() : top.container.unique_size();
    if (top.next == size) {
      open.pop_back();
      continue;
    }
    const std::size_t i = top.next++;
    const Value child = array ? top.container.element(i) : top.container.unique_member(i).value;
    if (!array) append_text(out, top.container.unique_member(i).name);
    append_head(out, child, precision);
    if (is_container(child)) open.push_back({child, 0});
    digits += digits_of(child);
    ++children;
  }
  return children / 2 + digits / 16 + (out.size() - size_before) / 64;
}

std::optional<std::size_t> find_duplicate(Value array, Precision precision) {
  // By kind: values of different kinds are never equal, and the common kinds sort fast.
  std::optional<std::size_t> seen_null, seen_true, seen_false;
  std::vector<std::pair<double, std::size_t>> numbers;
  std::vector<std::pair<std::string_view, std::size_t>> strings;
  std::vector<std::pair<std::string, std::size_t>> others;
  for (std::size_t i = 0; i < array.size(); ++i) {
    const Value v = array.element(i);
    switch (v.kind()) {
      case Kind::string:
        strings.emplace_back(v.as_string(), i);
        break;
      case Kind::number:
        if (!beyond_float(v, precision)) {
          numbers.emplace_back(number_of(v), i);
          break;
        }
        [[fallthrough]];
      case Kind::array:
      case Kind::object:
        append_canonical(others.emplace_back(std::string(), i).first, v, precision,
                         std::string::npos);
        break;
      case Kind::null:
      case Kind::boolean: {
        auto& seen = v.is(Kind::null) ? seen_null : v.as_bool() ? seen_true : seen_false;
        if (seen) return i;
        seen = i;
      }
    }
  }
  if (auto at = equal_neighbours(numbers)) return at;
  if (auto at = equal_neighbours(strings)) return at;
  return equal_neighbours(others);
}

}  // namespace narad::jsonschema
