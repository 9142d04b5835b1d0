#pragma once
// Session serves one connection of a Server, on the loop of its ServerState. Internal to this
// directory.
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "pkg/http/buffered_stream.h"
#include "pkg/http/server_state.h"

namespace narad::http {

class RequestParser;

class Session : public std::enable_shared_from_this<Session> {
 public:
  Session(std::shared_ptr<ServerState> server, std::unique_ptr<Stream> stream, ConnectionSlot slot,
          std::shared_ptr<const void> context);
  ~Session();

  // Serves until the connection ends. `self` keeps the session alive.
  static Task<void> run(std::shared_ptr<Session> self);
  // The task of run(), to be cancelled if the client hangs up or its body is late.
  void set_task(std::weak_ptr<asio::cancellation_signal> task) { task_ = std::move(task); }
  // Allows two seconds for one request, which is rejected unless its path is served_when_full.
  void set_over_limit();
  // Responds with 503 and closes a connection that is over the limit.
  static Task<void> turn_away(std::shared_ptr<Session> self, Refusal about);

  // The following methods are called by the sweeper and by Server::stop().
  bool overdue() const { return server_->now >= deadline_; }
  // Returns whether a body is being read. If so, a timeout sends a response before closing.
  bool awaits_body() const { return phase_ == Phase::body; }
  // Interrupts the read of the body. REQUIRES: awaits_body().
  void end_late_body();
  // Responds in place of a handler that has passed its deadline. `stuck` is the result of
  // ServerOptions::handlers_are_stuck.
  void check_handler(bool stuck);
  void cut_off() {
    idle_.unlink();
    wire_->stream().close();
  }
  // Closes the connection, after at most two seconds if a large response may still be in transit.
  // REQUIRES: waits_for_a_request().
  void end_idle();
  bool waits_for_a_request() const { return phase_ == Phase::first || phase_ == Phase::idle; }

 private:
  enum class Phase { first, idle, reading, body, late, handling, writing, closing };
  enum class Head { complete, partial, refused };
  enum class Body { complete, too_large, cut_short, late, no_memory, malformed, long_chunk, lost };

  // The request that is in the handler.
  struct Handling {
    Nanos since{0};
    HandlerDeadline deadline;
    Refusal about;
    bool cancels_when_gone = false;
  };

  void enter(Phase phase);
  void begin_handling(const Admission& admission, const Request& request);
  static Task<void> respond_for_handler(std::shared_ptr<Session> self);
  std::size_t bytes_to_wait_with() const;
  static Task<bool> serve_request(const std::shared_ptr<Session>& self);
  Head parse_head(RequestParser& parser);
  Task<bool> finish_head(RequestParser& parser, Head head);
  std::optional<Body> body_at_hand(RequestParser& parser, std::uint64_t limit);
  Task<Body> read_body_in_time(RequestParser& parser);
  Task<Body> read_body(RequestParser& parser);
  void cancel_task();
  static Body lost_by(error_code ec);
  static std::optional<Response> refusal_of(Body body, const RequestParser& parser,
                                            const Admission& admission);
  Task<Body> read_sized_body(std::string& body, std::size_t bytes);
  Task<Body> read_chunked_body(RequestParser& parser);
  static void watch(const std::shared_ptr<Session>& self);
  static Task<Response> after_failure(std::shared_ptr<ServerState> server,
                                      std::exception_ptr error);
  void answered();
  ConstBuffers compose(const Response& response, bool head_only, bool close);
  // Whether a response should wait for those of other connections.
  bool groups_writes() const;
  Task<bool> write(ConstBuffers answer);
  void report(Refusal about, const Response& response) const;
  Task<void> refuse(Response response);
  Task<void> refuse_body(Refusal about, std::optional<Response> response);
  Task<void> linger(Nanos at_most);
  Task<void> linger_after_request(bool body_unread);
  void begin_closing(Nanos end);
  Task<void> discard_input();
  bool charge(std::size_t body_bytes);

  const std::shared_ptr<ServerState> server_;
  const ConnectionSlot slot_;
  const std::shared_ptr<BufferedStream> wire_;
  ReadBuffer& buffer_;  // of wire_
  const std::shared_ptr<const Endpoint> peer_;
  const std::shared_ptr<const void> context_;
  std::list<Session*>::iterator place_;
  Idle idle_;
  Phase phase_ = Phase::first;
  bool over_limit_ = false;
  Nanos deadline_;
  Handling handling_;
  Nanos linger_end_{0};
  Nanos received_by_{0};  // when a slow client will have received all responses so far
  std::weak_ptr<asio::cancellation_signal> task_;
  std::uint64_t request_ = 0;      // sequence number of the request being handled
  std::size_t request_bytes_ = 0;  // head plus Content-Length of the latest request
  std::size_t charged_ = 0;        // body bytes counted in the server's total

  std::string head_;  // of the response being written
};

}  // namespace narad::http
