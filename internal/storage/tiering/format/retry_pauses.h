#pragma once
// RetryPauses spaces out the attempts at work that the store keeps refusing, because every request
// is billed. The pause grows from 5 to 300 units. Pure.
#include <chrono>
#include <map>
#include <string>
#include <string_view>

namespace narad::tiering {

class RetryPauses {
 public:
  using Time = std::chrono::nanoseconds;
  explicit RetryPauses(Time unit) : unit_(unit) {}

  bool paused(std::string_view work, std::string_view subject, Time now) const;
  // If several subjects fail without a success in between, the whole `work` pauses too.
  void failed(std::string_view work, std::string_view subject, Time now);
  void succeeded(std::string_view work, std::string_view subject);
  void reset() { works_.clear(); }

 private:
  struct Pause {
    Time length{0};
    Time until{0};
  };
  struct Work {
    std::map<std::string, Pause, std::less<>> subjects;
    std::size_t failures = 0;  // since the last success
    Pause all;
  };
  void extend(Pause& pause, Time now) const;

  const Time unit_;
  std::map<std::string, Work, std::less<>> works_;
};

}  // namespace narad::tiering
