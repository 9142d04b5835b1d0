#include "internal/placement/moves/host/remote_source.h"

#include <utility>

#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/refusal.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::moves::host {
namespace {

using namespace std::chrono_literals;
using peer::Lane;

constexpr Nanos kLeaderDeadline = 5s;

Error refusal(const std::string& node, const http::Response& response) {
  const Error said = wire::error_of_refusal(response.status, response.body);
  const bool temporary = response.status == 503 || response.status == 403 || response.status == 429;
  return said.with_code(temporary ? Errc::unavailable : said.code())
      .with_context(cat("node ", node));
}
Error invalid_response(const std::string& node, std::string_view why) {
  return Error(Errc::internal, cat("node ", node, " sent an invalid response: ", why));
}

struct Asked {
  Lane lane;
  Nanos deadline;
};

Task<Result<std::string>> ask_node(peer::Caller& caller, std::string node, Asked how,
                                   peer::Call call) {
  auto answer = co_await caller.call(node, how.lane, std::move(call), how.deadline);
  if (!answer) {
    co_return Error(Errc::unreachable,
                    cat("node ", node, " did not answer: ", answer.error().text()));
  }
  if (answer.value().status == 200) co_return std::move(answer.value().body);
  co_return refusal(node, answer.value());
}

peer::Call get(std::string target) { return {http::Method::get, std::move(target)}; }

std::string partition_path(const TopicPartition& partition) {
  return cat("/peer/v1/partitions/", http::encode_component(partition.topic), "/",
             partition.partition);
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
                                     transfer::kListingDeadline, page_);
}

namespace {

struct Page {
  std::size_t most = wire::kSegmentsPerPage;
  std::string before = {};  // "&before=BASE"
};

Task<Result<Listing>> ask_for_page(peer::Caller& caller, std::string node, MoveRef move, Page page,
                                   Nanos deadline) {
  peer::Call call = get(cat(partition_path(move.partition), "/listing", move_query(move),
                            "&page=", page.most, page.before));
  const Asked how{Lane::data, deadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, how, std::move(call)));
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
  peer::Call call = get(cat(partition_path(move.partition), "/segments/", base, move_query(move),
                            "&from=", from, "&len=", length));
  const Asked how{Lane::bulk, transfer::kChunkDeadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, how, std::move(call)));
  if (body.size() > length) co_return invalid_response(node, "more bytes than were asked for");
  co_return body;
}

Task<Result<SegmentDigests>> RemoteSource::digests(std::string node, MoveRef move, Offset base) {
  if (node == self_) co_return co_await own_.digests(std::move(node), std::move(move), base);
  peer::Call call =
      get(cat(partition_path(move.partition), "/segments/", base, "/digests", move_query(move)));
  const Asked how{Lane::data, transfer::kListingDeadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, how, std::move(call)));
  co_return understood(node, wire::decode_segment_digests(body));
}

Task<Result<wire::FreezeAnswer>> RemoteSource::freeze(std::string node,
                                                      wire::FreezeRequest request) {
  if (node == self_) co_return co_await own_.freeze(std::move(node), std::move(request));
  peer::Call call(http::Method::post,
                  cat(partition_path(request.move.partition), "/freeze?page=", page_),
                  wire::encode(request));
  const Asked how{Lane::control, kFreezeDeadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, how, std::move(call)));
  auto answer = understood(node, wire::decode_freeze_answer(body));
  if (!answer || !answer.value().listing) co_return answer;
  NARAD_CO_TRY(auto newest, about(node, request.move, std::move(*answer.value().listing)));
  NARAD_CO_TRY(answer.value().listing,
               co_await complete(caller_, std::move(node), std::move(request.move),
                                 std::move(newest), page_, transfer::kListingDeadline));
  co_return answer;
}

Task<Result<wire::SourceStatus>> RemoteStatus::source_status(std::string node, MoveRef move) {
  if (node == self_) co_return co_await own_.source_status(std::move(node), std::move(move));
  peer::Call call = get(cat(partition_path(move.partition), "/status", move_query(move)));
  const Asked how{Lane::data, kStatusDeadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, how, std::move(call)));
  co_return understood(node, wire::decode_source_status(body));
}

Task<Result<wire::SweepStatus>> RemoteStatus::sweep_status(std::string node, MoveRef move) {
  if (node == self_) co_return co_await own_.sweep_status(std::move(node), std::move(move));
  peer::Call call = get(cat(partition_path(move.partition), "/sweep", move_query(move)));
  const Asked how{Lane::data, kStatusDeadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, node, how, std::move(call)));
  co_return understood(node, wire::decode_sweep_status(body));
}

Task<Result<wire::HeartbeatAgeAnswer>> RemoteLeader::ask(std::string leader, std::string node) {
  if (leader == self_) co_return co_await own_(std::move(node));
  peer::Call call = get(cat("/peer/v1/members/", http::encode_component(node), "/silence"));
  const Asked how{Lane::control, kLeaderDeadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller_, leader, how, std::move(call)));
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
  const Asked how{Lane::control, deadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, how, get("/peer/v1/moves")));
  co_return understood(node, wire::decode_move_reports(body));
}

Task<Result<wire::DiskReports>> ask_for_disks(peer::Caller& caller, std::string node,
                                              Nanos deadline) {
  const Asked how{Lane::control, deadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, how, get("/peer/v1/disks")));
  co_return understood(node, wire::decode_disk_reports(body));
}

Task<Result<QuarantinedCopies>> ask_for_copies(peer::Caller& caller, std::string node,
                                               Nanos deadline) {
  const Asked how{Lane::control, deadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, how, get("/peer/v1/copies")));
  co_return understood(node, wire::decode_quarantined_copies(body));
}

Task<Result<QuarantinedCopies>> ask_for_quarantine(peer::Caller& caller, std::string node,
                                                   Nanos deadline) {
  const Asked how{Lane::control, deadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, how, get("/peer/v1/quarantine")));
  co_return understood(node, wire::decode_quarantined_copies(body));
}

Task<Result<wire::CopyReport>> ask_to_work_on_copy(peer::Caller& caller, std::string node,
                                                   wire::CopyRequest request, Nanos deadline) {
  peer::Call call(http::Method::post, "/peer/v1/quarantine/copy", wire::encode(request));
  const Asked how{Lane::data, deadline};
  NARAD_CO_TRY(auto body, co_await ask_node(caller, node, how, std::move(call)));
  co_return understood(node, wire::decode_copy_report(body));
}

}  // namespace narad::moves::host
