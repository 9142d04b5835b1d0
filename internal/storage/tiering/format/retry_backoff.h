#pragma once
// RetryBackoff spaces out the attempts at work that the store keeps refusing, because every request
// is billed. The wait grows from 5 to 300 units. Pure.
#include <chrono>
#include <map>
#include <string>
#include <string_view>

namespace narad::tiering {

class RetryBackoff {
 public:
  using Time = std::chrono::nanoseconds;
  explicit RetryBackoff(Time unit) : unit_(unit) {}

  bool holds_back(std::string_view work, std::string_view subject, Time now) const;
  // If several subjects fail without a success in between, the whole `work` waits too.
  void failed(std::string_view work, std::string_view subject, Time now);
  void succeeded(std::string_view work, std::string_view subject);
  void reset() { works_.clear(); }

 private:
  struct Wait {
    Time length{0};
    Time until{0};
  };
  struct Work {
    std::map<std::string, Wait, std::less<>> subjects;
    std::size_t failures = 0;  // since the last success
    Wait all;
  };
  void extend(Wait& wait, Time now) const;

  const Time unit_;
  std::map<std::string, Work, std::less<>> works_;
};

}  // namespace narad::tiering
