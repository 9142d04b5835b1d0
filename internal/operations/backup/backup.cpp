#include "internal/operations/backup/backup.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/messages/formats/backup_json.h"
#include "internal/operations/backup/offset_sets.h"
#include "internal/operations/backup/rounds.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/reasons/reasons.h"

namespace narad::backup {
namespace {

constexpr int kTopicsAtOnce = 8;
constexpr int kPartitionsAtOnce = 2;
// An application with temporary topics deletes some in every round. To be missed by this many
// rounds in a row, a job would have to pass through as many deleted topics.
constexpr int kRoundsOfDeletionsMax = 3;

struct Page {
  BackupPageHead head;
  std::string_view lines;
};

// `body` must outlive the result.
Result<Page> parse_page(std::string_view body, const OffsetBounds& asked) {
  const std::size_t head_bytes = body.find('\n') + 1;
  Page page{{}, body.substr(head_bytes)};
  NARAD_TRY(page.head,
            json::decode<BackupPageHead>({.what = "the response", .code = Errc::data_loss},
                                         body.substr(0, head_bytes), formats::describe_page_head));
  if (page.head.next <= asked.front() || page.head.next > asked.back() || !body.ends_with('\n') ||
      std::cmp_not_equal(std::ranges::count(page.lines, '\n'), page.head.records))
    return Error(Errc::data_loss, "the response does not have the records that it announces");
  return page;
}

class Backup {
 public:
  Backup(Context& context, BackupOptions options, FileWriter::Output output)
      : context_(context), options_(std::move(options)), file_(std::move(output)) {}

  Task<Result<BackupReport>> run() {
    began_ = context_.env.clock.mono();
    catalog().started = context_.env.clock.wall_millis();
    NARAD_CO_TRY(report_.has_secrets, co_await wants_secrets());
    NARAD_CO_TRY(co_await select_topics());
    NARAD_CO_TRY(file_.begin(catalog().started));
    do {
      ++report_.rounds;
      unfinished_.clear();
      NARAD_CO_TRY(co_await run_round());
    } while (!unfinished_.empty() && !must_stop() && report_.rounds < kRoundsMax);
    if (!must_stop() && !unfinished_.empty())
      add_missing(cat(unfinished_, " in each of ", kRoundsMax, " rounds"));
    if (must_stop()) co_return std::move(report_);
    list_sections();
    catalog().ended = context_.env.clock.wall_millis();
    NARAD_CO_TRY(file_.finish(catalog()));
    report_.is_finished = true;
    co_return std::move(report_);
  }

 private:
  Catalog& catalog() { return report_.catalog; }
  bool must_stop() const { return !options_.partial && !report_.catalog.missing.empty(); }
  void add_missing(std::string what) {
    if (named_.insert(what).second) catalog().missing.push_back(std::move(what));
  }

  Task<Result<bool>> wants_secrets() {
    if (!options_.patterns.empty() || options_.secrets == Secrets::left_out) co_return false;
    if (options_.secrets == Secrets::required) co_return true;
    co_return co_await is_root(context_);
  }

  // Each step ends for all topics before the next begins.
  Task<Result<void>> run_round() {
    // With the old positions, a job stays in the file in each topic in which a round has found it.
    if (rounds_of_deletions_ == 0) {
      NARAD_CO_TRY(co_await for_each_topic("reading positions", &Backup::read_positions));
    }
    if (must_stop()) co_return ok();
    NARAD_CO_TRY(co_await select_topics());
    // The file must have the original of each copy that a child has beyond its parent's cursor.
    NARAD_CO_TRY(co_await for_each_topic("waiting for the WALs", &Backup::read_ends_of_child));
    NARAD_CO_TRY(co_await for_each_topic("waiting for the WALs", &Backup::read_ends_of_other));
    if (must_stop()) co_return ok();
    NARAD_CO_TRY(co_await copy_records());
    const bool has_deletions = !deleted_.empty();
    // A definition must not name a topic that the file omits.
    auto& topics = catalog().definitions.topics;
    for (const std::string& name : std::exchange(deleted_, {})) {
      topics.erase(name);
      // The file omits its records, which may be the only ones of their jobs.
      if (std::ranges::any_of(topics_[name].partitions, &PartitionRounds::section))
        unfinished_ = "topics were deleted";
    }
    for (const auto& [name, topic] : topics) {
      for (const std::string& linked : {topic.parent, topic.dead_letter_topic}) {
        if (!linked.empty() && !topics.contains(linked)) unfinished_ = "linked topics were deleted";
      }
      for (const PartitionRounds& partition : topics_[name].partitions) {
        for (const ChildPosition& link : partition.positions.children) {
          if (partition.section != 0 && !topics.contains(link.child))
            unfinished_ = "linked topics were deleted";
        }
      }
    }
    // The jobs of a deleted topic may have moved beyond the ends of other topics.
    rounds_of_deletions_ = has_deletions && unfinished_.empty() ? rounds_of_deletions_ + 1 : 0;
    if (rounds_of_deletions_ > 0 && rounds_of_deletions_ < kRoundsOfDeletionsMax)
      unfinished_ = "topics were deleted";
    co_return ok();
  }

