#pragma once
// A table lists the JSON fields of a type once, for both writing and reading. Pure.
//
//   void describe(Answer& m, json::Table& t) {
//     t("leader", m.leader, 255);
//     t.hex("cluster", m.cluster_id);
//     t.optional("zone", m.zone);
//     t.objects("disks", m.disks, describe, kDisksMax);
//   }
//   const std::string text = json::encode(answer, describe);
//   const Result<Answer> again = json::decode<Answer>({"the answer"}, text, describe);
//
// Fields are written in the order of the calls. A reader treats null as absent, and stops at the
// first problem, which it reports with its path: "disks[2].id is too long".
//
// While a table writes, the value is constant and may be shared with other threads, so a describe()
// function may assign to it only if reading() is true.
#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/json/fields.h"
#include "pkg/json/writer.h"

namespace narad::json {

// What a reader accepts.
struct Format {
  std::string_view what{};  // for errors: "the heartbeat"
  std::size_t bytes_max = SIZE_MAX;
  // The limits of the strings and unsigned numbers that state none of their own.
  std::size_t text_bytes_max = SIZE_MAX;
  std::uint64_t number_max = UINT64_MAX;
  bool strict = false;  // unknown and repeated fields are errors
  Errc code = Errc::invalid_argument;
  // For showing what an older or newer release has written. Nothing is an error, and no limit
  // applies. A missing or unusable field is left as it is, and such an element is left out.
  bool tolerant = false;
  bool escapes_text = false;  // strings go through printable(), so that they are safe on a terminal
};

class Table;
template <class T>
using Describe = void (*)(std::type_identity_t<T>&, Table&);

class Table {
 public:
  using Visit = std::function<void(Table&)>;
  // Returns the object whose fields `visit` lists.
  static std::string write(const Visit& visit);
  // Adds those fields to the open object of `w`.
  static void append(Writer& w, const Visit& visit);
  // Reads those fields from `object`. Returns the first problem, or an empty string.
  static std::string read(Value object, const Format& format, const Visit& visit);
  // The same for a text. The error says "<what> cannot be read: <problem>".
  static Result<void> parse(std::string_view text, const Format& format, const Visit& visit);

  bool reading() const { return format_ != nullptr; }

  // ---- Strings, booleans, integers, and vectors of these. `max` limits the bytes of a string or
  // the value of an unsigned number, also within a vector; 0 stands for the format's limit.

  // A required field.
  template <class T>
  void operator()(std::string_view name, T& value, std::uint64_t max = 0) {
    if (!enter(name)) return;
    visit(value, max);
    leave();
  }
  // A field that is left out while it is nullopt.
  template <class T>
  void operator()(std::string_view name, std::optional<T>& value, std::uint64_t max = 0) {
    if (engage(name, value) == nullptr) return;
    (*this)(name, *value, max);
    if (skipped_) value.reset();
  }
  // A field that is left out while it is 0, false or empty.
  template <class T>
  void optional(std::string_view name, T& value, std::uint64_t max = 0) {
    if (differs(name, value, T{})) (*this)(name, value, max);
  }
  // A field that is left out while it has its `usual` value.
  template <class T>
  void unless(std::string_view name, T& value, const std::type_identity_t<T>& usual) {
    if (differs(name, value, usual)) (*this)(name, value);
  }
  // A required vector with at most `count_max` elements.
  template <class T>
  void list(std::string_view name, std::vector<T>& values, std::size_t count_max,
            std::uint64_t max = 0) {
    if (!enter(name)) return;
    elements(values, count_max, [&](T& value) { visit(value, max); });
    leave();
  }

  // A value that is JSON already. It is left out while it is empty, and a reader ignores it.
  void raw(std::string_view name, std::string_view json);

  // ---- Values that are written as strings

  // 64 bits as 16 hex digits, because many JSON parsers round large numbers.
  void hex(std::string_view name, std::uint64_t& value);
  template <class Tag>
  void hex(std::string_view name, StrongNumber<Tag>& value) {
    std::uint64_t bits = value.value();
    hex(name, bits);
    if (reading()) value = StrongNumber<Tag>(bits);
  }
  // Left out while it is 0.
  template <class T>
  void optional_hex(std::string_view name, T& value) {
    if (differs(name, value, T{})) hex(name, value);
  }
  // An array of hex strings and nulls.
  void hex_list(std::string_view name, std::vector<std::optional<std::uint64_t>>& values,
                std::size_t count_max);
  void base64(std::string_view name, std::string& bytes, std::size_t bytes_max);
  // One of `all`, by the name that to_string() gives it.
  template <class E, std::size_t N>
  void choice(std::string_view name, E& value, const std::array<E, N>& all) {
    std::string word(reading() ? std::string_view() : to_string(value));
    (*this)(name, word);
    if (!reading()) return;
    for (const E candidate : all) {
      if (word != to_string(candidate)) continue;
      value = candidate;
      return;
    }
    refuse_word(name, word);
  }

  // ---- Nested objects

