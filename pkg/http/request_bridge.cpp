#include "pkg/http/request_bridge.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <new>
#include <optional>
#include <utility>

namespace narad::http {
namespace {

// Workers beyond this number end when their request does. They hold about 1 KiB each.
constexpr std::size_t kIdleWorkersMax = 1024;

}  // namespace

// One call from a session to the home loop. Only the home loop uses it between the delivery of the
// request and the sending of the reply.
struct RequestBridge::Exchange {
  // Set by the session.
  Request request;
  decltype(Admission::before_large_body) check;  // if set, it is called in place of the handler
  Mailbox* reply_to = nullptr;
  Parking::Ticket session = 0;  // in the parking of its I/O loop

  // Set by the home loop.
  std::optional<Response> response;
  std::exception_ptr error;

  // Never used by the I/O loop.
  enum class Stage : std::uint8_t { queued, running, cancelled, done };
  Stage stage = Stage::queued;
  Worker* worker = nullptr;  // while running
};

// Collects exchanges on one loop, and delivers them on another at the end of the turn.
class RequestBridge::Mailbox : public std::enable_shared_from_this<Mailbox> {
 public:
  Mailbox(const Env& from, const Env& to, std::function<void(ExchangePtr)> deliver)
      : from_(from.executor), to_(to.executor), deliver_(std::move(deliver)) {}

  void send(ExchangePtr exchange) {
    if (pending_.empty()) asio::post(from_, [self = shared_from_this()] { self->flush(); });
    pending_.push_back(std::move(exchange));
  }

  void flush() {
    if (pending_.empty()) return;
    const std::size_t size = pending_.size();
    asio::post(to_, [self = shared_from_this(), batch = std::exchange(pending_, {})]() mutable {
      for (ExchangePtr& exchange : batch) self->deliver_(std::move(exchange));
    });
    pending_.reserve(size);
  }

 private:
  const LoopExecutor from_;
  const LoopExecutor to_;
  const std::function<void(ExchangePtr)> deliver_;
  std::vector<ExchangePtr> pending_;
};

// A task on the home loop that handles one exchange after another. Reusing it is several times
// cheaper than starting a task for each request.
struct RequestBridge::Worker {
  std::weak_ptr<asio::cancellation_signal> signal;
  ExchangePtr next;
  Parking::Ticket ticket = 0;  // while idle
};

// The end of the bridge on one I/O loop.
class RequestBridge::Sender {
 public:
  Sender(Env& io, RequestBridge& bridge, Mailbox& replies)
      : io_(io),
        home_(bridge.env_.executor),
        requests_(std::make_shared<Mailbox>(
            io, bridge.env_, [&bridge](ExchangePtr sent) { bridge.begin(std::move(sent)); })),
        replies_(replies) {}

  Task<Response> handle(Request&& request) {
    const auto exchange = std::make_shared<Exchange>();
    exchange->request = std::move(request);
    co_await send_and_wait(exchange);
    if (exchange->error) std::rethrow_exception(exchange->error);
    co_return std::move(*exchange->response);
  }

  Task<std::optional<Response>> check(decltype(Exchange::check) check, const Request& request) {
    const auto exchange = std::make_shared<Exchange>();
    exchange->request = request;  // it has no body yet
    exchange->check = std::move(check);
    co_await send_and_wait(exchange);
    if (exchange->error) std::rethrow_exception(exchange->error);
    co_return std::move(exchange->response);
  }

 private:
  // REQUIRES: `exchange` outlives the task.
  Task<void> send_and_wait(const ExchangePtr& exchange) {
    return asio::async_initiate<const UseTask&, void(error_code)>(
        [this, &exchange](auto handler) {
          auto slot = asio::get_associated_cancellation_slot(handler);
          exchange->reply_to = &replies_;
          exchange->session = io_.parking.park(VoidHandler(
              asio::bind_cancellation_slot(asio::cancellation_slot(), std::move(handler))));
          if (slot.is_connected()) {
            slot.assign([this, &exchange](asio::cancellation_type) {
              requests_->flush();  // the request must arrive before its cancellation
              asio::post(home_, [home = home_, exchange] { cancel(home, exchange); });
            });
          }
          requests_->send(exchange);
        },
        kUseTask);
  }

  // Runs on the home loop. As on a single loop, a handler always starts before it is cancelled.
  static void cancel(LoopExecutor home, const ExchangePtr& exchange) {
    if (exchange->stage == Exchange::Stage::queued) {
      asio::post(home, [home, exchange] { cancel(home, exchange); });
    } else if (exchange->stage != Exchange::Stage::done) {
      exchange->stage = Exchange::Stage::cancelled;
      if (const auto signal = exchange->worker->signal.lock()) {
        signal->emit(asio::cancellation_type::terminal);
      }
    }
  }

  Env& io_;
  const LoopExecutor home_;
  const std::shared_ptr<Mailbox> requests_;
  Mailbox& replies_;
};

RequestBridge::RequestBridge(Env& home, Admit admit, Handler handler)
    : env_(home), admit_(std::move(admit)), handler_(std::move(handler)), tasks_(home) {}

RequestBridge::~RequestBridge() = default;

RequestBridge::Entrance RequestBridge::connect(Env& io) {
  replies_.push_back(std::make_shared<Mailbox>(
      env_, io, [&io](const ExchangePtr& done) { io.parking.unpark(done->session); }));
  const auto sender = std::make_shared<Sender>(io, *this, *replies_.back());
  auto admit = [sender, inner = admit_](Request& request) {
    Admission admission = inner(request);
    if (admission.before_large_body) {
      admission.before_large_body =
          [&sender = *sender, check = std::move(admission.before_large_body)](const Request& head) {
            return sender.check(check, head);
          };
    }
    return admission;
  };
  return {std::move(admit),
          [sender](Request&& request) { return sender->handle(std::move(request)); }};
}

void RequestBridge::begin(ExchangePtr exchange) {
  if (idle_.empty()) {
    const auto worker = std::make_shared<Worker>();
    worker->next = std::move(exchange);
    worker->signal = tasks_.spawn_one("http handler", work(worker));
    return;
  }
  Worker& worker = *idle_.back();
  idle_.pop_back();
  worker.next = std::move(exchange);
  env_.parking.unpark(worker.ticket);
}

Task<void> RequestBridge::work(std::shared_ptr<Worker> worker) {
  for (;;) {
    ExchangePtr exchange = std::move(worker->next);
    exchange->stage = Exchange::Stage::running;
    exchange->worker = worker.get();
    try {
      if (exchange->check) {
        exchange->response = co_await exchange->check(exchange->request);
      } else {
        exchange->response = co_await handler_(std::move(exchange->request));
      }
    } catch (const std::bad_alloc&) {
      throw;
    } catch (...) {
      exchange->error = std::current_exception();
    }
    const bool cancelled =
        std::exchange(exchange->stage, Exchange::Stage::done) == Exchange::Stage::cancelled;
    Mailbox& replies = *exchange->reply_to;
    replies.send(std::move(exchange));
    // A cancelled task stays cancelled, so it cannot handle another request.
    if (cancelled || idle_.size() >= kIdleWorkersMax) co_return;
    co_await asio::async_initiate<const UseTask&, void(error_code)>(
        [this, &worker](auto handler) {
          worker->ticket = env_.parking.park(VoidHandler(std::move(handler)));
          idle_.push_back(worker.get());
        },
        kUseTask);
  }
}

Task<void> RequestBridge::stop() {
  idle_.clear();
  return tasks_.stop();
}

}  // namespace narad::http
