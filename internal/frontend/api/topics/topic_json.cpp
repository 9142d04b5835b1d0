#include "internal/frontend/api/topics/topic_json.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/frontend/api/cluster/replica_json.h"
#include "internal/frontend/api/topics/retry_settings.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// A schema is one level down in the body, and may itself have the full depth.
constexpr auto kDepthWithSchemaMax = json::kBodyDepthMax + 1;

// The delay has one name when a child is created, and another when it is attached.
Result<void> refuse_other_delay_field(json::Value body, std::string_view other,
                                      std::string_view own) {
  if (!body.is(json::Kind::object) || !body.find(other)) return ok();
  return bad_input(cat("invalid json: unknown field \"", other,
                       "\"; this request calls the delay \"", own, "\""));
}

// Reads some settings early, because the order in which a body's errors are found is released.
// The decoder keeps the errors of types, and the range must have no setting with other errors.
void read_early(json::Decoder& d, std::string_view first, std::string_view last,
                metastore::TopicPatch& out) {
  for (const TopicSetting& setting : topic_settings(first, last)) {
    const Result<void> read = read_setting(d, setting, out);
    NARAD_ASSERT(read.has_value());
  }
}

// Reads all settings, and returns the first error of the body.
Result<void> finish_with_settings(json::Decoder& d, metastore::TopicPatch& out) {
  read_early(d, "replication_factor", "paused", out);
  read_early(d, "redelivery_backoff_multiplier", "redelivery_backoff_max_ms", out);
  Result<void> words = ok();
  for (const TopicSetting& setting : topic_settings()) {
    if (auto read = read_setting(d, setting, out); !read && words) words = read;
  }
  NARAD_TRY(d.finish());
  return words;
}

void write_fields(json::Writer& w, const Topic& t, std::span<const std::string> warnings = {}) {
  w.member("name", t.name)
      .member("id", to_hex16(t.incarnation.value()))
      .member("partitions", t.partitions)
      .member("retention_ms", t.retention_ms)
      .member("visibility_timeout_ms", t.visibility_timeout_ms)
      .member("max_in_flight_per_partition", t.max_in_flight_per_partition)
      .member("max_acked_ahead_per_partition", t.max_acked_ahead_per_partition)
      .member("created_at", t.created_at_s);
  if (t.tiered()) w.member("local_retention_ms", t.local_retention_ms);
  write_retry_fields(w, t, warnings);
  if (t.replicated()) {
    w.member("replication_factor", t.replication_factor).member("min_in_sync", t.min_in_sync);
    if (t.pending_min_in_sync != 0) w.member("pending_min_in_sync", t.pending_min_in_sync);
  }
  if (!t.owner.empty()) w.member("owner", t.owner);
  w.member("role", to_string(t.role));
  if (!t.children.empty()) {
    w.key("children").begin_array();
    for (const std::string& child : t.children) w.value(child);
    w.end_array();
  }
  if (!t.parent.empty()) w.member("parent", t.parent);
  if (!t.attach_epoch.empty()) w.member("attach_epoch", t.attach_epoch);
  if (!t.attach_offsets.empty()) {
    w.key("attach_offsets").begin_array();
    for (const Offset offset : t.attach_offsets) w.value(offset.value());
    w.end_array();
  }
  if (t.fanout_delay_ms != 0) w.member("fanout_delay_ms", t.fanout_delay_ms);
  if (t.replica) w.member("replica", true);
  if (t.paused) w.member("paused", true);
  write_last_settings(w, t);
  write_keep_acked_in_effect(w, t);
}

const ChildLag* find_lag(const std::vector<ChildLag>& lags, const std::string& child) {
  for (const ChildLag& lag : lags) {
    if (lag.child == child) return &lag;
  }
  return nullptr;
}

void write_copies(json::Writer& w, const std::vector<const metastore::TopicRow*>& copies,
                  PartitionId partition, const std::vector<ChildLag>& lags) {
  const std::size_t p = partition.value();
  w.key("copies").begin_array();
  for (const metastore::TopicRow* copy : copies) {
    if (p >= copy->assignments.size()) continue;  // added since the view was taken
    w.begin_object().member("topic", copy->topic.name);
    w.member("role", std::string_view(copy->topic.replica ? "replica" : "parent"));
    const std::string& owner = copy->assignments[p].owner_node;
    if (!owner.empty()) w.member("owner_node", owner);
    const ChildLag* lag = find_lag(lags, copy->topic.name);
    if (lag != nullptr && p < lag->partitions.size()) {
      if (const auto& messages = lag->partitions[p]) w.member("lag_messages", *messages);
    }
    w.end_object();
  }
  w.end_array();
}

