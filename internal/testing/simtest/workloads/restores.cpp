// Family: an operator who salvages a message from a disk.
#include <algorithm>

#include "internal/core/model/names.h"
#include "internal/offline/salvage/copy_reader.h"
#include "internal/offline/salvage/identity.h"
#include "internal/offline/salvage/ndjson.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {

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

// Does what `narad fsck salvage --produce` does with some finished messages. Whatever a topic has
// held, it must take back, unless it is a delay child.
Task<void> Family::salvage(Queue& queue) {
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
  if (reply.unsure) {
    queue.give_up(job.content.number);
  } else if (reply.status == 202 && !is_duplicate) {
    queue.salvaged(job, reply);
  } else if (is_duplicate ? queue.settings().window == Time(0)
                          : reply.status != 429 && !reply.asks_for_repeat()) {
    queue.broken(kTrueResponse, job, "its salvage gets " + reply.text);
  }
}

}  // namespace narad::simtest::swarm
