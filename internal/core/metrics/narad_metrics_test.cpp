#include <gtest/gtest.h>

#include <cctype>
#include <fstream>
#include <iostream>
#include <set>
#include <sstream>

#include "internal/core/metrics/narad_metrics.h"

namespace narad::metrics {
namespace {

TEST(Registry, RemovedTopic_TakesItsSeriesInEveryFamily) {
  Registry r;
  declare_narad_metrics(r);
  r.gauge("narad_segments", {"gone", "0"}).set(1);
  r.gauge("narad_topic_bytes", {"gone"}).set(1);
  r.gauge("narad_topic_bytes", {"kept"}).set(1);
  r.remove_series("topic", "gone");
  EXPECT_EQ(r.expose().find("gone"), std::string::npos);
  EXPECT_NE(r.expose().find("narad_topic_bytes{topic=\"kept\"} 1"), std::string::npos);
}

TEST(NaradMetrics, UnlabelledOnes_ArePresentFromTheStart) {
  Registry r;
  declare_narad_metrics(r);
  set_process_metrics(r, {});
  for (const char* name : {"narad_topics_total 0", "narad_http_requests_in_flight 0",
                           "narad_boot_duration_seconds 0", "process_open_fds 0"}) {
    EXPECT_NE(r.expose().find(name), std::string::npos) << name;
  }
}

TEST(NaradMetrics, BucketSets_AreThoseOfTheContract) {
  Registry r;
  declare_narad_metrics(r);
  r.histogram("narad_http_request_duration_seconds", {"GET /", "GET", "200"}).observe(0.003);
  r.histogram("narad_consume_wait_seconds", {"t", "hit"}).observe(61);
  r.histogram("narad_storage_fsync_duration_seconds", {"t", "0"}).observe(0.0001);
  const std::string text = r.expose();
  const auto bounds = [&](const std::string& name) {
    std::string out;
    const std::string start = name + "_bucket";
    for (std::size_t at = text.find(start); at != std::string::npos;
         at = text.find(start, at + 1)) {
      const std::size_t le = text.find("le=\"", at) + 4;
      out += text.substr(le, text.find('"', le) - le) + " ";
    }
    return out;
  };
  EXPECT_EQ(bounds("narad_http_request_duration_seconds"),
            "0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 2.5 5 10 +Inf ");
  EXPECT_EQ(bounds("narad_consume_wait_seconds"), "0.001 0.01 0.1 0.5 1 5 10 30 60 +Inf ");
  EXPECT_EQ(bounds("narad_storage_fsync_duration_seconds"),
            "0.0001 0.0005 0.001 0.005 0.01 0.05 0.1 0.5 1 +Inf ");
  EXPECT_EQ(bounds("narad_fanout_batch_records"), "1 8 64 256 1024 4096 16384 +Inf ");
  EXPECT_EQ(bounds("narad_fanout_batch_bytes"),
            "1024 4096 16384 65536 262144 1.048576e+06 4.194304e+06 1.6777216e+07 6.7108864e+07 "
            "2.68435456e+08 +Inf ");
  EXPECT_EQ(bounds("narad_moves_duration_seconds"),
            "0.25 0.5 1 2 4 8 16 32 64 128 256 512 1024 2048 +Inf ");
}

struct ContractRow {
  const char* name;
  Type type;
  std::size_t labels;
};
constexpr ContractRow kContract[] = {
    {"narad_http_requests_total", Type::counter, 3},
    {"narad_http_request_duration_seconds", Type::histogram, 3},
    {"narad_http_request_bytes_in_total", Type::counter, 1},
    {"narad_http_response_bytes_out_total", Type::counter, 1},
    {"narad_http_requests_in_flight", Type::gauge, 0},
    {"narad_messages_produced_total", Type::counter, 2},
    {"narad_messages_consumed_total", Type::counter, 2},
    {"narad_bytes_produced_total", Type::counter, 2},
    {"narad_bytes_consumed_total", Type::counter, 2},
    {"narad_produce_rejections_total", Type::counter, 2},
    {"narad_consume_wait_seconds", Type::histogram, 2},
    {"narad_consume_empty_total", Type::counter, 1},
    {"narad_topics_total", Type::gauge, 0},
    {"narad_partitions_total", Type::gauge, 0},
    {"narad_open_partition_logs", Type::gauge, 0},
    {"narad_idle_logs_evicted_total", Type::counter, 0},
    {"narad_data_dir_size_bytes", Type::gauge, 0},
    {"narad_data_dir_available_bytes", Type::gauge, 0},
    {"narad_topic_bytes", Type::gauge, 1},
    {"narad_partition_size_bytes", Type::gauge, 2},
    {"narad_segments", Type::gauge, 2},
    {"narad_consumer_lag_messages", Type::gauge, 2},
    {"narad_consumer_dropped_messages", Type::gauge, 2},
    {"narad_oldest_unconsumed_message_age_seconds", Type::gauge, 2},
    {"narad_inflight_size", Type::gauge, 2},
    {"narad_acked_ahead_size", Type::gauge, 2},
    {"narad_ack_extended_total", Type::counter, 1},
    {"narad_nack_total", Type::counter, 1},
    {"narad_consumer_corrupt_skipped_total", Type::counter, 2},
    {"narad_storage_flush_duration_seconds", Type::histogram, 2},
    {"narad_storage_flush_bytes_total", Type::counter, 2},
    {"narad_storage_fsync_duration_seconds", Type::histogram, 2},
    {"narad_storage_high_watermark_persist_duration_seconds", Type::histogram, 3},
    {"narad_storage_retention_bytes_deleted_total", Type::counter, 3},
    {"narad_storage_retention_messages_deleted_total", Type::counter, 3},
    {"narad_storage_retention_run_duration_seconds", Type::histogram, 2},
    {"narad_fanout_lag_messages", Type::gauge, 3},
    {"narad_fanout_committed_total", Type::counter, 2},
    {"narad_fanout_child_dropped_messages", Type::counter, 2},
    {"narad_fanout_batch_records", Type::histogram, 0},
    {"narad_fanout_batch_bytes", Type::histogram, 0},
    {"narad_fanout_due_lag_seconds", Type::gauge, 3},
    {"narad_moves_inflight", Type::gauge, 0},
    {"narad_moves_total", Type::counter, 1},
    {"narad_moves_duration_seconds", Type::histogram, 0},
    {"narad_moves_bytes_total", Type::counter, 0},
    {"narad_errors_total", Type::counter, 2},
    {"narad_boot_duration_seconds", Type::gauge, 0},
};
static_assert(std::size(kContract) == 48);

TEST(NaradMetrics, EveryRowOfTheContract_IsDeclaredWithItsTypeAndLabels) {
  Registry r;
  declare_narad_metrics(r);
  for (const ContractRow& row : kContract) {
    SCOPED_TRACE(row.name);
    // Each asserts that the family exists, has this type and takes so many labels.
    const LabelValues values(row.labels, "v");
    if (row.type == Type::counter) r.counter(row.name, values).add();
    if (row.type == Type::gauge) r.gauge(row.name, values).set(1);
    if (row.type == Type::histogram) r.histogram(row.name, values).observe(1);
    EXPECT_NE(r.expose().find(std::string("# TYPE ") + row.name + " "), std::string::npos);
  }
}

TEST(NaradMetrics, DeletedTopic_GoesAsParentAndChildToo) {
  Registry r;
  declare_narad_metrics(r);
  r.gauge("narad_segments", {"gone", "0"}).set(1);
  r.gauge("narad_fanout_lag_messages", {"gone", "kept", "0"}).set(1);
  r.counter("narad_fanout_committed_total", {"kept", "gone"}).add();
  r.counter("narad_fanout_committed_total", {"kept", "other"}).add();
  remove_topic(r, "gone");
  EXPECT_EQ(r.expose().find("gone"), std::string::npos);
  EXPECT_NE(r.expose().find("narad_fanout_committed_total{parent=\"kept\",child=\"other\"} 1"),
            std::string::npos);
}

// Printed for promtool: every family with a series or two, hostile label values included
// (.ci/metrics reads it from here).
TEST(NaradMetrics, WholeExposition_IsPrinted) {
  Registry r;
  declare_narad_metrics(r);
  r.counter("narad_messages_produced_total", {"a\"b\\c\nd", "0"}).add(1e9);
  r.counter("narad_messages_produced_total", {"orders", "0"}).add(3);
  r.histogram("narad_consume_wait_seconds", {"orders", "hit"}).observe(0.5);
  r.gauge("narad_fanout_lag_messages", {"p", "c", "0"}).set(-0.25);
  r.counter("narad_fanout_child_dropped_messages", {"p", "c"}).add();
  r.counter("narad_moves_total", {"completed"}).add();
  set_process_metrics(r, {.cpu_seconds = 1.5, .start_time_seconds = 1.7e9});
  const std::string text = r.expose();
  std::cout << "-----BEGIN EXPOSITION-----\n" << text << "-----END EXPOSITION-----\n";
  std::size_t families = 0;
  for (std::size_t at = text.find("# TYPE narad_"); at != std::string::npos;
       at = text.find("# TYPE narad_", at + 1)) {
    ++families;
  }
  EXPECT_GT(families, 20u);
}

std::string lines_of(const Registry& r, const std::string& family) {
  std::istringstream text(r.expose());
  std::string found;
  for (std::string line; std::getline(text, line);) {
    if (line.starts_with(family)) found += line + '\n';
  }
  return found;
}

TEST(DroppedLabel, Gauges_AreSummedAndAgesTakeTheMaximum) {
  Registry r;
  declare_narad_metrics(r);
  r.drop_label("partition");
  const std::string age = "narad_oldest_unconsumed_message_age_seconds";
  for (const std::string& family : {std::string("narad_segments"), age}) {
    r.gauge(family, {"a", "0"}).set(7);
    r.gauge(family, {"a", "1"}).set(2);
    r.gauge(family, {"b", "0"}).set(1);
  }
  EXPECT_EQ(lines_of(r, "narad_segments"),
            "narad_segments{topic=\"a\"} 9\nnarad_segments{topic=\"b\"} 1\n");
  EXPECT_EQ(lines_of(r, age), age + "{topic=\"a\"} 7\n" + age + "{topic=\"b\"} 1\n");
  r.remove_leading({"topic", "partition"}, {"a", "0"});
  EXPECT_EQ(lines_of(r, age), age + "{topic=\"a\"} 2\n" + age + "{topic=\"b\"} 1\n");
}

TEST(DroppedLabel, Totals_DoNotFallWhenAPartitionLeaves) {
  Registry r;
  declare_narad_metrics(r);
  r.drop_label("partition");
  for (const char* partition : {"0", "1"}) {
    r.counter("narad_storage_retention_bytes_deleted_total", {"a", partition, "age"}).add(5);
    r.histogram("narad_storage_fsync_duration_seconds", {"a", partition}).observe(2);
  }
  r.remove_leading({"topic", "partition"}, {"a", "0"});
  EXPECT_EQ(lines_of(r, "narad_storage_retention_bytes"),
            "narad_storage_retention_bytes_deleted_total{topic=\"a\",reason=\"age\"} 10\n");
  EXPECT_NE(r.expose().find("_fsync_duration_seconds_bucket{topic=\"a\",le=\"+Inf\"} 2\n"),
            std::string::npos);
  EXPECT_EQ(r.expose().find("partition=\""), std::string::npos);
  r.remove_leading({"topic"}, {"a"});
  EXPECT_EQ(r.expose().find("topic=\""), std::string::npos);
}

TEST(Registry, RemovedPartition_LeavesSimilarNamesAndOtherLabelsAlone) {
  Registry r;
  declare_narad_metrics(r);
  for (const LabelValues& labels : {LabelValues{"a", "1"}, {"a", "10"}, {"ab", "1"}}) {
    r.gauge("narad_segments", labels).set(1);
  }
  r.gauge("narad_decommission_blocked", {"a", "1"}).set(1);
  r.remove_leading({"topic", "partition"}, {"a", "1"});
  EXPECT_EQ(lines_of(r, "narad_segments"),
            "narad_segments{topic=\"a\",partition=\"10\"} 1\n"
            "narad_segments{topic=\"ab\",partition=\"1\"} 1\n");
  EXPECT_NE(lines_of(r, "narad_decommission_blocked"), "");
}

// ---- packaging/monitoring ----------------------------------------------------------------------

std::string read_text(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  EXPECT_NE(text.str(), "") << path;
  return text.str();
}

// Returns each word that begins with `prefix`, without the prefix.
std::vector<std::string> words_after(const std::string& text, std::string_view prefix) {
  std::vector<std::string> words;
  for (std::size_t at = text.find(prefix); at != text.npos; at = text.find(prefix, at)) {
    at += prefix.size();
    std::string& word = words.emplace_back();
    for (; at < text.size() && (std::isalnum(text[at]) != 0 || text[at] == '_'); ++at)
      word += text[at];
  }
  return words;
}

// Returns the metric names in `text` that no node publishes.
std::set<std::string> unknown_metrics(const std::string& text) {
  std::set<std::string> unknown;
  for (const std::string prefix : {"narad_", "process_"}) {
    for (const std::string& word : words_after(text, prefix)) unknown.insert(prefix + word);
  }
  for (const Family& family : narad_families()) {
    const std::string name(family.name);
    if (family.type != Type::histogram) unknown.erase(name);
    for (const char* suffix : {"_bucket", "_sum", "_count"}) {
      if (family.type == Type::histogram) unknown.erase(name + suffix);
    }
  }
  return unknown;
}

// Removes the description and the links of each alert, whose words can look like labels.
std::string without_runbooks(std::string text) {
  constexpr std::string_view kStart = " description: >-";
  for (std::size_t at = text.find(kStart); at != text.npos; at = text.find(kStart, at)) {
    text.erase(at, text.find("runbook_url:", at) - at);
  }
  return text;
}

TEST(Monitoring, MisspeltMetric_IsFound) {
  EXPECT_EQ(unknown_metrics("narad_segment + narad_segments_sum + narad_segments + "
                            "narad_consume_wait_seconds_count"),
            (std::set<std::string>{"narad_segment", "narad_segments_sum"}));
}

TEST(Monitoring, DashboardAndRules_NameOnlyMetricsThatExistInBothModes) {
  for (const char* file :
       {"packaging/monitoring/dashboard.json", "packaging/monitoring/alerts.yml"}) {
    const std::string text = without_runbooks(read_text(file));
    EXPECT_GT(words_after(text, "narad_").size(), 30u) << file;
    EXPECT_EQ(unknown_metrics(text), std::set<std::string>()) << file;
    for (const char* use :
         {"partition=", "partition)", "partition,", "{{partition", ".partition"}) {
      EXPECT_EQ(text.find(use), text.npos) << file << " depends on the partition label: " << use;
    }
  }
}

TEST(Monitoring, EveryAlert_HasARunbookSectionAndATest) {
  const std::string rules = read_text("packaging/monitoring/alerts.yml");
  const std::string tests = read_text("packaging/monitoring/alerts_test.yml");
  const std::string runbook = read_text("docs/alerts.md");
  const std::vector<std::string> alerts = words_after(rules, "- alert: ");
  const std::vector<std::string> anchors = words_after(rules, "/docs/alerts.md#");
  ASSERT_FALSE(alerts.empty());
  ASSERT_EQ(anchors.size(), alerts.size());
  EXPECT_EQ(words_after(rules, " description: >-\n").size(), alerts.size());
  for (std::size_t i = 0; i < alerts.size(); ++i) {
    std::string anchor = alerts[i];
    for (char& c : anchor) c = static_cast<char>(std::tolower(c));
    EXPECT_EQ(anchors[i], anchor);
    EXPECT_NE(runbook.find("\n### " + alerts[i] + "\n"), runbook.npos) << alerts[i];
    EXPECT_NE(tests.find("alertname=\"" + alerts[i] + "\",alertstate=\"firing\""), tests.npos)
        << alerts[i];
  }
}

}  // namespace
}  // namespace narad::metrics
