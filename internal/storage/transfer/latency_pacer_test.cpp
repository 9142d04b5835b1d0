// Runs LatencyPacer and CommitLatency together against a model of a disk.
#include "internal/storage/transfer/latency_pacer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace narad::transfer {
namespace {

using namespace std::chrono_literals;
using Nanos = std::chrono::nanoseconds;
constexpr double kMiB = 1 << 20;

// A disk that serves one request at a time, in order of arrival. A client commits to it at a fixed
// interval, and a copy writes one piece after another.
struct Model {
  Nanos sync = 300us;  // the cost of any request
  double mib_per_second = 400;
  Nanos commit_every = 3ms;
  std::uint64_t write_rate = 0;
  bool clients = true, copying = true, paced = true;
  bool is_source = false;  // which end of the move the disk is reported as

  struct Outcome {
    double mib_per_second = 0;
    double above_target = 0;  // the share of commits
  };
  Outcome run(Nanos length) {
    const Nanos end = now + length;
    const std::uint64_t copied_before = copied;
    double commits = 0, above = 0;
    while (now < end) {
      const Nanos never = Nanos::max();
      const Nanos commit_at = clients ? std::max(now, next_commit) : never;
      const Nanos piece_at = copying ? std::max(now, next_piece) : never;
      now = std::min({commit_at, piece_at, next_sample});
      if (now == next_sample) {
        sample();
      } else if (now == commit_at) {
        above += step_commit(commits) ? 1 : 0;
      } else {
        step_copy();
      }
    }
    return {static_cast<double>(copied - copied_before) / kMiB /
                std::chrono::duration<double>(length).count(),
            above / std::max(commits, 1.0)};
  }

