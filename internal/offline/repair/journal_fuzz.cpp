// Parses arbitrary bytes as a repair's journal, both as they are and with a valid checksum added.
// They must be rejected, or name only files inside their disks and survive a round trip.
#include "internal/offline/repair/journal.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::repair;
  const ByteView input(reinterpret_cast<const std::byte*>(data), size);
  Bytes sealed(input.begin(), input.end());
  seal_journal(sealed);
  for (const ByteView bytes : {input, ByteView(sealed)}) {
    const auto journal = decode_journal(bytes);
    if (!journal) continue;
    for (const JournalEntry& entry : journal.value().entries) {
      const std::string& path = entry.file.path;
      NARAD_ASSERT(entry.file.disk < journal.value().disks.size());
      NARAD_ASSERT(!path.empty() && !path.starts_with('/') && !path.starts_with("../"));
      NARAD_ASSERT(path.find("/../") == path.npos);
    }
    const auto again = decode_journal(encode_journal(journal.value()));
    NARAD_ASSERT(again.has_value() && again.value() == journal.value());
  }
  return 0;
}
