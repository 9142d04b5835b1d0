#include "pkg/env/real/tls.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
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
#include "pkg/env/real/system.h"

namespace narad {
namespace {

constexpr std::size_t kRecordBytes = 16 * 1024;  // the largest TLS record
constexpr std::size_t kSealBytes = 64;           // approximate overhead of one record
constexpr std::size_t kReadBytes = 4 * 1024;

// Empties a buffer and frees its memory, because a connection may stay idle for a long time.
void release(std::vector<char>& buffer) { std::vector<char>().swap(buffer); }

// The encrypted bytes of a connection, which OpenSSL reads and writes through bio(). OpenSSL's
// memory BIO would add a copy and would never shrink from its peak size.
struct Sealed {
  std::vector<char> arrived;  // [taken, filled) is not read yet
  std::size_t taken = 0, filled = 0;
  std::vector<char> leaving;

  // Returns a buffer of `bytes` bytes that follows the unread data.
  asio::mutable_buffer space(std::size_t bytes) {
    if (taken < filled || arrived.size() != bytes) {
      std::vector<char> fresh(filled - taken + bytes);
      std::copy(arrived.data() + taken, arrived.data() + filled, fresh.data());
      arrived.swap(fresh);
    }
    filled -= std::exchange(taken, 0);
    return asio::buffer(arrived) + filled;
  }
  // Returns whether the unread data is at most an incomplete handshake record (RFC 8446,
  // section 5.1: type, version, length).
  bool lacks_a_handshake_record() const {
    if (filled - taken < SSL3_RT_HEADER_LENGTH) return true;
    const auto byte = [this](std::size_t i) -> std::size_t {
      return static_cast<unsigned char>(arrived[taken + i]);
    };
    const std::size_t length = byte(3) << 8 | byte(4);
    return byte(0) == SSL3_RT_HANDSHAKE && length <= kRecordBytes &&
           filled - taken < SSL3_RT_HEADER_LENGTH + length;
  }
  // Returns a BIO backed by this object, which must outlive it.
  BIO* bio() {
    static BIO_METHOD* const method = [] {
      BIO_METHOD* m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "sealed bytes");
      NARAD_ASSERT(m != nullptr, "out of memory for TLS");
      BIO_meth_set_read_ex(m, read);
      BIO_meth_set_write_ex(m, write);
      BIO_meth_set_ctrl(m,
                        [](BIO*, int what, long, void*) { return long{what == BIO_CTRL_FLUSH}; });
      return m;
    }();
    BIO* bio = BIO_new(method);
    NARAD_ASSERT(bio != nullptr, "out of memory for TLS");
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    return bio;
  }

 private:
  static int read(BIO* bio, char* into, std::size_t room, std::size_t* n) {
    Sealed& self = *static_cast<Sealed*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    *n = std::min(room, self.filled - self.taken);
    std::copy_n(self.arrived.data() + self.taken, *n, into);
    self.taken += *n;
    if (*n == 0) BIO_set_retry_read(bio);
    return *n > 0;
  }
  static int write(BIO* bio, const char* from, std::size_t bytes, std::size_t* n) {
    std::vector<char>& leaving = static_cast<Sealed*>(BIO_get_data(bio))->leaving;
    leaving.insert(leaving.end(), from, from + bytes);
    *n = bytes;
    return 1;
  }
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
    to_seal_.clear();
    for (const auto& b : buffers) {
      const auto* from = static_cast<const char*>(b.data());
      to_seal_.insert(to_seal_.end(), from,
                      from + std::min(b.size(), kRecordBytes - to_seal_.size()));
    }
    sealed_ = 0;
    writer_.begin(std::move(handler), [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->cancel(self->writer_);
    });
    pump();
  }

  void shutdown_write() {
    if (closed_ || failed_) return;
    half_closed_ = true;
    if (established()) SSL_shutdown(ssl_);
    ERR_clear_error();
    pump();
  }

