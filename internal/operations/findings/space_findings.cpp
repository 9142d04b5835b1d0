#include "internal/operations/findings/space_findings.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/disks/disk_space.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::findings {
namespace {

constexpr double kDiskWarningShare = 0.8;
constexpr double kDiskCriticalShare = 0.9;
constexpr std::uint64_t kMuchHeldBytes = std::uint64_t{1} << 30;  // on a disk of any size

// A disk, and the topics on it.
struct DiskLoad {
  const DiskFacts* disk = nullptr;
  std::vector<std::pair<const QueueFacts*, const DiskShare*>> topics = {};
  DiskShare sum = {};
  bool at_risk = false;  // it is nearly full, or will be

  std::string name() const { return cat(disk->node, ": ", disk->path); }
  // Less finished work than this is no remedy for a disk at risk.
  std::uint64_t noticeable_bytes() const { return disk->total_bytes / 1000; }
  // Returns the most finished work that the topic can have here.
  std::uint64_t finished_at_most(const DiskShare& share) const {
    const std::uint64_t used =
        disk->total_bytes - std::min(disk->total_bytes, disk->available_bytes);
    return share.finished_bytes +
           std::min(share.unconfirmed_bytes, used - std::min(used, sum.finished_bytes));
  }
};
using DiskLoads = std::map<std::pair<std::string_view, std::string_view>, DiskLoad*>;

double used_share(const DiskFacts& d, std::uint64_t available) {
  if (d.total_bytes == 0) return 0;
  return 1 - static_cast<double>(available) / static_cast<double>(d.total_bytes);
}

// Returns a clause that names the disk's topic with the most unsettled bytes, or "" if that has
// few.
std::string largest_backlog(const DiskLoad& load) {
  if (load.topics.empty()) return "";
  const auto unsettled = [](const auto& topic) { return topic.first->unsettled_bytes; };
  const QueueFacts& largest = *std::ranges::max(load.topics, {}, unsettled).first;
  if (largest.topic.empty() || largest.unsettled_bytes <= load.noticeable_bytes()) return "";
  return cat("; its largest backlog is that of ", largest.topic, ", with ",
             format_bytes(largest.unsettled_bytes), " in the cluster");
}

// Returns whether the disk is nearly full.
bool check_filling(const DiskLoad& load, Collector& out) {
  const DiskFacts& d = *load.disk;
  const bool full = d.fault == disk_fault::kFull;
  double used = used_share(d, d.available_bytes);
  if (full && d.total_bytes != 0 && used < kDiskCriticalShare) {
    out.add({Severity::critical, "disk_filling",
             "Disks have free space, but have run out of inodes or reached a quota.",
             "Check with df -i. Remove files of other programs, delete unused topics, or enlarge "
             "the file system or the quota."},
            cat(load.name(), " refuses writes with ", format_bytes(d.available_bytes), " free"));
    return true;
  }
  if (full) used = 1;
  if (used < kDiskWarningShare) return false;
  std::string text = cat(load.name(), " has ", format_bytes(d.available_bytes), " of ",
                         format_bytes(d.total_bytes), " free");
  if (load.sum.finished_bytes > 0)
    text += cat(", and ", format_bytes(load.sum.finished_bytes), " is finished work");
  text += largest_backlog(load);
  // Freeing has not helped a disk that refuses messages.
  const bool relieved = !full && DiskRoom{d.total_bytes, d.available_bytes}.admits(0);
  if (relieved) used = used_share(d, d.available_bytes + load.sum.freeable_bytes);
  if (used < kDiskWarningShare) {
    out.add({Severity::warning, "disk_filling",
             "Disks are at least 80 % full, but will free finished work before they refuse "
             "messages. That shortens the time in which it can be replayed.",
             "To keep more space free, run narad topic edit TOPIC --keep-acked 1h for the large "
             "topics. To keep the replay, add a disk or a node."},
            std::move(text));
    return true;
  }
  const bool urgent = used >= kDiskCriticalShare;
  out.add({urgent ? Severity::critical : Severity::warning, "disk_filling",
           urgent ? "Disks are at least 90 % full. A full disk takes no messages."
                  : "Disks are at least 80 % full.",
           "Free finished work, consume or purge large backlogs, or add a disk or a node. A "
           "shorter retention deletes unfinished messages too."},
          std::move(text));
  return true;
}

// Returns whether the disk will fill.
bool check_growth(const DiskLoad& load, Collector& out) {
  const DiskFacts& d = *load.disk;
  const DiskRoom disk{d.total_bytes, d.available_bytes};
  if (d.total_bytes == 0 || d.fault == disk_fault::kFull || !disk.admits(0)) return false;
  const std::uint64_t room = disk.spare() + load.sum.freeable_bytes;
  for (std::size_t i = 0; i < kGrowthScales.size(); ++i) {
    if (load.sum.growth[i] <= room) continue;
    const auto growth = [i](const auto& topic) { return topic.second->growth[i]; };
    const std::string& fastest = std::ranges::max(load.topics, {}, growth).first->topic;
    out.add({Severity::warning, "disk_growth",
             "At the present growth, disks will be full before retention frees enough.",
             "Free finished work, add consumers, or add a disk or a node. narad topic edit TOPIC "
             "--max-size SIZE makes one topic refuse messages before all do."},
            cat(load.name(), " has room for ", format_bytes(room), ", and would grow by ",
                format_bytes(load.sum.growth[i]), " within ", kGrowthScales[i].horizon_text,
                fastest.empty() ? "" : ", most of all in ", fastest));
    return true;
  }
  return false;
}

// Names the topics that never free finished work, and have some on a disk at risk.
void check_kept(const std::vector<DiskLoad>& loads, Collector& out) {
  struct Kept {
    std::uint64_t bytes = 0;
    std::vector<std::string> places;
  };
  std::map<std::string_view, Kept> topics;
  for (const DiskLoad& load : loads) {
    std::uint64_t all = 0, most = 0;
    for (const auto& [queue, share] : load.topics) {
      if (!queue->keeps_finished) continue;
      all += load.finished_at_most(*share);
      most = std::max(most, load.finished_at_most(*share));
    }
    if (!load.at_risk || all < load.noticeable_bytes()) continue;
    for (const auto& [queue, share] : load.topics) {
      const std::uint64_t bytes = load.finished_at_most(*share);
      if (!queue->keeps_finished || queue->topic.empty() || bytes <= most / 100) continue;
      Kept& kept = topics[queue->topic];
      kept.bytes += bytes;
      kept.places.push_back(cat(bytes > share->finished_bytes ? "up to " : "", format_bytes(bytes),
                                " in ", load.disk->path, " on ", share->node));
    }
  }
  std::vector<std::pair<std::string_view, Kept>> sorted(topics.begin(), topics.end());
  if (sorted.empty()) return;
  std::ranges::sort(sorted, [](const auto& a, const auto& b) {
    return std::pair(b.second.bytes, a.first) < std::pair(a.second.bytes, b.first);
  });
  const std::string remedy = cat(
      "Unless you need to replay older acked messages, run narad topic edit ", sorted.front().first,
      " --keep-acked 1h", sorted.size() > 1 ? ", and the same for the other topics" : "",
      ". That deletes no unfinished message.");
  for (const auto& [topic, kept] : sorted) {
    out.add({Severity::warning, "finished_kept",
             "Topics keep finished work on disks that are filling, and do not free it.", remedy},
            cat(topic, ": ", joined(kept.places)));
  }
}

// Messages in flight and children that lag by seconds always hold a little.
bool holds_much(const QueueFacts& q, const DiskLoads& disks) {
  if (q.held.bytes >= kMuchHeldBytes || q.full == "max_size_bytes") return true;
  return std::ranges::any_of(q.on_disks, [&](const DiskShare& share) {
    const auto at = disks.find({share.node, share.disk});
    if (at == disks.end() || at->second->disk->total_bytes == 0) return false;
    const DiskLoad& load = *at->second;
    return q.held.bytes >
           (load.at_risk ? load.noticeable_bytes() : kept_free_bytes(load.disk->total_bytes));
  });
}

void check_held(const QueueFacts& q, Collector& out) {
  const std::string offset = cat(q.held.offset);
  const auto add = [&](std::string_view problem, std::string_view remedy, const std::string& what) {
    out.add({Severity::warning, "finished_held", problem, remedy},
            cat(q.topic, '/', q.held_in, ": ", what, " holds ", format_bytes(q.held.bytes)));
  };
  switch (q.held.by) {
    case HeldSpace::By::nothing:
      break;
    case HeldSpace::By::message:
      add("Unsettled messages keep the finished work behind them from being freed.",
          "Look at each with narad topic peek TOPIC --partition N. Have it consumed, or remove it "
          "with narad topic delete-message.",
          cat("the message at offset ", offset));
      break;
    case HeldSpace::By::many:
      add("Unsettled messages take so much of a log that copying them out of the way would gain "
          "too little.",
          "Have them consumed, or remove them with narad topic purge or narad topic "
          "delete-message. Send long delays to a topic of their own.",
          cat("a run of unsettled messages from offset ", offset));
      break;
    case HeldSpace::By::no_room:
      add("The disks have no room to copy unsettled messages out of the way of finished work.",
          "Add space, or free some in another topic. Or have the messages consumed, which narad "
          "topic peek TOPIC --partition N shows.",
          cat("a run of unsettled messages from offset ", offset));
      break;
    case HeldSpace::By::window:
      add("Deduplication windows keep finished work from being freed.",
          "Wait until the window has passed, or add space.",
          cat("the window from offset ", offset));
      break;
    case HeldSpace::By::failure:
      add("Owners cannot free finished work.",
          "An owner needs a quorum, and in-sync replicas that can store its acks and its copies of "
          "unsettled messages. It must also be able to read those copies, which may be in the "
          "object store. Correct the named cause.",
          cat("a failure on ", q.held_on, " (", q.held.detail, ')'));
      break;
    case HeldSpace::By::child:
      add("Children have not copied finished work, so their parents cannot free it.",
          "See why each is behind with narad topic children PARENT. A delay child holds all that "
          "is not due yet. narad topic detach PARENT CHILD gives up the missing copies.",
          cat("the child ", q.held.child, " at offset ", offset));
      break;
    case HeldSpace::By::unreadable:
      add("Unreadable records keep the finished work behind them from being freed.",
          "To keep a record, repair it with narad cluster verify TOPIC, or restore the only copy "
          "from a backup, and replay it. Then, or to give it up, delete the named file in its "
          "partition's directory on that node.",
          cat("the record at offset ", offset, " (", std::string(20 - offset.size(), '0'), offset,
              ".unreadable on ", q.held_on, ')'));
      break;
  }
}

}  // namespace

