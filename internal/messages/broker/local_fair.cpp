// The part of LocalBroker that chooses between the partitions of a fair topic, and lists their
// keys.
#include <algorithm>
#include <iterator>
#include <span>
#include <string_view>
#include <vector>

#include "internal/messages/broker/local_broker.h"
#include "pkg/base/assert.h"

namespace narad::broker {
namespace {

// A consume spends this long on opening and scanning partitions before it chooses among them.
constexpr Nanos kProbingTime = std::chrono::milliseconds(300);
constexpr Nanos kListTime = std::chrono::seconds(2);

std::uint32_t count_owners(const metastore::TopicRow& row) {
  std::vector<std::string_view> owners;
  for (const Assignment& assignment : row.assignments) {
    if (assignment.used && std::ranges::find(owners, assignment.owner_node) == owners.end())
      owners.emplace_back(assignment.owner_node);
  }
  return std::max(static_cast<std::uint32_t>(owners.size()), 1U);
}

LeasesElsewhere leases_beside(std::uint32_t partition, std::span<const FairTurns::Source> sources) {
  LeasesElsewhere leases;
  for (const FairTurns::Source& source : sources) {
    if (source.id == partition) continue;
    for (unsigned priority = kFirstPriority; priority <= kLastPriority; ++priority) {
      leases.held[priority] += source.offer.lines[priority].held;
      leases.debt[priority] += source.offer.lines[priority].debt;
    }
  }
  return leases;
}

}  // namespace

LocalBroker::Offers LocalBroker::offers_of(const metastore::TopicRow& row,
                                           std::optional<PartitionId> pinned) {
  Offers offers;
  TopicPartition id{row.topic.name, PartitionId(0)};
  for (const Assignment& assignment : row.assignments) {
    const bool counts = assignment.owner_node == node_id_ && assignment.used &&
                        pinned.value_or(id.partition) == id.partition;
    const auto open = counts ? partitions_.find_open(id) : nullptr;
    if (open && open->incarnation == row.topic.incarnation) {
      delivery::Delivery& consumers = *open->delivery;
      apply_settings(consumers, row.topic);
      const FairOffer offer = consumers.fair_offer(caps_of(row.topic));
      if (!consumers.is_offer_prepared()) offers.unprepared.push_back(id.partition);
      // A partition that fails stays a source, so that the consume reports its error.
      if (const auto may = storage::may_serve(storage::Purpose::lease, open->standing());
          !may || may.value()) {
        offers.sources.push_back({id.partition.value(), offer});
        add_offer(offers.best, offer);
      }
    } else if (counts) {
      offers.unprepared.push_back(id.partition);
    }
    id.partition = id.partition.next();
  }
  return offers;
}

Task<void> LocalBroker::prepare_offers(metastore::TopicRowPtr row,
                                       std::vector<PartitionId> partitions) {
  const Deadline until = Deadline::after(env_, kProbingTime);
  for (const PartitionId partition : partitions) {
    if (until.passed(env_)) break;
    delivery::ConsumeOptions options;
    options.fair = FairTerms::probe();
    // A consume that finds nothing polls every partition, and reports their errors.
    (void)co_await consume_from({row->topic.name, partition}, row, std::move(options));
  }
}

Task<void> LocalBroker::consume_by_rank(metastore::TopicRowPtr row,
                                        std::optional<PartitionId> pinned, std::uint32_t max,
                                        const LeaseTerms& terms, Offers offers,
                                        std::vector<LeasedMessage>& messages) {
  if (!offers.unprepared.empty()) {
    co_await prepare_offers(row, std::move(offers.unprepared));
    offers = offers_of(*row, pinned);
  }
  if (!offers.best.has_tenants && terms.fair == FairTerms()) co_return;
  const auto turns = [&]() -> FairTurns& {
    return rotations_.of(*metastore_.view(), row->topic.incarnation).fair[pinned];
  };
  const std::uint32_t owners = count_owners(*row);
  Nanos first_lease{0};
  for (std::uint64_t bytes = 0, bytes_max = answer_bytes_max(terms.bytes_max);
       messages.size() < max && bytes < bytes_max;) {
    if (!messages.empty() && env_.clock.mono() - first_lease > kFillTime) break;
    const auto room = static_cast<std::uint32_t>(max - messages.size());
    const auto turn = turns().choose(offers.sources, {terms.fair, max, room});
    if (!turn) break;
    NARAD_ASSERT(turn->max <= room, "a turn must fit the batch");
    delivery::ConsumeOptions options = options_of(row->topic, terms);
    options.records_max = turn->max;
    options.bytes_max = bytes_max - bytes;
    options.fair = turn->terms;
    options.elsewhere = leases_beside(turn->id, offers.sources);
    options.elsewhere.owners = owners;
    const TopicPartition id{row->topic.name, PartitionId(turn->id)};
    auto part = co_await consume_from(id, row, std::move(options));
    const auto leased = static_cast<std::uint32_t>(part ? part.value().size() : 0);
    turns().on_leased(*turn, leased);
    if (leased > 0) {
      if (messages.empty()) first_lease = env_.clock.mono();
      for (const LeasedMessage& message : part.value()) bytes += message.record.bytes();
      std::ranges::move(part.value(), std::back_inserter(messages));
    }
    // The caller gives the rest of its spare turns to the leader.
    if (leased == room || terms.fair.is_spare()) break;
    const auto open = partitions_.find_open(id);
    const auto source = std::ranges::find(offers.sources, turn->id, &FairTurns::Source::id);
    NARAD_ASSERT(source != offers.sources.end());
    source->offer = turn->offer_after(
        source->offer, open ? open->delivery->fair_offer(caps_of(row->topic)) : FairOffer(),
        leased);
  }
}

std::optional<FairOffer> LocalBroker::fair_offer(const std::string& topic,
                                                 Incarnation incarnation) {
  const auto found = row(topic, incarnation);
  if (!found || !found.value()->topic.fair_rules().fair) return std::nullopt;
  return offers_of(*found.value()).best;
}

Task<Result<KeyList>> LocalBroker::keys(wire::KeysCall call) {
  NARAD_CO_TRY(const Queue queue,
               co_await open_queue(call.partition, call.incarnation, Watermark::may_lag));
  if (!queue.row->topic.fair_rules().fair)
    co_return Error(Errc::not_owner, "the owner does not know yet that the topic is fair");
  if (!queue.pin) co_return KeyList();
  co_return co_await (*queue.pin)
      ->delivery->list_keys(call.most, call.order, Deadline::after(env_, kListTime));
}

}  // namespace narad::broker
