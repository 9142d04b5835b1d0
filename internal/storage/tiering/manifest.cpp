#include "internal/storage/tiering/manifest.h"

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/fields.h"
#include "pkg/base/text.h"

namespace narad::tiering {
namespace {

struct ManifestHeader {
  std::uint64_t version = 1;
  std::uint64_t schemas = 0;
  std::vector<RemoteLog> logs = {};
};

struct StoredPosition {
  std::uint64_t version = 1;
  Offset acked_below{0};
};

void describe_header(ManifestHeader& h, json::Table& f) {
  f("version", h.version);
  f.check(h.version == 1, "version", "is that of a newer release");
  f("schemas", h.schemas);
  f.objects("partitions", h.logs, metastore::describe);
}

void describe_position(StoredPosition& p, json::Table& f) {
  f("version", p.version);
  f.check(p.version == 1, "version", "is that of a newer release");
  f("acked_below", p.acked_below);
}

}  // namespace

std::string encode_manifest(const metastore::TopicRow& row) {
  ManifestHeader header{.schemas = row.schemas.size()};
  for (const Assignment& a : row.assignments) {
    header.logs.push_back({.series = a.remote.series,
                           .fork_from = a.remote.fork_from,
                           .fork_to = a.remote.fork_to,
                           .fork_released = a.remote.fork_released});
  }
  Topic topic = row.topic;
  topic.redrives.clear();
  std::string text = cat(json::encode(header, describe_header), '\n',
                         metastore::encode_topic(topic, RaftIndex(0)), '\n');
  for (const auto& schema : row.schemas) text += metastore::encode_schema(*schema) + '\n';
  return text;
}

Result<Manifest> decode_manifest(std::string_view text) {
  const auto next_line = [&text] {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    return line;
  };
  NARAD_TRY(ManifestHeader header,
            json::decode<ManifestHeader>(metastore::stored_format("manifest"), next_line(),
                                         describe_header));
  NARAD_TRY(metastore::DecodedTopic decoded, metastore::decode_topic(next_line()));
  Manifest manifest{std::move(decoded.topic), {}, std::move(header.logs)};
  while (manifest.schemas.size() < header.schemas) {
    NARAD_TRY(manifest.schemas.emplace_back(), metastore::decode_schema(next_line()));
  }
  if (manifest.logs.size() != manifest.topic.partitions)
    return Error(Errc::data_loss, "the manifest does not list every partition");
  return manifest;
}

std::string encode_position(Offset acked_below) {
  return json::encode(StoredPosition{.acked_below = acked_below}, describe_position) + '\n';
}

Result<Offset> decode_position(std::string_view text) {
  NARAD_TRY(
      const StoredPosition position,
      json::decode<StoredPosition>(metastore::stored_format("position"), text, describe_position));
  return position.acked_below;
}

}  // namespace narad::tiering
