#pragma once
// Decides where each record of a backup goes, and what a restore changes in a cluster. Pure.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "internal/operations/backup/backup_file.h"

namespace narad::backup {

// One message that a record of the file stands for.
struct Restored {
  const std::string* topic = nullptr;  // points into the catalog
  bool is_copy = false;                // the topic is a child that had yet to get the record
  // Its partition, if the topic has as many as the one that the record comes from.
  std::optional<PartitionId> partition = {};
  UnixMillis due{0};
};

// The copies that parents owe to children with a window. A parent's stored cursor lags, so a child
// may have some of them already. Restoring both would make a key's messages go backwards.
class OwedCopies {
 public:
  // Whether the file can have any.
  static bool are_possible(const Catalog& catalog);
  void add(const Record& record, const Catalog& catalog);
  // Call between the last add() and the first contains().
  void sort() { std::ranges::sort(hashes_); }
  bool contains(std::string_view child, std::string_view place) const;

 private:
  std::deque<std::pair<std::uint64_t, std::uint64_t>> hashes_;
};

// Returns none for a record that was settled and copied, that is owed, or whose section was given
// up.
std::vector<Restored> restored_from(const Record& record, const Catalog& catalog,
                                    const OwedCopies& owed);

struct Tally {
  std::uint64_t messages = 0;  // including the next two
  std::uint64_t copies = 0, delayed = 0;
  std::int64_t longest_delay_ms = 0, longest_copy_delay_ms = 0;
  void add(const Restored& message, UnixMillis now);
};

struct Contents {
  Catalog catalog;
  OwedCopies owed;
  std::map<std::string, Tally, std::less<>> tallies;  // for each topic
};

struct RestoreOptions {
  std::vector<std::string> patterns;  // empty: all topics, and the users
  bool append = false;
  bool paused = false;
  std::uint32_t replication_factor = 0;  // 0: as in the file
  bool allows_repeats = false;           // in an ordered topic, after its window has passed
};

enum class Action : std::uint8_t { create, append, leave };
std::string_view to_string(Action action);

struct Target {
  Action action = Action::create;
  TopicEntry topic;  // as it will be in the cluster
  Tally tally;       // empty for a topic that is left alone
};

struct Plan {
  std::map<std::string, Target, std::less<>> targets;
  Names users;              // to create
  std::string definitions;  // for an import; empty if there is nothing to create
  std::vector<std::string> notes;
};

// What an earlier attempt at the same restore has begun to create.
struct Begun {
  Names topics, users;
};

// Errors: not_found for a pattern without a match, and conflict with what to do.
Result<Plan> plan_restore(const Contents& file, const Definitions& cluster,
                          const RestoreOptions& options, const Begun& begun);

}  // namespace narad::backup
