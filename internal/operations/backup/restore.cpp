#include "internal/operations/backup/restore.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/messages/formats/salvaged.h"
#include "pkg/base/assert.h"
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

void add_notes(RestoreProgress& progress, std::vector<std::string> notes) {
  Names known(progress.notes.begin(), progress.notes.end());
  for (std::string& note : notes) {
    if (known.insert(note).second) progress.notes.push_back(std::move(note));
  }
}

Error another_restore(std::string_view why) { return Error(Errc::exists, std::string(why)); }

Error was_replaced(const std::string& topic) {
  return another_restore(
      cat("topic ", topic, " was deleted since the restore began, or this is another cluster"));
}

Result<void> check_topics_are_known(const RestoreProgress& progress, const Plan& plan) {
  std::vector<std::string> names;
  for (const auto& [name, target] : plan.targets) {
    if (target.tally.messages > 0) names.push_back(name);
  }
  if (std::ranges::equal(names, progress.topics, {}, {}, &RestoreProgress::Topic::name))
    return ok();
  return another_restore("topics were created or deleted since the restore began");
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
  NARAD_CO_TRY(const Definitions cluster, co_await export_definitions(context_, false));
  if (continues) {
    NARAD_CO_TRY(co_await check_earlier(cluster));
  }
  NARAD_CO_TRY(plan_, plan_restore(contents_, cluster, options_, begun_in(progress_)));
  if (progress_.stage != Stage::definitions) co_return check_topics_are_known(progress_, plan_);
  NARAD_CO_TRY(co_await check_ordered_topics());
  // The dry run's notes are saved before the import, because a repeated import has fewer.
  co_return co_await import_definitions(true);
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

Task<Result<void>> Restore::import_definitions(bool dry_run) {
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
    std::vector<std::string> notes;
    NARAD_CO_TRY(
        json::Fields(report.root()).field("complete", is_complete).field("notes", notes).finish());
    add_notes(progress_, std::move(notes));
  }
  co_return ok();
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
    NARAD_CO_TRY(co_await import_definitions(false));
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
  report_.notes = progress_.notes;
  for (const std::string& name : with_other_records_) {
    const auto target = plan_.targets.find(name);
    if (target == plan_.targets.end() || !target->second.topic.ordered) continue;
    report_.notes.push_back(cat("topic ", name,
                                " is ordered, and has got other messages during the restore",
                                options_.allows_repeats ? ", or a batch twice" : "",
                                ", so older messages of a key may follow newer ones"));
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
    add_notes(progress_,
              {cat("topic ", topic.name, " was paused before the restore, and stays so")});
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
  const auto target = plan_.targets.find(name);
  if (target == plan_.targets.end()) co_return ok();
  if (target->second.topic.paused) {
    report_.notes.push_back(cat("topic ", name, " stays paused, as it was in the backup"));
    co_return ok();
  }
  if (options_.paused) co_return ok();
  Request request{http::Method::patch, "/v1/topics/" + name, R"({"paused":false})"};
  const Result<std::string> resumed = co_await insist(context_, std::move(request));
  if (!resumed) co_return resumed.error().with_context("resuming topic " + name);
  co_return ok();
}

// ---- sending -----------------------------------------------------------------------------------

// The messages that a batch has yet to send to a topic, or to one of its partitions.
struct Restore::Part {
  std::string topic;
  std::optional<PartitionId> partition;
  std::string lines;
  // If an attempt may have stored the first lines: a time at which it had not.
  std::optional<UnixMillis> in_doubt_since;
};

// The messages between two saves of the progress. No two parts have messages of the same key from
// the same partition, so they may be sent in any order.
struct Restore::Batch {
  std::map<std::pair<std::string, std::optional<PartitionId>>, std::string> lines;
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
  std::string& lines =
      batch.lines[{*message.topic, keeps_partition ? message.partition : std::nullopt}];
  const std::size_t before = lines.size();
  lines.append(record.message.substr(0, record.message.size() - 1));
  // The window may still have the message's own id, and that of an earlier restore.
  if (topic.window_ms != 0) {
    lines += cat(R"(,"deduplication_id":")", formats::kSalvagedPrefix, to_hex16(progress_.id), '-',
                 record.section, '-', record.offset, '"');
  }
  const UnixMillis now = context_.env.clock.wall_millis();
  if (message.due > now.plus(kMessageDelayMax.count())) {
    lines += cat(R"(,"delay_ms":)", kMessageDelayMax.count());
  } else if (message.due > now.plus(-std::chrono::milliseconds(std::chrono::hours(24)).count())) {
    // The server's clock decides, also if this machine's is ahead.
    lines += cat(R"(,"deliver_at":")", format_rfc3339(message.due), '"');
  }
  lines += ",\"returned\":true}\n";
  ++batch.messages;
  batch.bytes += lines.size() - before;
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
    NARAD_CO_TRY(co_await send_batch(batch));
    progress_.saved_at = context_.env.clock.wall_millis();
    progress_.sent += std::exchange(batch, {}).messages;
    progress_.records = records;
    NARAD_CO_TRY(save(progress_));
    context_.show({"sending", progress_.sent, total, "messages"});
    if (!record) co_return ok();
  }
}

