#include "pkg/env/handlers.h"

#include <boost/asio/execution/context.hpp>
#include <boost/asio/query.hpp>

#include "pkg/base/assert.h"

namespace narad {

LoopExecutor loop_of(const asio::any_completion_executor& executor) {
  // Converting between type-erased executors keeps the inner executor, so this is the usual case.
  if (const auto* loop = executor.target<LoopExecutor>()) return *loop;
  const auto* erased = executor.target<asio::any_io_executor>();
  NARAD_ASSERT(erased != nullptr, "a handler must be bound to the executor of a loop");
  if (const auto* loop = erased->target<LoopExecutor>()) return *loop;
  // A loop executor with non-default properties.
  auto& context = asio::query(*erased, asio::execution::context);
  return static_cast<asio::io_context&>(context).get_executor();
}

}  // namespace narad
