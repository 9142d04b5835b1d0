#include "internal/storage/fanout_cursors/cursor_rules.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::fanout {
namespace {

bool contains(const std::vector<ChildLink>& links, const ChildLink& link) {
  return std::find(links.begin(), links.end(), link) != links.end();
}

}  // namespace

std::vector<ChildLink> links_of(const metastore::State& state, const std::string& parent) {
  std::vector<ChildLink> links;
  const auto* row = state.topics.find(parent);
  if (row == nullptr) return links;
  for (const std::string& child : row->topic.children) {
    if (const auto* its = state.topics.find(child)) {
      links.push_back({child, its->topic.attach_epoch});
    }
  }
  return links;
}

PartitionLink partition_link(const Topic& child, PartitionId partition) {
  PartitionLink link{{child.name, child.attach_epoch}};
  if (child.attach_offsets.empty()) return link;
  link.attach_offset = child.attach_offset(partition);
  link.copied_from = child.copied_from(partition);
  return link;
}

std::vector<PartitionLink> partition_links(const metastore::State& state,
                                           const TopicPartition& parent) {
  std::vector<PartitionLink> links;
  for (const ChildLink& link : links_of(state, parent.topic)) {
    links.push_back(partition_link(state.topics.find(link.child)->topic, parent.partition));
  }
  return links;
}

std::vector<ChildLink> joined_links(std::vector<ChildLink> links,
                                    const std::vector<ChildLink>& more) {
  for (const ChildLink& link : more) {
    if (!contains(links, link)) links.push_back(link);
  }
  return links;
}

const FanoutCursor* cursor_of(const LinkRecords& records, const ChildLink& link) {
  const auto epoch = parse_hex16(link.epoch);
  const auto at = std::find_if(
      records.cursors.begin(), records.cursors.end(),
      [&](const FanoutCursor& c) { return c.child == link.child && epoch == c.epoch; });
  return at == records.cursors.end() ? nullptr : &*at;
}

Offset uncopied_from(const LinkRecords& records, const std::vector<PartitionLink>& links) {
  Offset lowest(UINT64_MAX);
  for (const PartitionLink& link : links) {
    const FanoutCursor* cursor = cursor_of(records, link.id);
    lowest =
        std::min(lowest, cursor != nullptr ? cursor->next : link.attach_offset.value_or(Offset(0)));
  }
  return lowest;
}

std::vector<PartitionLink> presumed_links(const LinkRecords& records) {
  // A damaged file stands for a link of which nothing is known.
  std::vector<PartitionLink> links(records.damaged.size());
  for (const FanoutCursor& cursor : records.cursors)
    links.push_back({{cursor.child, to_hex16(cursor.epoch)}});
  return links;
}

CursorStart cursor_start(const LinkRecords& records, const PartitionLink& link, Offset oldest,
                         Offset hwm) {
  using From = CursorStart::From;
  if (const FanoutCursor* cursor = cursor_of(records, link.id)) {
    return {From::cursor, std::min(cursor->next, hwm)};
  }
  if (link.attach_offset) return {From::attach, std::min(*link.attach_offset, hwm)};
  const auto& damaged = records.damaged;
  const bool lost =
      std::find(damaged.begin(), damaged.end(), cursor_file_name(link.id.child)) != damaged.end();
  if (lost || records.marker_unreadable || contains(records.installed, link.id)) {
    return {From::oldest, oldest};
  }
  return {From::tail, hwm};
}

std::vector<Sidecar> with_anchors(std::vector<Sidecar> shipped, const LinkRecords& records,
                                  const std::vector<PartitionLink>& links, Incarnation parent,
                                  Offset oldest, Offset hwm) {
  for (const PartitionLink& partition_link : links) {
    const ChildLink& link = partition_link.id;
    const auto epoch = parse_hex16(link.epoch);
    if (!epoch || cursor_of(records, link) != nullptr) continue;
    // Replace the cursor of an earlier attachment.
    std::erase_if(shipped, [&](const Sidecar& s) { return s.child == link.child; });
    if (shipped.size() >= kSidecarsMax) continue;
    const CursorStart start = cursor_start(records, partition_link, oldest, hwm);
    const Bytes file = encode_cursor_file({1, *epoch, start.next, link.child}, parent);
    shipped.push_back({link.child, to_text(file)});
  }
  return shipped;
}

}  // namespace narad::fanout
