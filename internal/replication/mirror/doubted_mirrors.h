#pragma once
// DoubtedMirrors remembers the nodes that have failed to store a write, and asks them for room with
// a call that has no records. That lets the WAL refuse a message before it stores it. A node is in
// doubt until it has room for a write as large as the one that failed. Owned by the Sender; runs on
// the node's loop.
#include <map>
#include <string>
#include <vector>

#include "internal/cluster/peer/peers.h"
#include "pkg/async/task_group.h"

namespace narad::mirror {

class DoubtedMirrors {
 public:
  // `tasks` must be stopped before this object is destroyed.
  DoubtedMirrors(Env& env, peer::Caller& caller, TaskGroup& tasks)
      : env_(env), caller_(caller), tasks_(tasks), answered_(env) {}

  void note_failure(const std::string& node, std::uint64_t bytes, const Error& why);
  void note_room(const std::string& node, std::uint64_t bytes);
  std::size_t size() const { return nodes_.size(); }

  struct Wanted {
    std::size_t nodes = 0;
    std::uint64_t bytes = 0;
    Nanos retry_for{0};  // nodes without room are asked again for this long
    Nanos deadline{0};   // for a node that does not respond
  };
  // Returns once enough of `members` are not in doubt, or have reported enough room since the call.
  // The error says why one of the others has not. Forgets the nodes that are no members.
  Task<Result<void>> find_room(std::vector<std::string> members, Wanted wanted);

 private:
  struct Doubted {
    std::uint64_t failed_bytes = 0;
    std::string why;
    std::uint64_t room = 0;
    Nanos answered_at = Nanos::min();  // with that room
    bool is_asked = false;
  };
  Task<void> ask(std::string node, Nanos deadline);

  Env& env_;
  peer::Caller& caller_;
  TaskGroup& tasks_;
  std::map<std::string, Doubted> nodes_;
  Event answered_;
};

}  // namespace narad::mirror
