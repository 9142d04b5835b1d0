#pragma once
// PulseCleaner removes old pulse objects and the nodes' probes, on the node that leads. Nothing
// depends on its success. Owned by the Service; runs on the node's loop.
#include <string>
#include <vector>

#include "internal/storage/tiering/context.h"

namespace narad::tiering {

class PulseCleaner {
 public:
  explicit PulseCleaner(Context& context) : context_(context) {}
  Task<void> run();  // until it is cancelled

 private:
  Task<Result<void>> clean(std::uint64_t store_id);
  Task<Result<void>> remove_old_pulses(std::string prefix);
  Task<Result<void>> remove_last_first(objstore::Page page);

  Context& context_;
  // The keys after which the pages of old pulses begin. A locked bucket releases the last page
  // first, so the next pass continues there.
  std::vector<std::string> page_starts_;
};

}  // namespace narad::tiering
