#pragma once
// Internal: frames (wire/call_frame.h) on a stream, both ways. Frames that are sent in the same
// turn of the loop, or while others are being written, go in one write. Both live on one loop, and
// in an object that the tasks which use them own.
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/async/event.h"

namespace narad::peer {

class FrameReader {
 public:
  FrameReader(std::shared_ptr<Stream> stream, std::size_t frame_bytes_max)
      : stream_(std::move(stream)), frame_bytes_max_(frame_bytes_max) {}

  // The next frame that has come whole, without its length; valid until fill().
  std::optional<std::string_view> next();
  // Waits for more. False if the stream has ended or failed, or a frame is longer than allowed.
  Task<bool> fill();

 private:
  std::size_t wanted() const;  // bytes of the first frame, as far as that is known

  const std::shared_ptr<Stream> stream_;
  const std::size_t frame_bytes_max_;
  std::string buffer_;
  std::size_t begin_ = 0, end_ = 0;  // what has come and was not taken
};

class FrameWriter {
 public:
  FrameWriter(Env& env, std::shared_ptr<Stream> stream)
      : stream_(std::move(stream)), changed_(env), written_(env) {}

  // Append whole frames, then call send().
  std::string& frames() { return next_; }
  void send() { changed_.notify_all(); }
  // The same for who knows that no more frames come in this turn: the stream takes them at once if
  // it can, and run() is not woken for nothing.
  void send_now();
  // Frames appended now are on their way once writes() is above what it is now.
  std::uint64_t writes() const { return writes_; }
  bool ended() const { return ended_; }
  std::size_t waiting_bytes() const { return next_.size() + writing_.size(); }
  // Returns once less than `bytes` wait to be written, or run() has ended.
  Task<void> wait_for_room(std::size_t bytes);

  // Ends run() once all is written.
  void close();
  // Writes until the stream fails, which it closes then, or close(). The caller owns the writer.
  Task<void> run();

 private:
  const std::shared_ptr<Stream> stream_;
  Event changed_, written_;
  std::string next_, writing_;
  std::uint64_t writes_ = 0;
  bool closed_ = false, ended_ = false;
};

}  // namespace narad::peer
