#pragma once
// FsckCheck runs `narad fsck` on the simulated disks and compares its report with the damage that
// the run has injected. It reads clones, so it changes neither a disk's state nor its faults and
// counters. The World owns it, and it survives every crash of the nodes.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "internal/offline/fsck/codes.h"
#include "internal/testing/simtest/checks/oracle.h"
#include "internal/testing/simtest/faults/defects.h"
#include "pkg/sim/reach.h"
#include "pkg/sim/sim_fs.h"

namespace narad::fsck {
struct Finding;
class Report;
}  // namespace narad::fsck

namespace narad::simtest {

class FsckCheck {
 public:
  // The disk of one node, with its data directory and further volumes.
  struct Node {
    int id = 0;
    const sim::SimFs* disk = nullptr;
    std::vector<std::string> roots;
  };

  // Both references must outlive this object.
  FsckCheck(Oracle& oracle, sim::Reach& reach, Defect defect, sim::Rng random);

  // ---- injected damage
  // A bit of `path` was flipped at `byte`; `before` is the disk without the flip. If the byte is
  // live, every check must report it for as long as the file stays as it is now.
  void rotted(const Node& node, const sim::SimFs& before, const std::string& path,
              std::uint64_t byte);
  void staging_rotted() { staging_rotted_ = true; }
  // A fault has caused what `codes` describe, until the operator has recovered from it.
  void expect(std::initializer_list<fsck::Code> codes) { expected_.insert(codes); }
  // A replica was emptied, rolled back or damaged, until the cluster has healed.
  void replica_lost();
  // A replica with damage may be quarantined, and the damage then stays.
  void replica_rotted(const std::string& directory) {
    rotted_copies_.insert(directory + ".quarantine");
  }
  void stays_damaged(const std::string& path) { rotted_copies_.insert(path); }
  void recovered() { expected_.clear(); }
  // Until the node has caught up, its metadata may assign it partitions that it has removed.
  void metadata_emptied(int node) { behind_ = node; }
  void caught_up(int node) {
    if (behind_ == node) behind_.reset();
  }

  // ---- checks
  // Whether the report may list copies that hold records which their partition's owner lacks.
  enum class Copies : std::uint8_t { may_remain, all_salvaged };
  // Checks `nodes` together. fsck must report the injected damage and no other problem.
  void check(const std::vector<Node>& nodes, const char* when, Copies copies = Copies::may_remain);
  // Flips one live bit of a log and one of a WAL, in a clone of the disk. fsck must report both.
  void probe(const Node& node);

 private:
  struct Rot {
    std::uint64_t byte = 0;
    Bytes contents;  // of the file after the flip
  };
  fsck::Report run(const std::vector<Node>& nodes) const;
  bool is_injected(const fsck::Finding& finding) const;
  void require_rot(const fsck::Report& report, int node, const std::string& path,
                   std::uint64_t byte);

  Oracle& oracle_;
  sim::Reach& reach_;
  const Defect defect_;
  sim::Rng random_;
  std::map<std::pair<int, std::string>, Rot> rots_;  // by node and path
  // Parts of the paths of all copies of partitions with rot. A move copies damage as it is.
  std::set<std::string> rotted_copies_;
  bool staging_rotted_ = false;
  std::optional<int> behind_;
  std::set<fsck::Code> expected_;
};

}  // namespace narad::simtest
