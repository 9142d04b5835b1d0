#pragma once
// A buffered reader and writer for the frames of internal/core/wire/call_frame.h. Frames that are
// sent in the same turn of the loop, or during a write, are combined into one write. Internal to
// this directory. Both run on one loop, and must be members of an object that the tasks using them
// own.
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/async/event.h"

namespace narad::peer {

// The shortest time between two receipts on a connection.
inline constexpr Nanos kReceiptInterval = std::chrono::milliseconds(100);
// A caller learns this often that a response is arriving. A consume waits only 100 ms for that.
inline constexpr Nanos kArrivalInterval = std::chrono::milliseconds(25);

class FrameReader {
 public:
  FrameReader(std::shared_ptr<Stream> stream, std::size_t frame_bytes_max)
      : stream_(std::move(stream)), frame_bytes_max_(frame_bytes_max) {}

  // Returns the next complete frame, without its length prefix. The view is valid until fill().
  std::optional<std::string_view> next();
  // Whether bytes are left that next() has not returned.
  bool has_rest() const { return end_ > begin_; }
  // Reads more data. Returns false if the stream has ended or failed, or a frame is too long.
  Task<bool> fill();

 private:
  std::size_t wanted() const;  // size of the first frame, or of its prefix if that is incomplete

  const std::shared_ptr<Stream> stream_;
  const std::size_t frame_bytes_max_;
  std::string buffer_;
  std::size_t begin_ = 0, end_ = 0;  // the bytes received but not yet returned
};

class FrameWriter {
 public:
  FrameWriter(Env& env, std::shared_ptr<Stream> stream)
      : stream_(std::move(stream)), changed_(env), written_(env) {}

  // Append whole frames, then call send().
  std::string& frames() { return next_; }
  void send() { changed_.notify_all(); }
  // Like send(), for callers that will append no more frames in this turn. Writes directly if the
  // stream can take the bytes, which avoids waking run().
  void send_now();
  // Frames appended now may have been sent once writes() exceeds its current value.
  std::uint64_t writes() const { return writes_; }
  bool ended() const { return ended_; }
  std::size_t waiting_bytes() const { return next_.size() + writing_.size(); }
  // Returns once less than `bytes` wait to be written, or run() has ended.
  Task<void> wait_for_capacity(std::size_t bytes);

  // Ends run() once all is written.
  void close();
  // Writes until close(), or until the stream fails, in which case it closes the stream. The caller
  // keeps the writer alive.
  Task<void> run();

 private:
  const std::shared_ptr<Stream> stream_;
  Event changed_, written_;
  std::string next_, writing_;
  std::uint64_t writes_ = 0;
  bool closed_ = false, ended_ = false;
};

}  // namespace narad::peer
