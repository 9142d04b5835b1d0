#include "internal/messages/broker/fair_turns.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace narad::broker {
namespace {

std::uint32_t capped(std::uint64_t number) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(number, UINT32_MAX));
}

// REQUIRES: the source has a message.
FairRank rank_of(const FairTurns::Source& source) {
  FairRank rank = source.offer.next.value_or(FairRank());
  if (source.attended) rank.leases = capped(std::uint64_t{rank.leases} * 3 / 2);
  return rank;
}

}  // namespace

bool is_better(const FairOffer& a, const FairOffer& b) {
  return a.next && (!b.next || std::tie(*a.next, b.idle) < std::tie(*b.next, a.idle));
}

void add_offer(FairOffer& all, const FairOffer& more) {
  const bool has_tenants = all.has_tenants || more.has_tenants;
  if (is_better(more, all)) all = more;
  all.has_tenants = has_tenants;
}

std::uint64_t FairTurns::passed_over(const Source& source) const {
  const auto found = passed_over_.find(source.id);
  return found == passed_over_.end() ? 0 : found->second;
}

std::optional<FairTurns::Turn> FairTurns::choose(std::span<const Source> sources,
                                                 const Request& request) const {
  const auto goes_before = [this](const Source& a, const Source* b) {
    return b == nullptr || std::tuple(rank_of(a), a.attended, b->offer.idle, passed_over(*b)) <
                               std::tuple(rank_of(*b), b->attended, a.offer.idle, passed_over(a));
  };
  const Source* best = nullptr;
  const Source* second = nullptr;
  std::uint32_t ready = 0;
  for (const Source& source : sources) {
    if (!source.offer.next) continue;
    ++ready;
    if (goes_before(source, best)) {
      second = std::exchange(best, &source);
    } else if (goes_before(source, second)) {
      second = &source;
    }
  }
  if (best == nullptr) return std::nullopt;
  if (!request.terms.oldest_first && rank_of(*best) > request.terms.worst) return std::nullopt;

  // As within a partition, a key that holds its share of the workers is not starving.
  const Source* starved = nullptr;
  for (const Source& source : sources) {
    if (source.offer.next && !source.attended && &source != best &&
        rank_of(source).leases <= rank_of(*best).leases / 2 &&
        (starved == nullptr || passed_over(source) > passed_over(*starved)))
      starved = &source;
  }
  if (request.terms.oldest_first) {
    const bool is_due = starved != nullptr && passed_over(*starved) > passed_over(*best);
    return Turn{(is_due ? starved : best)->id, request.terms, request.room};
  }
  if (starved != nullptr) {
    const std::uint64_t owed = passed_over(*starved) / ((kOldestEvery - 1) * std::uint64_t{ready - 1});
    const std::uint32_t share = std::min(request.room, (request.max - 1) / kOldestEvery + 1);
    if (owed > 0) return Turn{starved->id, {.oldest_first = true}, std::min(capped(owed), share)};
  }
  Turn turn{best->id, request.terms, request.room};
  if (second == nullptr) return turn;
  // Each source may fill its share of a batch at once, which keeps the calls few.
  FairRank worst = rank_of(*second);
  worst.leases = capped(std::uint64_t{worst.leases} + (request.max - 1) / ready);
  turn.terms.worst = std::min(worst, request.terms.worst);
  return turn;
}

void FairTurns::on_leased(std::span<const Source> sources, const Turn& turn, std::uint32_t leases) {
  if (leases == 0) return;
  for (const Source& source : sources) {
    std::uint64_t& count = passed_over_[source.id];
    count = source.id == turn.id || !source.offer.next ? 0 : count + leases;
  }
}

}  // namespace narad::broker
