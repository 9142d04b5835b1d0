#include "pkg/env/real/real_blocking.h"

#include <algorithm>
#include <boost/asio/any_completion_executor.hpp>
#include <boost/asio/prefer.hpp>
#include <chrono>
#include <system_error>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/real/thread.h"

namespace narad {
namespace {

constexpr std::chrono::milliseconds kPoolRound{100};
constexpr std::uint64_t kRoundsToHang = 10;
constexpr std::size_t kPoolThreadsMax = 256;

}  // namespace

struct RealBlocking::Item {
  Item(const char* n, UniqueFunction j, VoidHandler h)
      : name(n),
        job(std::move(j)),
        executor(asio::prefer(asio::get_associated_executor(h),
                              asio::execution::outstanding_work.tracked)),
        handler(std::move(h)) {}
  const char* name;
  UniqueFunction job;
  asio::any_completion_executor executor;  // counts as work of the loop
  VoidHandler handler;
};

RealBlocking::RealBlocking(unsigned threads) : active_max_(threads) {
  NARAD_ASSERT(threads > 0);
  for (unsigned i = 0; i < threads; ++i) add_worker();
  supervisor_ = std::thread([this] { supervise(); });
}

RealBlocking::~RealBlocking() { stop(); }

void RealBlocking::add_worker() {
  Worker& worker = workers_.emplace_back();
  worker.thread =
      std::thread([this, &worker, index = workers_.size() - 1] { work(worker, index); });
}

RealBlocking::Worker* RealBlocking::take_idle() {
  if (idle_.empty()) return nullptr;
  Worker* worker = idle_.back();
  idle_.pop_back();
  worker->idle = false;
  return worker;
}

void RealBlocking::run(const char* name, UniqueFunction job, VoidHandler handler) {
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  queue_.emplace_back(name, std::move(job), std::move(handler));
  Worker* worker = active_ + queue_.size() <= active_max_ ? take_idle() : nullptr;
  if (worker == nullptr && std::exchange(supervising_, true)) return;
  lock.unlock();
  (worker != nullptr ? worker->wake : wake_supervisor_).notify_one();
}

void RealBlocking::supervise() {
  prepare_thread("narad-pool");
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_supervisor_.wait(lock, [this] { return stopping_ || supervising_; });
    if (wake_supervisor_.wait_for(lock, kPoolRound, [this] { return stopping_; })) return;
    ++round_;
    supervising_ = !queue_.empty();
    if (supervising_) replace_hung();
  }
}

void RealBlocking::replace_hung() {
  // Once a whole pool of jobs has hung, many of those that wait will hang too.
  const std::uint64_t rounds = hung_ >= active_max_ ? 1 : kRoundsToHang;
  for (Worker& worker : workers_) {
    if (!worker.busy_since || round_ - *worker.busy_since < rounds) continue;
    worker.busy_since.reset();
    --active_;
    ++hung_;
  }
  for (std::size_t n = std::min(active_max_ - active_, queue_.size()); n > 0; --n) {
    if (Worker* worker = take_idle()) worker->wake.notify_one();
  }
  try {
    while (workers_.size() < std::min(active_max_ + hung_, kPoolThreadsMax)) add_worker();
  } catch (const std::system_error&) {
    workers_.pop_back();  // the system allows no more threads now; the next round tries again
  }
}

void RealBlocking::work(Worker& self, std::size_t index) {
  prepare_thread(cat("narad-job-", index));
  std::unique_lock lock(mutex_);
  for (;;) {
    while (!stopping_ && (queue_.empty() || active_ == active_max_)) {
      self.idle = true;
      idle_.push_back(&self);
      self.wake.wait(lock, [&] { return stopping_ || !self.idle; });
    }
    if (stopping_) return;
    ++active_;
    self.busy_since = round_;
    Item item = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    item.job();  // an exception terminates the process, since it cannot be reported
    // The handler is a suspended coroutine: it is neither run nor destroyed on this thread.
    auto executor = asio::prefer(item.executor, asio::execution::blocking.never);
    executor.execute(
        [handler = std::move(item.handler)]() mutable { std::move(handler)(error_code()); });
    lock.lock();
    --(self.busy_since ? active_ : hung_);
    self.busy_since.reset();
    if (active_ + hung_ == 0) jobs_ended_.notify_all();
  }
}

bool RealBlocking::wait_until_idle(std::chrono::nanoseconds limit) {
  std::unique_lock lock(mutex_);
  return jobs_ended_.wait_for(lock, limit,
                              [this] { return active_ + hung_ == 0 && queue_.empty(); });
}

void RealBlocking::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  for (Worker& worker : workers_) worker.wake.notify_one();
  wake_supervisor_.notify_one();
  if (supervisor_.joinable()) supervisor_.join();
  for (Worker& worker : workers_) {
    if (worker.thread.joinable()) worker.thread.join();
  }
  // Destroying a handler may call run() again, so do it without holding the lock.
  auto dropped = std::exchange(queue_, {});
}

}  // namespace narad
