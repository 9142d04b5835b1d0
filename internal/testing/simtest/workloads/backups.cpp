// Family: an operator who backs up the family's topics while its clients work, and restores them
// under other names.
#include <algorithm>
#include <utility>

#include "internal/operations/backup/backup.h"
#include "internal/operations/backup/restore.h"
#include "internal/testing/simtest/workloads/family.h"
#include "pkg/async/event.h"
#include "pkg/reasons/reasons.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

Result<std::string> result_of(Reply reply) {
  if (reply.status >= 200 && reply.status < 300) return std::move(reply.bytes);
  const Errc code = reply.asks_for_repeat() || reply.status == 429 ? Errc::unavailable
                    : reply.status == 410                          ? Errc::gone
                                                                   : Errc::invalid_argument;
  Error error(code, reply.text);
  const std::string_view named = reply.headers.get("X-Narad-Reason").value_or("");
  if (named.find(reasons::kTopicNotFound.name) != std::string_view::npos)
    error = error.with_reason(reasons::kTopicNotFound);
  return error;
}

std::string with_prefix(std::string text, const std::string& before, std::string_view prefix) {
  for (std::size_t at = text.find(before); at != std::string::npos; at = text.find(before, at + 2))
    text.insert(at + 1, prefix);
  return text;
}

// A job may be in either topic of such a pair.
const Queue* source_of_pair(const Queue& queue) {
  return queue.source() != nullptr ? queue.source() : &queue;
}

// What a restore has sent to one topic.
struct SentByRestore {
  void add(const std::string& lines) {
    ++requests;
    for (std::size_t at = 0; at < lines.size(); at = lines.find('\n', at) + 1) {
      const Json message(lines.substr(at, lines.find('\n', at) - at));
      has_repeats |= !request_of.emplace(message["id"].text(), requests).second;
      deduplication_ids.insert(message["deduplication_id"].text());
    }
  }

  // Returns a message that lies behind one that a later request has sent to its partition.
  const Sighting* overtaken(const std::vector<Sighting>& listed) const {
    if (has_repeats) return nullptr;
    std::map<std::string, int> copies;
    for (const Sighting& seen : listed) ++copies[seen.id];
    for (const Sighting& a : listed) {
      if (copies[a.id] > 1 || !request_of.contains(a.id)) continue;
      for (const Sighting& b : listed) {
        if (!a.key.empty() && a.key == b.key && a.place.partition == b.place.partition &&
            a.place.offset > b.place.offset && request_of.contains(b.id) &&
            request_of.at(a.id) < request_of.at(b.id))
          return &a;
      }
    }
    return nullptr;
  }

  int requests = 0;
  std::map<std::string, int> request_of;  // by message id
  std::set<std::string> deduplication_ids;
  bool has_repeats = false;
  bool has_outlasted_window = false;  // a response was lost for that long
};

}  // namespace

struct Family::Backup {
  explicit Backup(Env& env) : turn(env) {}
  std::string prefix;  // of the restored topics
  std::string file;
  Mutex turn;  // the model takes one operation at a time
  int operations_left = 6;
  std::set<std::pair<const Queue*, std::size_t>> open_before, finished_before;
  std::ptrdiff_t batch_lines_max = 0;         // a low limit makes a restore send many requests
  std::map<std::string, SentByRestore> sent;  // by the topic's name in the backup
  int long_outages = 0;
  std::string temporary;  // a topic that each export finds, and that is deleted just after it
};

// Jobs move between the steps of the backup.
Task<Result<std::string>> Family::send_for_backup(Backup& run, backup::Request request) {
  const Mutex::Guard turn = co_await run.turn.lock();
  if (run.operations_left > 0 && request.target.starts_with("/v1/cluster/backup") && chance(35)) {
    --run.operations_left;
    std::vector<Task<void> (Family::*)(Queue&)> menu{&Family::settle, &Family::settle};
    for (const auto& [line, operation] : {std::pair("do:redrive", &Family::redrive),
                                          {"do:flow", &Family::flow},
                                          {"do:move", &Family::move}}) {
      if (choices_.contains(line)) menu.push_back(operation);
    }
    Queue& queue = queues_[random_.below(queues_.size())];
    current_ = &queue;
    if (chance(50)) co_await consume(queue);
    co_await (this->*one_of(menu))(queue);
    judge_observations();
  }
  const bool meets_temporary = !run.temporary.empty() && request.target == "/v1/cluster/export";
  if (meets_temporary) {
    const Members topic{{"name", json::quote(run.temporary)}};
    (void)co_await client_.insist({"POST", "/v1/topics", to_json(topic)});
  }
  Request sent{std::string(to_string(request.method)), request.target, std::move(request.body)};
  const Reply reply = co_await client_.once(std::move(sent));
  if (meets_temporary)
    (void)co_await client_.insist({"DELETE", cat("/v1/topics/", run.temporary, "?accept_loss=1")});
  co_return result_of(reply);
}

