#pragma once
// Configuration is the set of members of a Raft group. This header also has its encoding, the
// single-step changes to it, and the policy for promoting learners to voters.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::raft {

using ReplicaId = StrongNumber<struct RaftReplicaTag>;  // 0: none

enum class MemberRole : std::uint8_t { learner = 0, voter = 1 };

struct Member {
  ReplicaId replica;
  std::string node;  // node id, for display and addressing; unique within a configuration
  MemberRole role = MemberRole::learner;
  friend bool operator==(const Member&, const Member&) = default;
};

inline constexpr std::size_t kMembersMax = 1024;
inline constexpr std::size_t kNodeNameBytesMax = 255;

// Sorted by replica id. Equal member lists are equal configurations.
class Configuration {
 public:
  Configuration() = default;
  // Returns invalid_argument for a zero or duplicate replica id, a duplicate node, a node name that
  // is too long, or too many members.
  static Result<Configuration> make(std::vector<Member> members);

  const std::vector<Member>& members() const { return members_; }
  bool empty() const { return members_.empty(); }
  const Member* find(ReplicaId replica) const;
  const Member* find_node(std::string_view node) const;
  bool is_voter(ReplicaId replica) const;
  std::vector<ReplicaId> voters() const;
  std::size_t voter_count() const;

  // version u8 = 1, count u32, then per member replica u64, role u8, name length u8, name.
  Bytes encode() const;
  // Returns data_loss, with the reason, for malformed bytes.
  static Result<Configuration> decode(ByteView bytes);

  friend bool operator==(const Configuration&, const Configuration&) = default;

 private:
  std::vector<Member> members_;
};

// "n1(1) n2(2)L": name, replica id, L for a learner.
std::string describe(const Configuration& c);

// One step; it changes the set of voters by at most one replica.
struct ConfigurationChange {
  enum class Kind : std::uint8_t {
    add_learner,  // a node already there under another replica id is replaced by this one
    promote,      // learner to voter
    demote,       // voter to learner
    remove,
  };
  Kind kind = Kind::add_learner;
  ReplicaId replica;
  std::string node;  // of add_learner
};

// Returns the changed configuration. Errors: exists, not_found or conflict if the change does not
// fit `from`; conflict if it would leave no voter; invalid_argument for a bad id or name.
Result<Configuration> apply(const Configuration& from, const ConfigurationChange& change);

// Returns the learner to promote next, or 0 for none. `ready` lists the learners that have caught
// up. An even number of voters survives no more failures than the odd number below it, so a learner
// is promoted only if that makes the number odd or a second one can follow immediately. The number
// of voters is never raised above `voters_max`.
ReplicaId next_promotion(const Configuration& c, const std::vector<ReplicaId>& ready,
                         std::size_t voters_max);

}  // namespace narad::raft
