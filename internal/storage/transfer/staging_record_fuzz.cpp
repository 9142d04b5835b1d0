// Any bytes as `staging.json`: as the file, and as the text before a checksum that verifies. What
// was read is written so that it reads the same again.
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::transfer {
namespace {

std::string sealed(std::string_view text) {
  constexpr std::uint64_t kSeed = 0x3167'6174'736d'616e;  // "namstag1"
  return cat(text, "\n", to_hex16(xxh3(as_bytes(text), kSeed)), "\n");
}

void check_file(std::string_view file) {
  const auto record = decode_staging_record(file);
  if (!record) return;
  NARAD_ASSERT(record->partition.topic.size() <= 255 && record->source.size() <= 255);
  NARAD_ASSERT(decode_staging_record(encode_staging_record(*record)) == record);
}

}  // namespace
}  // namespace narad::transfer

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  narad::transfer::check_file(text);
  narad::transfer::check_file(narad::transfer::sealed(text));
  return 0;
}
