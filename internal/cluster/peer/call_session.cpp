#include "internal/cluster/peer/call_session.h"

#include <algorithm>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "internal/core/wire/call_frame.h"
#include "pkg/async/timeout.h"

namespace narad::peer {

http::Response too_late(ServerStats& stats) {
  ++stats.late;
  return http::error_response(503, "the deadline of the call has passed");
}

struct CallSession::Call {
  std::uint64_t id = 0;
  Nanos left{0};
  http::Request request;
  bool timed = true;  // cancel it at its deadline; assumed until the route is known
  bool late = false;  // it was cancelled at its deadline
  bool ended = false;
  // These are set while the call is in timed_.
  std::optional<std::list<std::shared_ptr<Call>>::iterator> place;
  Nanos until{0};
  std::weak_ptr<asio::cancellation_signal> task;
};

CallSession::CallSession(Env& env, std::shared_ptr<Stream> stream, CallSessionOptions options,
                         Handler handler, ServerStats& stats)
    : env_(env),
      stream_(std::move(stream)),
      options_(options),
      handler_(std::move(handler)),
      stats_(stats),
      reader_(stream_, options.call_bytes_max + wire::kCallOverheadMax),
      writer_(env, stream_),
      heard_at_(env.clock.mono()),
      answered_(env),
      deadlines_changed_(env) {}

Task<void> CallSession::run(std::shared_ptr<CallSession> self, TaskGroup* tasks) {
  CallSession& s = *self;
  tasks->spawn("peer answers", write(self));
  bool well_formed = true;
  do {
    s.heard_at_ = s.env_.clock.mono();
    while (const auto bytes = s.reader_.next()) {
      const auto frame = wire::decode_call_frame(*bytes);
      well_formed = frame && frame.value().target.starts_with('/');
      if (!well_formed) break;
      auto call = std::make_shared<Call>();
      call->id = frame.value().id;
      call->request.method = http::Method::post;
      call->request.target = frame.value().target;
      call->request.body = frame.value().body;
      if (call->id == wire::kNoteId) {  // no deadline; handled before the next frame
        s.writer_.send_now();
        co_await answer(self, std::move(call));
        continue;
      }
      s.arrived_ = call->id;
      call->left = std::min<Nanos>(std::chrono::milliseconds(frame.value().deadline_ms),
                                   s.options_.deadline_max);
      begin(self, *tasks, std::move(call));
      if (!s.has_capacity()) co_await s.wait_for_capacity();
    }
    if (s.options_.sends_receipts) s.add_receipt();
    s.writer_.send_now();
  } while (well_formed && !s.draining_ && co_await s.reader_.fill());
  while (s.calls_ > 0) co_await s.answered_.wait();
  s.deadlines_changed_.notify_all();
  s.writer_.close();
}

void CallSession::add_receipt() {
  if (heard_at_ - receipt_at_ < kReceiptInterval || writer_.waiting_bytes() >= options_.bytes_max)
    return;
  receipt_at_ = heard_at_;
  wire::append_receipt(writer_.frames(), arrived_);
}

// Most calls finish inside spawn_one() and need no timer.
void CallSession::begin(const std::shared_ptr<CallSession>& self, TaskGroup& tasks,
                        std::shared_ptr<Call> call) {
  self->beginning_ = true;
  auto task = tasks.spawn_one("peer call", answer(self, call));
  self->beginning_ = false;
  if (call->ended || !call->timed || task.expired()) return;
  call->place = self->timed_.insert(self->timed_.end(), call);
  call->until = Deadline::after(self->env_, call->left).at();
  call->task = std::move(task);
  if (call->until < self->next_deadline_) {
    self->next_deadline_ = call->until;
    self->deadlines_changed_.notify_all();
  }
  if (!std::exchange(self->watching_, true)) tasks.spawn("peer deadlines", watch_deadlines(self));
}

// One timer serves all calls, because nearly all of them end long before their deadline.
Task<void> CallSession::watch_deadlines(std::shared_ptr<CallSession> self) {
  while (!self->timed_.empty()) {
    (void)co_await self->deadlines_changed_.wait_for(self->next_deadline_ -
                                                     self->env_.clock.mono());
    self->cut_off_late_calls();
  }
  self->watching_ = false;
}

void CallSession::cut_off_late_calls() {
  const Nanos now = env_.clock.mono();
  std::vector<std::weak_ptr<asio::cancellation_signal>> late;
  next_deadline_ = Nanos::max();
  timed_.remove_if([&](const std::shared_ptr<Call>& call) {
    if (call->until > now) {
      next_deadline_ = std::min(next_deadline_, call->until);
      return false;
    }
    call->late = true;
    call->place.reset();
    late.push_back(call->task);
    return true;
  });
  // A cancellation may end a call at once, so it must not happen while the list is visited.
  for (const auto& task : late) {
    if (const auto signal = task.lock()) signal->emit(asio::cancellation_type::terminal);
  }
}

void CallSession::drain() {
  draining_ = true;
  if (calls_ == 0) writer_.close();
}

bool CallSession::has_capacity() const {
  return calls_ < options_.calls_max && call_bytes_ < options_.bytes_max &&
         writer_.waiting_bytes() < options_.bytes_max;
}

Task<void> CallSession::wait_for_capacity() {
  writer_.send();
  while (calls_ >= options_.calls_max || call_bytes_ >= options_.bytes_max) {
    co_await answered_.wait();
  }
  co_await writer_.wait_for_capacity(options_.bytes_max);
}

// Closes the connection after the last response, which also ends a pending read.
Task<void> CallSession::write(std::shared_ptr<CallSession> self) {
  co_await self->writer_.run();
  self->close();
}

// An exception from a handler fails only that call, as in the HTTP server of the other lanes.
Task<void> CallSession::answer(std::shared_ptr<CallSession> self, std::shared_ptr<Call> call) {
  struct Counted {  // also if it is cancelled
    Counted(CallSession& s, Call& c) : session(s), call(c), bytes(c.request.body.size()) {
      ++session.calls_;
      session.call_bytes_ += bytes;
    }
    ~Counted() {
      call.ended = true;
      if (call.place) session.timed_.erase(*call.place);
      --session.calls_;
      session.call_bytes_ -= bytes;
      session.answered_.notify_all();
      if (session.draining_ && session.calls_ == 0) session.writer_.close();
    }
    CallSession& session;
    Call& call;
    const std::size_t bytes;
  } counted(*self, *call);
  http::Response response;
  try {
    Answering answering = self->handler_(std::move(call->request));
    call->timed = answering.by == Answering::By::handler_in_time;
    if (call->timed && call->left <= Nanos(0)) {
      response = too_late(self->stats_);
    } else {
      response = co_await std::move(answering.task);
      if (answering.by != Answering::By::server) ++self->stats_.served;
    }
  } catch (const std::bad_alloc&) {
    throw;
  } catch (...) {
    if (!is_cancellation(std::current_exception())) {
      // Operator: Report a bug.
      NARAD_LOG_ERROR(self->env_.log, "handler of a call failed",
                      {"from", to_string(self->stream_->peer())});
      response = http::error_response(500, "internal server panic");
    } else if (call->late) {
      response = too_late(self->stats_);
    } else {
      throw;
    }
  }
  if (call->id == wire::kNoteId) co_return;
  const auto status = static_cast<std::uint16_t>(response.status);
  append(self->writer_.frames(), wire::AnswerFrame{call->id, status, response.body});
  if (!self->beginning_) self->writer_.send();
}

}  // namespace narad::peer
