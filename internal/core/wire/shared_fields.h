#pragma once
// The format and the JSON fields that several messages share. Internal to this directory.
#include <string_view>

#include "internal/core/model/names.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/json/table.h"

namespace narad::wire {

inline constexpr std::size_t kFreeTextBytesMax = 4096;

// Strings are names and ids, unless they state a limit of their own.
constexpr json::Format body_format(std::string_view what, std::size_t bytes_max) {
  return {.what = what, .bytes_max = bytes_max, .text_bytes_max = 255};
}

void describe_partition(TopicPartition& m, json::Table& t);
void describe_drain(DrainStatus& m, json::Table& t);
// Left out for the base level, as release 0.1.0 does.
void release_fields(json::Table& t, NodeRelease& release);
// Left out if no disk is reported: by an older release, or before the first measurement.
void capacity_field(json::Table& t, MemberCapacity& capacity);

}  // namespace narad::wire
