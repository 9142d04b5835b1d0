#pragma once
// The encrypted bytes of one TLS connection, which OpenSSL reads and writes through a BIO.
// OpenSSL's memory BIO would add a copy, and would never shrink from its peak size. Private to
// tls.cpp; used by one thread at a time.
#include <openssl/types.h>

#include <boost/asio/buffer.hpp>
#include <cstddef>
#include <memory>
#include <vector>

namespace narad::tls {

inline constexpr std::size_t kRecordBytes = 16 * 1024;  // the largest TLS record
inline constexpr std::size_t kSealBytes = 64;           // at least the overhead of one record
inline constexpr std::size_t kLargeBytes = 128 * 1024;
inline constexpr int kLargeBuffersMax = 64;

// The right to one buffer of kLargeBytes. All connections of the process share kLargeBuffersMax, so
// their number does not decide how much memory those take.
class LargeBuffer {
 public:
  LargeBuffer() = default;
  LargeBuffer(const LargeBuffer&) = delete;
  ~LargeBuffer() { give_back(); }

  // Returns whether this object has the right now.
  bool try_take();
  void give_back();
  static int taken();

 private:
  bool is_taken_ = false;
};

class Wire {
 public:
  // Returns a BIO backed by this object, which must outlive it.
  BIO* bio();

  // Returns room for the next read, after the unread data. A read that may wait long gets
  // `idle_bytes`. One that follows a read which has filled its room gets more.
  boost::asio::mutable_buffer space(std::size_t idle_bytes);
  // Call when that read has ended.
  void arrived(std::size_t bytes);
  bool has_unread() const { return taken_ < filled_; }
  // Returns whether the unread data is at most an incomplete handshake record.
  bool lacks_a_handshake_record() const;
  // Frees a large buffer that has been read. REQUIRES: no read is using space().
  void shrink();

  std::vector<char> leaving;

 private:
  static int read(BIO* bio, char* into, std::size_t room, std::size_t* n);
  static int write(BIO* bio, const char* from, std::size_t bytes, std::size_t* n);

  // NOLINTNEXTLINE(modernize-avoid-c-arrays): a vector would fill each new buffer with zeros
  std::unique_ptr<char[]> buffer_;  // [taken_, filled_) is not read yet
  std::size_t size_ = 0, taken_ = 0, filled_ = 0;
  bool was_filled_ = false;  // by the last read, so that more has probably arrived
  LargeBuffer large_;
};

}  // namespace narad::tls
