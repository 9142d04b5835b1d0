#include "internal/operations/backup/restore.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/messages/formats/salvaged.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/fields.h"
#include "pkg/reasons/reasons.h"

namespace narad::backup {
namespace {

constexpr std::uint64_t kBatchMessagesMax = 5000;
constexpr std::size_t kBatchBytesMax = 2U << 20U;
constexpr int kRequestsAtOnce = 4;

std::string text_of(const RestoreOptions& options) {
  std::vector<std::string> flags;
  for (const std::string& pattern : Names(options.patterns.begin(), options.patterns.end()))
    flags.push_back("--topic " + pattern);
  if (options.append) flags.emplace_back("--append");
  if (options.replication_factor != 0)
    flags.push_back(cat("--replication-factor ", options.replication_factor));
  return joined(flags, " ");
}

Begun begun_in(const RestoreProgress& progress) {
  return {{progress.new_topics.begin(), progress.new_topics.end()},
          {progress.new_users.begin(), progress.new_users.end()}};
}

// Returns nullopt if a partition has not answered.
std::optional<std::uint64_t> records_of(const TopicBackupState& state) {
  std::uint64_t sum = 0;
  for (const PartitionBackupState& partition : state.partitions) {
    if (!partition.obstacle.empty()) return std::nullopt;
    sum += partition.end.value();
  }
  return sum;
}

Error another_restore(std::string_view why) { return Error(Errc::exists, std::string(why)); }

Error was_replaced(const std::string& topic) {
  return another_restore(
      cat("topic ", topic, " was deleted since the restore began, or this is another cluster"));
}

// Lets the reader show its progress, and stop at an interruption.
Input watched(Context& context, const Input& input, Progress progress) {
  return [&context, &input, progress](std::span<std::byte> buffer,
                                      std::uint64_t offset) -> Result<std::size_t> {
    NARAD_TRY(check_interruption(context));
    context.show({progress.step, offset, progress.total, "bytes"});
    return input(buffer, offset);
  };
}

Error file_has_changed() {
  return Error(Errc::data_loss, "the file has changed while it was read");
}

}  // namespace

Result<Contents> read_contents(Context& context, const Input& input, std::uint64_t bytes) {
  // The positions follow the records.
  Contents contents;
  NARAD_TRY(contents.catalog,
            FileReader(watched(context, input, {"verifying", 0, bytes, {}})).skim());
  for (const auto& [name, topic] : contents.catalog.definitions.topics) contents.tallies[name];
  const UnixMillis now = context.env.clock.wall_millis();
  const auto for_each_record = [&](std::string_view step, const auto& visit) -> Result<void> {
    for (FileReader reader(watched(context, input, {step, 0, bytes, {}}));;) {
      NARAD_TRY(const std::optional<Record> record, reader.next());
      if (!record && reader.catalog().sha256 != contents.catalog.sha256) return file_has_changed();
      if (!record) return ok();
      visit(*record);
    }
  };
  if (OwedCopies::are_possible(contents.catalog)) {
    NARAD_TRY(for_each_record("matching copies", [&](const Record& record) {
      contents.owed.add(record, contents.catalog);
    }));
    contents.owed.sort();
  }
  NARAD_TRY(for_each_record("counting", [&](const Record& record) {
    for (const Restored& message : restored_from(record, contents.catalog, contents.owed))
      contents.tallies[*message.topic].add(message, now);
  }));
  return contents;
}

// ---- preparing ---------------------------------------------------------------------------------

Task<Result<void>> Restore::prepare(std::optional<RestoreProgress> earlier) {
  const bool continues = earlier.has_value();
  may_repeat_a_batch_ = continues;
  progress_ = std::move(earlier).value_or(RestoreProgress());
  if (!continues) {
    progress_.sha256 = contents_.catalog.sha256;
    progress_.options = text_of(options_);
    progress_.id = context_.env.random.next();
  }
  NARAD_CO_TRY(co_await check_feature_level(context_));
  NARAD_CO_TRY(const Definitions cluster, co_await export_definitions(context_, false));
  if (continues) {
    NARAD_CO_TRY(co_await check_earlier(cluster));
  }
  NARAD_CO_TRY(plan_, plan_restore(contents_, cluster, options_, begun_in(progress_)));
  if (progress_.stage != Stage::definitions) co_return ok();
  NARAD_CO_TRY(co_await check_ordered_topics());
  NARAD_CO_TRY(co_await import_definitions(true));
  co_return ok();
}

Task<Result<void>> Restore::check_earlier(const Definitions& cluster) {
  if (progress_.sha256 != contents_.catalog.sha256)
    co_return another_restore("it belongs to another backup");
  if (progress_.options != text_of(options_)) {
    co_return another_restore(cat("the restore began with ",
                                  progress_.options.empty() ? "no options" : progress_.options));
  }
  for (const std::string& name : progress_.new_topics) {
    const bool exists = cluster.topics.contains(name);
    if (!exists && progress_.stage != Stage::definitions) co_return was_replaced(name);
    if (!exists || progress_.stage != Stage::definitions) continue;
    // The import would otherwise change a topic that somebody else has created.
    NARAD_CO_TRY(const TopicBackupState state, co_await read_state(context_, name, "ends", false));
    if (!state.paused) co_return another_restore(cat("topic ", name, " is in use by now"));
  }
  const auto confirm = [this](std::size_t i) { return confirm_topic(i); };
  NARAD_CO_TRY(
      co_await for_each_index(context_, progress_.topics.size(), kRequestsAtOnce, confirm));
  wal_obstacles_.clear();
  with_other_records_.clear();
  co_return ok();
}

// The operator may have taken long to confirm the plan.
Task<Result<void>> Restore::check_plan_holds() {
  NARAD_CO_TRY(const Definitions cluster, co_await export_definitions(context_, false));
  NARAD_CO_TRY(const Plan now, plan_restore(contents_, cluster, options_, begun_in(progress_)));
  if (now.definitions != plan_.definitions) {
    co_return Error(Errc::conflict,
                    "topics or users were created or deleted since the plan was made; nothing was "
                    "changed, so repeat the command");
  }
  co_return co_await check_ordered_topics();
}

Task<Result<void>> Restore::check_ordered_topics() {
  for (const auto& [name, target] : plan_.targets) {
    if (target.action != Action::append || !target.topic.ordered || target.tally.messages == 0)
      continue;
    Request request{http::Method::get, cat("/v1/topics/", name, "/messages?limit=1")};
    NARAD_CO_TRY(std::string body, co_await insist(context_, std::move(request)));
    NARAD_CO_TRY(const json::Document page,
                 json::Document::parse(std::move(body), json::kPayloadDepthMax + kNestingMax));
    const auto has_any = [&](std::string_view list) {
      const auto found = json::Fields(page.root()).present(list);
      return found && found->size() > 0;
    };
    if (has_any("messages")) {
      co_return Error(Errc::conflict,
                      cat("topic ", name,
                          " is ordered and has a backlog, so the older messages of the backup "
                          "would follow newer ones: let it drain or purge it first"));
    }
    if (has_any("unavailable_partitions"))
      co_return Error(Errc::unavailable, cat("the backlog of ", name, " is not known: try again"));
  }
  co_return ok();
}

Task<Result<std::vector<std::string>>> Restore::import_definitions(bool dry_run) {
  std::vector<std::string> notes;
  const Request request{http::Method::post,
                        cat("/v1/cluster/import?only_paused=true", dry_run ? "&dry_run=true" : ""),
                        plan_.definitions};
  for (bool is_complete = plan_.definitions.empty(); !is_complete;) {
    Result<std::string> body = co_await insist(context_, request);
    if (!body && body.error().code() == Errc::invalid_argument) {
      co_return body.error().with_text(
          cat("this cluster refuses the definitions: ", body.error().text(),
              ". If it has too few nodes, add --replication-factor; for any other difference, "
              "create the topic yourself, and add --append"));
    }
    if (!body && body.error().code() == Errc::forbidden && !plan_.users.empty()) {
      co_return body.error().with_text(
          cat("the users cannot be created: ", body.error().text(),
              ". Restore as root, or leave the users out with --topic '*'"));
    }
    NARAD_CO_TRY(body);
    NARAD_CO_TRY(const json::Document report,
                 json::Document::parse(std::move(body).value(), kNestingMax));
    notes.clear();
    NARAD_CO_TRY(
        json::Fields(report.root()).field("complete", is_complete).field("notes", notes).finish());
  }
  co_return notes;
}

// ---- changing the cluster ----------------------------------------------------------------------

Task<Result<RestoreReport>> Restore::run(Save save) {
  const auto begin = [&](Stage stage) {
    progress_.stage = stage;
    progress_.records = 0;
    progress_.saved_at = context_.env.clock.wall_millis();
    return save(progress_);
  };
  if (progress_.stage == Stage::definitions) {
    NARAD_CO_TRY(co_await check_plan_holds());
    may_repeat_a_batch_ = false;
    progress_.new_topics.clear();
    for (const auto& [name, target] : plan_.targets) {
      if (target.action == Action::create) progress_.new_topics.push_back(name);
    }
    progress_.new_users.assign(plan_.users.begin(), plan_.users.end());
    NARAD_CO_TRY(begin(Stage::definitions));
    context_.show({"creating", 0, progress_.new_topics.size(), "topics"});
    NARAD_CO_TRY(report_.notes, co_await import_definitions(false));
    // resume_topic() reports the pauses that last.
    std::erase_if(report_.notes, [](const std::string& note) {
      return note.ends_with("until narad topic resume");
    });
    for (const auto& [name, target] : plan_.targets) {
      if (target.tally.messages > 0) progress_.topics.push_back({name});
    }
    const auto identify = [this](std::size_t i) { return identify_topic(i); };
    NARAD_CO_TRY(
        co_await for_each_index(context_, progress_.topics.size(), kRequestsAtOnce, identify));
    NARAD_CO_TRY(begin(Stage::messages));
  }
  while (progress_.stage != Stage::resuming) {
    NARAD_CO_TRY(co_await send_stage(save));
    NARAD_CO_TRY(begin(progress_.stage == Stage::messages ? Stage::copies : Stage::resuming));
  }
  const auto confirm = [this](std::size_t i) {
    context_.show({"waiting for the WALs", i, progress_.topics.size(), "topics"});
    return confirm_topic(i);
  };
  NARAD_CO_TRY(
      co_await for_each_index(context_, progress_.topics.size(), kRequestsAtOnce, confirm));
  for (const std::string& name : with_other_records_) {
    report_.notes.push_back(cat("topic ", name,
                                " is ordered, and has got other messages during the restore, so "
                                "older messages of a key may follow newer ones"));
  }
  if (!wal_obstacles_.empty()) {
    report_.notes.push_back(
        cat("all messages are stored, but some may reach their partitions later: ",
            *wal_obstacles_.begin()));
  }
  const auto resume = [this](std::size_t i) { return resume_topic(progress_.new_topics[i]); };
  NARAD_CO_TRY(
      co_await for_each_index(context_, progress_.new_topics.size(), kRequestsAtOnce, resume));
  report_.messages = progress_.sent;
  co_return std::move(report_);
}

Task<Result<void>> Restore::identify_topic(std::size_t index) {
  RestoreProgress::Topic& topic = progress_.topics[index];
  NARAD_CO_TRY(const TopicBackupState state,
               co_await read_state(context_, topic.name, "ends", false));
  topic.id = state.id;
  const Target& target = plan_.targets.at(topic.name);
  if (state.paused && target.action == Action::append)
    report_.notes.push_back(
        cat("topic ", topic.name, " was paused before the restore, and stays so"));
  if (!target.topic.ordered) co_return ok();
  topic.records = target.action == Action::create ? 0 : records_of(state);
  co_return ok();
}

Task<Result<void>> Restore::confirm_topic(std::size_t index) {
  const RestoreProgress::Topic& topic = progress_.topics[index];
  const auto state = co_await read_state(context_, topic.name, "ends", false);
  if (state ? state.value().id != topic.id : state.error().has(reasons::kTopicNotFound))
    co_return was_replaced(topic.name);
  NARAD_CO_TRY(state);
  if (topic.records && records_of(state.value()).value_or(0) > *topic.records)
    with_other_records_.insert(topic.name);
  for (std::string& obstacle : obstacles_of(topic.name, state.value()))
    wal_obstacles_.insert(std::move(obstacle));
  co_return ok();
}

Task<Result<void>> Restore::resume_topic(std::string name) {
  if (options_.paused) co_return ok();
  const auto target = plan_.targets.find(name);
  if (target == plan_.targets.end()) co_return ok();
  if (target->second.topic.paused) {
    report_.notes.push_back(cat("topic ", name, " stays paused, as it was in the backup"));
    co_return ok();
  }
  Request request{http::Method::patch, "/v1/topics/" + name, R"({"paused":false})"};
  const Result<std::string> resumed = co_await insist(context_, std::move(request));
  if (!resumed) co_return resumed.error().with_context("resuming topic " + name);
  co_return ok();
}

// ---- sending -----------------------------------------------------------------------------------

// The messages between two saves of the progress. No two parts have messages of the same key from
// the same partition, so they may be sent in any order.
struct Restore::Batch {
  struct Part {
    std::string lines;
    std::uint64_t messages = 0;
  };
  std::map<std::pair<std::string, std::optional<PartitionId>>, Part> parts;
  std::uint64_t messages = 0;
  std::size_t bytes = 0;
};

void Restore::add_message(Batch& batch, const Record& record, const Restored& message) const {
  const auto target = plan_.targets.find(*message.topic);
  if (target == plan_.targets.end() || target->second.action == Action::leave) return;
  const TopicEntry& topic = target->second.topic;
  const bool keeps_partition =
      topic.window_ms == 0 &&
      topic.partitions == contents_.catalog.definitions.topics.at(*message.topic).partitions &&
      message.partition.value_or(PartitionId(0)).value() < topic.partitions;
  Batch::Part& part =
      batch.parts[{*message.topic, keeps_partition ? message.partition : std::nullopt}];
  const std::size_t before = part.lines.size();
  part.lines.append(record.message.substr(0, record.message.size() - 1));
  // The window may still have the message's own id, and that of an earlier restore.
  if (topic.window_ms != 0) {
    part.lines += cat(R"(,"deduplication_id":")", formats::kSalvagedPrefix, to_hex16(progress_.id),
                      '-', record.section, '-', record.offset, '"');
  }
  const UnixMillis now = context_.env.clock.wall_millis();
  if (message.due > now.plus(kMessageDelayMax.count())) {
    part.lines += cat(R"(,"delay_ms":)", kMessageDelayMax.count());
  } else if (message.due > now.plus(-std::chrono::milliseconds(std::chrono::hours(24)).count())) {
    // The server's clock decides, also if this machine's is ahead.
    part.lines += cat(R"(,"deliver_at":")", format_rfc3339(message.due), '"');
  }
  part.lines += ",\"returned\":true}\n";
  ++part.messages;
  ++batch.messages;
  batch.bytes += part.lines.size() - before;
}

