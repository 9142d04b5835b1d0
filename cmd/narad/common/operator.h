#pragma once
// Helpers shared by the `narad cluster` commands: exit codes, usage errors, confirmation prompts,
// and the choice between text and JSON output.
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "cmd/narad/common/session.h"
#include "pkg/async/timeout.h"

namespace narad::cli {

inline constexpr int kRefused = 1;
inline constexpr int kUsage = 2;
inline constexpr int kInterrupted = 130;

// How long a command that waits for a result retries a failing server.
inline constexpr Nanos kRetryTimeout = std::chrono::minutes(1);

// Returns whether to print text instead of JSON: --output is "text", or it was omitted and standard
// output is a terminal.
bool wants_text(const Session& s);
// Prints a usage error that points to the command's help, and returns kUsage.
int usage(const Session& s, std::string_view text);
// Prints a usage error and returns true if one of the flags has an empty value, as from an unset
// shell variable. The command would otherwise act as if the flag were absent.
bool refuses_empty(const Session& s, std::initializer_list<std::string_view> flags);
// Prints a notice if the flag was given. `when` completes "--flag has no effect".
void note_ignored(const Session& s, std::string_view flag, std::string_view when);
// Returns whether a retry against the same server may succeed.
bool is_retryable(const Error& error);
// If `error` is a 429, waits for as long as the server has asked, and returns true. The request was
// not carried out then, so it is safe to repeat. Returns false at once if the wait would end after
// `end`.
Task<bool> waited_out(Session& s, Error error, Deadline end);
// Adds a hint to the error: the members command for an unknown node, `on_conflict` for a conflict.
Error with_member_hint(Error error, std::string_view on_conflict);
// Returns PARTITION, the second operand. If it is not a number, prints a usage error and returns
// nullopt.
std::optional<std::uint32_t> partition_operand(const Session& s);
// Asks for confirmation on standard error, which keeps standard output parseable. Returns true if
// the user confirms.
bool confirmed(Session& s, std::string_view question);
// Completes when SIGINT or SIGTERM arrives. REQUIRES: SessionOptions::signals.
Task<void> interruption(Session& s);

// Prints a response body as JSON or, if wants_text(), as `page(read(body))`. Returns 0, or the
// error of `read`.
template <class Read, class Page>
Result<int> show_response(Session& s, std::string body, Read read, Page page) {
  if (!wants_text(s)) {
    print_json(s.terminal, body);
    return 0;
  }
  NARAD_TRY(const auto view, read(std::move(body)));
  print_out(s.terminal, page(view));
  return 0;
}

// Runs the task that `request` returns, and repeats it while a rate limit refuses it.
template <class T, class Request>
Task<Result<T>> despite_rate_limit(Session& s, Request request) {
  for (const Deadline end = Deadline::after(s.env, kRetryTimeout);;) {
    Result<T> result = co_await request();
    if (result || !co_await waited_out(s, result.error(), end)) co_return result;
  }
}

}  // namespace narad::cli
