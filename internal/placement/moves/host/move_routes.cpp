#include "internal/placement/moves/host/move_routes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/shared_calls.h"
#include "internal/core/model/operations/move_fields.h"
#include "internal/placement/moves/host/move_calls.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::moves::host {
namespace {

using HandlersPtr = std::shared_ptr<const MoveHandlers>;

http::Response answer(std::string body) {
  return peer::success_response(std::move(body), peer::kJsonBody);
}
http::Response refuse(const Error& error) { return peer::refusal_response(error); }

// A whole number in the path or in the query, at most `max`.
Result<std::uint64_t> number(std::string_view name, std::string_view text, std::uint64_t max) {
  const auto value = parse_number<std::uint64_t>(text);
  if (!value || *value > max) {
    return Error(Errc::invalid_argument, cat(name, ": a whole number up to ", max,
                                             " was expected, not \"", text.substr(0, 40), "\""));
  }
  return *value;
}
Result<std::uint64_t> number(const http::Query& query, std::string_view name, std::uint64_t max) {
  NARAD_TRY(auto text, query.get(name));
  if (!text) return Error(Errc::invalid_argument, cat("the query has no ", name));
  return number(name, *text, max);
}

Result<TopicPartition> partition_of(const http::Request& request) {
  TopicPartition partition;
  partition.topic = std::string(request.match.param("topic"));
  NARAD_TRY(validate_topic_name(partition.topic));
  NARAD_TRY(const auto index, number("partition", request.match.param("partition"), UINT32_MAX));
  partition.partition = PartitionId(static_cast<std::uint32_t>(index));
  return partition;
}

Result<MoveRef> move_of(const http::Request& request) {
  MoveRef move;
  NARAD_TRY(move.partition, partition_of(request));
  const http::Query query(request.query());
  NARAD_TRY(const auto id, number(query, "move", kNumberMax));
  NARAD_TRY(const auto incarnation, query.get("incarnation"));
  const auto bits = parse_hex16(incarnation.value_or(""));
  if (!bits) return Error(Errc::invalid_argument, "incarnation: 16 hex digits were expected");
  move.move_id = RaftIndex(id);
  move.incarnation = Incarnation(*bits);
  return move;
}

Result<Offset> base_of(const http::Request& request) {
  NARAD_TRY(const auto base, number("segment", request.match.param("base"), kNumberMax));
  return Offset(base);
}

// The caller's page size in segments, and the base offset before which the page ends.
struct Paging {
  std::size_t most = wire::kSegmentsPerPage;
  std::optional<Offset> before;
};
Result<Paging> paging_of(const http::Request& request) {
  const http::Query query(request.query());
  Paging paging;
  if (query.count("page") > 0) {
    NARAD_TRY(const auto most, number(query, "page", wire::kSegmentsPerPage));
    paging.most = std::max<std::size_t>(most, 1);
  }
  if (query.count("before") == 0) return paging;
  NARAD_TRY(const auto before, number(query, "before", kNumberMax));
  paging.before = Offset(before);
  return paging;
}

Task<http::Response> listing(HandlersPtr handlers, http::Request request) {
  auto move = move_of(request);
  if (!move) co_return refuse(move.error());
  const auto paging = paging_of(request);
  if (!paging) co_return refuse(paging.error());
  auto found = co_await handlers->source->listing({}, std::move(move.value()));
  if (!found) co_return refuse(found.error());
  const auto [most, before] = paging.value();
  co_return answer(wire::encode(wire::page_of(std::move(found.value()), before, most)));
}

struct Range {
  Offset base{0};
  std::uint64_t from = 0;
  std::uint64_t length = 0;
};
// Validates the range before anything is allocated for it, and limits it to one chunk.
Result<Range> range_of(const http::Request& request) {
  Range range;
  NARAD_TRY(range.base, base_of(request));
  const http::Query query(request.query());
  NARAD_TRY(range.from, number(query, "from", kSegmentBytesMax));
  NARAD_TRY(range.length, number(query, "len", kSegmentBytesMax));
  if (range.length == 0) return Error(Errc::invalid_argument, "len: must not be 0");
  range.length = std::min(range.length, kChunkBytesMax);
  return range;
}

Task<http::Response> segment(HandlersPtr handlers, http::Request request) {
  auto move = move_of(request);
  if (!move) co_return refuse(move.error());
  const auto range = range_of(request);
  if (!range) co_return refuse(range.error());
  const Range r = range.value();
  auto bytes =
      co_await handlers->source->chunk({}, std::move(move.value()), r.base, r.from, r.length);
  if (!bytes) co_return refuse(bytes.error());
  co_return peer::success_response(std::move(bytes.value()));
}

Task<http::Response> digests(HandlersPtr handlers, http::Request request) {
  auto move = move_of(request);
  if (!move) co_return refuse(move.error());
  const auto base = base_of(request);
  if (!base) co_return refuse(base.error());
  auto found = co_await handlers->source->digests({}, std::move(move.value()), base.value());
  if (!found) co_return refuse(found.error());
  co_return answer(wire::encode(found.value()));
}

Task<http::Response> freeze(HandlersPtr handlers, http::Request request) {
  const auto partition = partition_of(request);
  if (!partition) co_return refuse(partition.error());
  auto call = wire::decode_freeze_request(request.body);
  if (!call) co_return refuse(call.error());
  if (call.value().move.partition != partition.value()) {
    const Error error(Errc::invalid_argument, "the body and the path name different partitions");
    co_return refuse(error);
  }
  const auto paging = paging_of(request);
  if (!paging) co_return refuse(paging.error());
  auto frozen = co_await handlers->source->freeze({}, std::move(call.value()));
  if (!frozen) co_return refuse(frozen.error());
  if (auto& listed = frozen.value().listing; listed) {
    *listed = wire::page_of(std::move(*listed), std::nullopt, paging.value().most);
  }
  co_return answer(wire::encode(frozen.value()));
}

Task<http::Response> source_status(HandlersPtr handlers, http::Request request) {
  auto move = move_of(request);
  if (!move) co_return refuse(move.error());
  auto found = co_await handlers->status->source_status({}, std::move(move.value()));
  if (!found) co_return refuse(found.error());
  co_return answer(wire::encode(found.value()));
}

Task<http::Response> sweep_status(HandlersPtr handlers, http::Request request) {
  auto move = move_of(request);
  if (!move) co_return refuse(move.error());
  auto found = co_await handlers->status->sweep_status({}, std::move(move.value()));
  if (!found) co_return refuse(found.error());
  co_return answer(wire::encode(found.value()));
}

Task<http::Response> heartbeat_age(HandlersPtr handlers, http::Request request) {
  std::string node(request.match.param("id"));
  auto silent = co_await handlers->heartbeat_age(std::move(node));
  if (!silent) co_return refuse(silent.error());
  co_return answer(wire::encode(silent.value()));
}

}  // namespace