void write_stat_fields(json::Writer& w, const PartitionStat& s) {
  w.member("index", s.index)
      .member("segments", s.segments)
      .member("oldest_offset", s.oldest_offset)
      .member("next_offset", s.next_offset)
      .member("high_watermark", s.high_watermark)
      .member("size_bytes", s.size_bytes);
  if (s.oldest_segment_at_s != 0) w.member("oldest_segment_at", s.oldest_segment_at_s);
  if (!s.owner_node.empty()) w.member("owner_node", s.owner_node);
  w.member("status", std::string_view(s.owner_liveness.empty() ? "ok" : "owner_unavailable"));
  if (!s.owner_liveness.empty()) w.member("owner_liveness", s.owner_liveness);
  if (!s.commits_wait.empty()) w.member("commits_wait", s.commits_wait);
  if (s.consumers) {
    w.member("committed_offset", s.consumers->committed_offset)
        .member("backlog", s.consumers->backlog)
        .member("in_flight", s.consumers->in_flight);
    if (s.consumers->delayed != 0) w.member("delayed", s.consumers->delayed);
    if (s.consumers->exhausted != 0) w.member("exhausted", s.consumers->exhausted);
    if (!s.consumers->complete) w.member("complete", false);
  }
}

// A partition keeps its objects after its topic has stopped uploading.
void write_tiering_fields(json::Writer& w, const Topic& topic, const RemoteLog& remote,
                          const PartitionStat& s) {
  if (!topic.tiered() && remote.empty()) return;
  w.member("remote_bytes", remote.bytes).member("remote_segments", remote.segments);
  w.member("upload_lag_bytes", s.upload_lag_bytes).member("upload_lag_ms", s.upload_lag_ms);
}

std::string take_line(json::Writer& w) {
  std::string out = w.take();
  out += '\n';
  return out;
}

Error bad_partitions(const Options& options) {
  return bad_input(cat("partitions must be between 1 and ", options.max_partitions));
}

Result<metastore::LinkSpec> resolve_link(std::string parent, const std::string& child,
                                         std::int64_t delay_ms,
                                         const std::optional<std::string>& from) {
  if (auto valid = validate_topic_name(parent); !valid) return valid.error().with_context("parent");
  if (parent == child) return bad_input("a topic cannot be its own parent");
  NARAD_TRY(metastore::check_delay(delay_ms));
  metastore::LinkSpec link;
  link.parent = std::move(parent);
  link.delay_ms = delay_ms;
  if (from == "earliest") {
    link.from = metastore::CopyFrom::earliest;
  } else if (from && from != "latest") {
    return bad_input(R"(from must be "latest" or "earliest")");
  }
  return link;
}

// Returns a link without a parent if the request names none.
Result<metastore::LinkSpec> resolve_link(const NewTopic& body) {
  const std::int64_t delay_ms = body.fanout_delay_ms.value_or(0);
  if (body.parent.empty()) {
    if (delay_ms != 0) return bad_input("fanout_delay_ms needs a parent");
    if (body.from) return bad_input("from needs a parent");
    if (body.replica) return bad_input("replica needs a parent");
    return metastore::LinkSpec{};
  }
  if (body.replica && delay_ms != 0) return bad_input("a replica cannot have a delay");
  return resolve_link(body.parent, body.name, delay_ms, body.from);
}

}  // namespace

std::vector<const metastore::TopicRow*> copies_of(const metastore::State& state,
                                                  const metastore::TopicRow& row) {
  const metastore::TopicRow* parent =
      row.topic.replica ? state.topics.find(row.topic.parent) : &row;
  if (parent == nullptr) return {};
  auto copies = metastore::replicas_of(state, *parent);
  if (!copies.empty()) copies.insert(copies.begin(), parent);
  return copies;
}

std::string topic_body(const Topic& topic, const ChangeReport& report) {
  json::Writer w;
  w.begin_object();
  write_fields(w, topic, report.warnings);
  if (report.expiring) {
    w.key("expiring").begin_object().member("messages", report.expiring->messages);
    w.member("complete", report.expiring->complete).end_object();
  }
  if (report.dry_run) w.member("dry_run", true);
  w.end_object();
  return take_line(w);
}