Task<Result<void>> Restore::send_stage(const Save& save) {
  const bool sends_copies = progress_.stage == Stage::copies;
  std::uint64_t total = 0, copies = 0;
  for (const auto& [name, target] : plan_.targets) {
    total += target.tally.messages;
    copies += target.tally.copies;
  }
  if ((sends_copies ? copies : total - copies) == 0) co_return ok();
  FileReader reader(input_);
  Batch batch;
  for (std::uint64_t records = 0;;) {
    NARAD_CO_TRY(check_interruption(context_));
    NARAD_CO_TRY(const std::optional<Record> record, reader.next());
    if (!record && reader.catalog().sha256 != progress_.sha256) co_return file_has_changed();
    if (record && ++records > progress_.records) {
      for (const Restored& message : restored_from(*record, contents_.catalog, contents_.owed)) {
        if (message.is_copy == sends_copies) add_message(batch, *record, message);
      }
    }
    if (record && batch.messages < kBatchMessagesMax && batch.bytes < kBatchBytesMax) continue;
    if (std::exchange(may_repeat_a_batch_, false)) {
      NARAD_CO_TRY(co_await check_repeats_are_dropped(batch));
    }
    NARAD_CO_TRY(co_await send_batch(batch));
    for (const auto& [place, part] : batch.parts) {
      const auto topic = std::ranges::lower_bound(progress_.topics, place.first, {},
                                                  &RestoreProgress::Topic::name);
      if (topic != progress_.topics.end() && topic->records) *topic->records += part.messages;
    }
    progress_.saved_at = context_.env.clock.wall_millis();
    progress_.sent += std::exchange(batch, {}).messages;
    progress_.records = records;
    NARAD_CO_TRY(save(progress_));
    context_.show({"sending", progress_.sent, total, "messages"});
    if (!record) co_return ok();
  }
}

