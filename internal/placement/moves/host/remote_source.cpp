#include "internal/placement/moves/host/remote_source.h"

#include <optional>
#include <type_traits>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/shared_calls.h"
#include "internal/core/wire/refusal.h"
#include "internal/placement/moves/host/move_calls.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::moves::host {
namespace {

Error refusal(const std::string& node, const http::Response& response) {
  const Error said = wire::error_of_refusal(response.status, response.body);
  const bool temporary = response.status == 503 || response.status == 403 || response.status == 429;
  return said.with_code(temporary ? Errc::unavailable : said.code())
      .with_context(cat("node ", node));
}
Error invalid_response(const std::string& node, std::string_view why) {
  return Error(Errc::internal, cat("node ", node, " sent an invalid response: ", why));
}

Task<Result<std::string>> ask_node(peer::Caller& caller, std::string node,
                                   const peer::Procedure& procedure, peer::Call call,
                                   std::optional<Nanos> deadline = {}) {
  auto answer = co_await caller.call(node, procedure.lane, std::move(call),
                                     deadline.value_or(procedure.deadline));
  if (!answer) {
    co_return Error(Errc::unreachable,
                    cat("node ", node, " did not answer: ", answer.error().text()));
  }
  if (answer.value().status == 200) co_return std::move(answer.value().body);
  co_return refusal(node, answer.value());
}

// Returns a call whose path names a partition.
peer::Call call_about(const peer::Procedure& procedure, const TopicPartition& partition,
                      std::string_view query, std::string body = {}) {
  return procedure.call_at({http::encode_component(partition.topic), cat(partition.partition)},
                           query, std::move(body));
}
// Returns a call whose path names one segment of a partition.
peer::Call call_about(const peer::Procedure& procedure, const TopicPartition& partition,
                      Offset base, std::string_view query) {
  return procedure.call_at(
      {http::encode_component(partition.topic), cat(partition.partition), cat(base)}, query);
}
std::string move_query(const MoveRef& move) {
  return cat("?move=", move.move_id, "&incarnation=", to_hex16(move.incarnation.value()));
}

// Turns a decoding error into an `internal` error that names the node.
template <class T>
Result<T> understood(const std::string& node, Result<T> read) {
  if (!read) return invalid_response(node, read.error().text());
  return read;
}

// Like peer::ask(), but with the errors that remote_source.h lists.
template <class Request, class Response>
Task<Result<Response>> ask_and_decode(peer::Caller& caller, std::string node,
                                      const peer::Rpc<Request, Response>& rpc,
                                      std::type_identity_t<Request> request, Nanos deadline) {
  peer::Call call = rpc.call(rpc.request.encode(request));
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, rpc, std::move(call), deadline));
  co_return understood(node, rpc.response.decode(body));
}

Result<Listing> about(const std::string& node, const MoveRef& move, Result<Listing> listing) {
  if (!listing) return invalid_response(node, listing.error().text());
  if (listing.value().move_id != move.move_id || listing.value().incarnation != move.incarnation) {
    return invalid_response(node, "a listing for another move");
  }
  return listing;
}

}  // namespace

Task<Result<Listing>> RemoteSource::listing(std::string node, MoveRef move) {
  if (node == self_) co_return co_await own_.listing(std::move(node), std::move(move));
  co_return co_await ask_for_listing(caller_, std::move(node), std::move(move),
                                     rpc::kListing.deadline, page_);
}

namespace {

struct Page {
  std::size_t most = wire::kSegmentsPerPage;
  std::string before = {};  // "&before=BASE"
};

Task<Result<Listing>> ask_for_page(peer::Caller& caller, std::string node, MoveRef move, Page page,
                                   Nanos deadline) {
  peer::Call call = call_about(rpc::kListing, move.partition,
                               cat(move_query(move), "&page=", page.most, page.before));
  NARAD_CO_TRY(auto body,
               co_await ask_node(caller, node, rpc::kListing, std::move(call), deadline));
  co_return about(node, move, wire::decode_listing(body));
}

// Fetches the remaining pages of `listing`, which hold its older segments.
Task<Result<Listing>> complete(peer::Caller& caller, std::string node, MoveRef move,
                               Listing listing, std::size_t most, Nanos deadline) {
  while (listing.older_left_out) {
    if (listing.segments.empty() || listing.segments.size() > kListedSegmentsMax) {
      co_return invalid_response(node, "a listing without an end");
    }
    Page next{most, cat("&before=", listing.segments.front().base)};
    NARAD_CO_TRY(Listing page,
                 co_await ask_for_page(caller, node, move, std::move(next), deadline));
    if (page.segments.empty() && page.older_left_out) {
      co_return invalid_response(node, "an empty page that is not the last");
    }
    if (!page.segments.empty() && page.segments.back().base >= listing.segments.front().base) {
      co_return invalid_response(node, "segments that it has listed already");
    }
    NARAD_CO_TRY(wire::put_before(listing, std::move(page)));
  }
  co_return listing;
}

}  // namespace

