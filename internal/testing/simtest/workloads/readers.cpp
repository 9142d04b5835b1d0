// Family: reading a topic's messages and counts, for the model to compare.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

enum CountSource : std::uint8_t { kBacklog, kPartitionStats, kMetrics, kConsumers, kSqsAttributes };

void add(std::optional<std::int64_t>& sum, std::int64_t count) { sum = sum.value_or(0) + count; }

std::optional<Counts> counts_in_backlog(const Json& body, const std::string& topic) {
  for (const Json& row : body["topics"].items()) {
    if (row["name"].text() == topic && row["complete"].is_true())
      return Counts{row["ready"].number(), row["in_flight"].number(), row["delayed"].number(),
                    row["exhausted"].number()};
  }
  return std::nullopt;
}

std::optional<Counts> counts_in_stats(const Json& body) {
  Counts counts;
  for (const Json& row : body["partition_stats"].items()) {
    if (row["complete"].raw() == "false" || row["status"].text() == "owner_unavailable")
      return std::nullopt;
    const std::int64_t others =
        row["in_flight"].number() + row["delayed"].number() + row["exhausted"].number();
    add(counts.ready, row["backlog"].number() - others);
    add(counts.leased, row["in_flight"].number());
    add(counts.delayed, row["delayed"].number());
  }
  return counts;
}

std::int64_t metric_in(const std::string& page, std::string_view name, const std::string& topic) {
  const std::string series = cat('\n', name, "{topic=\"", topic, "\"} ");
  const std::size_t at = page.find(series);
  if (at == std::string::npos) return 0;
  const std::size_t from = at + series.size();
  return parse_number<std::int64_t>(page.substr(from, page.find('\n', from) - from)).value_or(-1);
}

}  // namespace

Task<std::vector<Sighting>> Family::peek(Queue& queue) {
  const std::string first_page =
      cat(path(queue), "/messages?limit=", queue.open().size() > 100 ? 200 : 20);
  std::vector<Sighting> listed;
  std::string target = first_page;
  for (Patience patience(cluster_, kSettlingTime);;) {
    const Reply page = co_await client_.insist({"GET", target});
    if (page.status != 200 || !page.body["unavailable_partitions"].items().empty()) {
      if (!co_await patience.again())
        co_await client_.give_up(cat("no progress: a peek of ", queue.name(), " gets ",
                                     page.body["unavailable_partitions"].raw(), page.text));
      listed.clear();
      target = first_page;
      continue;
    }
    for (const Json& message : page.body["messages"].items())
      listed.push_back(sighting_of(message));
    if (page.body["next_page_token"].text().empty()) co_return listed;
    target = cat(first_page, "&page_token=", page.body["next_page_token"].text());
  }
}

// A dead letter is stored before its source settles it, so the source is read first, but compared
// last.
Task<std::vector<Queue::Difference>> Family::find_differences(Queue& queue) {
  std::vector<Queue*> pair{queue.source() != nullptr ? queue.source() : &queue};
  if (pair.front()->dead_letters() != nullptr) pair.push_back(pair.front()->dead_letters());
  std::vector<std::pair<std::vector<Sighting>, Span>> listings;
  for (Queue* each : pair) {
    const Time began = now();
    std::vector<Sighting> listed = co_await peek(*each);
    listings.emplace_back(std::move(listed), Span{began, now()});
  }
  std::vector<Queue::Difference> differences;
  std::vector<std::string> strays;
  for (std::size_t i = pair.size(); i-- > 0;) {
    for (const std::string& id :
         pair[i]->compare(listings[i].first, listings[i].second, differences))
      strays.push_back(cat(path(*pair[i]), "/messages/", id));
  }
  queue.find_lost_strays(differences);
  for (const std::string& stray : strays) (void)co_await client_.once({"DELETE", stray});
  co_return differences;
}

// A topic and its dead letters must come to agree with the model. Over a slow link, many copies
// take long, so the limit is on the time without progress.
Task<void> Family::audit(Queue& queue) {
  std::size_t fewest = SIZE_MAX;
  for (std::optional<Patience> patience;;) {
    const Audit audit{now(), queue.doubts()};
    const std::vector<Queue::Difference> differences = co_await find_differences(queue);
    if (differences.empty() && audit.doubts == queue.doubts()) {
      for (const Queue* each : {&queue, queue.source(), queue.dead_letters()})
        audits_[each] = audit;
      co_return;
    }
    if (differences.size() < fewest) patience.emplace(cluster_, kSettlingTime);
    fewest = std::min(fewest, differences.size());
    if (co_await patience->again()) continue;
    for (const Queue::Difference& difference : differences) difference.queue->broken(difference);
    co_return;
  }
}

// Waits until no message is about to arrive, or to become a dead letter.
Task<void> Family::come_to_rest(Queue& queue) {
  co_await client_.wait(queue.rests_at() + 100ms - now());
  co_await audit(queue);
}

// After a failure, a topic may have duplicates and leases that the model has not seen.
bool Family::knows_all(const Queue& queue) {
  const Audit& last = audits_[&queue];
  return last.doubts == queue.doubts() && !cluster_.judge.has_failure_in({last.at, now()});
}

Task<bool> Family::was_certain(Queue& queue, std::uint64_t doubts) {
  co_await audit(queue);
  co_return doubts == queue.doubts();
}

