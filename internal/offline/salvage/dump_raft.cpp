// The Raft log of a metastore directory as lines (dump.h).
#include "internal/cluster/raftnode/log_store.h"
#include "internal/cluster/raftnode/stored_log.h"
#include "internal/offline/salvage/dump.h"
#include "internal/offline/salvage/dump_line.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::salvage {
namespace {

constexpr std::uint64_t kCurrentFileBytesMax = 64u << 10;

// Copies a JSON value, replacing the seeds of access keys and each member that is named like a
// password. The parser limits the depth of the recursion.
void write_redacted(json::Writer& out, json::Value value) {
  if (value.is(json::Kind::array)) {
    out.begin_array();
    for (std::size_t i = 0; i < value.size(); ++i) write_redacted(out, value.element(i));
    out.end_array();
  } else if (value.is(json::Kind::object)) {
    out.begin_object();
    for (std::size_t i = 0; i < value.size(); ++i) {
      const json::Member member = value.member(i);
      if (member.name.find("password") != member.name.npos || member.name == "key_seed") {
        out.member(member.name, "[redacted]");
      } else {
        write_redacted(out.key(member.name), member.value);
      }
    }
    out.end_object();
  } else {
    out.raw(value.raw());
  }
}

std::string members_json(const raft::Configuration& configuration) {
  json::Writer out;
  out.begin_array();
  for (const raft::Member& member : configuration.members()) {
    out.begin_object().member("node", member.node);
    out.member("replica", to_hex16(member.replica.value()));
    out.member("voter", member.role == raft::MemberRole::voter).end_object();
  }
  return out.end_array().take();
}

// A payload that cannot be decoded is not printed, because it cannot be redacted.
std::string entry_line(const raft::Entry& entry, bool as_json) {
  DumpLine line(as_json, "entry");
  line.number("index", entry.index.value()).number("term", entry.term.value());
  if (entry.kind == raft::EntryKind::noop) return line.text("kind", "noop").take();
  if (entry.kind == raft::EntryKind::configuration) {
    line.text("kind", "configuration");
    if (const auto configuration = raft::Configuration::decode(*entry.payload)) {
      return line.raw("members", members_json(configuration.value())).take();
    }
  } else {
    line.text("kind", "command");
    if (const auto command = json::Document::parse(to_text(*entry.payload), json::kBodyDepthMax)) {
      json::Writer redacted;
      write_redacted(redacted, command.value().root());
      return line.raw("command", redacted.take()).take();
    }
  }
  return line.number("undecodable_bytes", entry.payload->size()).take();
}

std::string snapshot_line(const raft::SnapshotMeta& snapshot, bool installing, bool as_json) {
  return DumpLine(as_json, "snapshot")
      .number("index", snapshot.index.value())
      .number("term", snapshot.term.value())
      .number("bytes", snapshot.size_bytes)
      .flag("installing", installing)
      .raw("members", members_json(snapshot.configuration))
      .take();
}

}  // namespace

Result<DumpOutcome> dump_raft(FileSystem& fs, const std::string& directory,
                              const DumpOptions& options) {
  const std::string current_path = join_path(directory, "CURRENT");
  NARAD_TRY(const Bytes current, read_file(fs, current_path, kCurrentFileBytesMax));
  const auto live = sqlite::decode_current(as_chars(current));
  if (!live) return Error(Errc::data_loss, cat(current_path, " is damaged"));
  const auto generation = live->find(raftnode::kLogName);
  if (generation == live->end()) return Error(Errc::not_found, cat(directory, " has no Raft log"));
  const std::string path =
      join_path(directory, cat(raftnode::kLogName, ".", generation->second, ".db"));
  const auto read = raftnode::read_stored_log(fs, path);
  if (!read) return read.error().with_context(path);
  const raftnode::StoredLog& log = read.value();
  if (options.markers) {
    std::string head = DumpLine(options.json, "raft")
                           .text("path", path)
                           .text("node", log.node)
                           .id("replica", log.replica.value())
                           .number("term", log.start.hard_state.term.value())
                           .id("vote", log.start.hard_state.vote.value())
                           .number("commit", log.start.hard_state.commit.value())
                           .take();
    head += snapshot_line(log.start.snapshot, false, options.json);
    if (log.installing) head += snapshot_line(*log.installing, true, options.json);
    if (!options.emit(head)) return DumpOutcome{};
  }
  if (!options.records) return DumpOutcome{};
  for (const raft::Entry& entry : log.start.entries) {
    const std::uint64_t index = entry.index.value();
    if (index < options.numbers.from || index >= options.numbers.to) continue;
    if (!options.emit(entry_line(entry, options.json))) break;
  }
  return DumpOutcome{};
}

}  // namespace narad::salvage
