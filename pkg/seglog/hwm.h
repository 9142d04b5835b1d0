#pragma once
// The format of the `hwm` file, which stores the log's high watermark. The file has two 512-byte
// slots that are written alternately (pkg/base/two_slot.h), so a torn write never destroys the last
// good value. No I/O.
//
// Value: {u64 high watermark, u64 log id, u8 clean}. `clean` is set by the last write of a clean
// close, after its last sync, and cleared before the next write to a segment.
#include <array>
#include <optional>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/base/two_slot.h"

namespace narad::seglog {

struct HwmValue {
  Offset hwm{0};
  LogId log{0};
  bool clean = false;
  // Only for a replica whose log ends too early or is latched: the high watermark that the
  // partition is known to have reached. It follows the other fields as a u64, unless it is 0.
  Offset reached{0};
  friend bool operator==(const HwmValue&, const HwmValue&) = default;
};

struct HwmState {
  std::uint64_t sequence = 0;  // of the newest slot; 0 if none verifies
  std::optional<HwmValue> value;
  bool unsupported = false;  // a newer release wrote it
};
HwmState decode_hwm_file(ByteView file);
// Returns the slot for `sequence`. Write it at two_slot::slot_offset(sequence).
std::array<std::byte, two_slot::kSlotBytes> encode_hwm_slot(std::uint64_t sequence,
                                                            const HwmValue& value);
// Returns a whole file with one valid slot.
Bytes encode_hwm_file(std::uint64_t sequence, const HwmValue& value);

}  // namespace narad::seglog
