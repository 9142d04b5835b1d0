#pragma once
// The commands of redrives (model/redrive.h). Each returns the
// dead-letter topic.
#include <string>

#include "internal/core/model/queues/redrive.h"

namespace narad::metastore {

// Refused with conflict while another redrive of the topic runs.
struct StartRedrive {
  std::string name;
  Incarnation incarnation{0};
  RedriveOrder order;
};

// The report of the partition's owner. Refused with conflict unless `step` is Redrive::steps. After
// a cancel, it only adds its tally.
struct AdvanceRedrive {
  std::string name;
  Incarnation incarnation{0};
  RaftIndex id{0};
  std::uint64_t step = 0;
  Offset next{0};  // in the current partition
  RedriveTally tally = {};
  std::string problem = {};
  bool failed = false;  // the problem ends the redrive
};

// Does nothing to a redrive that has ended.
struct CancelRedrive {
  std::string name;
  Incarnation incarnation{0};
  RaftIndex id{0};
};

}  // namespace narad::metastore
