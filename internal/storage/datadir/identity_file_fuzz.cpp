// Parses arbitrary bytes as `node.json`. They must be rejected with an error that names the file,
// or survive a round trip unchanged.
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/identity_file.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::datadir;
  const std::string path = "node.json";
  const auto read = parse_identity(path, ByteView(reinterpret_cast<const std::byte*>(data), size));
  if (!read) {
    const Errc code = read.error().code();
    NARAD_ASSERT(code == Errc::data_loss || code == Errc::unavailable);
    NARAD_ASSERT(read.error().text().starts_with(path));
    return 0;
  }
  const Identity& first = read.value();
  NARAD_ASSERT(!first.node_id.empty());
  const auto again = parse_identity(path, as_bytes(encode_identity(first)));
  NARAD_ASSERT(again.has_value(), again.error().text());
  const Identity& second = again.value();
  NARAD_ASSERT(second.node_id == first.node_id && second.cluster_id == first.cluster_id);
  NARAD_ASSERT(second.bootstrap_members == first.bootstrap_members &&
               second.joined == first.joined);
  NARAD_ASSERT(second.created_at == first.created_at && second.disk_ids == first.disk_ids);
  NARAD_ASSERT(second.expected_disk_ids == first.expected_disk_ids);
  NARAD_ASSERT(second.former_clusters == first.former_clusters);
  return 0;
}
