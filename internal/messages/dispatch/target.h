#pragma once
// CommitTarget is the interface through which the dispatcher commits records to a partition,
// whether this node or another one owns it. The node supplies the implementation. It is used on the
// dispatcher's loop and must outlive the dispatcher.
#include <string>

#include "internal/core/model/messages/message.h"
#include "internal/messages/dispatch/routing.h"
#include "pkg/async/event.h"
#include "pkg/base/result.h"

namespace narad::dispatch {

class CommitTarget : public Routing {
 public:
  // Sends `batch` to the owner of `partition`. Success means that every record is durable there,
  // either newly appended or recognised as a duplicate. After an error the outcome is unknown, and
  // the dispatcher sends the same records again. The dispatcher cancels the call after
  // Options::deadline and ignores any later result.
  virtual Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) = 0;
  // Asks the Raft leader, which responds after a read barrier, whether this incarnation of the
  // topic has been deleted. True proves that its records may be discarded. False (the topic exists)
  // or an error keeps them.
  virtual Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) = 0;
  // Notified when the result of route() may have changed: an owner changed, died or came back, or a
  // topic was created or deleted.
  virtual Event& routing_changed() = 0;
};

}  // namespace narad::dispatch
