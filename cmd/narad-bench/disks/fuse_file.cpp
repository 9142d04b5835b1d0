#include "cmd/narad-bench/disks/fuse_file.h"

#include <linux/fuse.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <deque>
#include <span>
#include <vector>

#include "cmd/narad-bench/disks/schedule.h"

namespace narad::e2e::peers {
namespace {

class FuseFile {
 public:
  FuseFile(int connection, std::span<char> content) : connection_(connection), content_(content) {}

  void serve() {
    for (;;) {
      while (!pending_.empty() && pending_.front().due <= now()) {
        complete(pending_.front());
        pending_.pop_front();
      }
      if (!await_request()) continue;
      if (::read(connection_, request_.data(), request_.size()) > 0) {
        handle_request();
      } else if (errno != EINTR && errno != EAGAIN) {
        return;
      }
    }
  }

 private:
  struct Operation {
    VolumeSchedule::Time due;
    std::uint64_t id;
    std::span<char> range;
    bool is_write;
  };

  static VolumeSchedule::Time now() { return std::chrono::steady_clock::now(); }

  // Returns false when the next operation is due, or after half a second.
  bool await_request() const {
    const std::chrono::nanoseconds wait =
        pending_.empty() ? std::chrono::seconds(1) : pending_.front().due - now();
    const timespec timeout{0, std::clamp<long>(wait.count(), 0, 500'000'000)};
    pollfd input{connection_, POLLIN, 0};
    return ::ppoll(&input, 1, &timeout, nullptr) > 0;
  }

  template <class T>
  T request_part(std::size_t at) const {
    T part;
    std::memcpy(&part, &request_[at], sizeof part);
    return part;
  }

  void handle_request() {
    const auto header = request_part<fuse_in_header>(0);
    switch (header.opcode) {
      case FUSE_INIT:
        return respond_with(header.unique, settings());
      case FUSE_GETATTR:
        return respond_with(header.unique, attributes());
      case FUSE_OPEN:
        return respond_with(header.unique, fuse_open_out{});
      case FUSE_READ: {
        const auto read = request_part<fuse_read_in>(sizeof header);
        return start(header.unique, range_of(read.offset, read.size), false);
      }
      case FUSE_WRITE: {
        const auto write = request_part<fuse_write_in>(sizeof header);
        const std::span<char> range = range_of(write.offset, write.size);
        std::memcpy(range.data(), &request_[sizeof header + sizeof write], range.size());
        return start(header.unique, range, true);
      }
      case FUSE_FORGET:
      case FUSE_BATCH_FORGET:
      case FUSE_INTERRUPT:
        return;  // these take no response
      default:
        return respond(header.unique, {}, ENOSYS);
    }
  }

  // The kernel splits larger transfers, so each request is one operation.
  static fuse_init_out settings() {
    fuse_init_out out{};
    out.major = FUSE_KERNEL_VERSION;
    out.minor = FUSE_KERNEL_MINOR_VERSION;
    out.flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES;
    out.max_background = out.congestion_threshold = 1024;
    out.max_write = VolumeSchedule::kOperationBytesMax;
    out.max_pages = static_cast<std::uint16_t>(out.max_write / ::sysconf(_SC_PAGESIZE));
    return out;
  }

  fuse_attr_out attributes() const {
    fuse_attr_out out{};
    out.attr_valid = 1'000'000;  // seconds
    out.attr.ino = FUSE_ROOT_ID;
    out.attr.size = content_.size();
    out.attr.mode = S_IFREG | 0600;
    out.attr.nlink = 1;
    return out;
  }

  std::span<char> range_of(std::size_t offset, std::uint32_t bytes) const {
    const std::span<char> rest = content_.subspan(std::min(offset, content_.size()));
    return rest.first(std::min<std::size_t>(bytes, rest.size()));
  }

  void start(std::uint64_t id, std::span<char> range, bool is_write) {
    const auto due = schedule_.add(now(), static_cast<std::uint32_t>(range.size()));
    pending_.push_back({due, id, range, is_write});
  }

  void complete(const Operation& operation) const {
    if (!operation.is_write) return respond(operation.id, operation.range);
    respond_with(operation.id,
                 fuse_write_out{static_cast<std::uint32_t>(operation.range.size()), 0});
  }

  template <class T>
  void respond_with(std::uint64_t id, T body) const {
    respond(id, {reinterpret_cast<char*>(&body), sizeof body});
  }

  void respond(std::uint64_t id, std::span<char> body, int error = 0) const {
    fuse_out_header header{static_cast<std::uint32_t>(sizeof header + body.size()), -error, id};
    const iovec parts[] = {{&header, sizeof header}, {body.data(), body.size()}};
    (void)::writev(connection_, parts, 2);  // fails only if the kernel has dropped the request
  }

  const int connection_;
  const std::span<char> content_;
  std::vector<char> request_ =
      std::vector<char>(VolumeSchedule::kOperationBytesMax + FUSE_MIN_READ_BUFFER);
  VolumeSchedule schedule_;
  std::deque<Operation> pending_;  // in the order of completion
};

}  // namespace

void serve_fuse_file(int connection, std::size_t size) {
  void* memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) return;
  FuseFile(connection, {static_cast<char*>(memory), size}).serve();
  ::munmap(memory, size);
}

}  // namespace narad::e2e::peers