// An earlier attempt may have stored this batch. Only the window drops it then.
Task<Result<void>> Restore::check_repeats_are_dropped(const Batch& batch) {
  if (options_.allows_repeats) co_return ok();
  const std::int64_t since_ms =
      context_.env.clock.wall_millis().value() - progress_.saved_at.value();
  for (const RestoreProgress::Topic& topic : progress_.topics) {
    const auto target = plan_.targets.find(topic.name);
    if (target == plan_.targets.end() || !target->second.topic.ordered ||
        !batch.parts.contains({topic.name, std::nullopt}) ||
        since_ms < target->second.topic.window_ms / 2)
      continue;
    NARAD_CO_TRY(const TopicBackupState state,
                 co_await read_state(context_, topic.name, "ends", false));
    if (topic.records && records_of(state) == topic.records) continue;
    co_return another_restore(cat(
        "the ordered topic ", topic.name,
        " may have the next batch already, and its deduplication window may have forgotten it. "
        "Add --allow-repeats to let those messages run twice, or first empty the restored topics"));
  }
  co_return ok();
}

Task<Result<void>> Restore::send_batch(Batch& batch) {
  std::vector<decltype(batch.parts)::pointer> parts;
  parts.reserve(batch.parts.size());
  for (auto& part : batch.parts) parts.push_back(&part);
  const auto send = [&](std::size_t i) {
    const auto& [topic, partition] = parts[i]->first;
    return send_part(topic, partition, parts[i]->second.lines);
  };
  // An interruption waits for the batch, so that none of it is repeated, but it ends any retries.
  Context undisturbed = context_;
  undisturbed.is_interrupted = [] { return false; };
  co_return co_await for_each_index(undisturbed, parts.size(), kRequestsAtOnce, send);
}

