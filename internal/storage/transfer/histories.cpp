#include "internal/storage/transfer/histories.h"

#include <algorithm>

#include "internal/core/model/operations/quarantine_reason.h"
#include "internal/storage/transfer/staging_history.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"

namespace narad::transfer {
namespace {

Task<Result<std::string>> compare_block(Env& env, ReadCalls& owners, const CopyInQuestion& copy,
                                        BlockInDoubt block) {
  NARAD_CO_TRY(std::string read,
               co_await owners.chunk(copy.owner, copy.move, block.base, block.from, block.bytes));
  auto compare = [&fs = env.fs, directory = copy.directory, log = copy.log, block,
                  needs_proof = copy.may_be_deleted,
                  read = std::move(read)]() -> Result<std::string> {
    if (needs_proof && !matches_digest(log, block, read))
      return Error(Errc::unavailable,
                   cat("the owner's bytes of segment ", block.base, " do not match its digest"));
    return find_divergence(fs, directory, log, block, read);
  };
  co_return co_await blocking(env, "compare a block", std::move(compare));
}

// Collects the offsets that are damaged at the owner and intact in the copy. Damage that both have
// moved with the partition, and is no reason to keep the copy.
class DamageList {
 public:
  Task<Result<void>> add(Env& env, ReadCalls& owners, const CopyInQuestion& copy,
                         BlockInDoubt block) {
    NARAD_CO_TRY(std::string read,
                 co_await owners.chunk(copy.owner, copy.move, block.base, block.from, block.bytes));
    if (read.size() != block.bytes) {
      co_return Error(Errc::unavailable, cat("the owner returned ", read.size(), " of ",
                                             block.bytes, " bytes of segment ", block.base));
    }
    auto compare = [&fs = env.fs, directory = copy.directory, log = copy.log, block,
                    read = std::move(read)] {
      return intact_only_here(fs, directory, log, block, read);
    };
    NARAD_CO_TRY(const auto range, co_await blocking(env, "compare a block", std::move(compare)));
    if (!range) co_return ok();
    if (!ranges_.empty() && ranges_.back().to >= range->from) {
      ranges_.back().to = range->to;
    } else {
      ranges_.push_back(*range);
    }
    co_return ok();
  }

  bool full() const { return ranges_.size() >= kRangesMax; }

  std::string text() const {
    if (ranges_.empty()) return {};
    std::string list;
    for (const seglog::LostRange& r : ranges_) {
      list += list.empty() ? "" : ", ";
      list += r.to > r.from ? cat("offsets ", r.from, " to ", r.to.value() - 1)
                            : cat("the segment header at offset ", r.from);
    }
    return cat(clause_of(QuarantineReason::damaged_at_owner), list,
               full() ? ", and perhaps more" : "");
  }

 private:
  static constexpr std::size_t kRangesMax = 8;
  std::vector<seglog::LostRange> ranges_;
};

}  // namespace

Task<Result<std::string>> compare_histories(Env& env, ReadCalls& owners, CopyInQuestion copy,
                                            const Listing& listing, std::function<bool()> go_on) {
  DamageList damage;
  for (const StagedSegment& segment : copy.segments) {
    if (!go_on()) co_return Error(Errc::cancelled, "the comparison is no longer needed");
    auto digests = co_await owners.digests(copy.owner, copy.move, segment.base);
    if (!digests && digests.error().code() == Errc::not_found) {
      // An owner without an opening is too old to have digests.
      if (listing.opening == 0 ||
          std::ranges::count(listing.segments, segment.base, &ListedSegment::base) == 0)
        continue;
      co_return Error(Errc::unavailable, cat("the owner has removed segment ", segment.base,
                                             " during the comparison"));
    }
    if (!digests) co_return digests.error();
    const auto damaged =
        copy.may_be_deleted ? damaged_there(segment, digests.value()) : std::vector<BlockInDoubt>();
    for (const BlockInDoubt& block : damaged) {
      NARAD_CO_TRY(co_await damage.add(env, owners, copy, block));
      if (damage.full()) co_return damage.text();
    }
    for (BlockInDoubt block : in_doubt(segment, digests.value())) {
      if (copy.may_be_deleted) block.own_bytes = segment.bytes - block.from;
      NARAD_CO_TRY(std::string why, co_await compare_block(env, owners, copy, block));
      if (!why.empty()) co_return why;
    }
  }
  co_return damage.text();
}

}  // namespace narad::transfer
