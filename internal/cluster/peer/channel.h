#pragma once
// The client end of a multiplexed connection (the quick and pulse lanes); call_session.h is the
// server end. A slow call does not block other calls. Internal to this directory. Runs on one loop;
// its tasks own it until its stream is closed.
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "internal/cluster/peer/frames.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/http/message.h"

namespace narad::peer {

class Channel {
 public:
  // A call in flight. The constructor sends it. A response that arrives after destruction is
  // dropped.
  class Waiting {
   public:
    // REQUIRES: good(), and time left until `until`.
    Waiting(std::shared_ptr<Channel> channel, std::string_view target, std::string_view body,
            Deadline until);
    Waiting(const Waiting&) = delete;
    ~Waiting();
    bool was_sent() const { return channel_->writer_.writes() > write_; }

    // REQUIRES: `until` is no earlier than the present deadline.
    void postpone(Deadline until) {
      until_ = until.at();
      heard_ = channel_->heard_;
    }

    // `ended` is notified when one of these four is set.
    bool in_transit = false;  // it or its response is still on its way; the caller resets this
    std::optional<http::Response> answer;
    bool late = false;
    bool lost = false;  // the connection has ended
    Event ended;

   private:
    friend class Channel;
    const std::shared_ptr<Channel> channel_;
    const std::uint64_t id_;
    Nanos until_;
    const std::uint64_t write_;  // the call was sent once the writer's writes() exceeds this
    std::uint64_t heard_;        // the channel's heard_ when the deadline was set
  };

  Channel(Env& env, std::shared_ptr<Stream> stream, std::size_t answer_bytes_max);
  static void start(const std::shared_ptr<Channel>& self, TaskGroup& tasks);
  // Calls `listener` if the connection ends while it is good() and after something was sent on it.
  void on_loss(std::function<void()> listener) { on_loss_ = std::move(listener); }

  // Returns whether new calls should use this channel: its stream is open and responses arrive.
  bool good() const { return good_; }
  std::size_t calls() const { return waiting_.size(); }
  std::uint64_t receipts() const { return receipts_; }
  // Returns when the last call or note was sent.
  Nanos used_at() const { return used_at_; }
  void close() { stream_->close(); }
  // Takes no new calls, and closes once those in flight have ended.
  void retire() {
    good_ = false;
    if (waiting_.empty()) close();
  }

  // Sends a note, which is a call without a response. Returns false and sends nothing unless data
  // arrived from the peer recently and the peer keeps up with reading; use a call in that case.
  bool tell(std::string_view target, std::string_view body);
  // The write buffer is bounded. If this returns false, wait for buffer space before making a call.
  bool has_capacity() const { return writer_.ended() || writer_.waiting_bytes() < kBufferBytesMax; }
  static Task<void> wait_for_capacity(std::shared_ptr<Channel> self);

 private:
  static constexpr std::size_t kBufferBytesMax = 4u << 20;  // bytes
  static constexpr std::size_t kNoteBufferBytesMax = 256u << 10;
  static constexpr Nanos kLately = std::chrono::seconds(1);
  static constexpr Nanos kQuietMax = std::chrono::seconds(5);
  static Task<void> read(std::shared_ptr<Channel> self);
  static Task<void> write(std::shared_ptr<Channel> self);
  // One timer serves all calls, instead of one per call that would almost never fire.
  static Task<void> watch_time(std::shared_ptr<Channel> self);
  void wake_by(Nanos time);
  void end_late_calls();
  void ping_if_quiet();
  bool take_answers();
  void take_receipt(std::uint64_t arrived);
  void note_partial_answer();

  Env& env_;
  const std::shared_ptr<Stream> stream_;
  FrameReader reader_;
  FrameWriter writer_;
  bool good_ = true;
  bool ended_ = false;
  std::function<void()> on_loss_;
  bool crowded_ = false;     // the last call was made while others were in flight
  std::uint64_t heard_ = 0;  // number of reads that returned data
  std::uint64_t last_id_ = 0;
  std::uint64_t receipts_ = 0;
  Nanos used_at_, heard_at_;
  Nanos busy_at_ = Nanos::max();  // the link counts as busy if a frame stays incomplete until then
  Nanos next_deadline_ = Nanos::max();  // the earliest deadline, at which watch_time() wakes
  Event earlier_;                       // there is an earlier deadline, or the connection has ended
  std::unordered_map<std::uint64_t, Waiting*> waiting_;  // by id
};

}  // namespace narad::peer