  template <class T>
  void object(std::string_view name, T& value, Describe<T> describe) {
    if (!enter(name)) return;
    members(value, describe);
    leave();
  }
  // Left out while it is nullopt.
  template <class T>
  void optional_object(std::string_view name, std::optional<T>& value, Describe<T> describe) {
    if (engage(name, value) == nullptr) return;
    object(name, *value, describe);
    if (skipped_) value.reset();
  }
  template <class T>
  void objects(std::string_view name, std::vector<T>& values, Describe<T> describe,
               std::size_t count_max = SIZE_MAX) {
    if (!enter(name)) return;
    elements(values, count_max, [&](T& value) { members(value, describe); });
    leave();
  }
  // Left out while it is empty.
  template <class T>
  void optional_objects(std::string_view name, std::vector<T>& values, Describe<T> describe) {
    if (has(name, !values.empty())) objects(name, values, describe);
  }

  // ---- Conditions

  // A reader returns whether the field is there, and a writer returns `written`. So has(name, true)
  // guards a field that is always written, but that an older release did not write.
  bool has(std::string_view name, bool written);
  // The same for fields that are written if `value` is set. Returns their value, or null.
  template <class T>
  T* engage(std::string_view name, std::optional<T>& value) {
    if (!has(name, value.has_value())) return nullptr;
    if (reading()) value.emplace(T{});
    return &*value;
  }
  // Unless `holds`, a reader fails with the field's path and `problem`, such as "is empty". For a
  // tolerant reader, the object that has the field is unusable.
  void check(bool holds, std::string_view name, std::string_view problem);

 private:
  // A value on the path from the root to the one being read.
  struct Step {
    std::string_view name;  // empty for the root and for an element
    std::size_t index = 0;
    Value value;
    bool unusable = false;  // only in a tolerant format
  };
  explicit Table(const Format* format) : format_(format) {}

  template <class T>
  bool differs(std::string_view name, T& value, const T& usual) {
    if (has(name, value != usual)) return true;
    if (reading()) value = usual;
    return false;
  }

  // Make a field or an element the current value. Unless enter() returns false, call leave().
  bool enter(std::string_view name);
  void enter_element(std::size_t index);
  void leave();

  // These write or read the current value.
  void visit(std::string& text, std::uint64_t max);
  void visit(bool& flag, std::uint64_t max);
  void visit(std::int64_t& number, std::uint64_t max);
  template <std::unsigned_integral T>
  void visit(T& number, std::uint64_t max, std::string_view wanted = "a non-negative integer") {
    const std::uint64_t found = whole_number(number, std::numeric_limits<T>::max(), max, wanted);
    if (reading()) number = static_cast<T>(found);
  }
  template <class Tag, class Rep>
  void visit(StrongNumber<Tag, Rep>& number, std::uint64_t max) {
    Rep plain = number.value();
    if constexpr (std::is_same_v<StrongNumber<Tag, Rep>, PartitionId>) {
      visit(plain, max, "a partition number");
    } else {
      visit(plain, max);
    }
    if (reading()) number = StrongNumber<Tag, Rep>(plain);
  }
  template <class T>
  void visit(std::vector<T>& values, std::uint64_t max) {
    elements(values, SIZE_MAX, [&](T& value) { visit(value, max); });
  }
  template <class T, class Each>
  void elements(std::vector<T>& values, std::size_t count_max, Each each) {
    const std::size_t count = begin_array(values.size(), count_max);
    if (reading()) values.clear();
    for (std::size_t i = 0; i < count && problem_.empty(); ++i) {
      enter_element(i);
      each(reading() ? values.emplace_back() : values[i]);
      leave();
      if (skipped_) values.pop_back();
    }
    if (!reading()) writer_.end_array();
  }
  template <class T>
  void members(T& value, Describe<T> describe) {
    visit_object([&value, describe](Table& t) { describe(value, t); });
  }
  void visit_object(const Visit& visit_members);
  void visit_hex(std::uint64_t& bits);
  std::uint64_t whole_number(std::uint64_t number, std::uint64_t type_max, std::uint64_t max,
                             std::string_view wanted);
  std::size_t begin_array(std::size_t count, std::size_t count_max);  // returns the count to visit

  bool exceeds(std::uint64_t size, std::uint64_t max) const;
  // Records a problem of the current value, or of its field `name`, unless there is one already.
  void fail(std::string_view problem, std::string_view name = {});
  void refuse_word(std::string_view name, std::string_view word);

  const Format* format_;  // null while writing
  Writer writer_;
  std::vector<Step> path_;
  Fields* object_ = nullptr;  // the innermost object being read
  std::string problem_;
  bool skipped_ = false;  // the value that was left last is unusable
};

template <class T>
std::string encode(const T& value, Describe<T> describe) {
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): a table that writes changes nothing
  return Table::write([&](Table& t) { describe(const_cast<T&>(value), t); });
}

// Adds the fields of `value` to the open object of `w`.
template <class T>
void append(Writer& w, const T& value, Describe<T> describe) {
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): a table that writes changes nothing
  Table::append(w, [&](Table& t) { describe(const_cast<T&>(value), t); });
}

template <class T>
Result<T> decode(const Format& format, std::string_view text, Describe<T> describe) {
  T value;
  NARAD_TRY(Table::parse(text, format, [&](Table& t) { describe(value, t); }));
  return value;
}

}  // namespace narad::json
