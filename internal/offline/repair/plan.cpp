#include "internal/offline/repair/plan.h"

#include "internal/offline/repair/plan_parts.h"
#include "pkg/base/text.h"

namespace narad::repair {

std::uint64_t Content::size() const {
  std::uint64_t bytes = head.size();
  for (const ByteRange& range : ranges) bytes += range.to - range.from;
  return bytes;
}

std::vector<Change> Plan::changes() const {
  std::vector<Change> all;
  for (const Step& step : steps) all.insert(all.end(), step.changes.begin(), step.changes.end());
  return all;
}

Plan make_plan(const Survey& survey) {
  Plan plan;
  const NodeView node = plan_node(survey, plan);
  plan_wal(survey, plan);
  plan_topics(survey, node, plan);
  return plan;
}

std::string describe(const Plan& plan) {
  std::string text = plan.steps.empty() ? "" : "Repair plan:\n\n";
  std::size_t number = 0;
  for (const Step& step : plan.steps) {
    const std::string label = cat(++number, ". ");
    const std::string indent(label.size(), ' ');
    text += cat(label, step.problem, ".\n", indent, "Repair: ", step.action, ".\n");
    for (const std::string& line : step.consequences) text += cat(indent, line, ".\n");
    text += "\n";
  }
  if (!plan.obstacles.empty()) text += "Cannot be repaired:\n\n";
  for (const Obstacle& obstacle : plan.obstacles) {
    text += cat("- ", obstacle.problem, ".\n  Next step: ", obstacle.advice, ".\n\n");
  }
  return text;
}

Change write_file(FileRef file, ByteView content) {
  return {std::move(file), Content{Bytes(content.begin(), content.end())}};
}

Change set_aside(FileRef file) { return {std::move(file), std::nullopt}; }

std::string full_path(const Survey& survey, const FileRef& file) {
  const std::string& disk = survey.disks[file.disk].path;
  return cat(disk, disk.ends_with('/') ? "" : "/", file.path);
}

std::string describe_file(const Survey& survey, const FileRef& file, Health health,
                          std::string_view otherwise) {
  const std::string path = full_path(survey, file);
  if (health == Health::intact) return cat(path, " ", otherwise);
  if (health == Health::newer) return cat(path, " was written by a newer release");
  return cat(path, health == Health::missing ? " is missing" : " is damaged");
}

bool differ_in_one_digit(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  std::size_t differences = 0;
  for (std::size_t i = 0; i < a.size(); ++i) differences += a[i] != b[i] ? 1 : 0;
  return differences == 1;
}

}  // namespace narad::repair
