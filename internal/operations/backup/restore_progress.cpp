#include "internal/operations/backup/restore_progress.h"

#include "pkg/json/table.h"

namespace narad::backup {
namespace {

constexpr std::array kStages{Stage::definitions, Stage::messages, Stage::copies, Stage::resuming};

void describe_progress_topic(RestoreProgress::Topic& topic, json::Table& t) {
  t("name", topic.name);
  t.hex("id", topic.id);
  t.optional("records", topic.records);
}

void describe_progress(RestoreProgress& progress, json::Table& t) {
  std::uint64_t version = 1;
  t("narad_restore", version);
  t.check(version == 1, "narad_restore", "is from another release");
  t("sha256", progress.sha256);
  t("options", progress.options);
  t.hex("id", progress.id);
  t("new_topics", progress.new_topics);
  t("new_users", progress.new_users);
  t.choice("stage", progress.stage, kStages);
  t.objects("topics", progress.topics, describe_progress_topic);
  t("records", progress.records);
  t("sent", progress.sent);
  t("saved_at_ms", progress.saved_at);
  t.optional("notes", progress.notes);
}

}  // namespace

std::string_view to_string(Stage stage) {
  constexpr std::array kNames{"definitions", "messages", "copies", "resuming"};
  return kNames[static_cast<std::size_t>(stage)];
}

std::string encode_progress(const RestoreProgress& progress) {
  return json::encode(progress, describe_progress) + '\n';
}

Result<RestoreProgress> decode_progress(std::string_view text) {
  return json::decode<RestoreProgress>({.what = "the progress file", .code = Errc::data_loss}, text,
                                       describe_progress);
}

}  // namespace narad::backup
