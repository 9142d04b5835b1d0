#include "pkg/env/real/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/ssl/error.hpp>
#include <optional>
#include <vector>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/env.h"
#include "pkg/env/real/movable_stream.h"
#include "pkg/env/real/real_blocking.h"
#include "pkg/env/real/system.h"
#include "pkg/env/real/tls_wire.h"

namespace narad {
namespace {

using tls::kRecordBytes;
using tls::kSealBytes;

// Empties a buffer and frees its memory, because a connection may stay idle for a long time.
void release(std::vector<char>& buffer) { std::vector<char>().swap(buffer); }

// The thread on which a loop's connections compute their handshakes. It is not the pool for files,
// in which a burst of handshakes would hold up every sync.
class HandshakeThread final : public asio::execution_context::service {
 public:
  static inline asio::execution_context::id id;
  explicit HandshakeThread(asio::io_context& context) : service(context) {}
  RealBlocking jobs{1};

 private:
  void shutdown() override { jobs.stop(); }
};

// Returns the error of the last OpenSSL call on this thread, and clears the error queue.
error_code last_tls_error() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (code == 0) return asio::error::connection_reset;
  return error_code(static_cast<int>(code), asio::error::get_ssl_category());
}

// The reasons for which a peer's certificate is rejected (X509_V_ERR_*).
class VerifyCategory final : public boost::system::error_category {
 public:
  const char* name() const noexcept override { return kTlsVerifyCategory; }
  std::string message(int why) const override {
    std::string text = cat("certificate verify failed: ", X509_verify_cert_error_string(why));
    if (why != X509_V_ERR_CERT_NOT_YET_VALID && why != X509_V_ERR_CERT_HAS_EXPIRED) return text;
    // Only the date is given, so that a repeated failure has the same text.
    const std::string now = format_rfc3339(RealClock().wall_millis());
    return cat(text, " by this machine's clock, whose date is ", now.substr(0, now.find('T')),
               "; if the clock is wrong, correct it");
  }
};

const VerifyCategory& verify_category() {
  static const VerifyCategory kCategory;
  return kCategory;
}

// A pending read or write.
class Operation {
 public:
  explicit operator bool() const { return handler_.has_value(); }
  // `cancel` is called if the handler's slot fires first.
  template <class F>
  void begin(IoHandler handler, F cancel) {
    NARAD_ASSERT(!handler_, "one at a time");
    slot_ = asio::get_associated_cancellation_slot(handler);
    handler_.emplace(std::move(handler));
    if (slot_.is_connected()) slot_.assign([cancel](asio::cancellation_type) { cancel(); });
  }
  void finish(error_code ec, std::size_t bytes) {
    if (!handler_) return;
    if (slot_.is_connected()) slot_.clear();
    IoHandler handler(std::move(*handler_));
    handler_.reset();
    complete(std::move(handler), ec, bytes);
  }
  // Returns the handler without completing it.
  std::optional<IoHandler> take() {
    std::optional<IoHandler> taken(std::move(handler_));
    handler_.reset();
    return taken;
  }

 private:
  std::optional<IoHandler> handler_;
  asio::cancellation_slot slot_;
};

// An accepted connection whose handshake has not begun, on its way to another loop.
class DetachedTls final : public DetachedStream {
 public:
  DetachedTls(std::unique_ptr<DetachedStream> under, std::shared_ptr<const TlsContext> context)
      : under_(std::move(under)), context_(std::move(context)) {}

  std::unique_ptr<Stream> attach(LoopExecutor loop) override {
    auto under = under_->attach(loop);
    if (!under) return nullptr;
    return make_tls_stream(std::move(under), loop, context_, TlsSide::accepts);
  }

 private:
  const std::unique_ptr<DetachedStream> under_;
  const std::shared_ptr<const TlsContext> context_;
};

// The state of one connection, shared by its TlsStream and the operations on the underlying stream.
class Engine : public std::enable_shared_from_this<Engine> {
 public:
  Engine(std::unique_ptr<Stream> under, LoopExecutor executor,
         std::shared_ptr<const TlsContext> context, TlsSide side)
      : under_(std::move(under)), executor_(std::move(executor)), context_(std::move(context)) {
    if (side == TlsSide::connects) begin(side);
  }
  ~Engine() { SSL_free(ssl_); }
  Engine(const Engine&) = delete;