Task<Result<Listing>> ask_for_listing(peer::Caller& caller, std::string node, MoveRef move,
                                      Nanos deadline, std::size_t page) {
  NARAD_CO_TRY(Listing newest, co_await ask_for_page(caller, node, move, {page}, deadline));
  co_return co_await complete(caller, std::move(node), std::move(move), std::move(newest), page,
                              deadline);
}

Task<Result<std::string>> RemoteSource::chunk(std::string node, MoveRef move, Offset base,
                                              std::uint64_t from, std::uint64_t length) {
  if (node == self_)
    co_return co_await own_.chunk(std::move(node), std::move(move), base, from, length);
  peer::Call call = call_about(rpc::kSegment, move.partition, base,
                               cat(move_query(move), "&from=", from, "&len=", length));
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, rpc::kSegment, std::move(call)));
  if (body.size() > length) co_return invalid_response(node, "more bytes than were asked for");
  co_return body;
}

Task<Result<SegmentDigests>> RemoteSource::digests(std::string node, MoveRef move, Offset base) {
  if (node == self_) co_return co_await own_.digests(std::move(node), std::move(move), base);
  peer::Call call = call_about(rpc::kDigests, move.partition, base, move_query(move));
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, rpc::kDigests, std::move(call)));
  co_return understood(node, wire::decode_segment_digests(body));
}

Task<Result<wire::FreezeAnswer>> RemoteSource::freeze(std::string node,
                                                      wire::FreezeRequest request) {
  if (node == self_) co_return co_await own_.freeze(std::move(node), std::move(request));
  peer::Call call =
      call_about(rpc::kFreeze, request.move.partition, cat("?page=", page_), wire::encode(request));
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, rpc::kFreeze, std::move(call)));
  auto answer = understood(node, wire::decode_freeze_answer(body));
  if (!answer || !answer.value().listing) co_return answer;
  NARAD_CO_TRY(auto newest, about(node, request.move, std::move(*answer.value().listing)));
  NARAD_CO_TRY(answer.value().listing,
               co_await complete(caller_, std::move(node), std::move(request.move),
                                 std::move(newest), page_, rpc::kListing.deadline));
  co_return answer;
}

Task<Result<wire::SourceStatus>> RemoteStatus::source_status(std::string node, MoveRef move) {
  if (node == self_) co_return co_await own_.source_status(std::move(node), std::move(move));
  peer::Call call = call_about(rpc::kSourceStatus, move.partition, move_query(move));
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, rpc::kSourceStatus, std::move(call)));
  co_return understood(node, wire::decode_source_status(body));
}

Task<Result<wire::SweepStatus>> RemoteStatus::sweep_status(std::string node, MoveRef move) {
  if (node == self_) co_return co_await own_.sweep_status(std::move(node), std::move(move));
  peer::Call call = call_about(rpc::kSweepStatus, move.partition, move_query(move));
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, rpc::kSweepStatus, std::move(call)));
  co_return understood(node, wire::decode_sweep_status(body));
}

Task<Result<wire::HeartbeatAgeAnswer>> RemoteLeader::ask(std::string leader, std::string node) {
  if (leader == self_) co_return co_await own_(std::move(node));
  peer::Call call = rpc::kHeartbeatAge.call_at({http::encode_component(node)});
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, leader, rpc::kHeartbeatAge, std::move(call)));
  co_return understood(leader, wire::decode_heartbeat_age_answer(body));
}

Task<Result<Nanos>> RemoteLeader::heartbeat_age(std::string node) {
  const std::string leader = leader_();
  if (leader.empty()) co_return Error(Errc::unavailable, "no leader is known");
  NARAD_CO_TRY(const auto answer, co_await ask(leader, std::move(node)));
  co_return std::chrono::milliseconds(answer.silent_ms);
}

Task<Result<wire::MoveReports>> ask_for_moves(peer::Caller& caller, std::string node,
                                              Nanos deadline) {
  return ask_and_decode(caller, std::move(node), peer::kNodeReport, {}, deadline);
}

Task<Result<wire::DiskReports>> ask_for_disks(peer::Caller& caller, std::string node,
                                              Nanos deadline) {
  return ask_and_decode(caller, std::move(node), rpc::kDisks, {}, deadline);
}

Task<Result<QuarantinedCopies>> ask_for_copies(peer::Caller& caller, std::string node,
                                               Nanos deadline) {
  return ask_and_decode(caller, std::move(node), rpc::kCopies, {}, deadline);
}

Task<Result<QuarantinedCopies>> ask_for_quarantine(peer::Caller& caller, std::string node,
                                                   Nanos deadline) {
  return ask_and_decode(caller, std::move(node), rpc::kQuarantine, {}, deadline);
}

Task<Result<wire::CopyReport>> ask_to_work_on_copy(peer::Caller& caller, std::string node,
                                                   wire::CopyRequest request, Nanos deadline) {
  return ask_and_decode(caller, std::move(node), rpc::kWorkOnCopy, std::move(request), deadline);
}

}  // namespace narad::moves::host