std::optional<std::uint64_t>& Restore::records_in(const std::string& topic) {
  const auto found =
      std::ranges::lower_bound(progress_.topics, topic, {}, &RestoreProgress::Topic::name);
  NARAD_ASSERT(found != progress_.topics.end() && found->name == topic);
  return found->records;
}

Task<Result<void>> Restore::send_batch(Batch& batch) {
  const bool may_repeat = std::exchange(may_repeat_a_batch_, false);
  std::vector<Part> parts;
  for (auto& [place, lines] : batch.lines) {
    const bool is_in_doubt = may_repeat && plan_.targets.at(place.first).topic.window_ms != 0;
    parts.push_back({place.first, place.second, std::move(lines),
                     is_in_doubt ? std::optional(progress_.saved_at) : std::nullopt});
  }
  std::vector<Part*> first_of_topic;
  const auto check = [&](std::size_t i) { return check_before_sending(*first_of_topic[i]); };
  const auto send = [&](std::size_t i) { return send_first_lines(parts[i]); };
  // An interruption waits for the batch, so that none of it is repeated, but it ends any retries.
  Context undisturbed = context_;
  undisturbed.is_interrupted = [] { return false; };
  while (!parts.empty()) {
    first_of_topic.clear();
    for (Part& part : parts) {
      if (first_of_topic.empty() || first_of_topic.back()->topic != part.topic)
        first_of_topic.push_back(&part);
    }
    NARAD_CO_TRY(
        co_await for_each_index(undisturbed, first_of_topic.size(), kRequestsAtOnce, check));
    NARAD_CO_TRY(co_await for_each_index(undisturbed, parts.size(), kRequestsAtOnce, send));
    std::erase_if(parts, [](const Part& part) { return part.lines.empty(); });
  }
  co_return ok();
}

Task<Result<void>> Restore::check_before_sending(Part& part) {
  const std::int64_t window_ms = plan_.targets.at(part.topic).topic.window_ms;
  return window_ms == 0 ? wait_until_committed(part.topic) : check_repeat(part, window_ms / 2);
}

// A 202 means only that a node's WAL has the messages. The next request may reach another node,
// whose WAL could overtake the first.
Task<Result<void>> Restore::wait_until_committed(const std::string& topic) {
  std::optional<std::uint64_t>& records = records_in(topic);
  if (records == 0U) co_return ok();
  for (Retries retries(context_);;) {
    NARAD_CO_TRY(const TopicBackupState state, co_await read_state(context_, topic, "ends", false));
    const std::optional<std::uint64_t> committed = records_of(state);
    // A node that is down cannot report on its WAL, so the number of offsets decides then.
    if (state.obstacles.empty() || committed >= records) {
      if (committed) records = committed;
      co_return ok();
    }
    const Error error(Errc::unavailable,
                      cat("the last messages for ", topic,
                          " have not reached their partitions: ", state.obstacles.front()));
    if (co_await retries.allow_another(error)) continue;
    NARAD_CO_TRY(check_interruption(context_));
    co_return error;
  }
}

