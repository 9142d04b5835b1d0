#include "internal/cluster/peer/channel.h"

#include <algorithm>

#include "internal/core/wire/call_frame.h"

namespace narad::peer {

Channel::Channel(Env& env, std::shared_ptr<Stream> stream, std::size_t answer_bytes_max)
    : env_(env),
      stream_(std::move(stream)),
      reader_(stream_, answer_bytes_max + wire::kAnswerOverhead),
      writer_(env, stream_),
      used_at_(env.clock.mono()),
      heard_at_(used_at_),
      earlier_(env) {}

void Channel::start(const std::shared_ptr<Channel>& self, TaskGroup& tasks) {
  tasks.spawn("peer answers", read(self));
  tasks.spawn("peer calls", write(self));
  tasks.spawn("peer deadlines", watch_time(self));
}

Channel::Waiting::Waiting(std::shared_ptr<Channel> channel, std::string_view target,
                          std::string_view body, Deadline until)
    : ended(channel->env_),
      channel_(std::move(channel)),
      id_(++channel_->last_id_),
      until_(until.at()),
      write_(channel_->writer_.writes()),
      heard_(channel_->heard_) {
  Channel& c = *channel_;
  c.used_at_ = c.env_.clock.mono();
  const auto ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(until_ - c.used_at_).count();
  const auto deadline_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(ms, 1, 3'600'000));
  append(c.writer_.frames(), wire::CallFrame{id_, deadline_ms, target, body});
  // Write immediately if calls are sequential, since no other call would share the write.
  const bool was_crowded = std::exchange(c.crowded_, !c.waiting_.empty());
  c.waiting_.emplace(id_, this);
  was_crowded || c.crowded_ ? c.writer_.send() : c.writer_.send_now();
  c.wake_by(until_);
}

Channel::Waiting::~Waiting() {
  channel_->waiting_.erase(id_);
  if (!channel_->good_ && channel_->waiting_.empty()) channel_->close();
}

bool Channel::tell(std::string_view target, std::string_view body) {
  const Nanos now = env_.clock.mono();
  if (!good_ || now - heard_at_ >= kLately || writer_.waiting_bytes() >= kNoteBufferBytesMax)
    return false;
  used_at_ = now;
  append(writer_.frames(), wire::CallFrame{wire::kNoteId, 0, target, body});
  writer_.send();
  return true;
}

void Channel::wake_by(Nanos time) {
  if (time >= next_deadline_) return;
  next_deadline_ = time;
  earlier_.notify_all();
}

void Channel::end_late_calls() {
  const Nanos now = env_.clock.mono();
  if (busy_at_ <= now) {
    busy_at_ = Nanos::max();
    take_receipt(0);
  }
  bool silent = false;
  next_deadline_ = busy_at_;
  for (const auto& [id, call] : waiting_) {
    if (call->until_ > now) {
      next_deadline_ = std::min(next_deadline_, call->until_);
      continue;
    }
    silent = silent || call->heard_ == heard_;
    call->late = true;
    call->ended.notify_all();
  }
  // If no data has arrived since a late call was made, the connection may be dead. Stop using it.
  if (silent) retire();
}

// A machine that has restarted resets the connection only when it receives something on it. A live
// peer drops the note.
void Channel::ping_if_quiet() {
  if (waiting_.empty() || ended_ || writer_.waiting_bytes() > 0 ||
      env_.clock.mono() - std::max(used_at_, heard_at_) < kQuietMax)
    return;
  append(writer_.frames(), wire::CallFrame{wire::kNoteId, 0, "/", {}});
  writer_.send();
}

Task<void> Channel::watch_time(std::shared_ptr<Channel> self) {
  while (!self->ended_) {
    self->end_late_calls();
    if (self->next_deadline_ == Nanos::max()) {
      co_await self->earlier_.wait();
    } else {
      (void)co_await self->earlier_.wait_for(
          std::min(self->next_deadline_ - self->env_.clock.mono(), kQuietMax));
      self->ping_if_quiet();
    }
  }
}

void Channel::take_receipt(std::uint64_t arrived) {
  ++receipts_;
  for (const auto& [id, call] : waiting_) {
    if (id <= arrived) continue;
    call->in_transit = true;
    call->ended.notify_all();
  }
}

// Delivers the buffered responses. Returns false if a frame is malformed.
bool Channel::take_answers() {
  while (const auto bytes = reader_.next()) {
    const auto frame = wire::decode_answer_frame(*bytes);
    if (!frame) return false;
    if (const auto arrived = wire::receipt_in(frame.value())) take_receipt(*arrived);
    const auto at = waiting_.find(frame.value().id);
    if (at == waiting_.end()) continue;  // the caller has given up
    Waiting& call = *at->second;
    call.answer.emplace();
    call.answer->status = frame.value().status;
    call.answer->body = frame.value().body;
    call.answer->content_type = {};
    call.ended.notify_all();
  }
  return true;
}

// Any read may end within a frame. Only if that lasts is the link busy with a response, behind
// which those to other calls may be queued.
void Channel::note_partial_answer() {
  if (!reader_.has_rest()) {
    busy_at_ = Nanos::max();
  } else if (busy_at_ == Nanos::max()) {
    busy_at_ = heard_at_ + kArrivalInterval;
    wake_by(busy_at_);
  }
}

Task<void> Channel::read(std::shared_ptr<Channel> self) {
  while (co_await self->reader_.fill()) {
    ++self->heard_;
    self->heard_at_ = self->env_.clock.mono();
    if (!self->take_answers()) break;
    self->note_partial_answer();
    co_await yield(self->env_);  // let the callers run first: a read now would find nothing
  }
  const bool lost = std::exchange(self->good_, false) && self->writer_.writes() > 0;
  if (lost && self->on_loss_) self->on_loss_();
  self->ended_ = true;
  self->earlier_.notify_all();
  self->writer_.close();
  self->close();
  for (const auto& [id, call] : self->waiting_) {
    call->lost = true;
    call->ended.notify_all();
  }
}

Task<void> Channel::wait_for_capacity(std::shared_ptr<Channel> self) {
  co_await self->writer_.wait_for_capacity(kBufferBytesMax);
}

Task<void> Channel::write(std::shared_ptr<Channel> self) { co_await self->writer_.run(); }

}  // namespace narad::peer