  Task<Result<void>> select_topics() {
    NARAD_CO_TRY(Definitions all, co_await export_definitions(context_, report_.has_secrets));
    // A pattern must match at first. Its topics may be deleted later.
    Names chosen;
    const std::vector<std::string> patterns = options_.patterns;
    for (std::size_t i = 0; i < std::max<std::size_t>(patterns.size(), 1); ++i) {
      Result<Names> found = patterns.empty() ? matching(all, {}) : matching(all, {patterns[i]});
      if (!found && report_.rounds == 0) co_return found.error();
      if (found) chosen.merge(found.value());
    }
    // A topic that is no longer linked may have got a job from one that is.
    for (const auto& [name, topic] : topics_) {
      if (all.topics.contains(name)) chosen.insert(name);
    }
    // A child's parent holds the messages that the child has yet to get.
    chosen = with_linked(all, std::move(chosen), Parents::included);
    std::erase_if(all.topics, [&](const auto& entry) { return !chosen.contains(entry.first); });
    if (!patterns.empty()) all.users.clear();
    for (const std::string& name : chosen) topics_[name];
    catalog().definitions = std::move(all);
    deleted_.clear();
    co_return ok();
  }

  using TopicStep = Task<Result<void>> (Backup::*)(std::string);
  Task<Result<void>> for_each_topic(std::string_view title, TopicStep step) {
    std::vector<std::string> names;
    for (const auto& [name, topic] : catalog().definitions.topics) names.push_back(name);
    const auto run_step = [&](std::size_t i) {
      context_.show({title, i, names.size(), "topics"});
      return (this->*step)(names[i]);
    };
    co_return co_await for_each_index(context_, names.size(), kTopicsAtOnce, run_step);
  }

  // Returns the error only if it ends the backup.
  Result<void> note_failure(const std::string& topic, std::string_view what, const Error& error) {
    if (error.has(reasons::kTopicNotFound)) {
      deleted_.insert(topic);
    } else if (is_temporary(error) || error.code() == Errc::gone) {
      add_missing(cat(what, ": ", error.text()));
    } else {
      return error;
    }
    return ok();
  }

  void note_obstacles(const std::string& name, TopicBackupState state) {
    // A node that is down is the same obstacle for every topic.
    for (const std::string& obstacle : state.obstacles) {
      const auto [at, is_new] = hindered_.try_emplace(obstacle, catalog().missing.size(), Names());
      auto& [index, names] = at->second;
      names.insert(name);
      if (is_new) catalog().missing.emplace_back();
      catalog().missing[index] =
          cat("topic ", *names.begin(),
              names.size() > 1 ? cat(" and ", names.size() - 1, " more") : "", ": ", obstacle);
    }
    state.obstacles.clear();
    for (std::string& obstacle : obstacles_of(name, state)) add_missing(std::move(obstacle));
    const std::vector<PartitionRounds>& partitions = topics_[name].partitions;
    for (std::size_t p = 0; p < partitions.size(); ++p) {
      if (partitions[p].is_given_up)
        add_missing(
            cat("partition ", name, '/', p, ": it was reset or promoted during the backup"));
    }
  }

  Task<Result<void>> read_positions(std::string name) {
    const auto state = co_await read_state(context_, name, "positions");
    if (!state) {
      // Its finished work would otherwise count as unsettled.
      if (!state.error().has(reasons::kTopicNotFound)) unread_.insert(name);
      co_return note_failure(name, "topic " + name, state.error());
    }
    unread_.erase(name);
    if (const std::string& lost = state.value().lost_dead_letter_topic; !lost.empty()) {
      report_.notes.insert(cat("topic ", name,
                               " is saved without its limit on deliveries, because its dead-letter "
                               "topic was deleted: run narad topic edit ",
                               name, " --dead-letter-topic ", lost));
    }
    topics_[name].take_positions(state.value());
    note_obstacles(name, state.value());
    co_return ok();
  }

  Task<Result<void>> read_ends_of_child(std::string name) {
    return read_ends(std::move(name), true);
  }
  Task<Result<void>> read_ends_of_other(std::string name) {
    return read_ends(std::move(name), false);
  }
  Task<Result<void>> read_ends(std::string name, bool of_child) {
    const bool is_child = !catalog().definitions.topics.at(name).parent.empty();
    if (is_child != of_child || unread_.contains(name)) co_return ok();
    const auto state = co_await read_state(context_, name, "ends");
    if (!state) co_return note_failure(name, "topic " + name, state.error());
    if (!topics_[name].take_ends(state.value())) unfinished_ = "topics or their children changed";
    note_obstacles(name, state.value());
    co_return ok();
  }