void add_move_routes(peer::Server& server, MoveHandlers handlers) {
  const HandlersPtr shared = std::make_shared<const MoveHandlers>(std::move(handlers));
  using Answer = Task<http::Response> (*)(HandlersPtr, http::Request);
  const auto add = [&](const peer::Procedure& procedure, Answer handler) {
    server.route(procedure, [shared, handler](peer::Sender, http::Request r) {
      return handler(shared, std::move(r));
    });
  };
  add(rpc::kListing, listing);
  add(rpc::kSegment, segment);
  add(rpc::kDigests, digests);
  add(rpc::kFreeze, freeze);
  if (shared->status != nullptr) {
    add(rpc::kSourceStatus, source_status);
    add(rpc::kSweepStatus, sweep_status);
  }
  add(rpc::kHeartbeatAge, heartbeat_age);
  peer::serve(server, peer::kNodeReport, [shared](peer::Empty) { return shared->reports(); });
  peer::serve(server, rpc::kQuarantine, [shared](peer::Empty) { return shared->quarantine(); });
  peer::serve(server, rpc::kCopies, [shared](peer::Empty) { return shared->copies(); });
  if (shared->work_on_copy) {
    peer::serve(server, rpc::kWorkOnCopy, [shared](wire::CopyRequest request) {
      return shared->work_on_copy(std::move(request));
    });
  }
}

}  // namespace narad::moves::host
