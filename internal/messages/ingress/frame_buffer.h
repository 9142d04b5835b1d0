#pragma once
// Frames back to back. Grows without zeroing what is about to be overwritten. Pure.
#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <span>

namespace narad::ingress {

class FrameBuffer {
 public:
  // Adds `n` bytes and returns a pointer to them.
  std::byte* extend(std::size_t n) {
    if (size_ + n > capacity_) grow(size_ + n);
    std::byte* at = data_.get() + size_;
    size_ += n;
    return at;
  }
  std::span<std::byte> bytes() { return {data_.get(), size_}; }
  std::size_t size() const { return size_; }
  std::size_t capacity() const { return capacity_; }
  void clear() { size_ = 0; }

 private:
  void grow(std::size_t needed) {
    const std::size_t capacity = std::max({needed, 2 * capacity_, std::size_t{64} << 10});
    auto data = std::make_unique_for_overwrite<std::byte[]>(capacity);
    if (size_ != 0) std::memcpy(data.get(), data_.get(), size_);
    data_ = std::move(data);
    capacity_ = capacity;
  }
  std::unique_ptr<std::byte[]> data_;
  std::size_t size_ = 0;
  std::size_t capacity_ = 0;
};

}  // namespace narad::ingress