void check_space(const Facts& facts, Collector& out) {
  std::vector<DiskLoad> loads;
  for (const DiskFacts& disk : facts.disks) {
    if (!disk_fault::refuses(disk.fault) || disk.fault == disk_fault::kFull)
      loads.push_back({&disk});
  }
  DiskLoads by_id;
  for (DiskLoad& load : loads) by_id[{load.disk->node, load.disk->id}] = &load;
  for (const QueueFacts& queue : facts.queues) {
    for (const DiskShare& share : queue.on_disks) {
      const auto at = by_id.find({share.node, share.disk});
      if (at == by_id.end()) continue;
      at->second->topics.emplace_back(&queue, &share);
      at->second->sum.add(share);
    }
  }
  for (DiskLoad& load : loads) {
    const bool filling = check_filling(load, out);
    load.at_risk = check_growth(load, out) || filling;
  }
  check_kept(loads, out);
  for (const QueueFacts& q : facts.queues) {
    if (holds_much(q, by_id)) check_held(q, out);
    if (q.full.empty()) continue;
    const bool by_finished = q.full == "max_size_bytes" && q.keeps_finished;
    out.add({Severity::warning, "topic_full",
             by_finished ? "Topics are full, and do not free their finished work."
                         : "Topics are full, so they refuse producers and copies from a parent.",
             by_finished ? "Run narad topic edit TOPIC --keep-acked 1h, or raise --max-size."
                         : "Add consumers, or raise the limit with narad topic edit TOPIC "
                           "--max-backlog or --max-size. The size includes acked messages that "
                           "lie behind an unsettled one, or within the deduplication window."},
            cat(q.topic, ": ", q.full, " is reached"));
  }
}

}  // namespace narad::findings
