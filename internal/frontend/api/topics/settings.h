#pragma once
// Reads, checks and writes the settings of metastore/topic_settings.h, for the HTTP API, the SQS
// endpoint and files of definitions. Pure.
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/topic_settings.h"
#include "internal/cluster/metastore/topics.h"
#include "internal/frontend/api/options.h"
#include "pkg/json/fields.h"
#include "pkg/json/writer.h"

namespace narad::api {

using metastore::topic_setting;
using metastore::topic_settings;
using metastore::TopicSetting;

// A way in which settings arrive, with the rules in which it differs from the others.
struct Entrance {
  std::int64_t retention_ms_min = kRetentionMillisMin;
  std::size_t name_bytes_max = SIZE_MAX;  // of a new topic, in addition to validate_topic_name()
  std::array<std::string_view, 4> without_zero = {};  // the settings that must not be 0
};
// Only new names have this limit. Stored topics, and so the files that define them, may have longer
// ones.
inline constexpr Entrance kHttpApi{.name_bytes_max = 200};
inline constexpr Entrance kSqsEndpoint{.retention_ms_min = 60'000};
// An export may contain queues of the SQS endpoint.
inline constexpr Entrance kDefinitions{
    .retention_ms_min = kSqsEndpoint.retention_ms_min,
    .without_zero = {"max_in_flight_per_partition", "max_acked_ahead_per_partition",
                     "replication_factor", "min_in_sync"}};

// Returns a topic with the server's defaults. Its min_in_sync of 0 is resolved by the metastore.
Topic default_topic(const Options& options);

// Reads a setting into `out` without checking its range. `fields` keeps the errors of JSON types.
// Returns invalid_argument for an unknown scope, and for any invalid keep_acked_ms.
Result<void> read_setting(json::Fields& fields, const TopicSetting& setting,
                          metastore::TopicPatch& out);
// Returns invalid_argument if `patch` has a value for the setting that the entrance does not take.
Result<void> check_setting(const TopicSetting& setting, const metastore::TopicPatch& patch,
                           const Entrance& entrance);
// Checks all settings, and replaces each value that stands for another, such as 0 for a default.
Result<void> resolve_settings(metastore::TopicPatch& patch, const Topic& defaults,
                              const Entrance& entrance);

// Gives a new topic the default backoff, unless `retries` names one.
void add_default_backoff(metastore::RetryPatch& retries);
// Returns the `keep_acked` of a new topic whose request does not name it. A topic that is tiered or
// `asks_forever` is an archive; one that has that retention by default is not. `original` is the
// topic of which it is a replica, or null.
std::int64_t keep_acked_of_new_topic(const metastore::TopicSpec& spec, bool asks_forever,
                                     const Topic* original);
inline constexpr std::int64_t kDefaultKeepAckedMs = 3'600'000;
// Whether the patch starts tiering, or keeps messages forever.
bool starts_archive(const Topic& topic, const metastore::TopicPatch& patch);
// A topic that is asked to be an archive gives up that default, as if it had been created as one.
// With `resets_retention`, the patch has the server's default, which nobody has asked for.
void keep_archive(const Topic& topic, metastore::TopicPatch& patch, bool resets_retention = false);

// Returns the value as JSON, in the form that read_setting() takes.
std::string setting_json(const TopicSetting& setting, const metastore::TopicValue& value);
// Returns a text such as "retention_ms 86400000 to 3600000" for each setting, tag and attribute
// that the patch names.
std::vector<std::string> describe_patch(const Topic& topic, const metastore::TopicPatch& patch);
// Add members to an open object. The second function leaves out the settings that are zero.
void write_settings(json::Writer& w, const Topic& topic, std::span<const TopicSetting> settings);
void write_settings_in_use(json::Writer& w, const Topic& topic,
                           std::span<const TopicSetting> settings);
// Adds those with which a topic object ends: deduplication, and the appended settings. The caller
// writes keep_acked_ms, which differs between a response and a file.
void write_last_settings(json::Writer& w, const Topic& topic);
inline constexpr std::string_view kQueueAttributePrefix = "sqs:";
// The objects that hold a topic's annotations, with the prefix of their names.
inline constexpr std::pair<std::string_view, std::string_view> kAnnotationGroups[] = {
    {"sqs_attributes", kQueueAttributePrefix}, {"tags", "tag:"}};
// Adds those of these objects that are not empty.
void write_annotations(json::Writer& w, const Annotations& annotations);
// Adds keep_acked_ms as a response shows it: as a number, and only if it has an effect.
void write_keep_acked_in_effect(json::Writer& w, const Topic& topic);

}  // namespace narad::api
