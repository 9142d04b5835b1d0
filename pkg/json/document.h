#pragma once
// Document is a parsed JSON text: an immutable tree that preserves how each value was written.
//
// Unlike a general-purpose DOM, it keeps the raw text of every value (schemas are compared byte for
// byte), the spelling of numbers (an integer field rejects 3.0), the order of members, and
// duplicate members. The tree is built without recursion, and the caller limits the nesting depth.
//
// Lifetime: a Value points into its Document and is valid as long as the Document lives (moving the
// Document is fine). Thread-safe for reading.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::json {

enum class Kind : std::uint8_t { null, boolean, number, string, array, object };
// Returns "null", "a boolean", "a number", "a string", "an array" or "an object".
std::string_view describe(Kind kind);

class Value;
struct Member;

class Document {
 public:
  // Parses one value. Returns invalid_argument if json::check() rejects the text, and too_large if
  // it exceeds 1 GiB.
  static Result<Document> parse(std::string text, std::size_t depth_max);

  Document(Document&&) noexcept;
  Document& operator=(Document&&) noexcept;
  ~Document();

  Value root() const;
  const std::string& text() const;

 private:
  friend class Value;
  struct Tree;
  explicit Document(std::unique_ptr<Tree> tree);
  std::unique_ptr<Tree> tree_;
};

class Value {
 public:
  Kind kind() const;
  bool is(Kind k) const { return kind() == k; }
  // Returns the value's original text, without surrounding white space.
  std::string_view raw() const;
  // Returns an id that is unique within the document. Ids increase in text order, so the ids of a
  // value's descendants lie between its own id and the id of the next value after it.
  std::uint32_t id() const { return node_; }

  bool as_bool() const;                // REQUIRES a boolean
  std::string_view as_string() const;  // unescaped UTF-8; REQUIRES a string
  // Return the exact integer, or nullopt if the number has a fraction or an exponent or does not
  // fit. REQUIRES a number.
  std::optional<std::int64_t> as_int64() const;
  std::optional<std::uint64_t> as_uint64() const;
  // Returns the nearest double, or nullopt if the number overflows a double. REQUIRES a number.
  std::optional<double> as_double() const;

  // Returns the number of array elements or object members (including duplicates); 0 for scalars.
  std::size_t size() const;
  Value element(std::size_t i) const;  // REQUIRES an array, i < size()
  Member member(std::size_t i) const;  // in the order of the text; REQUIRES an object, i < size()

  // Access to members by name. If a name repeats, only its last member is visible. REQUIRES an
  // object.
  std::optional<Value> find(std::string_view name) const;
  std::size_t unique_size() const;
  Member unique_member(std::size_t i) const;  // sorted by name bytewise; i < unique_size()
  Value unique_name(std::size_t i) const;     // its name, as a string value

 private:
  friend class Document;
  Value(const Document::Tree* tree, std::uint32_t node) : tree_(tree), node_(node) {}
  const Document::Tree* tree_;
  std::uint32_t node_;
};

struct Member {
  std::string_view name;
  Value value;
};

// Returns the JSON pointer (RFC 6901) from `root` to the value with this id. For the id of a member
// name, returns the pointer to the enclosing object. REQUIRES: `id` is within `root`.
std::string pointer_to(Value root, std::uint32_t id);

}  // namespace narad::json