  Nanos serve(std::uint64_t bytes) {
    const std::chrono::duration<double> transfer(static_cast<double>(bytes) / kMiB /
                                                 mib_per_second);
    idle_at = std::max(idle_at, now) + sync + std::chrono::duration_cast<Nanos>(transfer);
    return idle_at;
  }
  // Starts or ends a commit. Returns true if one ended above the target.
  bool step_commit(double& commits) {
    if (!commit_began) {
      commit_began = now;
      next_commit = serve(0);
      return false;
    }
    const Nanos took = now - *commit_began;
    latency.on_commit(now, took);
    next_commit = *commit_began + commit_every;
    commit_began.reset();
    ++commits;
    return took > 5ms;
  }
  void step_copy() {
    if (piece == 0) {
      piece = paced ? pacer.piece_bytes(1u << 20) : 1u << 20;
      piece_began = now;
      latency.begin_copy(now);
      next_piece = serve(piece);
      return;
    }
    latency.end_copy(now);
    copied += piece;
    if (const std::uint64_t rate = paced ? pacer.rate() : 0; rate != 0) {
      next_piece = piece_began + Nanos(static_cast<Nanos::rep>(piece * 1'000'000'000 / rate));
    }
    piece = 0;
  }
  void sample() {
    next_sample += LatencyPacer::kInterval;
    const CommitCounts counts = latency.counts();
    pacer.on_sample({now, copied, write_rate, is_source ? CommitCounts{} : counts,
                     is_source ? counts : CommitCounts{}});
    pacer.check_invariants();
  }
  // Lets clients commit for a while before the move begins.
  void warm_up() {
    copying = false;
    run(3s);
    copying = true;
  }
  double full_speed() const {
    Model other = *this;
    other.paced = false;
    return other.run(10s).mib_per_second;
  }

  CommitLatency latency{5ms};
  LatencyPacer pacer;
  Nanos now{0}, idle_at{0}, next_commit{0}, next_piece{0}, next_sample{0}, piece_began{0};
  std::optional<Nanos> commit_began;
  std::uint64_t piece = 0, copied = 0;
};

TEST(LatencyPacer, CommitsWithinTheTarget_TheMoveRunsAtFullSpeed) {
  Model disk;
  disk.warm_up();
  const double full = disk.full_speed();
  EXPECT_EQ(disk.run(10s).mib_per_second, full);
  EXPECT_EQ(disk.pacer.slowed_by(), LatencyPacer::Side::none);
}

TEST(LatencyPacer, LargePiecesDelayCommits_SmallerOnesKeepMostOfTheSpeed) {
  Model disk;
  disk.mib_per_second = 80;  // 13 ms for a full piece
  disk.warm_up();
  const double full = disk.full_speed();
  disk.run(10s);
  const Model::Outcome outcome = disk.run(60s);
  EXPECT_LT(outcome.above_target, 0.03);
  EXPECT_GT(outcome.mib_per_second, 0.7 * full);
  EXPECT_EQ(disk.pacer.slowed_by(), LatencyPacer::Side::destination);
}

TEST(LatencyPacer, EveryPieceDelaysCommits_TheRateFallsButNotToZero) {
  Model disk;
  disk.mib_per_second = 30;
  disk.is_source = true;
  disk.warm_up();
  const double full = disk.full_speed();
  disk.run(10s);
  const Model::Outcome outcome = disk.run(60s);
  EXPECT_LT(outcome.above_target, 0.05);
  EXPECT_LT(outcome.mib_per_second, full / 4);
  EXPECT_GT(outcome.mib_per_second, full / 20);
  EXPECT_EQ(disk.pacer.slowed_by(), LatencyPacer::Side::source);
}

TEST(LatencyPacer, PartitionIsWrittenFast_TheCopyStillOutrunsIt) {
  Model disk;
  disk.mib_per_second = 30;
  disk.write_rate = 5u << 20;
  disk.warm_up();
  disk.run(10s);
  EXPECT_GT(disk.run(30s).mib_per_second, 9);
}

TEST(LatencyPacer, ClientsStop_FullSpeedReturnsWithinSeconds) {
  Model disk;
  disk.mib_per_second = 30;
  disk.warm_up();
  disk.run(30s);
  ASSERT_NE(disk.pacer.rate(), 0u);
  disk.clients = false;
  disk.run(4s);
  EXPECT_EQ(disk.pacer.slowed_by(), LatencyPacer::Side::none);
}

Model slow_disk() {
  Model disk;
  disk.sync = 12ms;
  disk.mib_per_second = 120;
  disk.commit_every = 41ms;
  return disk;
}

TEST(LatencyPacer, DiskIsAboveTheTargetWithoutAMove_TheMoveIsNotStarved) {
  Model disk = slow_disk();
  disk.warm_up();
  const double full = disk.full_speed();
  EXPECT_GT(disk.run(60s).mib_per_second, 0.5 * full);
}

TEST(LatencyPacer, SlowDiskWhoseClientsBeginDuringTheMove_ItsLatencyIsLearnedInTheGaps) {
  Model disk = slow_disk();
  disk.clients = false;
  disk.run(3s);
  disk.clients = true;
  const double full = disk.full_speed();
  disk.run(10s);
  EXPECT_GT(disk.run(60s).mib_per_second, 0.5 * full);
}

// Returns the pacer's verdict after a sample for each of the source's counts.
LatencyPacer::Side after(const std::vector<CommitCounts>& counts) {
  LatencyPacer pacer;
  Nanos now{0};
  for (const CommitCounts& source : counts) {
    pacer.on_sample({now += LatencyPacer::kInterval, 0, 0, {}, source});
  }
  return pacer.slowed_by();
}

TEST(LatencyPacer, OneSlowCommit_OrEarlierOnes_OrARestart_AreNoReasonToBackOff) {
  using Side = LatencyPacer::Side;
  EXPECT_EQ(after({{0, 0}, {10, 1}}), Side::none);
  EXPECT_EQ(after({{0, 0}, {1, 1}, {2, 2}}), Side::source);
  EXPECT_EQ(after({{900, 500}, {1000, 500}}), Side::none);
  EXPECT_EQ(after({{900, 500}, {10, 5}}), Side::none);
}

TEST(CommitLatency, SlowCommitThatNoCopyOverlapped_DoesNotCount) {
  CommitLatency latency(5ms);
  latency.begin_copy(1s);
  latency.on_commit(1100ms, 50ms);
  EXPECT_EQ(latency.counts().slow, 1u);
  latency.on_commit(20s, 50ms);  // the copy's task was cancelled
  EXPECT_EQ(latency.counts().slow, 1u);
  EXPECT_EQ(latency.counts().all, 2u);
}

}  // namespace
}  // namespace narad::transfer
