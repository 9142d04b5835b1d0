#pragma once
// OwnStatus answers StatusCalls for this node, from its Source and its Sweep. Runs on the node's
// loop.
#include <string>
#include <utility>

#include "internal/placement/moves/calls.h"
#include "internal/placement/moves/source/source.h"
#include "internal/placement/moves/sweep/sweep.h"

namespace narad::moves::host {

// Ignores the `node` argument of every call.
class OwnStatus final : public StatusCalls {
 public:
  // The references must outlive this object.
  OwnStatus(Source& source, Sweep& sweep) : source_(source), sweep_(sweep) {}

  Task<Result<wire::SourceStatus>> source_status(std::string, MoveRef move) override {
    return source_.status(std::move(move));
  }
  Task<Result<wire::SweepStatus>> sweep_status(std::string, MoveRef move) override {
    return sweep_.status(std::move(move));
  }

 private:
  Source& source_;
  Sweep& sweep_;
};

}  // namespace narad::moves::host
