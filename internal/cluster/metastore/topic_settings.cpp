#include "internal/cluster/metastore/topic_settings.h"

#include <utility>

#include "internal/cluster/metastore/command.h"
#include "pkg/base/assert.h"

namespace narad::metastore {
namespace {

// A command has its retry settings in a struct of their own.
Topic& retries_in(Topic& topic) { return topic; }
RetryPatch& retries_in(CreateTopic& command) { return command.retries; }
RetryPatch& retries_in(UpdateTopic& command) { return command.retries; }

// The argument is a member of `t`, which is a Topic, a CreateTopic or an UpdateTopic.
#define NARAD_FIELD(member) SettingField([](auto& t) { return SettingField::Address(&(member)); })

constexpr TopicSetting kTopicSettings[] = {
    // Its minimum and the meaning of 0 depend on the entrance (api::Entrance).
    {.name = "retention_ms",
     .field = NARAD_FIELD(t.retention_ms),
     .kind = SettingKind::duration,
     .has_default = true,
     .min = kRetentionMillisMin,
     .flag = {"retention", "DURATION|forever",
              "delete each message at this age, such as 12h or 7d, even if it is unsettled (0 = "
              "forever, which also keeps acked messages unless --keep-acked is given)",
              "must be at least 1h, or forever, which 0 also means"}},
    {.name = "local_retention_ms",
     .field = NARAD_FIELD(t.local_retention_ms),
     .kind = SettingKind::duration,
     .min = kLocalRetentionMillisMin,
     .rule = "must be at least 1000 (0 to turn tiered storage off)",
     .flag = {"local-retention", "DURATION|off",
              "upload messages to the object store, and keep them on the nodes only this long, "
              "such as 1h (0 or off = no uploads)",
              "must be at least 1s, or off"}},
    {.name = "visibility_timeout_ms",
     .field = NARAD_FIELD(t.visibility_timeout_ms),
     .kind = SettingKind::duration,
     .has_default = true,
     .rule = "must not be negative",
     .flag = {"visibility", "DURATION",
              "how long a consumer has to ack a message before it is delivered again, such as 30s "
              "(0 = the server's default)"}},
    {.name = "max_in_flight_per_partition",
     .field = NARAD_FIELD(t.max_in_flight_per_partition),
     .kind = SettingKind::count,
     .has_default = true,
     .rule = "must not be negative",
     .flag = {.name = "max-in-flight",
              .value_name = "N",
              .help = "maximum number of delivered but unacked messages per partition (0 = the "
                      "server's default)",
              .edit_help = "maximum number of delivered but unacked messages per partition"}},
    {.name = "max_acked_ahead_per_partition",
     .field = NARAD_FIELD(t.max_acked_ahead_per_partition),
     .kind = SettingKind::count,
     .has_default = true,
     .rule = "must not be negative",
     .flag =
         {.name = "max-acked-ahead",
          .value_name = "N",
          .help = "maximum number of acks per partition that are ahead of the oldest unacked "
                  "message (0 = the server's default)",
          .edit_help =
              "maximum number of acks per partition that are ahead of the oldest unacked message"}},
    {.name = "redelivery_backoff_ms",
     .field = NARAD_FIELD(retries_in(t).redelivery_backoff_ms),
     .kind = SettingKind::duration,
     .max = kRedeliveryBackoffMillisMax,
     .rule = "must be between 0 (off) and 43200000 (12 hours)",
     .flag = {"redelivery-backoff", "DURATION",
              "how long a message waits after a nack or an expired lease, up to 12h (0 = no wait)",
              "must be at most 12h"}},
    {.name = "max_deliveries",
     .field = NARAD_FIELD(retries_in(t).max_deliveries),
     .kind = SettingKind::count,
     .max = kMaxDeliveriesMax,
     .rule = "must be between 0 (no limit) and 1000",
     .flag =
         {"max-deliveries", "N",
          "move a message to the dead-letter topic after N deliveries without an ack (0 = never)"}},
    {.name = "dead_letter_topic",
     .field = NARAD_FIELD(retries_in(t).dead_letter_topic),
     .kind = SettingKind::topic,
     .flag = {"dead-letter-topic", "TOPIC",
              "existing topic that receives the messages that have used up --max-deliveries"}},
    {.name = "redelivery_backoff_multiplier",
     .field = NARAD_FIELD(retries_in(t).redelivery_backoff_percent),
     .kind = SettingKind::multiplier,
     .min = 101,
     .max = kBackoffPercentMax,
     .rule = "must be a number from 1 (off) to 100, with at most two decimals",
     .flag =
         {"redelivery-backoff-multiplier", "FACTOR",
          "make each backoff this many times the one before, from 1 (constant) to 100, such as 1.5",
          "must be a number from 1 to 100, with at most two decimals"}},
    {.name = "redelivery_backoff_max_ms",
     .field = NARAD_FIELD(retries_in(t).redelivery_backoff_max_ms),
     .kind = SettingKind::duration,
     .max = kRedeliveryBackoffMillisMax,
     .flag = {"redelivery-backoff-max", "DURATION", "the longest backoff, up to 12h (0 = 12h)",
              "must be at most 12h"}},
    {.name = "replication_factor",
     .field = NARAD_FIELD(t.replication_factor),
     .kind = SettingKind::count,
     .has_default = true,
     .max = kReplicationFactorMax,
     .rule = "must be between 1 and 7",
     .flag =
         {.name = "replication-factor",
          .value_name = "N",
          .help =
              "number of copies of each partition, each on its own node (0 = the server's default)",
          .edit_help = "new number of copies of each partition",
          .count_max = kReplicationFactorMax}},
    {.name = "min_in_sync",
     .field = NARAD_FIELD(t.min_in_sync),
     .kind = SettingKind::count,
     .has_default = true,
     .max = kReplicationFactorMax,
     .rule = "must be between 1 and 7",
     .flag = {.name = "min-in-sync",
              .value_name = "N",
              .help = "how many nodes must have a message before it is accepted (0 = 2, or 1 with "
                      "one copy)",
              .count_max = kReplicationFactorMax}},
    {.name = "owner",
     .field = NARAD_FIELD(t.owner),
     .kind = SettingKind::text,
     .flag = {.name = "owner",
              .value_name = "USER",
              .edit_help =
                  "give the topic to this user, or to nobody if it is empty; needs an admin"}},
    {.name = "paused", .field = NARAD_FIELD(t.paused), .kind = SettingKind::boolean},
    {.name = "deduplication_window_ms",
     .field = NARAD_FIELD(t.ordering.window_ms),
     .kind = SettingKind::duration,
     .min = kWindowMillisMin,
     .max = kWindowMillisMax,
     .flag = {"deduplication-window", "DURATION",
              "store a message once if it is sent again within this time, from 30s to 1h; it can "
              "be turned on only in a new topic",
              "must be from 30s to 1h"}},
    {.name = "deduplication_scope",
     .field = NARAD_FIELD(t.ordering.topic_scope),
     .kind = SettingKind::scope,
     .flag = {"deduplication-scope", "key|topic",
              "whether a deduplication id is compared within its key or in the whole topic; with "
              "topic, there must be only one partition"}},
    {.name = "ordered",
     .field = NARAD_FIELD(t.ordering.ordered),
     .kind = SettingKind::boolean,
     .flag = {.name = "ordered",
              .help = "deliver the messages of each key in order, to one consumer at a time; the "
                      "deduplication window is then 5m by default",
              .in_edit = false}},
    {.name = "keep_acked_ms",
     .field = NARAD_FIELD(t.keep_acked),
     .kind = SettingKind::replay,
     .min = kKeepAckedNone,
     .flag = {"keep-acked", "DURATION|forever|retention|off",
              "how long after its commit a settled message can be replayed, such as 1h or 0; a "
              "node that is short of space frees the message earlier, unless the value is forever "
              "or off (retention = as long as --retention, off = only the retention deletes it)"}},
    {.name = "max_backlog_messages",
     .field = NARAD_FIELD(t.max_backlog_messages),
     .kind = SettingKind::count,
     .rule = "must not be negative (0 means no limit)",
     .flag = {"max-backlog", "N",
              "refuse producers while the topic has this many unsettled messages (0 = no limit)"}},
    {.name = "max_size_bytes",
     .field = NARAD_FIELD(t.max_size_bytes),
     .kind = SettingKind::size,
     .rule = "must not be negative (0 means no limit)",
     .flag = {"max-size", "SIZE",
              "refuse producers while the topic is this large, such as 10GiB (0 = no limit)",
              "must be a whole number with a unit, such as 500MB or 10GiB, or 0 for no limit"}},
    {.name = "fanout_only",
     .field = NARAD_FIELD(t.fanout_only),
     .kind = SettingKind::boolean,
     .flag = {.name = "fanout-only",
              .help = "while the topic has children, settle each message as soon as all of them "
                      "have it; for a parent that nobody consumes"}},
    {.name = "fair",
     .field = NARAD_FIELD(t.fair),
     .kind = SettingKind::boolean,
     .flag = {.name = "fair",
              .help = "let the keys take turns, so that a flood delays only its own key, and serve "
                      "priorities in their order"}},
    {.name = "max_in_flight_per_key",
     .field = NARAD_FIELD(t.max_in_flight_per_key),
     .kind = SettingKind::count,
     .rule = "must not be negative (0 means no limit)",
     .flag = {"max-in-flight-per-key", "N",
              "maximum number of delivered but unacked messages of each key; implies --fair (0 = "
              "no limit)"}},
    {.name = "max_rate_per_key",
     .field = NARAD_FIELD(t.max_rate_per_key),
     .kind = SettingKind::rate,
     .max = kRatePerKeyMax,
     .rule =
         "must be a number of deliveries per second from 0.000001 to 1000000 (0 means no limit)",
     .flag = {"max-rate-per-key", "RATE",
              "maximum number of deliveries per second for each key, such as 20 or 0.5; implies "
              "--fair (0 = no limit)",
              "must be a number of deliveries per second from 0.000001 to 1000000, or 0 for no "
              "limit"}},
    {.name = "protected",
     .field = NARAD_FIELD(t.is_protected),
     .kind = SettingKind::boolean,
     .flag = {.name = "protected",
              .help = "refuse to delete or purge the topic, to discard its messages and to shorten "
                      "its retention, until an admin sets --protected=false"}},
};

#undef NARAD_FIELD

template <class T>
TopicValue to_setting_value(const T& member) {
  if constexpr (std::is_same_v<T, std::string>) {
    return {.text = member};
  } else {
    return {static_cast<std::int64_t>(member)};
  }
}
template <class T>
std::optional<TopicValue> read_member(const T& member) {
  return member != T() ? std::optional(to_setting_value(member)) : std::nullopt;
}
template <class T>
std::optional<TopicValue> read_member(const std::optional<T>& member) {
  return member ? std::optional(to_setting_value(*member)) : std::nullopt;
}

template <class T>
void write_member(T& member, const std::optional<TopicValue>& value) {
  if (!value) {
    member = T();
  } else if constexpr (std::is_same_v<T, std::string>) {
    member = value->text;
  } else if constexpr (std::is_same_v<T, std::uint32_t>) {
    member = std::in_range<T>(value->number) ? static_cast<T>(value->number) : UINT32_MAX;
  } else {
    member = static_cast<T>(value->number);
  }
}
template <class T>
void write_member(std::optional<T>& member, const std::optional<TopicValue>& value) {
  member.reset();
  if (value) write_member(member.emplace(), value);
}

}  // namespace

std::optional<TopicValue> SettingField::read(Address address) {
  return std::visit([](const auto* member) { return read_member(*member); }, address);
}

void SettingField::write(Address address, const std::optional<TopicValue>& value) {
  std::visit([&value](auto* member) { write_member(*member, value); }, address);
}

std::span<const TopicSetting> topic_settings() { return kTopicSettings; }

const TopicSetting& topic_setting(std::string_view name) {
  const auto* found = std::ranges::find(kTopicSettings, name, &TopicSetting::name);
  NARAD_ASSERT(found != std::end(kTopicSettings), name);
  return *found;
}

std::span<const TopicSetting> topic_settings(std::string_view first, std::string_view last) {
  return {&topic_setting(first), &topic_setting(last) + 1};
}

std::span<const TopicSetting> appended_settings() {
  return {&topic_setting("ordered"), std::end(kTopicSettings)};
}

}  // namespace narad::metastore
