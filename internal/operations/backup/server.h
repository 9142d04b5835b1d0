#pragma once
// How a backup and a restore reach the cluster and their user. Everything runs on the caller's
// loop.
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/queues/backup_state.h"
#include "internal/operations/backup/definitions.h"
#include "pkg/async/task.h"
#include "pkg/base/doubling.h"
#include "pkg/http/message.h"

namespace narad::backup {

struct Request {
  http::Method method = http::Method::get;
  std::string target;
  std::string body = {};
  std::string content_type = {};  // empty: JSON
};

struct Progress {
  std::string_view step;  // such as "copying"
  std::uint64_t done = 0, total = 0;
  std::string_view unit;
};

// The caller's side. It must outlive the backup or the restore.
struct Context {
  Env& env;
  // Sends a request once, and returns the body of a success. Its errors are those of narad::Client.
  std::function<Task<Result<std::string>>(Request)> send;
  Nanos retry_for = std::chrono::minutes(1);
  std::function<bool()> is_interrupted = [] { return false; };
  std::function<void(std::string_view)> notify = [](std::string_view) {};
  std::function<void(const Progress&)> show = [](const Progress&) {};

  // Once one request has used up its time, the others are not repeated.
  bool has_given_up = false;
  std::optional<Nanos> notified_at = {};
};

// Whether the same request may succeed later.
bool is_temporary(const Error& error);
// Fails with cancelled after an interruption.
Result<void> check_interruption(const Context& context);

// Paces the attempts of one request.
class Retries {
 public:
  explicit Retries(Context& context) : context_(context) {}
  // Waits before the next attempt, or returns false. `longer` extends the time for this error.
  Task<bool> allow_another(Error error, Nanos longer = Nanos(0));

 private:
  Context& context_;
  std::optional<Nanos> failing_since_;
  Doubling<Nanos> pause_{.first = std::chrono::milliseconds(100), .max = std::chrono::seconds(2)};
};

// Sends a request that is safe to repeat, until it no longer fails temporarily.
Task<Result<std::string>> insist(Context& context, Request request);
// Returns whether the requests have the rights of root, as they also do without security.
Task<Result<bool>> is_root(Context& context);
Task<Result<Definitions>> export_definitions(Context& context, bool with_secrets);

// Reads the route "positions" or "ends" of a topic. If it `waits`, it asks again while there are
// obstacles, and returns the last response.
Task<Result<TopicBackupState>> read_state(Context& context, std::string topic,
                                          std::string_view route, bool waits = true);
// Names each obstacle with its topic and partition.
std::vector<std::string> obstacles_of(const std::string& topic, const TopicBackupState& state);

// Runs `step` for the indices below `count`, up to `at_once` at a time. Returns the first error,
// after which it begins no further step.
using Step = std::function<Task<Result<void>>(std::size_t)>;
Task<Result<void>> for_each_index(Context& context, std::size_t count, int at_once, Step step);

}  // namespace narad::backup