  void read(asio::mutable_buffer buffer, IoHandler handler) {
    if (closed_)
      return complete(std::move(handler), error_code(asio::error::bad_descriptor), std::size_t{0});
    if (failed_) return complete(std::move(handler), failed_, std::size_t{0});
    read_into_ = buffer;
    reader_.begin(std::move(handler), [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->cancel(self->reader_);
    });
    pump();
  }

  void write(const ConstBuffers& buffers, IoHandler handler) {
    if (closed_)
      return complete(std::move(handler), error_code(asio::error::bad_descriptor), std::size_t{0});
    if (failed_) return complete(std::move(handler), failed_, std::size_t{0});
    to_seal_ = std::make_unique<ConstBuffers>(buffers);
    sealed_ = 0;
    writer_.begin(std::move(handler), [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->cancel(self->writer_);
    });
    pump();
  }

  void shutdown_write() {
    if (closed_ || failed_) return;
    half_closed_ = true;
    if (established_) SSL_shutdown(ssl_);
    ERR_clear_error();
    pump();
  }

  // Sends close_notify if that is possible without waiting.
  void close() {
    if (closed_) return;
    closed_ = true;
    if (!failed_ && !writing_ && established_) {
      SSL_shutdown(ssl_);
      ERR_clear_error();
      flush();
    }
    under_->close();
    reader_.finish(asio::error::operation_aborted, 0);
    writer_.finish(asio::error::operation_aborted, 0);
  }

  Endpoint peer() const { return under_->peer(); }

  std::unique_ptr<DetachedStream> detach() {
    NARAD_ASSERT(ssl_ == nullptr && !fetching_, "only an unused connection can move");
    return std::make_unique<DetachedTls>(narad::detach(*under_), context_);
  }

 private:
  // Of a call of OpenSSL.
  struct Outcome {
    bool wants_read = false;
    error_code failure = {};
  };

  // Keeps the engine alive during an operation on the underlying stream. A loop that shuts down
  // destroys that operation without completing it. The pending read and write must then be
  // destroyed too, because each owns the task that owns this engine.
  class Hold {
   public:
    explicit Hold(Engine& engine) : engine_(engine.shared_from_this()) {}
    Hold(Hold&&) = default;
    ~Hold() {
      if (engine_ == nullptr) return;
      engine_->failed_ = asio::error::operation_aborted;
      const auto reader = engine_->reader_.take();
      const auto writer = engine_->writer_.take();
    }
    // Called when the operation completes.
    std::shared_ptr<Engine> release() { return std::move(engine_); }

   private:
    std::shared_ptr<Engine> engine_;
  };

  void begin(TlsSide side) {
    ssl_ = SSL_new(static_cast<SSL_CTX*>(context_->native()));
    NARAD_ASSERT(ssl_ != nullptr, "out of memory for TLS");
    BIO* bio = wire_.bio();
    SSL_set_bio(ssl_, bio, bio);  // takes it over
    side == TlsSide::accepts ? SSL_set_accept_state(ssl_) : SSL_set_connect_state(ssl_);
    if (side == TlsSide::connects && !context_->server_name().empty()) {
      SSL_set_tlsext_host_name(ssl_, context_->server_name().c_str());
    }
  }

  void cancel(Operation& operation) {
    // Only a cancelled write breaks the stream. A server can still respond after a read timed out.
    if (!failed_ && &operation == &writer_) failed_ = asio::error::operation_aborted;
    operation.finish(asio::error::operation_aborted, 0);
  }

  void fail(error_code why) {
    if (!failed_) failed_ = why;
    reader_.finish(failed_, 0);
    writer_.finish(failed_, 0);
  }

