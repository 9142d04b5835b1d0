#pragma once
// Book: records each send and delivery of every item, so that the demo can count lost, damaged and
// duplicated messages. Does no I/O.
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "cmd/narad-demo/input.h"

namespace narad::demo {

struct Totals {
  std::uint64_t accepted = 0;   // items that got a 202
  std::uint64_t resent = 0;     // repeated sends after a missing response
  std::uint64_t delivered = 0;  // distinct items that were delivered
  std::uint64_t delivered_bytes = 0;
  std::uint64_t lost = 0;                // accepted but never delivered
  std::uint64_t damaged = 0;             // delivered with different bytes, or never sent
  std::uint64_t duplicates = 0;          // deliveries beyond the first
  std::uint64_t duplicates_resent = 0;   // of those: stored twice, because it was sent twice
  std::uint64_t duplicates_moved = 0;    // of those: stored twice, though it was sent once
  std::uint64_t duplicates_unacked = 0;  // of those: redelivered, because no ack took effect
};

class Book {
 public:
  // Adds an item and returns its 0-based index. Key and payload together must be unique in the
  // topic.
  std::size_t add(Item item);
  const Item& item(std::size_t number) const { return entries_[number].item; }
  std::size_t size() const { return entries_.size(); }

  void sent(std::size_t item, bool accepted);
  // Records a delivery. (partition, offset) distinguishes a second stored copy from a redelivery.
  void delivered(const std::string& topic, const std::string& key, const std::string& payload,
                 std::uint32_t partition, std::uint64_t offset);
  bool all_delivered() const { return outstanding_ == 0; }  // of those that were added
  Totals totals() const;

 private:
  struct Entry {
    Item item;
    std::uint64_t sends = 0;
    bool accepted = false;
    std::map<std::pair<std::uint32_t, std::uint64_t>, std::uint64_t> places;  // deliveries by place
  };
  std::deque<Entry> entries_;
  std::multimap<std::pair<std::string, std::string>, std::size_t> by_key_;
  std::uint64_t outstanding_ = 0;
  std::uint64_t damaged_ = 0;
};

}  // namespace narad::demo
