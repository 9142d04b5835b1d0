#pragma once
// The reasons of errors that a node sends to clients and to other nodes. Their names are part of
// the interface. Pure.
#include <string>
#include <string_view>

#include "pkg/base/error.h"

namespace narad::reasons {

// The request has had no effect, although its status alone would leave that open.
inline constexpr ErrorReason kNothingChanged{"nothing_changed"};
inline constexpr ErrorReason kTopicNotFound{"topic_not_found"};
// A batch was refused because of the record with this number, counted from 1.
inline constexpr ErrorReason kRecord{"record"};
// The request needs the cluster feature level with this number.
inline constexpr ErrorReason kFeatureLevel{"feature_level"};
// Every member supports that level, so the leader is about to raise it.
inline constexpr ErrorReason kLevelRising{"level_rising"};
// A partial purge could succeed where this purge has not.
inline constexpr ErrorReason kPurgeIncomplete{"purge_incomplete"};
inline constexpr ErrorReason kRedriveRunning{"redrive_running"};
// The owner of a partition cannot find its files.
inline constexpr ErrorReason kDataMissing{"data_missing"};
// The records are in the object store, which has failed or has not delivered them yet.
inline constexpr ErrorReason kObjectStore{"object_store"};
// A partition or a node cannot remember more deduplication ids until older ones have expired.
inline constexpr ErrorReason kDeduplicationFull{"deduplication_full"};
// The topic has reached its max_backlog_messages or its max_size_bytes.
inline constexpr ErrorReason kTopicFull{"topic_full"};
// The request could discard the backlog of a protected topic.
inline constexpr ErrorReason kTopicProtected{"topic_protected"};
// The request would give up unsettled messages, or may, and lacks accept_loss. The number says how
// many were counted.
inline constexpr ErrorReason kLossNotAccepted{"loss_not_accepted"};
// The dead-letter topic that the request names does not exist.
inline constexpr ErrorReason kNoDeadLetterTopic{"no_dead_letter_topic"};
// A new topic was refused for its settings, so creating its dead-letter topic would not help.
inline constexpr ErrorReason kInvalidSettings{"invalid_settings"};
// Only between nodes: a follower has no space for records from before the caller's epoch, and its
// process knows that its log has every record that was committed while it was in sync.
inline constexpr ErrorReason kCompleteButFull{"complete_but_full"};
// A commit was refused, without effect, because a disk is nearly full. A smaller one may fit.
inline constexpr ErrorReason kNoRoom{"no_room"};

inline constexpr const char* kHeader = "X-Narad-Reason";

// Returns those of the error's reasons that are listed above, such as "feature_level=10,
// level_rising".
std::string encode(const Error& error);
// Adds the reasons in such a list to `error`. Ignores those that only a newer release knows.
Error decode(Error error, std::string_view list);

}  // namespace narad::reasons