  // Sends close_notify if that is possible without waiting.
  void close() {
    if (closed_) return;
    closed_ = true;
    if (!failed_ && !writing_ && established()) {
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
  bool established() const { return ssl_ != nullptr && SSL_is_init_finished(ssl_); }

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
    if (failed_ || closed_) return;
    error_code failure;
    bool wants_read = false;
    // A handshake allocates 40 KiB, so do not start one until the client's first record is
    // complete.
    if (ssl_ == nullptr && !wire_.lacks_a_handshake_record()) begin(TlsSide::accepts);
    if (ssl_ == nullptr) {
      wants_read = true;
    } else if (!established()) {
      check_result(SSL_do_handshake(ssl_), wants_read, failure);
      if (failure) alert_plain_node();
    }
    if (!failure && established()) {
      if (writer_ && sealed_ == 0 && !to_seal_.empty()) seal(wants_read, failure);
      if (!failure && reader_) open(wants_read, failure);
    }
    flush();  // also sends the TLS alert after an error
    if (failure) return fail(failure);
    if (wants_read) fetch();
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
  void check_result(int result, bool& wants_read, error_code& failure) {
    if (result > 0) return;
    switch (SSL_get_error(ssl_, result)) {
      case SSL_ERROR_WANT_READ:
        wants_read = true;
        ERR_clear_error();
        return;
      case SSL_ERROR_ZERO_RETURN:
        failure = asio::error::eof;
        return;
      default:
        failure = last_tls_error();
        if (const long why = SSL_get_verify_result(ssl_); why != X509_V_OK) {
          failure = error_code(static_cast<int>(why), verify_category());
        }
    }
  }

  void seal(bool& wants_read, error_code& failure) {
    const int n = SSL_write(ssl_, to_seal_.data(), static_cast<int>(to_seal_.size()));
    if (n <= 0) return check_result(n, wants_read, failure);
    sealed_ = static_cast<std::size_t>(n);
    release(to_seal_);
  }

  void open(bool& wants_read, error_code& failure) {
    const auto size = static_cast<int>(std::min<std::size_t>(read_into_.size(), kRecordBytes));
    const int n = SSL_read(ssl_, read_into_.data(), size);
    if (n > 0) return reader_.finish({}, static_cast<std::size_t>(n));
    error_code why;
    check_result(n, wants_read, why);
    // The peer's close_notify ends only the read direction.
    if (why == asio::error::eof)
      reader_.finish(why, 0);
    else
      failure = why;
  }

  // Writes encrypted bytes to the underlying stream. A write completes only when all of its bytes
  // are written, so a failed write has sent nothing that the peer could decrypt.
  void flush() {
    if (writing_) return;
    if (out_.empty()) out_.swap(wire_.leaving);
    if (out_.empty()) {
      if (writer_ && sealed_ > 0) writer_.finish({}, std::exchange(sealed_, 0));
      if (half_closed_ && !writer_) under_->shutdown_write();
      return;
    }
    writing_ = true;
    ConstBuffers buffers;
    buffers.items[buffers.count++] = asio::buffer(out_.data() + out_at_, out_.size() - out_at_);
    auto done = [hold = Hold(*this)](error_code ec, std::size_t n) mutable {
      const auto self = hold.release();
      self->writing_ = false;
      if (ec) return self->fail(ec);
      self->out_at_ += n;
      if (self->out_at_ == self->out_.size()) {
        release(self->out_);
        self->out_at_ = 0;
      }
      self->pump();
    };
    under_->write_some(buffers, IoHandler(asio::bind_executor(executor_, std::move(done))));
  }

  // Reads more encrypted bytes. Unless the last read filled its buffer, this one may wait a long
  // time, so its buffer is limited to about the size of the caller's.
  void fetch() {
    if (fetching_) return;
    fetching_ = true;
    const bool more_is_there = wire_.filled > 0 && wire_.filled == wire_.arrived.size();
    const std::size_t room = reader_ && !more_is_there
                                 ? std::min(read_into_.size() + kSealBytes, kReadBytes)
                                 : kReadBytes;
    auto done = [hold = Hold(*this)](error_code ec, std::size_t n) mutable {
      const auto self = hold.release();
      self->fetching_ = false;
      if (ec == asio::error::eof) ec = asio::error::connection_reset;  // no close_notify
      if (ec) return self->fail(ec);
      self->wire_.filled += n;
      self->pump();
    };
    under_->read_some(wire_.space(room),
                      IoHandler(asio::bind_executor(executor_, std::move(done))));
  }

  const std::unique_ptr<Stream> under_;
  const LoopExecutor executor_;
  const std::shared_ptr<const TlsContext> context_;
  SSL* ssl_ = nullptr;  // on the accepting side, from the first whole record on
  Sealed wire_;

  Operation reader_, writer_;
  asio::mutable_buffer read_into_;
  std::vector<char> to_seal_;  // of writer_
  std::size_t sealed_ = 0;     // of these, once they are on their way
  std::vector<char> out_;      // being written below
  std::size_t out_at_ = 0;
  bool fetching_ = false, writing_ = false;  // outstanding below
  bool half_closed_ = false, closed_ = false;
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