  // Makes as much progress as possible without waiting. Each I/O completion calls it again.
  void pump() {
    if (failed_ || closed_ || is_away_) return;
    if (established_) return go_on({});
    // A handshake allocates 40 KiB, so do not start one until the client's first record is
    // complete.
    if (ssl_ == nullptr && wire_.lacks_a_handshake_record()) return fetch();
    if (!is_dear_for_a_client()) return go_on(shake_hands());
    if (fetching_ || !wire_.has_unread()) return go_on({.wants_read = true});
    is_away_ = true;
    auto job = [this] {
      if (!closed_) step_away_ = shake_hands();
    };
    auto done = [hold = Hold(*this)](error_code) mutable {
      const auto self = hold.release();
      self->is_away_ = false;
      if (!self->failed_ && !self->closed_) self->go_on(self->step_away_);
    };
    asio::use_service<HandshakeThread>(executor_.context())
        .jobs.run("TLS handshake", job,
                  VoidHandler(asio::bind_executor(executor_, std::move(done))));
  }

  // Whether the next step of the handshake may compute keys or a signature for a client. Nodes are
  // few, and must not wait behind a burst of clients.
  bool is_dear_for_a_client() const {
    if (SSL_CTX_get_verify_mode(static_cast<SSL_CTX*>(context_->native())) != SSL_VERIFY_NONE)
      return false;
    char none = 0;
    return ssl_ == nullptr || (SSL_is_server(ssl_) == 1 && SSL_get_finished(ssl_, &none, 0) == 0);
  }

  Outcome shake_hands() {
    if (ssl_ == nullptr) begin(TlsSide::accepts);
    Outcome outcome;
    check_result(SSL_do_handshake(ssl_), outcome);
    if (outcome.failure) alert_plain_node();
    return outcome;
  }

  void go_on(Outcome outcome) {
    established_ = established_ || (ssl_ != nullptr && SSL_is_init_finished(ssl_) == 1);
    if (!outcome.failure && established_) {
      if (writer_ && to_seal_) seal(outcome);
      if (!outcome.failure && reader_) open(outcome);
    }
    flush();  // also sends the TLS alert after an error
    if (outcome.failure) return fail(outcome.failure);
    if (outcome.wants_read) fetch();
  }

  // OpenSSL sends no alert to a client that does not speak TLS. A listener for mutual TLS sends one
  // anyway, so that a node without TLS can tell its operator why it was refused.
  void alert_plain_node() {
    constexpr std::array<char, 7> kAlert = {SSL3_RT_ALERT,          3, 3, 0, 2, SSL3_AL_FATAL,
                                            SSL_AD_PROTOCOL_VERSION};
    if (SSL_is_server(ssl_) == 1 && SSL_get_verify_mode(ssl_) != SSL_VERIFY_NONE &&
        BIO_number_written(SSL_get_wbio(ssl_)) == 0) {
      wire_.leaving.assign(kAlert.begin(), kAlert.end());
    }
  }

  // Interprets the return value of an OpenSSL call.
  void check_result(int result, Outcome& outcome) {
    if (result > 0) return;
    switch (SSL_get_error(ssl_, result)) {
      case SSL_ERROR_WANT_READ:
        outcome.wants_read = true;
        ERR_clear_error();
        return;
      case SSL_ERROR_ZERO_RETURN:
        outcome.failure = asio::error::eof;
        return;
      default:
        outcome.failure = last_tls_error();
        if (const long why = SSL_get_verify_result(ssl_); why != X509_V_OK) {
          outcome.failure = error_code(static_cast<int>(why), verify_category());
        }
    }
  }

  // Encrypts the first bytes of the pending write, in records that are as full as possible.
  void seal(Outcome& outcome) {
    std::size_t bytes = to_seal_->bytes();
    const bool is_large = bytes > kRecordBytes && large_out_.try_take();
    bytes = std::min(bytes, is_large ? tls::kLargeBytes : kRecordBytes);
    wire_.leaving.reserve(wire_.leaving.size() + bytes + (bytes / kRecordBytes + 1) * kSealBytes);
    ConstBuffers& rest = *to_seal_;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): filled before it is read
    std::array<char, kRecordBytes> gathered;
    for (std::size_t part = 0; sealed_ < bytes;) {
      const std::size_t size = std::min(bytes - sealed_, kRecordBytes);
      const void* record = rest.items[part].data();
      if (rest.items[part].size() < size) {
        asio::buffer_copy(asio::buffer(gathered, size), rest);
        record = gathered.data();
      }
      // Without renegotiation, a write never has to wait for a read.
      if (SSL_write(ssl_, record, static_cast<int>(size)) <= 0) {
        outcome.failure = last_tls_error();
        return;
      }
      sealed_ += size;
      for (std::size_t left = size; left > 0;) {
        const std::size_t step = std::min(left, rest.items[part].size());
        rest.items[part] += step;
        left -= step;
        if (rest.items[part].size() == 0) ++part;
      }
    }
    to_seal_.reset();
  }

