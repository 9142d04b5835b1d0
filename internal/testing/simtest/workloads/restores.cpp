// Family: an operator who salvages a message from a disk.
#include <algorithm>

#include "internal/core/model/names.h"
#include "internal/offline/salvage/copy_reader.h"
#include "internal/offline/salvage/identity.h"
#include "internal/offline/salvage/ndjson.h"
#include "internal/offline/salvage/selection.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

// Returns the record from any copy of its partition, unless all have freed or tiered it.
std::optional<salvage::Record> find_record(const Cluster& cluster,
                                           std::span<const std::unique_ptr<sim::SimFs>> images,
                                           const std::string& topic, Place place) {
  const PartitionId partition(static_cast<std::uint32_t>(place.partition));
  const auto offset = static_cast<std::uint64_t>(place.offset);
  for (const auto& image : images) {
    for (const std::string& disk : cluster.disks()) {
      auto copy = salvage::describe_copy(
          *image, cat(disk, "/topics/", topic, '/', partition_directory_name(partition)));
      if (!copy) continue;
      auto item = salvage::read_copy(*image, std::move(copy).value(), {{0, offset}, false})->next();
      auto* record = item ? std::get_if<salvage::Record>(&*item) : nullptr;
      if (record != nullptr && record->number == offset) return std::move(*record);
    }
  }
  return std::nullopt;
}

}  // namespace

// A salvage of unfinished work must include the acked messages that a child has yet to get.
void Family::check_salvage_for_child() {
  // The replicas need a moment to store the cursor of a new child, or of a new partition.
  if (child_ == nullptr || top().child() != child_ || now() < linked_at_ + 2s ||
      cluster_.judge.has_failure_in({0s, now()}))
    return;
  std::set<std::size_t> awaited;
  for (const Job* job : child_->open()) {
    if (child_->settings().child_delay > 0s && job->due_is_delay && job->due.from > now() + 1s &&
        job->content.delay == 0s && !job->place && !job->is_salvaged)
      awaited.insert(job->content.number);
  }
  std::vector<Job*> jobs = top().all();
  std::erase_if(jobs, [&](const Job* job) {
    return job->ending != Ending::acked || !job->place || !awaited.contains(job->content.number);
  });
  if (jobs.empty()) return;
  Job& job = *jobs.front();
  if (std::ranges::none_of(top().all(), [&](const Job* other) {
        return other->place && other->place->partition == job.place->partition &&
               other->seen_at < now() - 2s;
      }))
    return;
  const std::string name =
      cat("/topics/", top().name(), '/',
          partition_directory_name(PartitionId(static_cast<std::uint32_t>(job.place->partition))));
  for (const int node : cluster_.joined()) {
    const auto image = image_of(cluster_.machine(node).disk());
    for (const std::string& disk : cluster_.disks()) {
      const auto selects = [&](bool unacked) {
        auto source = salvage::describe_source(*image, disk + name);
        if (!source) return false;
        salvage::Selection selection(*image, std::move(source).value(), {.unacked = unacked});
        while (const auto record = selection.next()) {
          if (std::cmp_equal(record->number, job.place->offset)) return true;
        }
        return false;
      };
      if (!selects(false)) continue;
      if (!selects(true))
        return top().broken(kNotLost, job, "a salvage omits it, but a child lacks it");
      cluster_.judge.reach.hit("seen: a salvage for a child");
    }
  }
}

// Does what `narad fsck salvage --produce` does with some finished messages. Whatever a topic has
// held, it must take back, unless it is a delay child.
Task<void> Family::salvage(Queue& queue) {
  check_salvage_for_child();
  if (queue.source() != nullptr || queue.settings().child_delay > Time(0) ||
      (&queue == top_ && has("child")))
    co_return;
  std::vector<Job*> jobs = queue.all();
  std::erase_if(jobs,
                [&](const Job* job) { return job->is_salvaged || !queue.is_long_finished(*job); });
  if (jobs.empty()) co_return;
  jobs.resize(std::min<std::size_t>(jobs.size(), 12));
  std::vector<std::unique_ptr<sim::SimFs>> images;
  for (const int node : cluster_.joined())
    images.push_back(image_of(cluster_.machine(node).disk()));
  for (Job* job : jobs) {
    std::optional<salvage::Record> record =
        find_record(cluster_, images, queue.name(), *job->place);
    if (!record || record->payload != job->content.payload()) continue;
    record->deduplication_id = salvage::deduplication_id_for(*record);
    auto line = salvage::batch_line(*record, cluster_.client_env().clock.wall_millis());
    if (!line)
      co_return queue.broken(kNotLost, *job, "it cannot be salvaged: " + line.error().text());
    co_await restore(queue, *job, std::move(line).value());
  }
}

Task<void> Family::restore(Queue& queue, Job& job, std::string line) {
  const Request request{"POST",
                        path(queue) + "/produce:batch?restore=true",
                        std::move(line),
                        -1,
                        {{"Content-Type", "application/x-ndjson"}}};
  const Reply reply = co_await client_.once(request);
  const bool is_duplicate = !reply.body["duplicates"].items().empty();
  // After a failure, the node repeats the commit, and may find the message that it has just stored.
  const bool may_be_own_duplicate =
      is_duplicate && queue.settings().window > Time(0) &&
      std::ranges::any_of(cluster_.judge.incidents, [&](const Incident& fault) {
        return (fault.cause & kNodeFailure) != 0 && fault.span.to >= reply.span.from;
      });
  if (reply.unsure || may_be_own_duplicate) {
    queue.give_up(job.content.number);
  } else if (reply.status == 202 && !is_duplicate) {
    queue.salvaged(job, reply);
  } else if (is_duplicate ? queue.settings().window == Time(0)
                          : reply.status != 429 && !reply.asks_for_repeat()) {
    queue.broken(kTrueResponse, job, "its salvage gets " + reply.text);
  }
}

}  // namespace narad::simtest::swarm
