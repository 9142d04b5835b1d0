#pragma once
// The actions of SQS: their table, their handlers, and what those share. Handlers run on the node's
// event loop. Private to internal/frontend/sqs.
#include <set>
#include <span>

#include "internal/frontend/api/context.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/known_counts.h"
#include "internal/frontend/sqs/parameters.h"
#include "internal/frontend/sqs/recent_messages.h"
#include "internal/frontend/sqs/unbound_sources.h"
#include "internal/messages/interface/queues.h"
#include "pkg/json/writer.h"

namespace narad::sqs {

// The state of the endpoint that outlasts a request.
struct Shared {
  api::Context& context;
  const std::string public_url;  // without a final slash; may be empty
  const bool tls;
  ExpectedArrivals sends = {};         // a message reaches its partition after the response
  ExpectedArrivals dead_letters = {};  // a receive may move one to the dead-letter queue
  FirstReceives first_receives = {};
  UnboundSources unbound_sources = {};
  KnownCounts counts = {};
  // The queues that are being purged. A request's frame may outlive this object.
  const std::shared_ptr<std::set<Incarnation>> purging = std::make_shared<std::set<Incarnation>>();
};

// One request. It outlives its handler's task.
struct Call {
  Shared& shared;
  api::Context& context;
  const http::Request& request;
  Parameters parameters;
  std::string_view region;
  metastore::TopicRowPtr queue = nullptr;        // that QueueUrl names, unless the access is `own`
  std::shared_ptr<const void> charge = nullptr;  // of the response, if the handler has made it

  const Topic& topic() const { return queue->topic; }
  const security::Caller& caller() const { return api::call_of(request).caller; }
  void audit_as(std::string target) const { api::call_of(request).target = std::move(target); }
};

// The JSON body of a successful response.
using Reply = Result<std::string>;
inline Reply empty_reply() { return std::string("{}"); }

// What a caller needs for the queue in QueueUrl.
enum class Access : std::uint8_t {
  own,  // the action has no QueueUrl, and its handler checks
  read,
  produce,
  consume,
  manage,
};

struct Action {
  std::string_view name;
  Task<Reply> (*run)(Call& call);
  Access access;
  std::string_view audit = {};  // the action in the audit log; empty unless it changes a queue
  bool awaits_members = false;  // see api::once_members_know()
};
std::span<const Action> all_actions();

// actions.cpp
Task<Reply> get_caller_identity(Call& call);

// queues.cpp
Task<Reply> create_queue(Call& call);
Task<Reply> delete_queue(Call& call);
Task<Reply> get_queue_url(Call& call);
Task<Reply> list_queues(Call& call);
Task<Reply> list_dead_letter_source_queues(Call& call);
Task<Reply> get_queue_attributes(Call& call);
Task<Reply> set_queue_attributes(Call& call);
Task<Reply> purge_queue(Call& call);
// tags.cpp
Task<Reply> tag_queue(Call& call);
Task<Reply> untag_queue(Call& call);
Task<Reply> list_queue_tags(Call& call);
Task<Reply> add_permission(Call& call);
Task<Reply> remove_permission(Call& call);
// send.cpp
Task<Reply> send_message(Call& call);
Task<Reply> send_message_batch(Call& call);
// receive.cpp
Task<Reply> receive_message(Call& call);
// settle.cpp
Task<Reply> delete_message(Call& call);
Task<Reply> delete_message_batch(Call& call);
Task<Reply> change_message_visibility(Call& call);
Task<Reply> change_message_visibility_batch(Call& call);
// move_tasks.cpp
Task<Reply> start_message_move_task(Call& call);
Task<Reply> list_message_move_tasks(Call& call);
Task<Reply> cancel_message_move_task(Call& call);

Result<void> require_grant(const Call& call, GrantAction action, std::string_view queue);
// Returns the queue if this node knows it and the caller has that access. A missing grant is
// reported before a missing queue.
Result<metastore::TopicRowPtr> known_queue(const Call& call, std::string_view name, Access access);
// The same after catching up with the leader. Without a leader it uses this node's metadata, but
// does not claim that a queue is missing, because clients do not retry that.
Task<Result<metastore::TopicRowPtr>> current_queue(const Call& call, std::string_view name,
                                                   Access access);
// Changes the topic of the call's queue.
Task<Reply> change_queue(Call& call, metastore::TopicPatch patch);
// Waits briefly until the messages that this node has just accepted are in the queue's partitions.
Task<void> await_recent_sends(Call& call);
// Returns the error for a request that would exceed one of the limits on requests in flight.
Error too_many_in_flight(const api::InFlightLimit& limit);
// The same for a response that does not fit into the memory for unsent responses.
Error too_many_responses();

// Returns an object with the map as its one member, or with none if the map is empty.
Reply text_map_reply(std::string_view member, const TextMap& map);
// Returns the reply to a batch. `results` has an element for each entry, and `write_success` adds
// the members of a successful one. If the node is at fault for all, the whole request fails, so
// that the SDK repeats it.
Reply batch_reply(const std::vector<BatchEntry>& entries, const std::vector<Result<void>>& results,
                  const std::function<void(json::Writer&, std::size_t)>& write_success = {});

}  // namespace narad::sqs