Task<Result<std::string>> Family::send_for_restore(Backup& run, backup::Request request) {
  const bool is_export = request.target == "/v1/cluster/export";
  if (request.target.starts_with("/v1/cluster/import"))
    request.body = with_prefix(std::move(request.body), '"' + name_, run.prefix);
  Request sent{std::string(to_string(request.method)),
               with_prefix(request.target, '/' + name_, run.prefix), std::move(request.body)};
  if (!request.content_type.empty()) sent.headers = {{"Content-Type", request.content_type}};
  const auto queue = std::ranges::find_if(queues_, [&](const Queue& candidate) {
    return request.target.starts_with(cat("/v1/topics/", candidate.name(), "/produce:batch"));
  });
  const Queue* to = queue == queues_.end() ? nullptr : &*queue;
  if (to != nullptr) {
    if (std::ranges::count(sent.body, '\n') > run.batch_lines_max)
      co_return Error(Errc::too_large, "the batch is too large");
    run.sent[to->name()].add(sent.body);
  }
  const Reply reply = co_await client_.once(std::move(sent));
  if (to != nullptr && reply.status == 202 && to->settings().ordered &&
      to->settings().window < 1min && run.long_outages == 0 && chance(15)) {
    ++run.long_outages;
    run.sent[to->name()].has_outlasted_window = true;
    co_await client_.wait(to->settings().window + 10s);
    co_return Error(Errc::unknown_outcome, "the response was lost");
  }
  if (!is_export || reply.status != 200) co_return result_of(reply);
  // The restore sees only its own topics.
  std::vector<std::string> own;
  for (const Json& topic : reply.body["topics"].items()) {
    const std::string name = topic["name"].text();
    if (name.starts_with(run.prefix + name_))
      own.push_back(cat(R"({"name":")", name.substr(run.prefix.size()), "\"}"));
  }
  co_return cat(R"({"users":[],"topics":)", to_json(own), '}');
}

Task<void> Family::take_backup(Backup& run) {
  backup::BackupOptions options;
  for (const Queue& queue : queues_) options.patterns.push_back(queue.name());
  if (!run.temporary.empty()) options.patterns.push_back(run.temporary);
  const auto append = [&run](std::string_view text) -> Result<void> {
    run.file += text;
    return ok();
  };
  for (std::optional<Patience> patience;;) {
    run.file.clear();
    const int operations_left = run.operations_left;
    backup::Context context{cluster_.client_env(),
                            std::bind_front(&Family::send_for_backup, this, std::ref(run)), 8s};
    const auto report = co_await backup::take_backup(context, options, append);
    if (report && report.value().is_finished) {
      cluster_.judge.reach.hit("seen: a backup with several rounds", report.value().rounds > 1);
      co_return;
    }
    cluster_.judge.reach.hit("seen: an incomplete backup");
    const std::string why = report ? report.value().catalog.missing.front() : report.error().text();
    // The time of the family's own operations does not count.
    if (!patience || run.operations_left != operations_left)
      patience.emplace(cluster_, kSettlingTime);
    if (!co_await patience->again())
      co_await client_.give_up("no progress: a backup fails: " + why);
  }
}

// Returns false if the cluster has become too small for the topics, or if the restore has stopped
// so as not to repeat messages of an ordered topic.
Task<bool> Family::restore_backup(Backup& run) {
  const backup::Input input = [&run](std::span<std::byte> buffer, std::uint64_t at) {
    return Result<std::size_t>(
        run.file.copy(reinterpret_cast<char*>(buffer.data()), buffer.size(), at));
  };
  std::optional<backup::RestoreProgress> stored;
  // The command is sometimes killed before it has stored its progress.
  const auto save = [&](const backup::RestoreProgress& progress) -> Result<void> {
    if (chance(10)) return Error(Errc::cancelled, "killed");
    stored = progress;
    return ok();
  };
  run.batch_lines_max = chance(30) ? 5000 : 1 + static_cast<std::ptrdiff_t>(random_.below(4));
  for (Patience patience(cluster_, 3 * kSettlingTime);;) {
    backup::Context context{cluster_.client_env(),
                            std::bind_front(&Family::send_for_restore, this, std::ref(run)), 8s};
    const auto contents = backup::read_contents(context, input, run.file.size());
    if (!contents) co_await client_.give_up("a backup cannot be read: " + contents.error().text());
    backup::Restore restore(context, contents.value(), input, {.patterns = {}, .paused = true});
    Result<void> done = co_await restore.prepare(stored);
    if (done) {
      const auto report = co_await restore.run(save);
      if (report) co_return true;
      done = report.error();
    }
    const Error& error = done.error();
    if (error.code() == Errc::exists && error.text().find("--allow-repeats") != std::string::npos)
      co_return false;
    const bool has_shrunk =
        std::ranges::count(cluster_.plan.faults, "leave", &sim::Fault::kind) > 0;
    if (has_shrunk && error.text().find("replication_factor") != std::string::npos) co_return false;
    // A node whose clock is a year behind refuses the due times, until it is corrected.
    const bool is_repeated =
        backup::is_temporary(error) || error.code() == Errc::cancelled ||
        (std::ranges::count(cluster_.plan.faults, "wrong_clock", &sim::Fault::kind) > 0 &&
         error.text().find("delay") != std::string::npos);
    if (!is_repeated || !co_await patience.again())
      co_await client_.give_up("no progress: a restore fails: " + error.text());
  }
}

