#include "internal/storage/partitions/damaged_topics.h"

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::storage {

DamagedTopics::DamagedTopics(Env& env, std::string node, metastore::Proposer& metastore,
                             std::function<void()> changed)
    : env_(env), node_(std::move(node)), metastore_(metastore), changed_(std::move(changed)) {}

const metastore::TopicRow* DamagedTopics::row_of(const metastore::State& state,
                                                 const Damage& damage) const {
  const metastore::TopicRow* row = state.topics.find(damage.topic);
  const auto is_here = [&](const Assignment& a) {
    const std::string* disk = a.disk_on(node_);
    return disk != nullptr && (disk->empty() || *disk == damage.disk);
  };
  return row != nullptr && std::ranges::any_of(row->assignments, is_here) ? row : nullptr;
}

void DamagedTopics::add(const datadir::Disk& disk, const std::string& topic, const Error& why) {
  Damage damage{disk.id, topic, why.text()};
  if (row_of(*metastore_.view(), damage) == nullptr) return;
  by_directory_.insert_or_assign(datadir::topic_path(disk, topic), std::move(damage));
  changed_();
}

Task<void> DamagedTopics::check_again() {
  const std::map<std::string, Damage> known = by_directory_;
  for (const auto& [directory, damage] : known) {
    const metastore::ViewPtr view = metastore_.view();
    if (const metastore::TopicRow* row = row_of(*view, damage)) {
      auto job = [&fs = env_.fs, path = directory, wanted = row->topic.incarnation] {
        const auto stored = datadir::read_topic_incarnation(fs, path);
        if (stored) return stored.value() != wanted;
        const auto there = exists(fs, path);
        return !there || there.value();
      };
      const bool still_damaged = co_await blocking(env_, "damaged topic", std::move(job));
      if (still_damaged) continue;
    }
    by_directory_.erase(directory);
    changed_();
  }
}

std::vector<std::string> DamagedTopics::names(std::size_t count_max) const {
  std::set<std::string> topics;
  for (const auto& [directory, damage] : by_directory_) {
    if (topics.size() < count_max) topics.insert(damage.topic);
  }
  return {topics.begin(), topics.end()};
}

std::string DamagedTopics::trouble() const {
  if (by_directory_.empty()) return {};
  const std::size_t others = by_directory_.size() - 1;
  return cat("damaged topic: ", by_directory_.begin()->second.why,
             others == 0 ? ""
                         : cat(". The log names ",
                               counted(others, "other directory", "other directories")));
}

}  // namespace narad::storage
