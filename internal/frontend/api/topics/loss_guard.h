#pragma once
// LossGuard is the only way in which a route changes, deletes or detaches a topic;
// internal/testing/tidy checks that. It refuses a change that would give up unsettled messages as a
// side effect, or may, unless the request has accept_loss. A handler makes one for its request.
// Runs on the node's event loop.
#include <functional>
#include <string>

#include "internal/frontend/api/context.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "pkg/http/message.h"

namespace narad::api {

// Each method fails with conflict and reasons::kLossNotAccepted if it refuses, and with unavailable
// if the node cannot learn the present metadata. Nothing is changed then.
class LossGuard {
 public:
  // Fails if accept_loss has an invalid value. `context` outlives the result.
  static Result<LossGuard> of(Context& context, const http::Request& request);

  // Checks a request of several steps as a whole, so that a refusal comes before the first of them.
  // After it has passed, the other methods check nothing.
  Task<Result<void>> check_whole_request(metastore::ViewPtr before, metastore::ViewPtr after);

  // These also have the errors of the Broker's methods. The report says what a shorter retention
  // deletes.
  Task<Result<ChangeReport>> alter_topic(std::string name, metastore::TopicPatch patch);
  Task<Result<void>> delete_topic(std::string name);
  Task<Result<void>> detach_child(std::string parent, std::string child);

 private:
  using Step = std::function<Task<Result<void>>(metastore::Proposer&)>;

  LossGuard(Context& context, bool accepted) : context_(&context), checks_(!accepted) {}
  // Tries the step on a copy of the metadata, and checks the result.
  Task<Result<void>> check_step(Step step);

  Context* context_;
  bool checks_;
};

}  // namespace narad::api
