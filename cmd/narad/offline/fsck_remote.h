#pragma once
// `narad fsck --remote`: opens the object store of a node's configuration, and checks its objects.
// All calls block.
#include <memory>

#include "cmd/narad/common/store_access.h"
#include "cmd/narad/spec.h"
#include "internal/offline/fsck/store_check.h"

namespace narad::cli {

class RemoteCheck {
 public:
  // Returns null without --remote. Makes no request. An error is a usage error.
  static Result<std::unique_ptr<RemoteCheck>> open(const Arguments& args);

  fsck::Report run(const fsck::RemotePlan& plan);

 private:
  explicit RemoteCheck(fsck::StoreCheckOptions options) : options_(options) {}
  Task<int> check(fsck::RemotePlan plan, fsck::Report& report);

  const fsck::StoreCheckOptions options_;
  StoreAccess access_;
};

}  // namespace narad::cli