bool Restore::may_be_stored_twice(const Part& part, std::int64_t remembered_ms) const {
  return part.in_doubt_since &&
         (remembered_ms == 0 ||
          context_.env.clock.wall_millis() >= part.in_doubt_since->plus(remembered_ms));
}

Task<Result<void>> Restore::check_repeat(Part& part, std::int64_t remembered_ms) {
  if (options_.allows_repeats || !plan_.targets.at(part.topic).topic.ordered ||
      !may_be_stored_twice(part, remembered_ms))
    co_return ok();
  NARAD_CO_TRY(const TopicBackupState state, co_await read_state(context_, part.topic, "ends"));
  const std::optional<std::uint64_t> committed = records_of(state);
  if (!committed) co_return Error(Errc::unavailable, obstacles_of(part.topic, state).front());
  if (committed != records_in(part.topic)) {
    co_return another_restore(cat(
        "the ordered topic ", part.topic,
        " may have the next batch already, and its deduplication window may have forgotten it. "
        "Add --allow-repeats to let those messages run twice, or first empty the restored topics"));
  }
  part.in_doubt_since = context_.env.clock.wall_millis();
  co_return ok();
}

Task<Result<void>> Restore::send_first_lines(Part& part) {
  const std::size_t first = part.lines.find('\n');
  const std::size_t bytes = part.lines.rfind('\n', std::max(first, request_bytes_max_ - 1)) + 1;
  const Result<void> sent = co_await send_lines(part, bytes);
  if (sent || sent.error().code() != Errc::too_large) co_return sent;
  if (bytes == first + 1) {
    co_return sent.error().with_text(cat(sent.error().text(), "; one message needs ",
                                         with_commas(bytes),
                                         " bytes, so raise http.max_batch_bytes"));
  }
  request_bytes_max_ = std::min(request_bytes_max_, bytes / 2);
  co_return ok();
}

Task<Result<void>> Restore::send_lines(Part& part, std::size_t bytes) {
  const Request request{http::Method::post,
                        cat("/v1/topics/", part.topic, "/produce:batch?restore=true",
                            part.partition ? cat("&partition=", *part.partition) : ""),
                        part.lines.substr(0, bytes), "application/x-ndjson"};
  const std::chrono::milliseconds window(plan_.targets.at(part.topic).topic.window_ms);
  const std::optional<UnixMillis> doubt_about_rest = part.in_doubt_since;
  std::int64_t remembered_ms = window.count() / 2;  // the other half is for the request itself
  for (Retries retries(context_);;) {
    const UnixMillis began = context_.env.clock.wall_millis();
    const bool may_repeat = may_be_stored_twice(part, remembered_ms);
    const Result<std::string> accepted = co_await context_.send(request);
    if (accepted) {
      const auto messages = static_cast<std::uint64_t>(std::ranges::count(request.body, '\n'));
      if (may_repeat) report_.possibly_repeated += messages;
      if (std::optional<std::uint64_t>& records = records_in(part.topic)) *records += messages;
      break;
    }
    const Error& error = accepted.error();
    // One full partition does not keep the others from storing their messages.
    const bool is_full = error.has(reasons::kDeduplicationFull);
    if (!part.in_doubt_since && is_temporary(error) &&
        (is_full || (error.code() != Errc::busy && !error.has(reasons::kNothingChanged))))
      part.in_doubt_since = began;
    if (!co_await retries.allow_another(error, is_full ? window : Nanos(0))) {
      NARAD_CO_TRY(check_interruption(context_));
      co_return error.with_context("sending to topic " + part.topic);
    }
    // Room may take almost a whole window to appear.
    remembered_ms = is_full ? window.count() : window.count() / 2;
    NARAD_CO_TRY(co_await check_repeat(part, remembered_ms));
  }
  part.lines.erase(0, bytes);
  part.in_doubt_since = doubt_about_rest;
  co_return ok();
}

}  // namespace narad::backup
