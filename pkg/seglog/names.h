#pragma once
// Names of the files that a log keeps in its partition directory.
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"

namespace narad::seglog {

inline constexpr std::string_view kHwmName = "hwm";
inline constexpr std::string_view kSegmentSuffix = ".log";  // frames
inline constexpr std::string_view kSumSuffix = ".sum";      // digests of a sealed segment's blocks
inline constexpr std::string_view kCutSuffix = ".cut";      // bytes that recovery truncated
// The same for a replicated log. Other replicas have those of its records that were committed.
inline constexpr std::string_view kReplicaCutSuffix = ".replica.cut";
inline constexpr std::string_view kStraySuffix = ".stray";  // added to a ".log" that is no segment
inline constexpr std::string_view kFreshSuffix = ".fresh";  // a copy or new segment being written
// An empty file that says that retention has removed every offset below the one in its name.
inline constexpr std::string_view kStartSuffix = ".start";
// An empty file that says that the owner has freed every offset below the one in its name: all of
// them were copied to the topic's children, and are settled or have a stand-in.
inline constexpr std::string_view kSettledSuffix = ".settled";
// An empty file that says that unsettled records were freed, so that the log needs its stand-ins
// up to the offset in the name. A frame of stand-ins ends there.
inline constexpr std::string_view kStandInsSuffix = ".stand-ins";
// An empty file that says that the record with this offset could not be read. It stops freeing.
inline constexpr std::string_view kUnreadableSuffix = ".unreadable";

// Returns the base offset as 20 digits, then the suffix: "00000000000000000042.log".
std::string log_file_name(Offset base, std::string_view suffix);
std::string segment_name(Offset base);
// Returns the base offset of a name that log_file_name() made with `suffix`, otherwise nullopt.
std::optional<Offset> parse_log_file_name(std::string_view name, std::string_view suffix);
// The same for a name with either suffix of cut bytes.
std::optional<Offset> parse_cut_file_name(std::string_view name);

}  // namespace narad::seglog
