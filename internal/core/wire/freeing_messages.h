#pragma once
// The body of POST /peer/v1/free, with which a node whose disk is nearly full asks the owner of its
// replicas to free settled messages. It is JSON. The decoder returns invalid_argument. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/names.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kFreeRequestsMax = 256;

struct FreeRequest {
  TopicPartition partition;
  Incarnation incarnation{0};
  Offset oldest{0};  // of the caller's replica
  Offset below{0};   // the owner is to free what it may below this, at any age
  std::optional<std::uint64_t> available_bytes = {};  // on the replica's volume
  // If set, the owner frees only enough for the partition to fit in so many bytes, if it can.
  std::optional<std::uint64_t> fits_bytes = {};
  friend bool operator==(const FreeRequest&, const FreeRequest&) = default;
};

struct FreeCall {
  std::vector<FreeRequest> requests;
  // A disk of the called node that lacks so many bytes of room for a copy; or empty and 0.
  std::string disk = {};
  std::uint64_t missing_bytes = 0;
  friend bool operator==(const FreeCall&, const FreeCall&) = default;
};

std::string encode(const FreeCall& m);
Result<FreeCall> decode_free_call(std::string_view body);

}  // namespace narad::wire