std::string topic_body(const metastore::State& state, const metastore::TopicRow& row,
                       const std::vector<PartitionStat>& stats, const std::vector<ChildLag>& lags) {
  const auto copies = copies_of(state, row);
  json::Writer w;
  w.begin_object();
  write_fields(w, row.topic);
  write_annotations(w, row.topic.annotations);
  w.member("schema_version", row.schemas.size());
  // Versions that earlier releases stored still have their white space.
  if (const auto* s = row.schema()) w.key("schema").raw(json::compact(s->text).value_or("null"));
  if (std::ranges::any_of(stats, [](const auto& s) { return !s.owner_liveness.empty(); })) {
    w.member("partial", true);
  }
  w.key("partition_stats").begin_array();
  for (const PartitionStat& s : stats) {
    w.begin_object();
    write_stat_fields(w, s);
    if (s.index.value() < row.assignments.size()) {
      const Assignment& assignment = row.assignments[s.index.value()];
      write_tiering_fields(w, row.topic, assignment.remote, s);
      write_replica_fields(w, state, assignment);
    }
    if (!copies.empty()) write_copies(w, copies, s.index, lags);
    w.end_object();
  }
  w.end_array().end_object();
  return take_line(w);
}

std::string children_body(const metastore::State& state, const metastore::TopicRow& parent,
                          const std::vector<ChildLag>& lags) {
  json::Writer w;
  w.begin_object().member("parent", parent.topic.name).key("children").begin_array();
  for (const metastore::TopicRow* row : metastore::children_of(state, parent)) {
    const Topic& child = row->topic;
    const ChildLag* lag = find_lag(lags, child.name);
    w.begin_object().member("name", child.name).member("delay_ms", child.fanout_delay_ms);
    w.member("lag_messages", lag != nullptr ? lag->messages() : std::uint64_t{0});
    w.member("lag_complete", lag != nullptr && lag->complete());
    if (child.replica) w.member("replica", true);
    w.end_object();
  }
  w.end_array().end_object();
  return take_line(w);
}

std::string topic_list_body(const std::vector<metastore::TopicRowPtr>& rows,
                            std::string_view next_page_token) {
  json::Writer w;
  w.begin_object().member("next_page_token", next_page_token).key("topics").begin_array();
  for (const metastore::TopicRowPtr& row : rows) {
    w.begin_object();
    write_fields(w, row->topic);
    w.end_object();
  }
  w.end_array().end_object();
  return take_line(w);
}

Result<NewTopic> read_create(std::string body) {
  NewTopic out;
  NARAD_TRY(auto document, json::parse_body(std::move(body), kDepthWithSchemaMax));
  NARAD_TRY(refuse_other_delay_field(document.root(), "delay_ms", "fanout_delay_ms"));
  json::Decoder d(document.root());
  d.field("name", out.name).field("partitions", out.partitions);
  read_early(d, "retention_ms", "max_acked_ahead_per_partition", out.settings);
  d.raw("schema", out.schema)
      .field("parent", out.parent)
      .field("fanout_delay_ms", out.fanout_delay_ms)
      .field("from", out.from)
      .field("replica", out.replica);
  read_early(d, "replication_factor", "min_in_sync", out.settings);
  d.field("paused", out.settings.paused);
  NARAD_TRY(finish_with_settings(d, out.settings));
  return out;
}

bool NewTopic::inherits() const {
  if (parent.empty()) return false;
  return !settings.retention_ms || (replica ? !settings.local_retention_ms || !settings.keep_acked
                                            : settings.replication_factor.value_or(0) == 0);
}