void Family::compare_restored(const Backup& run, Queue& queue,
                              const std::vector<Sighting>& listed) {
  std::map<std::size_t, const Sighting*> first_copies;
  for (const Sighting& seen : listed) first_copies.emplace(seen.number, &seen);
  std::map<std::string, std::map<std::uint64_t, std::int64_t>> offsets;  // by key and rank
  for (Job* job : queue.all()) {
    const Content& content = job->content;
    const auto found = first_copies.find(content.number);
    if (found == first_copies.end()) continue;
    const Sighting& seen = *found->second;
    if (seen.payload != content.payload() || (!content.key.empty() && seen.key != content.key))
      queue.broken(kNotAltered, *job, "a restore has changed it");
    if (run.finished_before.contains({&queue, content.number}))
      queue.broken(kSettlementHolds, *job, "a restore has brought it back");
    // A reschedule or a redrive ends the first delay, and gives the message another rank.
    const bool is_as_sent = job->ending == Ending::none && job->due_is_delay &&
                            queue.source() == nullptr && !job->is_salvaged &&
                            (queue.dead_letters() == nullptr || !job->has_reason) &&
                            run.open_before.contains({&queue, content.number});
    if (is_as_sent && job->due.from > now() + 1min && seen.state != "delayed")
      queue.broken(kDelayHolds, *job, "a restore has made it " + seen.state);
    if (!is_as_sent || !queue.settings().ordered || job->rank == 0 || content.key.empty() ||
        queue.dead_letters() != nullptr)
      continue;
    offsets[content.key][job->rank] = seen.place.offset;
    if (!std::ranges::is_sorted(offsets[content.key], {}, [](const auto& e) { return e.second; }))
      queue.broken(kOrderHolds, *job, "a restore has changed the order of its key");
  }
}

// Whatever was open both before and after the backup must be in the restored topics.
Task<void> Family::judge_restored(Backup& run) {
  std::vector<std::pair<Queue*, std::size_t>> absent;
  for (Patience patience(cluster_, kDeliveryTime);;) {
    std::set<std::pair<const Queue*, std::size_t>> restored;
    for (Queue& queue : queues_) {
      Queue copy(cluster_.judge, run.prefix + queue.name(), queue.settings());
      const std::vector<Sighting> listed = co_await peek(copy);
      compare_restored(run, queue, listed);
      const SentByRestore& sent = run.sent[queue.name()];
      if (sent.has_outlasted_window && listed.size() > sent.deduplication_ids.size())
        co_await client_.give_up("a restore has repeated messages of the ordered " + copy.name());
      if (const Sighting* late = sent.overtaken(listed)) {
        co_await client_.give_up(
            cat("a restore has put message ", late->id, " behind a newer one in ", copy.name()));
      }
      for (const Sighting& seen : listed) restored.emplace(source_of_pair(queue), seen.number);
    }
    absent.clear();
    for (Queue& queue : queues_) {
      const Queue* pair = source_of_pair(queue);
      const bool expires =
          pair->settings().retention < kLong ||
          (pair->dead_letters() && pair->dead_letters()->settings().retention < kLong);
      for (const Job* job : queue.open()) {
        const std::pair name(pair, job->content.number);
        if (expires || job->may_vanish || !run.open_before.contains(name)) continue;
        cluster_.judge.reach.hit("seen: a restored message");
        if (!restored.contains(name)) absent.emplace_back(&queue, job->content.number);
      }
    }
    // A restore does not wait for the WAL of a node that is down.
    if (absent.empty()) co_return;
    if (!co_await patience.again()) break;
  }
  for (const auto& [queue, number] : absent) {
    co_await audit(*queue);
    for (Job* job : queue->open()) {
      if (job->content.number == number) queue->broken(kNotLost, *job, "a restore lacks it");
    }
  }
}

Task<void> Family::back_up(Queue&) {
  if (backups_ == 2) co_return;
  Backup run(cluster_.client_env());
  run.prefix = cat('r', ++backups_);
  if (chance(20)) run.temporary = "replies-" + name_;
  for (Queue& queue : queues_) {
    for (const Job* job : queue.open())
      run.open_before.emplace(source_of_pair(queue), job->content.number);
  }
  // A child may get a copy again, if its cursor is held up.
  for (const Job* job : top().all()) {
    if (top().is_long_finished(*job)) run.finished_before.emplace(top_, job->content.number);
  }
  co_await take_backup(run);
  if (co_await restore_backup(run)) co_await judge_restored(run);
  for (const Queue& queue : queues_) {
    if (!queue.settings().is_protected) continue;
    (void)co_await client_.insist(
        {"PATCH", cat("/v1/topics/", run.prefix, queue.name()), R"({"protected":false})"});
  }
  for (auto queue = queues_.rbegin(); queue != queues_.rend(); ++queue)
    (void)co_await client_.insist(
        {"DELETE", cat("/v1/topics/", run.prefix, queue->name(), "?accept_loss=1")});
}

}  // namespace narad::simtest::swarm
