#pragma once
// The topic directories whose topic.incarnation the sweep found missing or damaged. The node cannot
// use its replicas there, and no owner can refill them, but they stay in the in-sync set until the
// next commit. So the node reports them. Owned by TopicCleanup; runs on the node's event loop.
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

class DamagedTopics {
 public:
  // The referenced objects must outlive this one. `changed` is called when names() may differ.
  DamagedTopics(Env& env, std::string node, metastore::Proposer& metastore,
                std::function<void()> changed);

  // Ignores a directory in which this node has no replica.
  void add(const datadir::Disk& disk, const std::string& topic, const Error& why);
  // Forgets the directories that were repaired or removed, and those that hold no replica any more.
  Task<void> check_again();

  // Returns the names of the topics, sorted, up to `count_max`.
  std::vector<std::string> names(std::size_t count_max) const;
  // Returns a line for /readyz, or "" if no directory is damaged.
  std::string trouble() const;

 private:
  struct Damage {
    std::string disk;  // id
    std::string topic;
    std::string why;
  };
  // Returns null unless this node has a replica of the topic on that disk.
  const metastore::TopicRow* row_of(const metastore::State& state, const Damage& damage) const;

  Env& env_;
  const std::string node_;
  metastore::Proposer& metastore_;
  const std::function<void()> changed_;
  std::map<std::string, Damage> by_directory_;
};

}  // namespace narad::storage
