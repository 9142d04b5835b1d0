#pragma once
// Decides from the way in which a job has ended what becomes of its message. Pure.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace narad::cli::work {

// Ending::unstarted and Ending::lost are not reports of the job.
enum class Ending : std::uint8_t {
  ack,
  nack,
  reject,
  snooze,
  release,
  unstarted,  // a release, because the job could not be started
  lost,       // the message is settled or has another holder, so there is nothing to settle
};

struct Verdict {
  Ending ending = Ending::release;
  std::string reason = {};                             // valid UTF-8, within the broker's limit
  std::optional<std::chrono::nanoseconds> delay = {};  // of a snooze, if the job has named one
  bool is_fatal = false;                               // no later job could run either
};

struct CommandEnd {
  int exit_status = 0;
  int signal = 0;               // that has ended it, or 0
  std::string last_line = {};   // of its standard error
  std::string own_reason = {};  // from its reason file
};
Verdict verdict_of_command(const CommandEnd& end);
// `retry_after` is the delay that the response has asked for.
Verdict verdict_of_response(int status, std::string_view body,
                            std::optional<std::chrono::nanoseconds> retry_after);
Verdict verdict_with_reason(Ending ending, std::string_view reason);

}  // namespace narad::cli::work
