// Arbitrary bytes as a progress value, and as a script that damages a partition copy, its objects,
// a WAL and a mirror.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "internal/offline/salvage/outbox.h"
#include "internal/offline/salvage/store_for_test.h"

namespace narad::salvage::testing {
namespace {

constexpr std::uint64_t kResumeIndex = 32;  // an offset in the copy's second segment
constexpr std::uint64_t kOffsetsOnlyAtSource = 1000;

// Asserts that a reader that resumes in the middle of a copy returns the same records from there
// on, and that it reports the offsets that only the copy's source had.
void check_resumed_reader(FileSystem& fs) {
  const auto source = describe_source(fs, kCopy);
  if (!source || !source.value().copy) return;
  Copy copy = *source.value().copy;
  const Offset source_hwm(copy.end.value() + kOffsetsOnlyAtSource);
  copy.source_hwm = source_hwm;
  CopyReadOptions options;
  options.from.index = kResumeIndex;
  Read whole(read_copy(fs, copy));
  const Read resumed(read_copy(fs, copy, options));
  std::erase_if(whole.records, [&](const Record& r) { return r.position < options.from; });
  const auto same = [](const Record& a, const Record& b) {
    return a.position == b.position && a.key == b.key && a.payload == b.payload;
  };
  NARAD_ASSERT(std::ranges::equal(whole.records, resumed.records, same));
  NARAD_ASSERT(std::ranges::any_of(
      resumed.gaps, [&](const Gap& gap) { return gap.numbers.to >= source_hwm.value(); }));
}

}  // namespace
}  // namespace narad::salvage::testing

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::salvage;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto progress = decode_progress(as_bytes(input))) {
    NARAD_ASSERT(to_text(encode_progress(*progress)) == input);
  }
  static const auto store = salvage::testing::make_store();
  const auto fs = store->clone();
  using salvage::testing::kCopy, salvage::testing::kMirror, salvage::testing::kWal;
  salvage::testing::damage(*fs, input.substr(0, 200), {kMirror});
  salvage::testing::damage(*fs, input.substr(0, 200), {kCopy, kWal});
  salvage::testing::damage(*fs, input.substr(0, 200), {salvage::testing::kDownloads});
  salvage::testing::check_readers(*fs);
  // A clone has the damage, but none of the failing calls, which would make two readers differ.
  salvage::testing::check_resumed_reader(*fs->clone());
  return 0;
}
