#include "pkg/http/session.h"

#include <array>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <charconv>
#include <new>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/request_parser.h"
#include "pkg/reasons/reasons.h"

namespace narad::http {
namespace {

constexpr Nanos kNever = Nanos::max();
// After the last response: how long to wait for more unwanted input, and how much of it to discard.
constexpr Nanos kLingerTimeout = std::chrono::seconds(2);
constexpr std::size_t kLingerBytes = 64u << 20;
constexpr Nanos kStuckHandlerDeadline = std::chrono::seconds(5);
constexpr std::size_t kLingerStep = 64 * 1024;
// A slow client is assumed to receive 128 KiB per second, and a small response at once.
constexpr Nanos kSlowClientTimePerByte = Nanos(std::chrono::seconds(1)) / (128 * 1024);
constexpr std::size_t kSmallResponse = 16 * 1024;
constexpr std::size_t kChunkBufferMax = 16 * 1024;
constexpr std::size_t kFirstBodyStep = 16 * 1024;
constexpr std::size_t kHeadKept = 256;
constexpr std::size_t kSmallRequest = 512;
constexpr std::size_t kFewConnections = 1024;

void append_number(std::string& out, std::size_t n) {
  std::array<char, 20> digits;
  auto [end, ec] = std::to_chars(digits.data(), digits.data() + digits.size(), n);
  out.append(digits.data(), end);
}

void append_field(std::string& out, std::string_view name, std::string_view value) {
  out += name;
  out += ": ";
  out += value;
  out += "\r\n";
}

bool may_be_large(const RequestParser& parser) {
  return parser.has_chunked_body() || parser.content_bytes() > Admission::kSmallBodyMax;
}

bool may_have_body(int status) { return status >= 200 && status != 204 && status != 304; }

std::string_view status_line(int status, std::string& storage) {
  switch (status) {
    case 200:
      return "HTTP/1.1 200 OK\r\n";
    case 202:
      return "HTTP/1.1 202 Accepted\r\n";
    case 204:
      return "HTTP/1.1 204 No Content\r\n";
    default:
      storage = cat("HTTP/1.1 ", status, ' ', reason_phrase(status), "\r\n");
      return storage;
  }
}

// Counts the requests in a handler, also when the node is killed in one.
class InHandler {
 public:
  explicit InHandler(ServerCounters& counters) : counters_(counters) { ++counters_.requests; }
  ~InHandler() { --counters_.requests; }
  InHandler(const InHandler&) = delete;

