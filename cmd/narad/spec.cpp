#include "cmd/narad/spec.h"

#include <algorithm>

#include "cmd/narad/access/commands.h"
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cmd_version.h"
#include "cmd/narad/messages/commands.h"
#include "cmd/narad/offline/commands.h"
#include "cmd/narad/parsing/commands.h"
#include "cmd/narad/serve/commands.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/work/commands.h"

namespace narad::cli {
namespace {

CommandSpec make_root() {
  CommandSpec root = {
      .name = "narad",
      .summary = "A message broker and its command-line client, in one binary",
      .details =
          "Narad accepts messages over HTTP and stores them on disk in topics. It "
          "leases each message to one consumer at a time, and delivers it again "
          "unless the consumer acknowledges (acks) it.\n\n"
          "To try it, start a local broker and use it from a second terminal:\n\n"
          "  narad server start --dev\n"
          "  narad topic add orders\n"
          "  narad pub orders hello\n"
          "  narad sub orders\n\n"
          "The words create, list, describe and delete work in place of add, ls, info and rm."};
  root.children = {
      serve_command(),      config_group(),  server_group(),   topic_group(),   pub_command(),
      sub_command(),        work_command(),  replay_command(), bench_command(), user_group(),
      ctx_group(),          cluster_group(), fsck_group(),     recover_group(), version_command(),
      completion_command(), help_command(),  man_command(),
  };
  return root;
}

}  // namespace

const CommandSpec& root_command() {
  static const CommandSpec kRoot = make_root();
  return kRoot;
}

const CommandSpec* find_child(const CommandSpec& group, std::string_view name) {
  for (const CommandSpec& child : group.children) {
    if (child.name == name || (!child.alias.empty() && child.alias == name)) return &child;
  }
  // Other tools use these words. In a command that takes operands, one may be a path or a topic.
  constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {
      {"create", "add"}, {"list", "ls"}, {"describe", "info"}, {"delete", "rm"}};
  for (const auto& [theirs, ours] : kOtherNames) {
    const auto child = std::ranges::find(group.children, ours, &CommandSpec::name);
    if (name == theirs && group.operands_max == 0 && child != group.children.end()) return &*child;
  }
  return nullptr;
}

std::string CommandPath::text() const {
  std::string out;
  for (const CommandSpec* step : steps) {
    if (!out.empty()) out += ' ';
    out += step->name;
  }
  return out;
}

}  // namespace narad::cli