  // Decrypts as much as has arrived, and fits the pending read.
  void open(Outcome& outcome) {
    const auto has_more = [this] { return wire_.has_unread() || SSL_pending(ssl_) > 0; };
    std::size_t opened = 0;
    Outcome last;
    if ((SSL_get_shutdown(ssl_) & SSL_RECEIVED_SHUTDOWN) != 0) last.failure = asio::error::eof;
    while (!last.failure && opened < read_into_.size() && has_more()) {
      const asio::mutable_buffer room = read_into_ + opened;
      const int n =
          SSL_read(ssl_, room.data(), static_cast<int>(std::min(room.size(), kRecordBytes)));
      check_result(n, last);
      opened += static_cast<std::size_t>(std::max(n, 0));
    }
    if (!fetching_) wire_.shrink();
    // The peer's close_notify ends only the read direction.
    if (last.failure != asio::error::eof) outcome.failure = last.failure;
    if (opened > 0) return reader_.finish({}, opened);
    if (last.failure == asio::error::eof) return reader_.finish(last.failure, 0);
    outcome.wants_read = true;
  }

  // Writes encrypted bytes to the underlying stream. A write completes only when all of its bytes
  // are written, so a failed write has sent nothing that the peer could decrypt.
  void flush() {
    if (writing_) return;
    if (out_.empty()) out_.swap(wire_.leaving);
    ConstBuffers buffers;
    buffers.items[buffers.count++] = asio::buffer(out_) + out_at_;
    if (!out_.empty() && out_at_ == 0) {
      out_at_ = under_->write_now(buffers);
      buffers.items[0] += out_at_;
    }
    if (out_at_ == out_.size()) {
      release(out_);
      out_at_ = 0;
      if (!wire_.leaving.empty()) return flush();
      large_out_.give_back();
      if (writer_ && sealed_ > 0) writer_.finish({}, std::exchange(sealed_, 0));
      if (half_closed_ && !writer_) under_->shutdown_write();
      return;
    }
    writing_ = true;
    auto done = [hold = Hold(*this)](error_code ec, std::size_t n) mutable {
      const auto self = hold.release();
      self->writing_ = false;
      if (ec) return self->fail(ec);
      self->out_at_ += n;
      self->pump();
    };
    under_->write_some(buffers, IoHandler(asio::bind_executor(executor_, std::move(done))));
  }

  // Reads more encrypted bytes. The read may wait a long time, so its buffer is limited to about
  // the size of the caller's.
  void fetch() {
    if (fetching_) return;
    fetching_ = true;
    const std::size_t room = reader_ ? read_into_.size() + kSealBytes : SIZE_MAX;
    auto done = [hold = Hold(*this)](error_code ec, std::size_t n) mutable {
      const auto self = hold.release();
      self->fetching_ = false;
      if (ec == asio::error::eof) ec = asio::error::connection_reset;  // no close_notify
      if (ec) return self->fail(ec);
      self->wire_.arrived(n);
      self->pump();
    };
    under_->read_some(wire_.space(room),
                      IoHandler(asio::bind_executor(executor_, std::move(done))));
  }

  const std::unique_ptr<Stream> under_;
  const LoopExecutor executor_;
  const std::shared_ptr<const TlsContext> context_;
  SSL* ssl_ = nullptr;  // on the accepting side, from the first whole record on
  tls::Wire wire_;
  // While this is set, only the handshake thread may use `ssl_`, `wire_` and `step_away_`.
  bool is_away_ = false;
  Outcome step_away_;
  bool established_ = false;