 private:
  ServerCounters& counters_;
};

}  // namespace

Session::Session(std::shared_ptr<ServerState> server, std::unique_ptr<Stream> stream,
                 ConnectionSlot slot, std::shared_ptr<const void> context)
    : server_(std::move(server)),
      slot_(std::move(slot)),
      wire_(std::make_shared<BufferedStream>(server_->env, std::move(stream))),
      buffer_(wire_->buffer()),
      peer_(std::make_shared<const Endpoint>(wire_->stream().peer())),
      context_(std::move(context)) {
  server_->sessions.push_back(this);
  place_ = std::prev(server_->sessions.end());
  if (server_->sessions.size() == 1) server_->sessions_changed.notify_all();
  idle_.session = this;
  enter(Phase::first);
}

Session::~Session() {
  charge(0);
  server_->sessions.erase(place_);
  if (over_limit_) --server_->counters->turned_away;
  if (server_->sessions.empty()) server_->sessions_changed.notify_all();
}

void Session::set_over_limit() {
  over_limit_ = true;
  ++server_->counters->turned_away;
  idle_.unlink();  // closing it would not free a slot within the limit
  server_->idle_over_limit.push_back(idle_);
  deadline_ = std::min(deadline_, server_->now + server_->tick + kLingerTimeout);
}

void Session::enter(Phase phase) {
  phase_ = phase;
  const auto in = [&](Nanos delay) { return server_->now + server_->tick + delay; };
  idle_.unlink();
  if (waits_for_a_request()) {
    idle_.since = in(Nanos(0));
    server_->idle.push_back(idle_);
  } else if (over_limit_ && phase == Phase::closing) {
    server_->idle_over_limit.push_back(idle_);
  }
  switch (phase) {
    case Phase::first:
    case Phase::reading:
    case Phase::body:  // of the whole request: see read_body_in_time()
    case Phase::late:
      deadline_ = in(server_->options.read_timeout);
      break;
    case Phase::idle:
      deadline_ = in(server_->options.idle_timeout);
      break;
    case Phase::handling:
      ++request_;
      deadline_ = kNever;  // see check_handler()
      break;
    case Phase::writing:
      deadline_ = in(server_->options.write_timeout);
      break;
    case Phase::closing:
      deadline_ = std::min(std::max(in(Nanos(0)), received_by_) + kLingerTimeout, linger_end_);
      break;
  }
}

// Charges a request body of this size to the shared budget. Returns false, and changes nothing, if
// the body would leave less than its own size free. This way, n large bodies always leave space for
// one of 1/(n+1) of the total, in any order of arrival.
bool Session::charge(std::size_t body_bytes) {
  if (body_bytes == charged_) return true;
  const std::size_t limit = server_->options.buffered_bytes_max;
  std::atomic<std::size_t>& total = server_->counters->buffered_bytes;
  std::size_t seen = total;
  for (;;) {  // repeats if another loop changes the total meanwhile
    const std::size_t others = seen - charged_;
    if (body_bytes > charged_ && body_bytes > (limit - std::min(others, limit)) / 2) return false;
    if (total.compare_exchange_weak(seen, others + body_bytes)) break;
  }
  charged_ = body_bytes;
  return true;
}

// Returns the buffer size for an idle connection. A request that does not fit costs a second read,
// so a connection whose last request was larger keeps the full buffer, unless there are many
// connections.
std::size_t Session::bytes_to_wait_with() const {
  const bool helps = request_bytes_ > kSmallRequest && request_bytes_ <= ReadBuffer::kUsual;
  return helps && server_->counters->slots <= kFewConnections ? ReadBuffer::kUsual : kSmallRequest;
}

// An idle connection holds only this coroutine frame. Per-request state is in the frame of
// serve_request(), whose cached memory the next request on any connection reuses.
Task<void> Session::run(std::shared_ptr<Session> self) {
  Session& s = *self;
  const Closer closer(s.wire_->stream());
  for (;;) {
    if (s.buffer_.empty()) {
      if (s.server_->draining) {
        if (s.phase_ == Phase::writing) co_await s.linger_after_request(false);
        co_return;
      }
      if (s.phase_ != Phase::first) s.enter(Phase::idle);
      if (s.wire_->reading()) {
        if (co_await s.wire_->fill()) co_return;
      } else {
        const auto space = s.buffer_.space_to_wait(s.bytes_to_wait_with());
        const auto [ec, n] = co_await read_some(s.wire_->stream(), space);
        if (ec) co_return;
        s.buffer_.commit(n);
      }
    }
    if (s.phase_ == Phase::closing) co_return co_await s.discard_input();  // see end_idle()
    if (!co_await serve_request(self)) co_return;
  }
}

// Serves one request, from its first bytes to the response. Returns false to close the connection.
Task<bool> Session::serve_request(const std::shared_ptr<Session>& self) {
  Session& s = *self;
  s.enter(Phase::reading);
  s.request_bytes_ = 0;
  RequestParser parser(s.server_->options.header_bytes_max);
  const Head head = s.parse_head(parser);
  if (head != Head::complete && !co_await s.finish_head(parser, head)) co_return false;
  s.request_bytes_ += parser.content_bytes();

  Request& request = parser.request();
  request.peer = s.peer_;
  request.context = s.context_;
  const Admission admission = s.server_->admit(request);
  const Refusal about{request.match.route, request.method};
  if (s.over_limit_ && !s.server_->options.served_when_full(request.path())) {
    co_await turn_away(self, about);
    co_return false;
  }
  if (admission.before_large_body && may_be_large(parser)) {
    if (auto refusal = co_await admission.before_large_body(request)) {
      co_await s.refuse(std::move(*refusal));
      co_return false;
    }
  }
  Body body = Body::complete;
  if (parser.has_chunked_body() || parser.content_bytes() > 0) {
    const auto at_hand = s.body_at_hand(parser, admission.body_bytes_max);
    body = at_hand ? *at_hand : co_await s.read_body_in_time(parser);
  }
  request.body_too_large = body == Body::too_large;
  if (body != Body::complete) {
    std::string().swap(request.body);  // assigning would keep the memory
    s.charge(0);
    if (!request.body_too_large || !admission.handler_refuses_large) {
      co_await s.refuse_body(about, refusal_of(body, parser, admission));
      co_return false;
    }
  }
  const bool must_close = body == Body::too_large || !parser.keep_alive() || s.over_limit_;

  s.begin_handling(admission, request);
  if (s.handling_.cancels_when_gone) watch(self);
  Response response;
  std::exception_ptr error;
  try {
    const InHandler counted(*s.server_->counters);
    response = co_await s.server_->handler(std::move(request));
  } catch (const std::bad_alloc&) {
    throw;
  } catch (...) {
    error = std::current_exception();
  }
  if (s.phase_ != Phase::handling) co_return false;  // check_handler() has responded
  if (error) {
    response = co_await after_failure(s.server_, error);
    s.report(about, response);
  } else if (s.wire_->error() && !s.server_->tasks.stopping()) {
    // The handler finished although watch() cancelled it. A client that has only half-closed the
    // connection still reads the response.
    co_await clear_cancellation();
  }
  if (!must_close && !parser.is_http11()) response.headers.add("Connection", "keep-alive");
  const bool close = must_close || response.close || s.server_->draining;
  ConstBuffers answer = s.compose(response, about.method == Method::head, close);
  if (s.groups_writes()) co_await yield(s.server_->env);
  if (!write_at_once(s.wire_->stream(), answer) && !co_await s.write(answer)) co_return false;
  s.answered();
  if (close) co_await s.linger_after_request(body == Body::too_large);
  co_return !close;
}

bool Session::groups_writes() const {
  return server_->options.groups_writes && server_->sessions.size() > 1 &&
         !server_->tasks.stopping();
}

// Without a response, the connection is just closed.
Task<void> Session::refuse_body(Refusal about, std::optional<Response> response) {
  if (!response) co_return;
  report(about, *response);
  co_await refuse(std::move(*response));
}

void Session::begin_handling(const Admission& admission, const Request& request) {
  enter(Phase::handling);
  const auto decides = admission.cancels_when_gone;
  handling_ = {server_->now + server_->tick,
               admission.deadline,
               {request.match.route, request.method},
               decides != nullptr ? decides(request) : admission.cancel_when_gone};
}

// A handler that waits for a blocking job cannot be cancelled, so another task has to respond.
void Session::check_handler(bool stuck) {
  if (phase_ != Phase::handling || handling_.deadline.response == nullptr) return;
  const Nanos waited = server_->now - handling_.since;
  if (waited < handling_.deadline.after && !(stuck && waited >= kStuckHandlerDeadline)) return;
  enter(Phase::writing);
  server_->tasks.spawn("http late handler", respond_for_handler(shared_from_this()));
}

Task<void> Session::respond_for_handler(std::shared_ptr<Session> self) {
  Session& s = *self;
  const Closer closer(s.wire_->stream());
  const Response response = s.handling_.deadline.response();
  s.report(s.handling_.about, response);
  const ConstBuffers answer = s.compose(response, s.handling_.about.method == Method::head, true);
  (void)co_await s.write(answer);
  s.deadline_ = kNever;
  if (s.handling_.cancels_when_gone) s.cancel_task();
}

void Session::answered() {
  charge(0);
  ++server_->counters->served;
  if (head_.capacity() > kHeadKept) std::string().swap(head_);
}

// Parses the buffered part of the head, which is usually all of it.
Session::Head Session::parse_head(RequestParser& parser) {
  std::size_t used = 0;
  const auto step = parser.feed_head(buffer_.data(), used);
  buffer_.consume(used);
  request_bytes_ += used;
  if (step == RequestParser::Step::head_done) return Head::complete;
  return step == RequestParser::Step::refused ? Head::refused : Head::partial;
}

// Reads the rest of the head, or rejects it. Returns false to close the connection.
Task<bool> Session::finish_head(RequestParser& parser, Head head) {
  for (; head == Head::partial; head = parse_head(parser)) {
    // The parser refuses before the buffer outgrows the limit.
    if (buffer_.full()) {
      const bool grown = buffer_.grow(server_->options.header_bytes_max + ReadBuffer::kUsual);
      NARAD_ASSERT(grown);
    }
    if (co_await wire_->fill()) co_return false;
  }
  if (head == Head::complete) co_return true;
  auto refusal = parser.refusal();
  report({}, refusal);
  co_await refuse(std::move(refusal));
  co_return false;
}

// What becomes of the body if that can be said without waiting: mostly it came with the head.
std::optional<Session::Body> Session::body_at_hand(RequestParser& parser, std::uint64_t limit) {
  const bool chunked = parser.has_chunked_body();
  if (!chunked && parser.content_bytes() > limit) return Body::too_large;
  parser.set_body_limit(limit);
  if (chunked || buffer_.data().size() < parser.content_bytes()) return std::nullopt;
  const auto bytes = static_cast<std::size_t>(parser.content_bytes());
  if (!charge(bytes)) return Body::no_memory;
  parser.request().body.assign(buffer_.data().substr(0, bytes));
  buffer_.consume(bytes);
  return Body::complete;
}

// Reads the body until the sweeper calls end_late_body(), so that a late body gets a response.
Task<Session::Body> Session::read_body_in_time(RequestParser& parser) {
  phase_ = Phase::body;  // the deadline stays: it is that of the whole request
  Body body = Body::lost;
  try {
    body = co_await read_body(parser);
  } catch (const boost::system::system_error&) {
    if (phase_ != Phase::late) throw;
  }
  if (phase_ != Phase::late || server_->tasks.stopping()) co_return body;
  co_await clear_cancellation();
  co_return body == Body::lost ? Body::late : body;
}

void Session::end_late_body() {
  phase_ = Phase::late;
  cancel_task();
}

void Session::cancel_task() {
  if (const auto task = task_.lock()) task->emit(asio::cancellation_type::terminal);
}

Task<Session::Body> Session::read_body(RequestParser& parser) {
  if (parser.expects_continue() && buffer_.empty()) {
    constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
    if (co_await write_all(wire_->stream(), buffers_of(kContinue))) co_return Body::lost;
  }
  if (parser.has_chunked_body()) co_return co_await read_chunked_body(parser);
  co_return co_await read_sized_body(parser.request().body,
                                     static_cast<std::size_t>(parser.content_bytes()));
}

Session::Body Session::lost_by(error_code ec) {
  return ec == asio::error::eof ? Body::cut_short : Body::lost;
}

// Returns the server's own response to a request whose body could not be read, or nullopt if the
// client is gone.
std::optional<Response> Session::refusal_of(Body body, const RequestParser& parser,
                                            const Admission& admission) {
  // The request may be valid, and no handler has seen it, so its sender should repeat it.
  const auto retry_later = [&admission](std::string_view why) {
    Response response =
        admission.unavailable != nullptr ? admission.unavailable(why) : error_response(503, why);
    response.headers.add(reasons::kHeader, reasons::kNothingChanged.name);
    if (!response.headers.get("Retry-After")) response.headers.add("Retry-After", "1");
    return response;
  };
  switch (body) {
    case Body::complete:
    case Body::lost:
      return std::nullopt;
    case Body::too_large:
      return error_response(413, "request body too large");
    case Body::cut_short:
      return error_response(
          400, "the request body is incomplete: the connection was closed before its end");
    case Body::late:
      return retry_later("the request body did not arrive within the read timeout: send it again");
    case Body::no_memory:
      return retry_later("too many request bytes in flight, retry later");
    case Body::malformed:
      return parser.refusal();
    case Body::long_chunk:
      return text_response(400, "400 Bad Request: a chunk header or trailer is too long");
  }
  return std::nullopt;
}

// Allocates memory as data arrives, not according to Content-Length.
Task<Session::Body> Session::read_sized_body(std::string& body, std::size_t bytes) {
  // Read a small body through the buffer, which reveals any further input that a close must drain.
  while (bytes <= ReadBuffer::kUsual && buffer_.data().size() < bytes) {
    if (const error_code ec = co_await wire_->fill()) co_return lost_by(ec);
  }
  std::size_t filled = std::min(bytes, buffer_.data().size());
  if (!charge(filled)) co_return Body::no_memory;
  body.assign(buffer_.data().substr(0, filled));
  buffer_.consume(filled);
  while (filled < bytes) {
    if (filled == body.size()) {
      const std::size_t size = std::min(bytes, std::max(kFirstBodyStep, filled * 2));
      if (!charge(size)) co_return Body::no_memory;
      body.resize(size);
    }
    auto [ec, n] = co_await read_some(wire_->stream(),
                                      asio::buffer(body.data() + filled, body.size() - filled));
    if (ec) co_return lost_by(ec);
    filled += n;
  }
  co_return Body::complete;
}

Task<Session::Body> Session::read_chunked_body(RequestParser& parser) {
  for (;;) {
    std::size_t used = 0;
    const auto step = parser.feed_chunks(buffer_.data(), used);
    buffer_.consume(used);
    if (!charge(parser.request().body.size())) co_return Body::no_memory;
    switch (step) {
      case RequestParser::Step::body_done:
        co_return Body::complete;
      case RequestParser::Step::too_large:
        co_return Body::too_large;
      case RequestParser::Step::need_more:
        break;
      default:
        co_return Body::malformed;
    }
    if (buffer_.full() && !buffer_.grow(kChunkBufferMax)) co_return Body::long_chunk;
    const error_code ec = co_await wire_->fill();
    if (ec) co_return lost_by(ec);
  }
}

// Returns 500 for a handler that threw. Rethrows if the task was cancelled.
Task<Response> Session::after_failure(std::shared_ptr<ServerState> server,
                                      std::exception_ptr error) {
  const auto state = co_await asio::this_coro::cancellation_state;
  if (state.cancelled() != asio::cancellation_type::none) std::rethrow_exception(error);
  std::string what = "an unknown exception";
  try {
    std::rethrow_exception(error);
  } catch (const std::exception& e) {
    what = e.what();
  } catch (...) {
  }
  // Operator: Report a bug.
  NARAD_LOG_ERROR(server->env.log, "request handler failed", {"error", what});
  co_return json_response(500, R"({"error":"internal server panic"})");
}

// Cancels this connection's task if the client disconnects while the current request is handled.
// Monitoring starts on the next turn of the loop, so the many handlers that finish sooner pay
// nothing for it.
void Session::watch(const std::shared_ptr<Session>& self) {
  asio::post(self->server_->env.executor, [self, request = self->request_] {
    if (self->phase_ != Phase::handling || self->request_ != request) return;
    self->wire_->read_in_background(
        self->bytes_to_wait_with(), [weak = std::weak_ptr(self), request] {
          const auto session = weak.lock();
          if (!session || session->phase_ != Phase::handling || session->request_ != request)
            return;
          session->cancel_task();
        });
  });
}

// Enters the writing phase and returns the buffers to send, which point into head_ and `response`.
ConstBuffers Session::compose(const Response& response, bool head_only, bool close) {
  enter(Phase::writing);
  const bool has_body = may_have_body(response.status);
  std::string line;
  head_.clear();
  head_ += status_line(response.status, line);
  if (has_body) {
    const bool typed = !response.content_type.empty() && !response.body.empty();
    if (typed) append_field(head_, "Content-Type", response.content_type);
    head_ += "Content-Length: ";
    append_number(head_, response.body.size());
    head_ += "\r\n";
  }
  for (std::size_t i = 0; i < response.headers.size(); ++i) {
    const auto [name, value] = response.headers.at(i);
    append_field(head_, name, value);
  }
  if (response.no_store) head_ += "Cache-Control: no-store\r\n";
  if (!server_->date.empty()) append_field(head_, "Date", server_->date);
  if (close) head_ += "Connection: close\r\n";
  head_ += "\r\n";
  const std::string_view body = has_body && !head_only ? response.body : std::string_view();
  if (body.size() > kSmallResponse) {
    const Nanos transfer = kSlowClientTimePerByte * static_cast<Nanos::rep>(body.size());
    received_by_ = std::min(std::max(received_by_, server_->now) + transfer,
                            server_->now + server_->options.write_timeout);
  }
  return buffers_of(head_, body);
}

// Returns false if the connection failed or was closed.
Task<bool> Session::write(ConstBuffers answer) {
  const error_code ec = co_await write_all(wire_->stream(), answer);
  co_return !ec;
}

void Session::report(Refusal about, const Response& response) const {
  about.status = response.status;
  about.body_bytes = response.body.size();
  if (server_->options.on_refusal) server_->options.on_refusal(about);
}

// Sends one of the server's own error responses, then ends the connection.
Task<void> Session::refuse(Response response) {
  ++server_->counters->malformed;
  const ConstBuffers answer = compose(response, false, true);
  if (co_await write(answer)) co_await linger(server_->options.read_timeout);
}

// Closes gracefully, as server.h describes. Waits no longer than `at_most` after the time by which
// a slow client has received the responses.
Task<void> Session::linger(Nanos at_most) {
  begin_closing(std::max(server_->now + server_->tick, received_by_) + at_most);
  return discard_input();
}

// Lingers after a handler's response. Even if no input is known, some may follow: a pipelined
// request, or the closing alert of TLS. That is a precaution, so the connection counts as idle and
// can be replaced at the connection limit. It is the first to go if its responses were small.
Task<void> Session::linger_after_request(bool body_unread) {
  const bool input_known = body_unread || !buffer_.empty();
  Task<void> lingering = linger(server_->options.read_timeout);
  if (input_known || over_limit_) return lingering;
  if (received_by_ > server_->now) {
    idle_.since = server_->now + server_->tick;
    server_->idle.push_back(idle_);
  } else {
    idle_.since = -kNever / 2;
    server_->idle.push_front(idle_);
  }
  return lingering;
}

void Session::end_idle() {
  if (received_by_ <= server_->now) return cut_off();
  begin_closing(std::min(received_by_, server_->now + kLingerTimeout));
}

void Session::begin_closing(Nanos end) {
  linger_end_ = end;
  enter(Phase::closing);
  wire_->stream().shutdown_write();
}

Task<void> Session::discard_input() {
  std::size_t discarded = 0;
  while (discarded < kLingerBytes) {
    if (!buffer_.empty()) buffer_.consume(buffer_.data().size());
    if (discarded > 0) (void)buffer_.grow(kLingerStep);
    if (co_await wire_->fill()) co_return;
    discarded += buffer_.data().size();
    enter(Phase::closing);
  }
}

Task<void> Session::turn_away(std::shared_ptr<Session> self, Refusal about) {
  const Closer closer(self->wire_->stream());
  auto refusal = error_response(503, "too many connections, retry later");
  self->report(about, refusal);
  const ConstBuffers answer = self->compose(refusal, false, true);
  if (co_await self->write(answer)) co_await self->linger(kLingerTimeout);
}

}  // namespace narad::http
