#pragma once
// Internal: the called end of a connection that carries many calls at once. Each call is answered
// as soon as its handler is done, whatever became of those before it. Lives on one loop; its tasks
// own it until its stream is closed.
#include <functional>
#include <memory>
#include <string>

#include "internal/peer/frames.h"
#include "internal/peer/server.h"
#include "pkg/async/task_group.h"
#include "pkg/http/message.h"

namespace narad::peer {

struct CallSessionOptions {
  std::size_t call_bytes_max = 1u << 20;
  // Beyond one of them no further call is read until others have been answered, and their answers
  // taken.
  std::size_t calls_max = 1'024;
  std::size_t bytes_max = 16u << 20;
  Nanos deadline_max = std::chrono::minutes(10);
};

// The answer to a call, not begun.
struct Answering {
  enum class By { server, handler, handler_in_time };  // the last is cancelled at the deadline
  Task<http::Response> task;
  By by;
};
// What a call is answered whose handler was cancelled at its deadline.
http::Response too_late(ServerStats& stats);

class CallSession {
 public:
  using Handler = std::function<Answering(http::Request&&)>;

  // `stats` outlives the tasks of run().
  CallSession(Env& env, std::shared_ptr<Stream> stream, CallSessionOptions options, Handler handler,
              ServerStats& stats);
  // Returns when the stream has ended and all calls are answered. `tasks` outlives it.
  static Task<void> run(std::shared_ptr<CallSession> self, TaskGroup* tasks);

  std::size_t calls() const { return calls_; }  // in a handler
  Nanos heard_at() const { return heard_at_; }  // when something came last
  void close() { stream_->close(); }
  // Reads no further calls, and closes once those in a handler are answered.
  void drain();

 private:
  struct Call;
  static Task<void> write(std::shared_ptr<CallSession> self);
  static void begin(const std::shared_ptr<CallSession>& self, TaskGroup& tasks,
                    std::shared_ptr<Call> call);
  static Task<void> answer(std::shared_ptr<CallSession> self, std::shared_ptr<Call> call);
  static Task<void> cut_off(std::shared_ptr<Call> call,
                            std::weak_ptr<asio::cancellation_signal> task);
  bool has_room() const;
  Task<void> wait_for_room();

  Env& env_;
  const std::shared_ptr<Stream> stream_;
  const CallSessionOptions options_;
  const Handler handler_;
  ServerStats& stats_;
  FrameReader reader_;
  FrameWriter writer_;
  bool draining_ = false;
  bool beginning_ = false;  // a call: run() sends what is answered at once, all of a read together
  std::size_t calls_ = 0;
  std::size_t call_bytes_ = 0;
  Nanos heard_at_;
  Event answered_;
};

}  // namespace narad::peer
