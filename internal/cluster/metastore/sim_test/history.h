#pragma once
// History: records client operations and checks that they are linearizable, meaning that each took
// effect at one instant between its call and its response. Keys are independent, so each is checked
// separately. An operation with an unknown outcome took effect at some time after its call, or
// never.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace narad::metastore::simtest {

// A key holds a register, which is written unconditionally, and a counter, which is incremented by
// compare-and-set.
struct KeyState {
  std::int64_t value = 0;
  std::uint32_t count = 0;
  friend auto operator<=>(const KeyState&, const KeyState&) = default;
};

struct Operation {
  enum class Kind : std::uint8_t { read, write, raise };
  enum class Outcome : std::uint8_t { done, refused, unknown };
  int client = 0;
  int key = 0;
  Kind kind = Kind::read;
  std::int64_t value = 0;      // for write
  std::uint32_t count = 0;     // for raise: succeeds if the counter is `count` - 1
  std::uint64_t called = 0;    // position in the history; unique
  std::uint64_t answered = 0;  // likewise; meaningless if the outcome is unknown
  Outcome outcome = Outcome::unknown;
  KeyState seen;  // the result of a successful read
};
std::string describe(const Operation& op);

class History {
 public:
  // Begins an operation and returns its id.
  std::size_t call(Operation op);
  void done(std::size_t id);
  void refused(std::size_t id);  // for raise: the counter had another value
  void read(std::size_t id, KeyState seen);
  // Drops an operation that certainly had no effect, or a read that got no response.
  void forget(std::size_t id);
  void unknown(std::size_t id);

  std::size_t size() const;  // without the forgotten
  std::size_t unknowns() const;
  // Returns the operations of a key that is not linearizable, or nullopt if every key is.
  std::optional<std::string> violation() const;

 private:
  struct Slot {
    Operation op;
    bool open = true;
    bool forgotten = false;
  };
  std::vector<Slot> slots_;
  std::uint64_t clock_ = 0;
};

}  // namespace narad::metastore::simtest
