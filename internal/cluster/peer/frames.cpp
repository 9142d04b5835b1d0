#include "internal/cluster/peer/frames.h"

#include <algorithm>

#include "internal/core/wire/call_frame.h"
#include "pkg/async/stream_io.h"

namespace narad::peer {
namespace {

constexpr std::size_t kBuffer = 16 * 1024;
constexpr std::size_t kKept = 256 * 1024;  // a larger buffer is freed after a burst

}  // namespace

std::size_t FrameReader::wanted() const {
  if (end_ - begin_ < wire::kFrameLengthBytes) return wire::kFrameLengthBytes;
  const auto came = std::string_view(buffer_).substr(begin_, end_ - begin_);
  return wire::kFrameLengthBytes + wire::frame_length(came);
}

std::optional<std::string_view> FrameReader::next() {
  const std::size_t bytes = wanted();
  if (bytes == wire::kFrameLengthBytes && end_ - begin_ < bytes) return std::nullopt;
  if (bytes > end_ - begin_) return std::nullopt;
  const std::size_t begin = std::exchange(begin_, begin_ + bytes);
  return std::string_view(buffer_).substr(begin + wire::kFrameLengthBytes,
                                          bytes - wire::kFrameLengthBytes);
}

// The buffer grows with the bytes received, not with the length that a frame announces.
Task<bool> FrameReader::fill() {
  const std::size_t bytes = wanted();
  if (bytes > frame_bytes_max_) co_return false;
  if (begin_ > 0) {
    std::copy(buffer_.begin() + static_cast<std::ptrdiff_t>(begin_),
              buffer_.begin() + static_cast<std::ptrdiff_t>(end_), buffer_.begin());
    end_ -= std::exchange(begin_, 0);
  }
  if (end_ == 0 && buffer_.size() > kKept) std::string().swap(buffer_);
  if (end_ == buffer_.size()) buffer_.resize(std::max(kBuffer, 2 * end_));
  auto [ec, n] =
      co_await read_some(*stream_, asio::buffer(buffer_.data() + end_, buffer_.size() - end_));
  end_ += n;
  co_return !ec;
}

void FrameWriter::send_now() {
  if (next_.empty()) return;
  if (!ended_ && writing_.empty() && next_.capacity() <= kKept) {
    const std::size_t taken = stream_->write_now(buffers_of(next_));
    if (taken > 0) {
      ++writes_;
      next_.erase(0, taken);
      written_.notify_all();
    }
  }
  if (!next_.empty()) send();
}

void FrameWriter::close() {
  closed_ = true;
  changed_.notify_all();
}

Task<void> FrameWriter::wait_for_capacity(std::size_t bytes) {
  while (!ended_ && waiting_bytes() >= bytes) co_await written_.wait();
}

Task<void> FrameWriter::run() {
  while (!ended_) {
    while (next_.empty() && !closed_) co_await changed_.wait();
    ended_ = next_.empty();
    if (ended_) break;
    writing_.swap(next_);
    ++writes_;
    const error_code failed = co_await write_all(*stream_, buffers_of(writing_));
    if (failed) stream_->close();
    ended_ = !!failed;
    writing_.clear();
    if (writing_.capacity() > kKept) std::string().swap(writing_);
    written_.notify_all();
  }
  written_.notify_all();
}

}  // namespace narad::peer
