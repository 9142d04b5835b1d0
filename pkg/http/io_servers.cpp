#include "pkg/http/io_servers.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <optional>
#include <utility>

#include "pkg/env/io_loops.h"

namespace narad::http {
namespace {

// All connections over the limit go to this loop, so that it can replace the oldest of them.
constexpr std::size_t kLoopOverLimit = 0;

// Returns the options for an I/O loop, which passes its refusals to the server's own loop. They
// arrive there before the loop's report that it has stopped.
ServerOptions options_for_io_loop(const ServerState& home) {
  ServerOptions options = home.options;
  if (!options.on_refusal) return options;
  options.on_refusal = [loop = home.env.executor,
                        report = home.options.on_refusal](const Refusal& refusal) {
    asio::post(loop, [report, refusal] { report(refusal); });
  };
  return options;
}

}  // namespace

IoServers::IoServers(const std::shared_ptr<ServerState>& home)
    : env_(home->env),
      loops_(*home->options.io_loops),
      bridge_(env_, home->admit, home->handler),
      running_(loops_.size()),
      loop_stopped_(env_) {
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    Env& loop = loops_.env(i);
    RequestBridge::Entrance entrance = bridge_.connect(loop);
    states_.push_back(std::make_shared<ServerState>(loop, options_for_io_loop(*home),
                                                    home->counters, std::move(entrance.admit),
                                                    std::move(entrance.handler)));
    asio::post(loop.executor, [state = states_.back()] { state->start(); });
  }
}

void IoServers::serve(std::unique_ptr<Stream> stream, ConnectionSlot slot) {
  const std::size_t index = slot ? next_++ % states_.size() : kLoopOverLimit;
  loops_.hand_over(std::move(stream), index,
                   [state = states_[index], slot = std::move(slot)](auto arrived) {
                     if (arrived) {
                       state->serve(std::move(arrived), slot);
                     } else {
                       ++state->counters->accept_errors;
                     }
                   });
}

template <class T>
Task<T> IoServers::ask(std::size_t index, T (*question)(ServerState&)) {
  T answer{};
  co_await asio::async_initiate<const UseTask&, void(error_code)>(
      [this, index, question, &answer](auto handler) {
        const Parking::Ticket ticket = env_.parking.park(VoidHandler(
            asio::bind_cancellation_slot(asio::cancellation_slot(), std::move(handler))));
        asio::post(loops_.env(index).executor,
                   [&home = env_, state = states_[index], question, &answer, ticket] {
                     asio::post(home.executor, [&home, &answer, ticket, result = question(*state)] {
                       answer = result;
                       home.parking.unpark(ticket);
                     });
                   });
      },
      kUseTask);
  co_return answer;
}

Task<bool> IoServers::evict_idle() {
  std::optional<std::pair<Nanos, std::size_t>> longest;  // since when, and on which loop
  // begin_stop() may empty states_ during any wait.
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const auto since = co_await ask(i, +[](ServerState& state) { return state.evictable_since(); });
    if (since && (!longest || *since < longest->first)) longest.emplace(*since, i);
  }
  if (!longest || states_.empty()) co_return false;
  co_return co_await ask(longest->second, +[](ServerState& state) { return state.evict_idle(); });
}

void IoServers::begin_stop(Nanos grace) {
  for (std::shared_ptr<ServerState>& state : std::exchange(states_, {})) {
    const LoopExecutor loop = state->env.executor;
    auto report = [this, home = env_.executor](const std::exception_ptr& error) {
      if (error) std::rethrow_exception(error);
      asio::post(home, [this] {
        --running_;
        loop_stopped_.notify_all();
      });
    };
    asio::post(loop, [loop, state = std::move(state), grace, report]() mutable {
      asio::co_spawn(loop, ServerState::stop(std::move(state), grace), report);
    });
  }
}

Task<void> IoServers::stopped() {
  while (running_ > 0) co_await loop_stopped_.wait();
  co_await bridge_.stop();
}

}  // namespace narad::http