Task<Result<void>> Restore::send_part(const std::string& topic,
                                      std::optional<PartitionId> partition,
                                      std::string_view lines) {
  // The cluster's limit on a batch may be below ours.
  for (std::size_t bytes_max = lines.size(); !lines.empty();) {
    const std::size_t first = lines.find('\n');
    const std::string_view some =
        lines.substr(0, lines.rfind('\n', std::max(first, bytes_max - 1)) + 1);
    const Result<void> sent = co_await send_lines(topic, partition, some);
    if (sent) {
      lines.remove_prefix(some.size());
    } else if (sent.error().code() != Errc::too_large) {
      co_return sent;
    } else if (some.size() == first + 1) {
      co_return sent.error().with_text(cat(sent.error().text(), "; one message needs ",
                                           with_commas(some.size()),
                                           " bytes, so raise http.max_batch_bytes"));
    } else {
      bytes_max = some.size() / 2;
    }
  }
  co_return ok();
}

Task<Result<void>> Restore::send_lines(const std::string& topic,
                                       std::optional<PartitionId> partition,
                                       std::string_view lines) {
  const Request request{http::Method::post,
                        cat("/v1/topics/", topic, "/produce:batch?restore=true",
                            partition ? cat("&partition=", *partition) : ""),
                        std::string(lines), "application/x-ndjson"};
  const std::chrono::milliseconds window(plan_.targets.at(topic).topic.window_ms);
  bool is_in_doubt = false;
  for (Retries retries(context_);;) {
    const Result<std::string> accepted = co_await context_.send(request);
    if (accepted) break;
    const Error& error = accepted.error();
    is_in_doubt |= error.code() != Errc::busy && !error.has(reasons::kNothingChanged);
    const Nanos longer = error.has(reasons::kDeduplicationFull) ? window : Nanos(0);
    if (co_await retries.allow_another(error, longer)) continue;
    NARAD_CO_TRY(check_interruption(context_));
    co_return error.with_context("sending to topic " + topic);
  }
  if (is_in_doubt && window == Nanos(0))
    report_.possibly_repeated += static_cast<std::uint64_t>(std::ranges::count(lines, '\n'));
  co_return ok();
}

}  // namespace narad::backup
