#pragma once
// The server end of a multiplexed connection (the quick and pulse lanes); channel.h is the client
// end. Each response is sent as soon as its handler finishes, regardless of earlier calls. Internal
// to this directory. Runs on one loop; its tasks own it until its stream is closed.
#include <functional>
#include <list>
#include <memory>
#include <string>

#include "internal/cluster/peer/frames.h"
#include "internal/cluster/peer/server.h"
#include "pkg/async/task_group.h"
#include "pkg/http/message.h"

namespace narad::peer {

struct CallSessionOptions {
  std::size_t call_bytes_max = 1u << 20;
  // While either limit is reached, no further call is read until earlier calls have finished and
  // their responses have been written.
  std::size_t calls_max = 1'024;
  std::size_t bytes_max = 16u << 20;
  Nanos deadline_max = std::chrono::minutes(10);
  bool sends_receipts = false;
};

// The task that will produce a call's response; it has not been started.
struct Answering {
  enum class By { server, handler, handler_in_time };  // the last is cancelled at the deadline
  Task<http::Response> task;
  By by;
};
// Counts a call whose deadline has passed, and returns its 503 response.
http::Response too_late(ServerStats& stats);

class CallSession {
 public:
  using Handler = std::function<Answering(http::Request&&)>;

  // `stats` outlives the tasks of run().
  CallSession(Env& env, std::shared_ptr<Stream> stream, CallSessionOptions options, Handler handler,
              ServerStats& stats);
  // Returns when the stream has ended and all calls have finished. `tasks` outlives it.
  static Task<void> run(std::shared_ptr<CallSession> self, TaskGroup* tasks);

  std::size_t calls() const { return calls_; }  // calls in a handler
  Nanos heard_at() const { return heard_at_; }  // when data last arrived
  void close() { stream_->close(); }
  // Stops reading calls, and closes the stream once the running ones have responded.
  void drain();

 private:
  struct Call;
  static Task<void> write(std::shared_ptr<CallSession> self);
  static void begin(const std::shared_ptr<CallSession>& self, TaskGroup& tasks,
                    std::shared_ptr<Call> call);
  static Task<void> answer(std::shared_ptr<CallSession> self, std::shared_ptr<Call> call);
  static Task<void> watch_deadlines(std::shared_ptr<CallSession> self);
  void cut_off_late_calls();
  void add_receipt();
  bool has_capacity() const;
  Task<void> wait_for_capacity();

  Env& env_;
  const std::shared_ptr<Stream> stream_;
  const CallSessionOptions options_;
  const Handler handler_;
  ServerStats& stats_;
  FrameReader reader_;
  FrameWriter writer_;
  bool draining_ = false;
  bool beginning_ = false;  // inside begin(): run() sends a read's immediate responses together
  std::size_t calls_ = 0;
  std::size_t call_bytes_ = 0;
  Nanos heard_at_;
  std::uint64_t arrived_ = 0;  // the id of the last call
  Nanos receipt_at_ = heard_at_;
  Event answered_;
  // The running calls that are cancelled at their deadline.
  std::list<std::shared_ptr<Call>> timed_;
  bool watching_ = false;               // watch_deadlines() runs
  Nanos next_deadline_ = Nanos::max();  // no deadline in timed_ is earlier
  Event deadlines_changed_;
};

}  // namespace narad::peer
