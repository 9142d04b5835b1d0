#include "pkg/async/task.h"

#include <boost/asio/error.hpp>
#include <boost/asio/multiple_exceptions.hpp>
#include <boost/asio/post.hpp>
#include <boost/system/system_error.hpp>

namespace narad {

bool is_cancellation(const std::exception_ptr& error) {
  if (!error) return false;
  try {
    std::rethrow_exception(error);
  } catch (const boost::system::system_error& e) {
    return e.code() == asio::error::operation_aborted;
  } catch (const asio::multiple_exceptions& e) {
    return is_cancellation(e.first_exception());
  } catch (...) {
    return false;
  }
}

// These return the Env operation directly, which avoids an extra coroutine frame.

namespace {
using Token = const UseTask&;
}  // namespace

Task<void> detail::run_blocking(Env& env, const char* name, UniqueFunction job) {
  return asio::async_initiate<Token, void(error_code)>(
      [&env, name](auto handler, UniqueFunction run) {
        env.blocking.run(name, std::move(run), VoidHandler(std::move(handler)));
      },
      kUseTask, std::move(job));
}

Task<void> sleep_for(Env& env, Nanos delay) {
  return asio::async_initiate<Token, void(error_code)>(
      [&env, delay](auto handler) { env.timers.wait(delay, VoidHandler(std::move(handler))); },
      kUseTask);
}

Task<void> yield(Env& env) { return asio::post(env.executor, kUseTask); }

Task<std::unique_ptr<Stream>> accept(Listener& listener) {
  return asio::async_initiate<Token, void(error_code, std::unique_ptr<Stream>)>(
      [&listener](auto handler) { listener.accept(StreamHandler(std::move(handler))); }, kUseTask);
}

Task<std::unique_ptr<Stream>> connect(Env& env, Endpoint to) {
  return asio::async_initiate<Token, void(error_code, std::unique_ptr<Stream>)>(
      [&env](auto handler, Endpoint to) { env.net.connect(to, StreamHandler(std::move(handler))); },
      kUseTask, std::move(to));
}

Task<Signal> next_signal(Env& env) {
  return asio::async_initiate<Token, void(error_code, Signal)>(
      [&env](auto handler) { env.signals.wait(SignalHandler(std::move(handler))); }, kUseTask);
}

}  // namespace narad
