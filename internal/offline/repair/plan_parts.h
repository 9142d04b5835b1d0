#pragma once
// The parts of make_plan(), and their helpers. Pure.
#include "internal/offline/repair/survey.h"

namespace narad::repair {

// What is known about the node once its identity and its metastore are repaired.
struct NodeView {
  std::string node_id;                      // empty if it cannot be determined
  std::vector<std::string> disk_ids;        // by disk; empty unless the disk is this node's
  const metastore::State* state = nullptr;  // null if there is none, or it is another node's
};

NodeView plan_node(const Survey& survey, Plan& plan);
void plan_topics(const Survey& survey, const NodeView& node, Plan& plan);
void plan_wal(const Survey& survey, Plan& plan);

Change write_file(FileRef file, ByteView content);
Change set_aside(FileRef file);
// Returns the file's path as the operator gave its disk.
std::string full_path(const Survey& survey, const FileRef& file);
// Returns "<path> is missing" or "<path> is damaged", or for an intact file "<path> <otherwise>".
std::string describe_file(const Survey& survey, const FileRef& file, Health health,
                          std::string_view otherwise = {});
// Returns whether two ids differ in exactly one digit. Random ids practically never do, so one is a
// damaged copy of the other.
bool differ_in_one_digit(std::string_view a, std::string_view b);

}  // namespace narad::repair