Result<metastore::ChildSpec> resolve_create(NewTopic body, const Options& options,
                                            const Entrance& entrance, const Topic* parent) {
  if (body.name.size() > entrance.name_bytes_max) {
    return bad_input(cat("invalid topic name: it has ", body.name.size(),
                         " bytes, and may have at most ", entrance.name_bytes_max));
  }
  NARAD_TRY(validate_topic_name(body.name));
  NARAD_TRY(auto link, resolve_link(body));
  if (body.partitions < 0 || body.partitions > options.max_partitions) {
    return bad_partitions(options);
  }
  metastore::TopicSpec spec{.name = std::move(body.name),
                            .partitions = static_cast<std::uint32_t>(body.partitions),
                            .schema = std::move(body.schema),
                            .annotations = std::move(body.settings.annotations.set)};
  Topic topic = default_topic(options);
  topic.ordering = new_ordering(body.settings.ordering);
  if (body.settings.ordering.topic_scope && !topic.ordering.deduplicates() && !body.replica)
    return bad_input("deduplication_scope needs a window: set deduplication_window_ms or ordered");
  if (spec.partitions == 0 && topic.ordering.topic_scope && !body.replica) spec.partitions = 1;
  // For a child, 0 stands for the parent's count.
  if (spec.partitions == 0 && link.parent.empty()) spec.partitions = options.default_partitions;
  NARAD_TRY(check_ordering(topic.ordering, std::max(spec.partitions, 1U)));
  if (parent != nullptr) topic.retention_ms = parent->retention_ms;
  if (body.replica) {
    topic.replication_factor = 1;  // it is itself the further copy
  } else if (parent != nullptr && body.settings.replication_factor.value_or(0) == 0) {
    topic.replication_factor = std::max(parent->replication_factor, 1U);
    topic.min_in_sync = parent->min_in_sync;
  }
  const Topic* original = body.replica ? parent : nullptr;
  NARAD_TRY(resolve_settings(body.settings, topic, entrance));
  metastore::copy_settings(body.settings, topic);
  if (topic.min_in_sync > topic.replication_factor) {
    return bad_input(
        cat("min_in_sync must not exceed replication_factor, which is ", topic.replication_factor));
  }
  if (topic.replication_factor == 1) topic.replication_factor = topic.min_in_sync = 0;
  if (original != nullptr && !body.settings.local_retention_ms) {
    topic.local_retention_ms = topic.retention_ms == 0
                                   ? original->local_retention_ms
                                   : std::min(original->local_retention_ms, topic.retention_ms);
  }
  metastore::copy_settings(topic, spec);
  if (!body.settings.keep_acked)
    spec.keep_acked = keep_acked_of_new_topic(spec, body.settings.retention_ms == 0, original);
  return metastore::ChildSpec{std::move(spec), std::move(link), body.replica};
}

Result<Attachment> parse_attach(std::string parent, std::string body) {
  Attachment out;
  std::int64_t delay_ms = 0;
  std::optional<std::string> from;
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  NARAD_TRY(refuse_other_delay_field(document.root(), "fanout_delay_ms", "delay_ms"));
  json::Decoder d(document.root());
  d.field("child", out.child).field("delay_ms", delay_ms).field("from", from);
  NARAD_TRY(d.finish());
  if (out.child.empty()) return bad_input("child is required: name the topic to attach");
  if (auto valid = validate_topic_name(out.child); !valid)
    return valid.error().with_context("child");
  NARAD_TRY(out.link, resolve_link(std::move(parent), out.child, delay_ms, from));
  return out;
}

bool TopicChange::has_settings() const {
  return std::ranges::any_of(topic_settings(), [this](const TopicSetting& setting) {
    return setting.field.get(settings).has_value();
  });
}

Result<TopicChange> parse_change(std::string body, const Options& options) {
  std::int64_t partitions = 0;
  TopicChange change;
  metastore::TopicPatch& settings = change.settings;
  NARAD_TRY(auto document, json::parse_body(std::move(body), kDepthWithSchemaMax));
  json::Decoder d(document.root());
  d.field("partitions", partitions);
  read_early(d, "retention_ms", "local_retention_ms", settings);
  d.field("reset_retention", change.resets_retention);
  read_early(d, "visibility_timeout_ms", "max_acked_ahead_per_partition", settings);
  read_early(d, "replication_factor", "paused", settings);
  d.raw("schema", change.schema).field("schema_base_version", change.schema_base_version);
  NARAD_TRY(finish_with_settings(d, settings));
  NARAD_TRY(check_setting(topic_setting("replication_factor"), settings, kHttpApi));
  if (change.schema_base_version && !change.schema)
    return bad_input("schema_base_version needs schema");
  if (change.resets_retention && settings.retention_ms)
    return bad_input("give either retention_ms or reset_retention");

  if (partitions < 0 || partitions > options.max_partitions) return bad_partitions(options);
  if (partitions > 0) change.growth.partitions = static_cast<std::uint32_t>(partitions);
  NARAD_TRY(resolve_settings(settings, default_topic(options), kHttpApi));
  if (change.resets_retention) settings.retention_ms = options.default_retention_ms;
  if (!change.has_settings() && !change.growth.partitions && !change.schema) {
    return bad_input(
        "nothing to change: give partitions, retention_ms, local_retention_ms, "
        "visibility_timeout_ms, "
        "max_in_flight_per_partition, max_acked_ahead_per_partition, redelivery_backoff_ms, "
        "max_deliveries, dead_letter_topic, replication_factor, min_in_sync, owner, paused, "
        "deduplication_window_ms, deduplication_scope, keep_acked_ms, max_backlog_messages, "
        "max_size_bytes, fanout_only, fair, max_in_flight_per_key, max_rate_per_key, protected or "
        "schema");
  }
  return change;
}

}  // namespace narad::api
