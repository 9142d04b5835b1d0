#include "internal/testing/simtest/checks/exemptions.h"

#include <algorithm>
#include <bit>
#include <optional>

namespace narad::simtest::swarm {
namespace {

using namespace std::chrono_literals;
using enum BreachRule::Role;
using enum BreachRule::Topics;
using enum Moment::Of;

// The time that the nodes get, after a fault has ended, to learn who owns each partition.
constexpr Time kAftermath = 3s;
// And after they have replaced an owner.
constexpr Time kChangeOfOwner = 500ms;
// A node takes its disk for stalled only after this time.
constexpr Time kStallNoticed = 4s;

constexpr std::uint32_t kOfLeases = kLeaseHolds | kNoUnknownLease | kSettlementHolds | kLimitsHold |
                                    kNoFailureAdded | kFailuresKept | kWaitHolds;

constexpr std::uint32_t kOfUnseenLeases = kNoUnknownLease | kNoFailureAdded | kOfferedInOrder;

constexpr BreachRule kExemptions[] = {
    {"the last second of leases and acks", "guarantees.md",
     "its owner crashes, is cut off or is replaced within about a second after the consume",
     kOfLeases, unordered, kNodeFailure, kOwner, change, 2s},
    {"the last seconds of counts and backoffs", "retries.md",
     "A crash can lose the last seconds of them", kFailuresKept | kWaitHolds, all, kNodeFailure,
     kOwner, change, 6s},
    {"a lease that runs out after a crash", "work-queue.md",
     "a lease that runs out after a crash or a failover counts as a failure only if",
     kFailuresKept | kWaitHolds, unordered, kNodeFailure, kOwner, lapse, 0s},
    {"a settlement at a replaced owner", "guarantees.md",
     "The acks and extensions that it takes meanwhile are lost", kOfLeases, unordered, kSilence,
     kFormerOwner, change, 0s},
    {"a delivery by a replaced owner", "guarantees.md",
     "it can deliver a message that its successor has deleted", kRemovalHolds | kWaitHolds,
     unordered, kSilence, kFormerOwner, sighting, 0s},
    {"a lost response to a consume", "retries.md",
     "even if the response never reached the consumer", kOfUnseenLeases, all, kNodeFailure,
     kOwner | kEntrance, unanswered, 0s},
    {"a revocation that ends with its process", "retries.md",
     "even if the response never reached the consumer", kOfUnseenLeases, all,
     kCrash | kPowerCut | kDiskErrors | kStopWhileCutOff, kEntrance, consume, 2s},
    {"a revocation by an owner that exits because it cannot store the lease", "retries.md",
     "even if the response never reached the consumer", kOfUnseenLeases, ordered, kDiskErrors,
     kOwner, consume, 2s},
    {"a revocation that a stall holds up until a reset", "retries.md",
     "even if the response never reached the consumer", kOfUnseenLeases, all, kReset, kOwner,
     consume, 2s},
    {"a short lease that runs out while a replica holds up its consume", "retries.md",
     "even if the response never reached the consumer", kNoFailureAdded, all, kNodeFailure,
     kReplicaOnPath, overdue, 0s},
    {"a peek of a replaced owner", "guarantees.md",
     "keeps leasing until it learns that it was replaced", kPeekIsWhole, all,
     kSilence | kDiskErrors, kFormerOwner, sighting, 0s},
    {"a copy from a mirror", "guarantees.md",
     "the node that accepted it fails, and its mirrors dispatch it too", kStoredOnce,
     without_window, kNodeFailure, kEntrance, produce, 6s},
    {"a reroute", "guarantees.md", "it was rerouted while its first commit had an unknown outcome",
     kStoredOnce, without_window, kNodeFailure, kReplicaOnPath, produce, 1s},
    {"a repeated copy", "guarantees.md",
     "a redrive, a dead letter or a copy to a child is repeated after a failure", kStoredOnce,
     without_window, kNodeFailure, kReplicaOnPath, copy, 2s},
    {"a copy to a partition that a stop blocks", "guarantees.md",
     "can be repeated if its target takes longer than", kStoredOnce, without_window, kOrderlyStop,
     kNeededOnPath, copy, 0s},
    {"the wrong clock of a single node", "operate/one-copy.md",
     "it may deliver delayed messages early, and a start with a fast clock shortens running leases",
     kDelayHolds | kOfLeases | kStoredOnce, all, kLoneWrongClock, kReplicaOnPath, life, 0s},
    {"a dead letter whose commit has failed", "work-queue.md",
     "the ack succeeds, and the dead letter may still arrive", kSettlementHolds, all, kNodeFailure,
     kReplicaOnPath, late_ack, 0s},
    {"a dead letter for a full disk", "operate/disks.md",
     "They wait in their source if they do not fit", kDeadLetterLeaves, all, kFullDisk,
     kReplicaOnPath, sighting, 0s},
};

bool intersect(const PartitionSet& a, const PartitionSet& b) {
  return std::ranges::any_of(a, [&](const auto& item) {
    const auto other = b.find(item.first);
    return other != b.end() && (other->second & item.second) != 0;
  });
}

std::optional<Time> last_time_as_owner(const Incident& fault, const PartitionSet& partitions) {
  std::optional<Time> last;
  for (const auto& [partition, until] : fault.owned_until) {
    const auto topic = partitions.find(partition.first);
    if (topic != partitions.end() && ((topic->second >> partition.second) & 1U) != 0)
      last = std::max(last.value_or(until), until);
  }
  return last;
}

// A former owner learns of its successor by storing metadata. If its disk stalls before that, it
// stays unaware until it notices the stall.
Time end_of_unawareness(const Incident& fault, std::span<const Incident> incidents) {
  Time end = fault.span.to;
  if (fault.cause != kSilence) return end;
  for (const Incident& stall : incidents) {
    if (stall.cause == kStalledDisk && stall.span.from >= fault.span.from &&
        stall.span.from - kAftermath <= fault.span.to &&
        std::ranges::includes(fault.nodes, stall.nodes))
      end = std::max(end, std::min(stall.span.to, stall.span.from + kStallNoticed));
  }
  return end;
}

// A window drops a repeated copy "unless the outage lasts longer than the window" (ordering.md).
// The messages that are produced to a topic with a window pass no WAL, so nothing repeats them.
bool is_stopped_by_window(const BreachRule& rule, const Incident& fault, const Breach& breach) {
  if (rule.topics != without_window) return false;
  if (rule.moment == produce) return breach.first_has_window;
  const bool has_ended = fault.span.to != Time::max();
  return breach.window > 0s && !(has_ended && fault.span.to - fault.span.from > breach.window);
}

bool has_struck(const BreachRule& rule, const Incident& fault, const Breach& breach,
                std::span<const Incident> incidents) {
  if ((fault.cause & rule.causes) == 0) return false;
  // A later owner has ended the message's lease, whatever the crash had left behind.
  if (fault.cause == kCrash && breach.promise == kNoUnknownLease &&
      breach.given_back_at > fault.span.from)
    return false;
  const Time end =
      rule.roles == kFormerOwner ? end_of_unawareness(fault, incidents) : fault.span.to;
  const std::optional<Time> owned_until = last_time_as_owner(fault, breach.home);
  const auto has_role = [&](const Moment& moment) {
    unsigned roles = fault.nodes.contains(moment.via) ? kEntrance : 0;
    if (intersect(breach.path, fault.replicated)) roles |= kReplicaOnPath;
    if (intersect(breach.path, fault.needing)) roles |= kNeededOnPath;
    if (owned_until) roles |= kFormerOwner;
    // A process that has ended confirms nothing, so another owner has confirmed that change.
    const bool is_too_late =
        fault.cause == kCrash && moment.of == change && moment.span.from > fault.span.from;
    if (owned_until && moment.span.from - kChangeOfOwner <= *owned_until && !is_too_late)
      roles |= kOwner;
    return (roles & rule.roles) != 0;
  };
  return std::ranges::any_of(breach.moments, [&](const Moment& moment) {
    return moment.of == rule.moment && moment.span.to + rule.lead >= fault.span.from &&
           moment.span.from - kAftermath <= end && has_role(moment);
  });
}

}  // namespace

std::string_view to_string(Promise promise) {
  constexpr std::string_view kNames[] = {"lost",
                                         "altered",
                                         "stored twice",
                                         "before its delay",
                                         "before the end of its wait",
                                         "lease lost",
                                         "unknown lease",
                                         "failures forgotten",
                                         "failures added",
                                         "settlement undone",
                                         "removal undone",
                                         "out of order",
                                         "limit exceeded",
                                         "no progress",
                                         "wrong response",
                                         "wrong counts",
                                         "overtaken",
                                         "missing from a peek",
                                         "removed early",
                                         "dead letter stuck"};
  return kNames[std::countr_zero(static_cast<std::uint32_t>(promise))];
}

std::span<const BreachRule> exemptions() { return kExemptions; }

std::span<const BreachRule> known_findings() { return {}; }

const BreachRule* find_rule(std::span<const BreachRule> rules, const Breach& breach,
                            std::span<const Incident> incidents) {
  const std::uint32_t promises = breach.promise | (breach.may_be_duplicate ? kStoredOnce : 0U);
  for (const BreachRule& rule : rules) {
    if ((rule.promises & promises) == 0 || rule.topics == (breach.ordered ? unordered : ordered))
      continue;
    const auto applies = [&](const Incident& fault) {
      return !is_stopped_by_window(rule, fault, breach) &&
             has_struck(rule, fault, breach, incidents);
    };
    if (std::ranges::any_of(incidents, applies)) return &rule;
  }
  return nullptr;
}

}  // namespace narad::simtest::swarm
