#include "internal/replication/replicas/chunk_window.h"

#include <utility>

#include "internal/replication/replicas/replica_calls.h"
#include "pkg/base/assert.h"

namespace narad::replication {
namespace {

constexpr Nanos kWindowLength = std::chrono::milliseconds(500);
// While the owner reads a chunk, one is being transferred and one written.
constexpr std::size_t kRunningWhileReading = 2;

}  // namespace

ChunkWindow::ChunkWindow(Context& context, TaskGroup& tasks, std::string node, Nanos call_deadline)
    : context_(context),
      tasks_(tasks),
      node_(std::move(node)),
      call_deadline_(call_deadline),
      closes_(Deadline::after(context.env, kWindowLength)),
      calls_(std::make_shared<Calls>(context.env)) {}

bool ChunkWindow::is_open() const { return !calls_->failed && !closes_.passed(context_.env); }

Task<void> ChunkWindow::send(AppendCall call) {
  NARAD_ASSERT(call.chunk.has_value());
  NARAD_ASSERT(calls_->running <= kRunningWhileReading);
  auto sent = context_.call(node_, rpc::kBulkAppend, encode(call), call_deadline_);
  ++calls_->running;
  tasks_.spawn("replica sender: ahead", run(std::move(sent), call.chunk->to(), calls_));
  return wait_for(kRunningWhileReading);
}

Task<void> ChunkWindow::run(Task<Result<ReplicaState>> call, seglog::Position end,
                            std::shared_ptr<Calls> calls) {
  const Result<ReplicaState> state = co_await std::move(call);
  calls->failed = calls->failed || !state || state.value().end < end;
  NARAD_ASSERT(calls->running > 0);
  --calls->running;
  calls->ended.notify_all();
}

Task<void> ChunkWindow::wait_for(std::size_t running_max) {
  while (calls_->running > running_max) co_await calls_->ended.wait();
}

}  // namespace narad::replication
