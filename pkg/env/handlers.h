#pragma once
// The type-erased completion handlers of the asynchronous Env interfaces. Two rules apply:
//
//  - Complete a handler through its executor, never inline. Use complete() or complete_on().
//  - Never move-assign a handler, because that recurses forever in Boost 1.81. Use put_handler().
#include <boost/asio/any_completion_executor.hpp>
#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/execution/blocking.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/require.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <utility>

namespace narad {

namespace asio = boost::asio;
using boost::system::error_code;

using VoidHandler = asio::any_completion_handler<void(error_code)>;
using IoHandler = asio::any_completion_handler<void(error_code, std::size_t)>;

template <class H>
void put_handler(H& slot, H&& handler) {
  H fresh(std::move(handler));
  slot.swap(fresh);
}

// The executor of a node's loop.
using LoopExecutor = asio::io_context::executor_type;
// Returns the loop behind a handler's executor. REQUIRES: the handler is bound to a loop, as every
// coroutine's handler is.
LoopExecutor loop_of(const asio::any_completion_executor& executor);

// Posts `handler` with `args` to `loop`, which must be the handler's own loop. The handler never
// runs inside this call.
template <class H, class... Args>
void complete_on(LoopExecutor loop, H handler, Args... args) {
  asio::require(loop, asio::execution::blocking.never)
      .execute([handler = std::move(handler), ... args = std::move(args)]() mutable {
        std::move(handler)(std::move(args)...);
      });
}
// Like complete_on(), but gets the loop from the handler, which costs an allocation.
template <class H, class... Args>
void complete(H handler, Args... args) {
  const LoopExecutor loop = loop_of(asio::get_associated_executor(handler));
  complete_on(loop, std::move(handler), std::move(args)...);
}

}  // namespace narad
