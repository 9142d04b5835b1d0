#pragma once
// The bytes of a message. A Payload owns them, unless its message is in a MessageBlock. A copy
// always owns them, so it may outlive the block.
#include <concepts>
#include <string>
#include <string_view>
#include <utility>

namespace narad {

class Payload {
 public:
  Payload() = default;
  Payload(std::string text) : owned_(std::move(text)) {}  // NOLINT(google-explicit-constructor)
  Payload(const char* text) : owned_(text) {}             // NOLINT(google-explicit-constructor)
  Payload(const Payload& other) : owned_(other.view()) {}
  Payload(Payload&& other) noexcept : owned_(other.release()) {}
  Payload& operator=(Payload other) noexcept {
    owned_ = other.release();
    borrowed_ = {};
    return *this;
  }

  std::string_view view() const { return borrowed_.empty() ? std::string_view(owned_) : borrowed_; }
  operator std::string_view() const { return view(); }  // NOLINT(google-explicit-constructor)
  std::size_t size() const { return view().size(); }
  template <std::convertible_to<std::string_view> Text>
  friend bool operator==(const Payload& a, const Text& b) {
    return a.view() == std::string_view(b);
  }

 private:
  friend class MessageBlock;
  std::string release() { return borrowed_.empty() ? std::move(owned_) : std::string(borrowed_); }

  std::string owned_;
  std::string_view borrowed_;  // from the block; at most one of the two is not empty
};

}  // namespace narad
