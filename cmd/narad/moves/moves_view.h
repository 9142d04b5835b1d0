#pragma once
// Text views of partition moves: tables, progress bars, change lines for --watch, and the page of a
// single move. Pure.
//
// Each read_*() function parses a response body, and fails with data_loss if the body has the wrong
// shape. Server text is escaped during parsing, so that it cannot add lines or move the cursor.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cmd/narad/common/terminal.h"
#include "internal/frontend/responses/moves.h"
#include "pkg/base/result.h"

namespace narad::cli {

using responses::EndedMove;
using responses::MoveProgress;
using responses::MovesBody;
using responses::PauseBody;
using responses::RunningMove;
using responses::StartBody;
using responses::Throttle;

Result<MovesBody> read_moves(std::string body);
struct OneMove {
  std::optional<RunningMove> running;
  std::optional<EndedMove> ended;
};
Result<OneMove> read_move(std::string body);

// Returns the warning for a move whose rate limit does not exceed the partition's write rate.
std::string slower_than_writes(const std::string& partition, responses::TooSlow rates,
                               bool replicated);

Result<StartBody> read_started(std::string body);
// Returns the result of a start request, with the command to run next.
std::string started_text(const StartBody& move);
// Returns a line for each move whose source is dead, which says what aborting it risks.
std::string abort_warnings(const std::vector<RunningMove>& moves);
// Returns the result of an abort request, from the body of its response.
Result<std::string> aborted_text(std::string body);

Result<PauseBody> read_pause(std::string body);
// Returns the result, followed by any other pauses that still apply to a resumed move.
std::string pause_text(const PauseBody& pause);

Result<Throttle> read_throttle(std::string body);
// Returns the limit as one line.
std::string throttle_text(const Throttle& throttle);
// Parses "50MB/s", "8MiB" or "1000000" into bytes per second, and "off" into 0 (no limit). Fails
// with invalid_argument otherwise.
Result<std::uint64_t> parse_rate(std::string_view text);

// The outcome of aborting one of several moves, in increasing order of severity.
enum class AbortEnd : std::uint8_t {
  aborted,
  refused,  // the move has ended or has a different destination
  unknown,  // the request failed, so the move may or may not be aborted
  untried,  // not sent, because an earlier outcome was unknown
};
struct AbortedMove {
  RunningMove move;
  AbortEnd end = AbortEnd::untried;
  std::string why;  // the error, for `refused` and `unknown`
};
// Returns the most severe outcome, or `aborted` if `moves` is empty.
AbortEnd worst_of(const std::vector<AbortedMove>& moves);
// Returns one line per move, or "no moves".
std::string aborts_page(const std::vector<AbortedMove>& moves);
// Returns {"moves":[{"topic","partition","id","from","to","outcome"[,"why"]}]}.
std::string aborts_json(const std::vector<AbortedMove>& moves);

// Returns a table with one line per move, followed by explanations of why moves are blocked, or "no
// moves". `detail` adds lines below each move.
std::string moves_table(const std::vector<RunningMove>& moves, bool detail);
// Returns a slower_than_writes() line for each move that will not converge.
std::string slow_lines(const std::vector<RunningMove>& moves);
// Sums up the moves away from `node` in one line: bytes, rate and time left. The figures exclude
// those of its `owned` partitions that are not moving yet. Returns "" if no move reports any bytes.
std::string drain_progress(const std::string& node, std::uint64_t owned,
                           const std::vector<RunningMove>& moves);
// Returns a table of ended moves in the given order (the server sends the newest first).
std::string history_table(const std::vector<EndedMove>& moves);
std::string move_page(const RunningMove& move);
std::string move_page(const EndedMove& move);

// Returns a progress bar of `width` cells, such as "[#####.....]". It is full only at 100%.
std::string bar(std::uint64_t done, std::uint64_t total, std::size_t width);

// Returns the lines of the --watch screen, cut to fit `size`.
std::vector<std::string> watch_screen(const std::vector<RunningMove>& moves,
                                      const std::vector<std::string>& recent, ScreenSize size);

// Returns one line for each move that has changed since `before`: it started, entered a new phase,
// copied another 10%, or became blocked or unblocked, for example. Moves that have ended are
// omitted.
std::vector<std::string> changes(const std::vector<RunningMove>& before,
                                 const std::vector<RunningMove>& now);
// Returns the moves of `before` that are missing from `now`.
std::vector<RunningMove> gone(const std::vector<RunningMove>& before,
                              const std::vector<RunningMove>& now);
// Returns the --watch line that reports how a move ended.
std::string end_line(const EndedMove& move);

// Returns the items of a list that commas or spaces separate.
std::vector<std::string> items_in(const std::string& list);

}  // namespace narad::cli
