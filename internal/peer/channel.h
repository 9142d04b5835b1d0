#pragma once
// Internal: the caller's end of a connection that carries many calls at once. A call that takes
// long holds up nobody. Lives on one loop; its tasks own it until its stream is closed.
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "internal/peer/frames.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/http/message.h"

namespace narad::peer {

class Channel {
 public:
  // A call on its way, sent when it is made. An answer that comes after it is gone is dropped.
  class Waiting {
   public:
    // REQUIRES: good(), and time left until `until`.
    Waiting(std::shared_ptr<Channel> channel, std::string_view target, std::string_view body,
            Deadline until);
    Waiting(const Waiting&) = delete;
    ~Waiting();
    bool was_sent() const { return channel_->writer_.writes() > write_; }

    // Once one of the three is so, `ended` is notified.
    std::optional<http::Response> answer;
    bool late = false;
    bool lost = false;  // the connection has ended
    Event ended;

   private:
    friend class Channel;
    const std::shared_ptr<Channel> channel_;
    const std::uint64_t id_;
    const Nanos until_;
    const std::uint64_t write_;  // it is sent once the writer has begun more than so many writes
    const std::uint64_t heard_;  // what had come when it was made
  };

  Channel(Env& env, std::shared_ptr<Stream> stream, std::size_t answer_bytes_max);
  static void start(const std::shared_ptr<Channel>& self, TaskGroup& tasks);

  // Whether new calls should use it: its stream lives, and answers come.
  bool good() const { return good_; }
  std::size_t calls() const { return waiting_.size(); }
  // When a call was made last.
  Nanos used_at() const { return used_at_; }
  void close() { stream_->close(); }
  // No call is made any more: it closes once those on their way have ended.
  void retire() {
    good_ = false;
    if (waiting_.empty()) close();
  }

  // Sends a note: nobody is told what came of it. False, and nothing is sent, unless the other end
  // has been heard lately and reads: a call would find out more.
  bool tell(std::string_view target, std::string_view body);
  // Calls that wait to be written are bounded: whoever finds no room waits for it before calling.
  bool has_room() const { return writer_.ended() || writer_.waiting_bytes() < kRoom; }
  static Task<void> wait_for_room(std::shared_ptr<Channel> self);

 private:
  static constexpr std::size_t kRoom = 4u << 20;  // bytes
  static constexpr std::size_t kRoomForNotes = 256u << 10;
  static constexpr Nanos kLately = std::chrono::seconds(1);
  static Task<void> read(std::shared_ptr<Channel> self);
  static Task<void> write(std::shared_ptr<Channel> self);
  // One timer for all calls: each of them sets one otherwise that hardly ever rings.
  static Task<void> watch_time(std::shared_ptr<Channel> self);
  void end_late_calls();
  bool take_answers();

  Env& env_;
  const std::shared_ptr<Stream> stream_;
  FrameReader reader_;
  FrameWriter writer_;
  bool good_ = true;
  bool ended_ = false;
  bool crowded_ = false;     // the last call was made while others were on their way
  std::uint64_t heard_ = 0;  // reads that brought something
  std::uint64_t last_id_ = 0;
  Nanos used_at_, heard_at_;
  Nanos rings_at_ = Nanos::max();  // when watch_time() looks again: the earliest deadline
  Event earlier_;                  // there is an earlier one, or the connection has ended
  std::unordered_map<std::uint64_t, Waiting*> waiting_;  // by id
};

}  // namespace narad::peer
