#include "internal/operations/store_admin/store_choice.h"

#include <map>

#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/storage/tiering/context.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/words.h"

namespace narad::store_admin {
namespace {

constexpr peer::Procedure kMarkerQuery{.path = "/peer/v1/store-marker",
                                       .lane = peer::Lane::quick,
                                       .deadline = std::chrono::seconds(5)};
constexpr int kSeesMarker = 204, kLacksMarker = 409, kHasNoStore = 412;

// The body is the store id in hexadecimal.
Task<http::Response> serve_marker_query(tiering::Context& context, http::Request request) {
  const std::optional<std::uint64_t> id = parse_hex16(request.body);
  if (!id) co_return http::error_response(400, "the body is not a store id");
  if (!context.store.configured()) co_return http::error_response(kHasNoStore, "no store");
  const auto marker = co_await context.store.size_of(tiering::marker_key(*id));
  if (marker) co_return http::empty_response(kSeesMarker);
  const bool is_missing = marker.error().code() == Errc::not_found;
  co_return http::error_response(is_missing ? kLacksMarker : 503, marker.error().text());
}

}  // namespace

void StoreChoice::add_route(peer::Server& server) {
  server.route(kMarkerQuery, [this](peer::Sender, http::Request request) {
    return serve_marker_query(context_, std::move(request));
  });
}

Task<Result<void>> StoreChoice::prepare() {
  tiering::ClusterStore& store = context_.store;
  metastore::Proposer& metastore = context_.metastore;
  if (!store.configured()) {
    co_return bad_input(
        "a topic with local_retention_ms needs an object store. Set tiering.store on every node");
  }
  if (metastore.view()->store_id != 0) co_return ok();
  const std::uint64_t id = std::max<std::uint64_t>(context_.env.random.next(), 1);
  objstore::Content content = objstore::content_of(
      "A Narad cluster keeps its data beside this object. Do not remove it.\n");
  if (const auto written = co_await store.put(tiering::marker_key(id), std::move(content));
      !written) {
    NARAD_LOG_WARN(context_.env.log, "tiered storage failed; will retry", {"work", "marker"},
                   {"for", "the first tiered topic"}, {"error", written.error()});
    co_return tiering::for_clients(written.error());
  }
  const Result<void> confirmed = co_await confirm(id);
  if (confirmed) {
    metastore::Command command = metastore::SetStoreId{id};
    NARAD_CO_TRY(metastore::require_done(co_await metastore.propose(std::move(command))));
  }
  // Proof: the id was not recorded, so nothing refers to its marker.
  if (metastore.view()->store_id != id) (void)co_await store.remove(tiering::marker_key(id));
  co_return confirmed;
}

Task<Result<void>> StoreChoice::confirm(std::uint64_t store_id) {
  if (peers_ == nullptr) co_return ok();
  const metastore::ViewPtr view = context_.metastore.view();
  ConcurrentTasks calls(context_.env);
  std::map<std::string, ConcurrentTasks::Slot<Result<http::Response>>> answers;
  std::vector<std::string> lacking, unknown;
  view->members.for_each([&](const auto& member) {
    if (member->id == context_.node_id()) return;
    if (member->status != metastore::MemberStatus::alive) return unknown.push_back(member->id);
    answers[member->id] =
        calls.add(peer::send(*peers_, member->id, kMarkerQuery, to_hex16(store_id)));
  });
  co_await calls.run();
  std::size_t seeing = 1;
  for (const auto& [node, answer] : answers) {
    const int status = answer->value() ? answer->value().value().status : 0;
    if (status == kSeesMarker) {
      ++seeing;
    } else if (status != kHasNoStore) {
      (status == kLacksMarker ? lacking : unknown).push_back(node);
    }
  }
  if (seeing > lacking.size() + unknown.size()) co_return ok();
  if (seeing + unknown.size() > lacking.size()) {
    co_return Error(Errc::unavailable,
                    cat("the first tiered topic needs most nodes to confirm that they share this "
                        "node's object store, and these are down or cannot read theirs: ",
                        joined(unknown), "; run narad config check there, and try again"));
  }
  co_return Error(
      Errc::conflict,
      cat("the object store of node ", context_.node_id(), " is not that of ", joined(lacking),
          ": give every node the same tiering.store, and share and mount a directory"));
}

}  // namespace narad::store_admin
