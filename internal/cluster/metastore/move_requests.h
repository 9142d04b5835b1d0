#pragma once
// Executes operator requests about moves (start, abort, throttle, pause) through a Proposer, on any
// node. The decisions are made in move_rules.h. Each function passes a read barrier first, so that
// it acts on the leader's state and not on a stale local view.
#include <optional>
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/metastore/rules/move_rules.h"

namespace narad::metastore {

// The deadline of each read barrier.
inline constexpr Nanos kOrderBarrier = std::chrono::seconds(2);

// Passes a read barrier, after which the local view includes everything that the leader had
// committed. Errors: unavailable.
Task<Result<void>> catch_up(Proposer& proposer);

enum class StartOutcome : std::uint8_t {
  started,
  given,       // the partition was never used, so it was reassigned without a copy
  there,       // it is already at the destination; nothing was changed
  on_its_way,  // it is already moving there; nothing was changed
  refused,
};
struct StartAnswer {
  StartOutcome outcome = StartOutcome::refused;
  MoveRefusal refusal;
  RaftIndex move_id{0};  // started, given, on_its_way
  Assignment before;     // when the request was checked
  Assignment now;        // afterwards
};
// Errors: not_found (topic, partition or member); unavailable (nothing was changed);
// unknown_outcome.
Task<Result<StartAnswer>> start_move(Env& env, Proposer& proposer, MoveRequest request);

struct AbortAnswer {
  bool aborted = false;
  MoveRefusal refusal;  // set if not aborted
  Assignment read;      // before the abort; has no target if there was no move
  Assignment now;       // afterwards, as confirmed by the leader
};
// Clears the target of the move that was read, then reads the outcome back from the leader.
// `aborted` is true exactly if the owner is unchanged and that target is no longer set. `why` is
// stored in the history. Errors: not_found; unavailable (nothing was changed); unknown_outcome (the
// move may have been aborted, or may be later).
Task<Result<AbortAnswer>> abort_move(Env& env, Proposer& proposer, AbortRequest request,
                                     std::string why);

// The move throttle after a request.
struct RateAnswer {
  bool changed = false;
  std::optional<std::uint64_t> now;  // State::move_rate
  bool gentle = false;               // State::moves_gentle
};
// Sets the move throttle (State::move_rate), whatever its previous value. Errors: invalid_argument;
// unavailable (nothing was changed); unknown_outcome.
Task<Result<RateAnswer>> set_move_rate(Proposer& proposer, std::optional<std::uint64_t> rate);
// Replaces the move throttle with State::moves_gentle. Errors as for set_move_rate().
Task<Result<RateAnswer>> set_moves_gentle(Proposer& proposer);

struct PauseAnswer {
  bool changed = false;
  std::optional<MoveRefusal> refusal;  // only for a single move; nothing was changed
  Assignment now;                      // the current assignment, if a partition was named
};
// Pauses or resumes moves. Errors: not_found (topic, partition or member); unavailable (nothing was
// changed); unknown_outcome.
Task<Result<PauseAnswer>> pause_moves(Proposer& proposer, PauseRequest request);

}  // namespace narad::metastore
