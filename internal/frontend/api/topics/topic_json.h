#pragma once
// JSON request and response bodies of the topic routes. Pure functions. Every *_body() result ends
// with a newline.
#include <optional>
#include <string>
#include <vector>

#include "internal/frontend/api/broker.h"
#include "internal/frontend/api/options.h"
#include "internal/frontend/api/topics/fanout.h"
#include "internal/frontend/api/topics/settings.h"

namespace narad::api {

// What the response to a change adds to the topic.
struct ChangeReport {
  struct Expiring {
    std::uint64_t messages = 0;
    bool complete = true;  // every partition was counted
  };
  std::vector<std::string> warnings = {};
  std::optional<Expiring> expiring = {};  // set if the retention is shorter
  bool dry_run = false;
};

// Returns the topic object, `{"name":…}`.
std::string topic_body(const Topic& topic, const ChangeReport& report = {});
// Returns the topic object with its schema and `partition_stats` added, and with `partial` if an
// owner did not report. If the topic has replicas or is one, each partition also lists its copies,
// with their lag from `lags` where that is known.
std::string topic_body(const metastore::State& state, const metastore::TopicRow& row,
                       const std::vector<PartitionStat>& stats, const std::vector<ChildLag>& lags);
// Returns {"parent":…,"children":[…]}. A child that `lags` lacks has an incomplete lag of 0.
std::string children_body(const metastore::State& state, const metastore::TopicRow& parent,
                          const std::vector<ChildLag>& lags);
// Returns {"next_page_token":…,"topics":[…]}.
std::string topic_list_body(const std::vector<metastore::TopicRowPtr>& rows,
                            std::string_view next_page_token);

// A create request as the client sent it. Permissions are checked on it before its values are
// validated.
struct NewTopic {
  std::string name;
  std::int64_t partitions = 0;  // 0: the default
  metastore::TopicPatch settings = {};
  std::optional<std::string> schema = {};
  std::string parent = {};
  std::optional<std::int64_t> fanout_delay_ms = {};
  std::optional<std::string> from = {};
  bool replica = false;

  // Whether it leaves a setting to its parent.
  bool inherits() const;
};
Result<NewTopic> read_create(std::string body);
// Validates the request and fills in the defaults. Does not compile the schema. Returns
// invalid_argument for the first problem, checking in this order: name, parent, fan-out delay,
// partitions, ordering, the other settings. The result's link names no parent if the request named
// none. Settings that are off are left out. `parent` is the topic that the request names as such,
// or null if there is none.
Result<metastore::ChildSpec> resolve_create(NewTopic body, const Options& options,
                                            const Entrance& entrance,
                                            const Topic* parent = nullptr);

struct Attachment {
  std::string child;
  metastore::LinkSpec link;
};
// Parses and validates a request to attach a child to `parent`. Errors: invalid_argument.
Result<Attachment> parse_attach(std::string parent, std::string body);

// A topic change, split into the three steps in which it is applied. A step that was not requested
// is empty.
struct TopicChange {
  metastore::TopicPatch settings;
  metastore::TopicPatch growth;  // partitions
  std::optional<std::string> schema;
  std::optional<std::int64_t> schema_base_version;
  bool names_keep_acked = false;  // the request does, and not only `settings`
  bool resets_retention = false;  // `settings` has the server's default
  bool has_settings() const;
};
// Parses and validates a change request. Returns invalid_argument if a value is invalid or the
// request changes nothing.
Result<TopicChange> parse_change(std::string body, const Options& options);

// Returns the topics that hold a copy of the row's partitions, itself included: a parent and then
// its replicas. Returns none if the topic has no replica and is not one.
std::vector<const metastore::TopicRow*> copies_of(const metastore::State& state,
                                                  const metastore::TopicRow& row);

}  // namespace narad::api
