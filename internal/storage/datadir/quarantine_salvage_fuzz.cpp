// Feeds arbitrary bytes to the decoders of the salvage record and of the call that writes it.
// Whatever decodes must survive an encode and decode round trip.
#include "internal/core/wire/quarantine_messages.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/sim/sim_fs.h"

namespace {

template <class T>
void check_message(narad::Result<T> (*decode)(std::string_view), std::string_view body) {
  const narad::Result<T> read = decode(body);
  if (!read) {
    NARAD_ASSERT(read.error().code() == narad::Errc::invalid_argument);
    return;
  }
  const auto again = decode(narad::wire::encode(read.value()));
  NARAD_ASSERT(again.has_value() && again.value() == read.value());
}

void check_record(std::string_view file) {
  using namespace narad::datadir;
  const auto record = decode_salvage_record(file);
  if (!record) return;
  (void)record->state();
  (void)record->returned();
  narad::sim::SimFs fs(1);
  NARAD_ASSERT(!read_salvage_record(fs, "/").value());
  NARAD_ASSERT(write_salvage_record(fs, "/", *record).has_value());
  NARAD_ASSERT(read_salvage_record(fs, "/").value() == record);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  check_message(&narad::wire::decode_copy_request, input);
  check_message(&narad::wire::decode_copy_report, input);
  check_record(input);
  // A correct checksum lets the fuzzer reach the fields behind it.
  const std::string_view line = input.substr(0, input.find('\n'));
  const std::uint64_t sum = narad::xxh3(narad::as_bytes(line), narad::datadir::kSalvageRecordSeed);
  check_record(narad::cat(line, "\n", narad::to_hex16(sum), "\n"));
  return 0;
}