  Operation reader_, writer_;
  asio::mutable_buffer read_into_;
  std::unique_ptr<ConstBuffers> to_seal_;  // of writer_
  std::size_t sealed_ = 0;                 // of these, once they are on their way
  std::vector<char> out_;                  // being written below
  tls::LargeBuffer large_out_;
  std::size_t out_at_ = 0;
  bool fetching_ = false, writing_ = false;  // outstanding below
  bool half_closed_ = false;
  std::atomic<bool> closed_ = false;
  error_code failed_;
};

class TlsStream final : public MovableStream {
 public:
  explicit TlsStream(std::shared_ptr<Engine> engine) : engine_(std::move(engine)) {}
  ~TlsStream() override { engine_->close(); }
  void read_some(asio::mutable_buffer buffer, IoHandler handler) override {
    if (buffer.size() == 0) return complete(std::move(handler), error_code(), std::size_t{0});
    engine_->read(buffer, std::move(handler));
  }
  void write_some(const ConstBuffers& buffers, IoHandler handler) override {
    if (buffers.bytes() == 0) return complete(std::move(handler), error_code(), std::size_t{0});
    engine_->write(buffers, std::move(handler));
  }
  void shutdown_write() noexcept override { engine_->shutdown_write(); }
  void close() noexcept override { engine_->close(); }
  Endpoint peer() const override { return engine_->peer(); }
  std::unique_ptr<DetachedStream> detach() override { return engine_->detach(); }

 private:
  std::shared_ptr<Engine> engine_;
};

// Returns a handler for the underlying Net that wraps the new stream in TLS and passes it on.
StreamHandler wrapping(StreamHandler handler, LoopExecutor executor,
                       std::shared_ptr<std::shared_ptr<const TlsContext>> context, TlsSide side) {
  auto its_executor = asio::get_associated_executor(handler);
  auto slot = asio::get_associated_cancellation_slot(handler);
  auto done = [handler = std::move(handler), executor, context, side](
                  error_code ec, std::unique_ptr<Stream> stream) mutable {
    if (stream) stream = make_tls_stream(std::move(stream), executor, *context, side);
    std::move(handler)(ec, std::move(stream));
  };
  return StreamHandler(
      asio::bind_cancellation_slot(slot, asio::bind_executor(its_executor, std::move(done))));
}

}  // namespace

// ---- streams -----------------------------------------------------------------------------------

std::unique_ptr<Stream> make_tls_stream(std::unique_ptr<Stream> under, LoopExecutor executor,
                                        std::shared_ptr<const TlsContext> context, TlsSide side) {
  auto engine =
      std::make_shared<Engine>(std::move(under), std::move(executor), std::move(context), side);
  return std::make_unique<TlsStream>(std::move(engine));
}

class TlsListener final : public Listener {
 public:
  TlsListener(std::unique_ptr<Listener> under, LoopExecutor executor, TlsNet::Current context)
      : under_(std::move(under)), executor_(std::move(executor)), context_(std::move(context)) {}
  void accept(StreamHandler handler) override {
    under_->accept(wrapping(std::move(handler), executor_, context_, TlsSide::accepts));
  }
  Endpoint local() const override { return under_->local(); }

 private:
  std::unique_ptr<Listener> under_;
  LoopExecutor executor_;
  TlsNet::Current context_;
};

TlsNet::TlsNet(Net& under, LoopExecutor executor, std::shared_ptr<const TlsContext> context)
    : under_(under),
      executor_(std::move(executor)),
      context_(std::make_shared<std::shared_ptr<const TlsContext>>(std::move(context))) {}

Result<std::unique_ptr<Listener>> TlsNet::listen(const Endpoint& at) {
  NARAD_TRY(auto under, under_.listen(at));
  return std::unique_ptr<Listener>(
      std::make_unique<TlsListener>(std::move(under), executor_, context_));
}

void TlsNet::connect(const Endpoint& to, StreamHandler handler) {
  under_.connect(to, wrapping(std::move(handler), executor_, context_, TlsSide::connects));
}

Env with_net(const Env& env, Net& net) {
  return Env{env.executor, env.clock, env.timers,  env.random,  env.fs,     env.blocking,
             net,          env.log,   env.process, env.signals, env.parking};
}

}  // namespace narad