  Task<Result<void>> copy_records() {
    std::vector<TopicPartition> all;
    for (const auto& [name, topic] : catalog().definitions.topics) {
      const std::vector<PartitionRounds>& partitions = topics_[name].partitions;
      for (PartitionId p(0); p.value() < partitions.size(); p = p.next()) {
        const std::uint64_t count = size_of(partitions[p.value()].wanted());
        offsets_wanted_ += count;
        if (count > 0 && !deleted_.contains(name)) all.push_back({name, p});
      }
    }
    const auto copy = [&](std::size_t i) { return copy_partition(all[i]); };
    co_return co_await for_each_index(context_, all.size(), kPartitionsAtOnce, copy);
  }

  Task<Result<void>> copy_partition(TopicPartition id) {
    TopicRounds& topic = topics_[id.topic];
    PartitionRounds& partition = topic.partitions[id.partition.value()];
    const std::string what = "partition " + to_string(id);
    const std::string target = cat("/v1/cluster/backup/", id.topic, '/', id.partition, "/records");
    const OffsetBounds wanted = partition.wanted();
    while (!must_stop()) {
      NARAD_CO_TRY(check_interruption(context_));
      const BackupRecordsRequest asked{topic.id, partition.given_up_at.value_or(RaftIndex(0)),
                                       runs_from(wanted, partition.copied_to, kBackupRunsMax)};
      if (asked.offsets.empty()) break;
      Request request{http::Method::post, target,
                      json::encode(asked, formats::describe_records_request)};
      const Result<std::string> body = co_await insist(context_, std::move(request));
      if (!body) co_return note_failure(id.topic, what, body.error());
      NARAD_CO_TRY(const Page page, parse_page(body.value(), asked.offsets));
      // Such a record is settled by now, so its job may have moved beyond the ends.
      if (page.head.freed) unfinished_ = "records were freed before they could be read";
      for (std::size_t i = 0; i < page.head.unreadable.size(); i += 2) {
        add_missing(cat(what, ": the offsets ", page.head.unreadable[i], " to ",
                        page.head.unreadable[i + 1].value() - 1, " cannot be read"));
      }
      if (page.head.records > 0) {
        if (partition.section == 0) partition.section = ++sections_;
        NARAD_CO_TRY(file_.add_records(partition.section, page.lines, page.head.records));
      }
      partition.copied_to = page.head.next;
      offsets_read_ += size_of(asked.offsets) -
                       size_of(runs_from(asked.offsets, page.head.next, kBackupRunsMax));
      context_.show({"copying", offsets_read_, offsets_wanted_, "messages"});
      NARAD_CO_TRY(co_await keep_rate());
    }
    co_return ok();
  }

  Task<Result<void>> keep_rate() {
    if (options_.bytes_per_second == 0) co_return ok();
    for (;;) {
      const std::chrono::duration<double> needed(static_cast<double>(file_.bytes()) /
                                                 static_cast<double>(options_.bytes_per_second));
      const Nanos left = began_ + std::chrono::ceil<Nanos>(needed) - context_.env.clock.mono();
      if (left <= Nanos(0)) co_return ok();
      NARAD_CO_TRY(check_interruption(context_));
      co_await sleep_for(context_.env, std::min<Nanos>(left, std::chrono::milliseconds(200)));
    }
  }

  void list_sections() {
    auto& defined = catalog().definitions.topics;
    for (auto& [name, topic] : topics_) {
      const auto definition = defined.find(name);
      if (definition == defined.end() || topic.was_recreated) catalog().deleted.push_back(name);
      if (definition == defined.end()) continue;
      definition->second.paused = topic.paused;
      for (PartitionId p(0); p.value() < topic.partitions.size(); p = p.next()) {
        PartitionRounds& partition = topic.partitions[p.value()];
        // Only a partial backup can have ended with such a link.
        std::erase_if(partition.positions.children,
                      [&](const ChildPosition& link) { return !defined.contains(link.child); });
        if (partition.section != 0)
          catalog().sections[partition.section] = {{name, p}, std::move(partition.positions)};
      }
    }
  }

  Context& context_;
  const BackupOptions options_;
  FileWriter file_;
  BackupReport report_;
  std::map<std::string, TopicRounds> topics_;  // all that any round has selected
  Names deleted_;                              // since the last export
  Names unread_;                               // the topics without positions in this round
  Names named_;                                // as missing
  // By obstacle: its place in the list of what is missing, and the topics that have met it.
  std::map<std::string, std::pair<std::size_t, Names>> hindered_;
  std::string unfinished_;       // why another round is needed
  int rounds_of_deletions_ = 0;  // the latest ones in a row that had no other such reason
  std::uint64_t sections_ = 0, offsets_wanted_ = 0, offsets_read_ = 0;
  Nanos began_{0};
};

}  // namespace

Task<Result<BackupReport>> take_backup(Context& context, BackupOptions options,
                                       FileWriter::Output output) {
  Backup backup(context, std::move(options), std::move(output));
  co_return co_await backup.run();
}

}  // namespace narad::backup
