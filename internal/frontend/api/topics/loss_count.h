#pragma once
// Counts the unsettled messages that a change of the metadata would give up. It changes nothing.
// Runs on the node's event loop.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/frontend/api/context.h"
#include "internal/frontend/api/topics/topic_json.h"

namespace narad::api {

// What a change would give up of the messages that are stored in one topic.
struct TopicLoss {
  std::string topic;
  std::uint64_t messages = 0;  // a message counts once for each topic that would miss it
  bool complete = true;        // false if there may be more
  ChangeReport report = {};    // its warnings describe both

  bool is_harmless() const { return complete && messages == 0; }
};

// Returns an entry for each topic that has a risk (see loss_risks.h). It never fails: whatever
// cannot be counted within some seconds makes its entry incomplete.
Task<std::vector<TopicLoss>> count_losses(Context& context, metastore::ViewPtr before,
                                          metastore::ViewPtr after);

}  // namespace narad::api
