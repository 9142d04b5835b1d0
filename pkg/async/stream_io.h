#pragma once
// Coroutine functions that read from and write to a Stream. Errors are returned and not thrown,
// because a peer closing the connection is routine. If the task is cancelled or the stream is
// closed, the operation returns operation_aborted; after a cancellation, the next co_await throws.
#include <string_view>
#include <tuple>

#include "pkg/async/task.h"

namespace narad {

using IoResult = std::tuple<error_code, std::size_t>;

// Transfer at least one byte or return an error (asio::error::eof at the end of the stream).
// `stream` and the buffer must outlive the operation, which still completes if it is cancelled.
Task<IoResult> read_some(Stream& stream, asio::mutable_buffer buffer);
Task<IoResult> write_some(Stream& stream, ConstBuffers buffers);

// Writes as much as possible without waiting, and removes it from `buffers`. Returns true if
// everything was written.
bool write_at_once(Stream& stream, ConstBuffers& buffers);
// Writes all bytes. On an error, some of them may already have been written.
Task<error_code> write_all(Stream& stream, ConstBuffers buffers);
// Fills `buffer`. Returns asio::error::eof if the stream ends first.
Task<error_code> read_exactly(Stream& stream, asio::mutable_buffer buffer);

inline ConstBuffers buffers_of(std::string_view first, std::string_view second = {}) {
  ConstBuffers buffers;
  for (std::string_view part : {first, second}) {
    if (!part.empty()) buffers.items[buffers.count++] = asio::buffer(part.data(), part.size());
  }
  return buffers;
}

}  // namespace narad
