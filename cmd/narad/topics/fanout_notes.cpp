#include "cmd/narad/topics/fanout_notes.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/document.h"

namespace narad::cli {
namespace {

constexpr std::size_t kDepthMax = 8;

}  // namespace

std::string retention_text(std::int64_t ms) {
  return ms <= 0 ? "forever" : format_duration(std::chrono::milliseconds(ms));
}

std::string late_replica_note(std::string replica_json) {
  const auto document = json::Document::parse(std::move(replica_json), kDepthMax);
  if (!document || !document.value().root().is(json::Kind::object)) return {};
  const auto offsets = document.value().root().find("attach_offsets");
  for (std::size_t i = 0; offsets && offsets->is(json::Kind::array) && i < offsets->size(); ++i) {
    if (offsets->element(i).raw() == "0") continue;
    return "note: the replica topic does not get the messages that the parent already has. To copy "
           "those too, delete it and create it again with --from earliest\n";
  }
  return {};
}

Task<std::string> shorter_replicas_note(Client& client, std::string topic_json) {
  const auto edited = client::decode_topic(std::move(topic_json));
  if (!edited || (edited.value().children.empty() && !edited.value().replica)) co_return "";
  const auto topics = co_await client.all_topics();
  if (!topics) co_return "";
  const std::string& name = edited.value().replica ? edited.value().parent : edited.value().name;
  const auto parent = std::ranges::find(topics.value(), name, &client::TopicInfo::name);
  if (parent == topics.value().end()) co_return "";
  std::string note;
  for (const client::TopicInfo& t : topics.value()) {
    if (!t.replica || t.parent != name || t.retention_ms == 0) continue;
    if (parent->retention_ms != 0 && t.retention_ms >= parent->retention_ms) continue;
    note += cat("note: the replica topic ", printable(t.name, false), " keeps messages for only ",
                retention_text(t.retention_ms), ", and its parent's retention is ",
                retention_text(parent->retention_ms), "\n");
  }
  co_return note;
}

Task<std::string> children_note(Client& client, std::string parent) {
  const auto children = co_await client.children(std::move(parent));
  if (!children) co_return "";
  std::string note;
  for (const client::ChildInfo& child : children.value()) {
    note += cat("note: its child ", printable(child.name, false),
                " will be detached and kept, without the messages that are not copied yet\n");
  }
  co_return note;
}

Task<std::string> dependants_note(Client& client, std::string topic) {
  const auto topics = co_await client.all_topics();
  if (!topics) co_return "";
  std::string note;
  for (const client::TopicInfo& t : topics.value()) {
    if (t.name == topic && t.replica) {
      note += cat("note: it is a replica topic, so ", printable(t.parent, false),
                  " loses this second copy\n");
    }
    if (t.dead_letter_topic != topic) continue;
    // The setting may refer to an earlier topic of this name, which the list does not show.
    const auto source = co_await client.topic(t.name);
    if (source && source.value().dead_letter_topic_deleted) continue;
    note += cat("note: ", printable(t.name, false),
                " sends its dead letters to this topic. Without it, they stay where they are until "
                "you run ",
                shell_command("narad topic edit", {t.name}, "--dead-letter-topic NAME"), "\n");
  }
  co_return note;
}

Task<Result<std::uint64_t>> uncopied_messages(Client& client, std::string parent,
                                              std::string child) {
  NARAD_CO_TRY(const auto children, co_await client.children(std::move(parent)));
  const auto found = std::ranges::find(children, child, &client::ChildInfo::name);
  co_return found == children.end() ? 0 : found->lag_messages;
}

Task<std::string> redrive_copies_note(Client& client, std::string from, std::string to) {
  const auto topics = co_await client.all_topics();
  if (!topics) co_return "";
  const auto target = std::ranges::find(topics.value(), to, &client::TopicInfo::name);
  if (target == topics.value().end() || target->children.empty()) co_return "";
  // The first messages are a sample. The rest may have come from any topic that sends dead letters.
  const auto sample = co_await client.peek(from);
  const auto returns = [&to](const client::Peeked& peeked) {
    return peeked.message.dead_letter && peeked.message.dead_letter->topic == to;
  };
  const auto is_other_source = [&](const client::TopicInfo& t) {
    return t.dead_letter_topic == from && t.name != to;
  };
  if (sample && std::ranges::all_of(sample.value().messages, returns) &&
      (sample.value().next_page_token.empty() ||
       std::ranges::none_of(topics.value(), is_other_source))) {
    co_return "";
  }
  co_return cat("note: messages that did not come from ", printable(to, false),
                " are also copied to its ", target->children.size() == 1 ? "child " : "children ",
                printable(joined(target->children), false), "\n");
}

}  // namespace narad::cli
