#pragma once
// How far a restore has come, so that the same command can continue it. Pure.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::backup {

// A topic gets its own messages before the copies from its parent, which are newer.
enum class Stage : std::uint8_t { definitions, messages, copies, resuming };
std::string_view to_string(Stage stage);

struct RestoreProgress {
  struct Topic {
    std::string name;
    Incarnation id{0};
    // If known: how many offsets it has used, unless others write to it.
    std::optional<std::uint64_t> records = {};
  };
  std::string sha256, options;  // of the backup, and of the command
  std::uint64_t id = 0;         // random; part of each deduplication id
  std::vector<std::string> new_topics, new_users;
  Stage stage = Stage::definitions;
  std::vector<Topic> topics;  // that get messages; known after the first stage; by name
  std::uint64_t records = 0;  // of the file, that this stage has finished
  std::uint64_t sent = 0;     // messages, in all stages
  UnixMillis saved_at{0};
  std::vector<std::string> notes;  // of the first stage, for the report
};

std::string encode_progress(const RestoreProgress& progress);
// Errors: data_loss.
Result<RestoreProgress> decode_progress(std::string_view text);

}  // namespace narad::backup