// Returns nullopt if the source says that it does not know them.
Task<std::optional<Counts>> Family::read_counts(Queue& queue, std::uint64_t source) {
  if (source == kBacklog)
    co_return counts_in_backlog((co_await client_.insist({"GET", "/v1/backlog"})).body,
                                queue.name());
  if (source == kPartitionStats)
    co_return counts_in_stats((co_await client_.insist({"GET", path(queue)})).body);
  Counts counts;
  if (source == kConsumers) {
    const Reply reply = co_await client_.insist({"GET", path(queue) + "/consumers"});
    counts.leased = 0;
    for (const Json& consumer : reply.body["consumers"].items())
      add(counts.leased, consumer["in_flight"].number());
  } else if (source == kMetrics) {
    for (const int node : cluster_.joined()) {
      const Reply reply = co_await client_.once({"GET", "/metrics", {}, node});
      add(counts.ready, metric_in(reply.bytes, "narad_ready_messages", queue.name()));
      add(counts.delayed, metric_in(reply.bytes, "narad_delayed_messages", queue.name()));
    }
  } else {
    const Members all{{"AttributeNames", R"(["All"])"}};
    const Json attributes =
        (co_await client_.insist(sqs(queue, "GetQueueAttributes", all))).body["Attributes"];
    const auto read = [&](std::string_view suffix) {
      return parse_number<std::int64_t>(
          attributes[cat("ApproximateNumberOfMessages", suffix)].text());
    };
    counts = {read(""), read("NotVisible"), read("Delayed")};
    if (!counts.ready) co_return std::nullopt;
  }
  co_return counts;
}

// The counts must come to agree with the model without a peek, which would open the partitions.
Task<void> Family::counts(Queue& queue) {
  // The metrics and the list of consumers need every node.
  const bool knows_holders = std::ranges::none_of(
      queue.open(), [](const Job* job) { return job->lease && job->lease->was_revived; });
  const std::uint64_t sources = phase_ == Phase::lasting_fault ? kMetrics
                                : knows_holders                ? kSqsAttributes
                                                               : kConsumers;
  const std::uint64_t source = uses("sqs", 40) ? kSqsAttributes : random_.below(sources);
  if (!knows_all(queue)) co_await audit(queue);
  const std::uint64_t doubts = queue.doubts();
  std::string wrong;
  Patience patience(cluster_, kSettlingTime);
  do {
    const Time began = now();
    const std::optional<Counts> reported = co_await read_counts(queue, source);
    wrong = reported ? queue.compare(*reported, {began, now()}) : "no figures";
    if (wrong.empty()) co_return;
  } while (co_await patience.again());
  if (co_await was_certain(queue, doubts))
    queue.fail(kTrueCounts, cat("source ", source, " has ", wrong));
}

Task<void> Family::keys(Queue& queue) {
  const Job* one = pick(queue, [](const Job& job) { return !job.content.key.empty(); });
  if (one == nullptr || !queue.settings().fair) co_return;
  const std::string key = one->content.key;
  if (!knows_all(queue)) co_await audit(queue);
  const std::uint64_t doubts = queue.doubts();
  std::string wrong;
  Patience patience(cluster_, kSettlingTime);
  do {
    const Reply reply = co_await client_.insist({"GET", path(queue) + "/keys?limit=100"});
    const std::vector<Json> rows = reply.body["keys"].items();
    Counts reported{0, 0};
    for (const Json& row : rows) {
      if (row["key"].text() != key) continue;
      add(reported.ready, row["waiting"].number());
      add(reported.leased, row["in_flight"].number());
    }
    wrong = queue.compare(reported, reply.span, &key);
    const bool is_whole = std::ssize(rows) == reply.body["total_keys"].number() &&
                          reply.body["unscanned_messages"].number() == 0;
    if (wrong.empty() || !is_whole) co_return;
    wrong += reply.text;
  } while (co_await patience.again());
  if (co_await was_certain(queue, doubts))
    queue.fail(kTrueCounts, cat("the key ", key, " has ", wrong));
}

Task<void> Family::look_up(Queue& queue) {
  Job* job = pick(queue, [&](const Job& each) { return queue.is_steady(each); });
  if (job == nullptr) co_return;
  const Reply reply = co_await ask_by_id(queue, *job, {"GET", ""});
  if (reply.body["payload"].raw() != job->content.payload())
    queue.broken(kNotLost, *job, "a search by its id gets " + reply.text);
}

// A message can be read at its place until it may be freed.
Task<void> Family::replay(Queue& queue) {
  std::vector<Job*> jobs = queue.all();
  std::erase_if(jobs, [&](const Job* job) { return !job->place || queue.may_be_freed(*job); });
  if (jobs.empty()) co_return;
  Job& job = *one_of(jobs);
  const Request request{"GET", cat(path(queue), "/consume?partition=", job.place->partition,
                                   "&offset=", job.place->offset)};
  Reply reply;
  Patience patience(cluster_, kDeliveryTime);
  do {
    reply = co_await client_.insist(request);
  } while (reply.status == 204 && co_await patience.again());
  if (reply.body["payload"].raw() != job.content.payload() && !queue.may_be_freed(job))
    queue.broken(kNotAltered, job, "a replay gets " + reply.text);
}

}  // namespace narad::simtest::swarm
