// Fuzzes the reader of backup files. Any input must yield an error, or a catalog with which a
// restore can be planned and that survives a round trip.

#include "internal/operations/backup/restore_plan.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::backup {
namespace {

Input input_from(std::string_view text) {
  return [text](std::span<std::byte> buffer, std::uint64_t at) -> Result<std::size_t> {
    return text.copy(reinterpret_cast<char*>(buffer.data()), buffer.size(), at);
  };
}

void read_all(std::string_view text) {
  Result<Catalog> catalog = FileReader(input_from(text)).skim();
  if (!catalog) return;
  Contents contents{std::move(catalog).value(), {}, {}};
  FileReader reader(input_from(text));
  for (;;) {
    const auto record = reader.next();
    if (!record) return;
    if (!record.value()) break;
    for (const Restored& message : restored_from(*record.value(), contents.catalog, contents.owed))
      contents.tallies[*message.topic].add(message, contents.catalog.started);
  }
  (void)plan_restore(contents, {}, {}, {});
  std::string again;
  FileWriter writer([&again](std::string_view part) -> Result<void> {
    again += part;
    return ok();
  });
  NARAD_ASSERT(writer.begin(contents.catalog.started) && writer.finish(contents.catalog));
  NARAD_ASSERT(FileReader(input_from(again)).skim().has_value());
}

}  // namespace
}  // namespace narad::backup

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string text(reinterpret_cast<const char*>(data), size);
  narad::backup::read_all(text);
  // A mutation would otherwise never get beyond the checksum.
  constexpr std::string_view kChecksum = R"("sha256":")";
  const std::size_t at = text.rfind(kChecksum);
  if (at == std::string::npos) return 0;
  text.resize(at + kChecksum.size());
  text += narad::objstore::to_hex(narad::objstore::sha256(narad::as_bytes(text))) + "\"}\n";
  narad::backup::read_all(text);
  return 0;
}
