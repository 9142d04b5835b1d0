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
#include "pkg/base/result.h"

namespace narad::cli {

// The progress that the destination of a move reports.
struct MoveReportView {
  std::string phase;
  std::uint64_t bytes_done = 0, bytes_total = 0;
  std::uint64_t bytes_per_second = 0, write_bytes_per_second = 0;
  std::uint64_t budget_bytes_per_second = 0;  // rate limit; 0 if none is known
  std::optional<std::uint64_t> seconds_left, stalled_seconds;
  std::uint64_t passes = 0, attempts = 0, frozen_ms = 0;
  std::string last_error;
  std::string slowed_by;  // the node whose commit latency slows the copy, if any
};

struct MoveView {
  std::uint64_t id = 0;
  std::string topic;
  std::uint64_t partition = 0;
  std::string from, from_disk, from_status;
  std::string to, to_disk, to_status;
  std::string from_disk_path, to_disk_path;  // empty if not reported
  std::string reason;
  std::vector<std::string> blocked;
  std::vector<std::string> blocked_details;  // explanations of `blocked`, if the server sent any
  std::vector<std::string> paused_by;        // move, source, target, cluster
  std::int64_t started_at = 0;               // Unix seconds; 0 if not reported
  std::uint64_t rate = 0;                    // this move's own rate limit; 0 if it has none
  std::optional<MoveReportView> report;
  std::string report_error;
  // These are empty for a partition with one copy.
  std::string owner;
  std::vector<std::string> replicas, in_sync, adding, removing, to_replicas;
};

// The statistics of a completed move. Fields that were not reported are 0.
struct ReceiptView {
  std::uint64_t records = 0, first = 0, end = 0, bytes = 0;
  std::uint64_t frozen_ms = 0, passes = 0, retries = 0, damaged_blocks = 0;
  std::uint64_t copy_ms = 0, drain_ms = 0, verify_ms = 0, install_ms = 0, flip_ms = 0;
  std::string digest;
};

struct EndedMoveView {
  std::uint64_t id = 0;
  std::string topic;
  std::uint64_t partition = 0;
  std::string from, from_disk, to, to_disk, reason, outcome, why;
  std::int64_t started_at = 0, ended_at = 0;
  std::optional<std::uint64_t> took_ms;
  std::optional<ReceiptView> receipt;
  std::vector<std::string> from_replicas, to_replicas;  // empty for a partition with one copy
};

struct MovesView {
  std::vector<MoveView> moves;
  bool paused = false;                // all moves are paused
  std::optional<std::uint64_t> rate;  // the cluster throttle, if set; 0 means no limit
  bool gentle = false;                // the cluster throttle is gentle
  std::vector<EndedMoveView> history;
};

Result<MovesView> read_moves(std::string body);
struct OneMove {
  std::optional<MoveView> running;
  std::optional<EndedMoveView> ended;
};
Result<OneMove> read_move(std::string body);

// Returns the warning for a move whose rate limit (`budget`) does not exceed the partition's write
// rate (`written`). Both are in bytes per second.
std::string slower_than_writes(const std::string& partition, std::uint64_t budget,
                               std::uint64_t written, bool replicated);

// The response to a request to start or abort a move.
struct StartedMove {
  std::uint64_t id = 0;
  std::string topic;
  std::uint64_t partition = 0;
  std::string from, to, to_disk, outcome;
  std::string to_disk_path;  // empty if not reported
  // In bytes per second. Set only if the move will not converge.
  std::uint64_t written = 0, budget = 0;
  // Of a replicated partition: before and after a start, or after an abort.
  std::vector<std::string> from_replicas, replicas;
};
Result<StartedMove> read_started(std::string body);
// Return the result of a start request, with the command to run next, and of an abort request.
std::string started_text(const StartedMove& move);
std::string aborted_text(const StartedMove& move);

// The response to a pause or resume request.
struct PauseView {
  std::string topic;  // set if the request was for one move
  std::uint64_t partition = 0, id = 0;
  std::string node;  // set if it was for one node; if neither is set, it was for all moves
  bool paused = false, changed = false;
  std::vector<std::string> paused_by;
};
Result<PauseView> read_pause(std::string body);
// Returns the result, followed by any other pauses that still apply to a resumed move.
std::string pause_text(const PauseView& pause);

// The cluster-wide rate limit for moves.
struct ThrottleView {
  std::optional<std::uint64_t> rate;  // unset: each node's configuration applies; 0: no limit
  std::optional<bool> changed;        // present only after set or clear
  bool gentle = false;                // instead of a rate
};
Result<ThrottleView> read_throttle(std::string body);
// Returns the limit as one line.
std::string throttle_text(const ThrottleView& throttle);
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
  MoveView move;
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
std::string moves_table(const std::vector<MoveView>& moves, bool detail);
// Returns a slower_than_writes() line for each move that will not converge.
std::string slow_lines(const std::vector<MoveView>& moves);
// Sums up the moves away from `node` in one line: bytes, rate and time left. The figures exclude
// those of its `owned` partitions that are not moving yet. Returns "" if no move reports any bytes.
std::string drain_progress(const std::string& node, std::uint64_t owned,
                           const std::vector<MoveView>& moves);
// Returns a table of ended moves in the given order (the server sends the newest first).
std::string history_table(const std::vector<EndedMoveView>& moves);
std::string move_page(const MoveView& move);
std::string move_page(const EndedMoveView& move);

// Returns a progress bar of `width` cells, such as "[#####.....]". It is full only at 100%.
std::string bar(std::uint64_t done, std::uint64_t total, std::size_t width);

// Returns the lines of the --watch screen, cut to fit `size`.
std::vector<std::string> watch_screen(const std::vector<MoveView>& moves,
                                      const std::vector<std::string>& recent, ScreenSize size);

// Returns one line for each move that has changed since `before`: it started, entered a new phase,
// copied another 10%, or became blocked or unblocked, for example. Moves that have ended are
// omitted.
std::vector<std::string> changes(const std::vector<MoveView>& before,
                                 const std::vector<MoveView>& now);
// Returns the moves of `before` that are missing from `now`.
std::vector<MoveView> gone(const std::vector<MoveView>& before, const std::vector<MoveView>& now);
// Returns the --watch line that reports how a move ended.
std::string end_line(const EndedMoveView& move);

// Returns the items of a list that commas or spaces separate.
std::vector<std::string> items_in(const std::string& list);

}  // namespace narad::cli
