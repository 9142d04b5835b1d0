#pragma once
// Chunk is the unit in which the bytes of a log travel between its replicas. A pure value.
#include "pkg/base/bytes.h"
#include "pkg/seglog/marker.h"

namespace narad::seglog {

// Consecutive whole frames of one segment.
struct Chunk {
  Position from;
  Offset end{0};  // the offset after its last record
  // The sender's own bytes are damaged or missing, and could not be repaired. The receiver takes
  // them as they are.
  bool damaged = false;
  Bytes bytes;
  // The file time of the sender's segment, which the copy gets so that both expire together. 0:
  // now.
  UnixMillis modified{0};

  Position to() const { return {from.segment, from.byte + bytes.size(), end}; }
};

}  // namespace narad::seglog
