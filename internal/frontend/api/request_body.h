#pragma once
// Decompression of request bodies, for the routes that accept a Content-Encoding. It runs on the
// node's event loop, and passes all but small bodies to a blocking job.
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

#include "pkg/async/event.h"
#include "pkg/http/message.h"

namespace narad::api {

struct Context;

// Limits the work and the memory that compressed bodies can cause. The Api's Context owns it.
struct Decompression {
  explicit Decompression(Env& env) : turn(env) {}
  // One job runs at a time, so that the other blocking threads stay free for disk writes.
  Mutex turn;
  // The size of all decompressed bodies. Shared with their requests, which may outlive this and may
  // be destroyed on an I/O thread.
  const std::shared_ptr<std::atomic<std::uint64_t>> bytes_held =
      std::make_shared<std::atomic<std::uint64_t>>(0);
};

// Returns whether the request has a Content-Encoding other than identity.
bool is_encoded(const http::Request& request);

// Replaces the request's body with its decompressed form, or returns the error response: 400 for
// damaged data, 413 if the result exceeds `bytes_max`, 415 for a coding other than gzip and zstd,
// and 503 if other decompressed bodies have used up the memory. May suspend.
// REQUIRES: `request` outlives the task.
Task<std::optional<http::Response>> decode_body(Context& context, http::Request& request,
                                                std::uint64_t bytes_max);

}  // namespace narad::api
