#include "internal/cluster/peer/dialer.h"

#include <boost/system/system_error.hpp>

#include "internal/cluster/peer/relay.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::peer {
namespace {

constexpr std::size_t kOffersKeptMax = 8;  // for each node

std::string why_not_proven(const Handshake& h, bool in_time) {
  switch (h.end) {
    case Handshake::End::refused_by_us:
      return cat("this node refused it: ", h.why);
    case Handshake::End::refused_by_them:
      return cat("it refused this node: ", h.why);
    case Handshake::End::foreign:
      return h.why;
    case Handshake::End::lost:
      if (h.lost_by_tls) return h.why;
      if (!in_time) return cat("the handshake timed out ", h.step);
      return cat("the connection ended ", h.step, h.lost_by.empty() ? "" : ": ", h.lost_by);
    case Handshake::End::proven:
      break;
  }
  return "";
}

}  // namespace

Refused Dialled::refused() const {
  if (nothing_listens) return Refused::connection;
  const Handshake& h = *handshake;
  if (h.end == Handshake::End::proven) return Refused::no;
  if (h.end == Handshake::End::lost && !h.lost_by_tls) return Refused::no;
  const bool lane = h.end == Handshake::End::refused_by_them && h.code == wire::RefusalCode::lane;
  return lane ? Refused::lane_by_peer : Refused::otherwise;
}

Task<void> Dialer::dial(Target to, std::shared_ptr<Dialled> out) {
  if (options_.secret.empty() && !options_.insecure) {
    out->why = kNoSecret;
    co_return;
  }
  // While the secret is being changed, a peer may know only one of this node's two.
  bool previous = on_previous_secret_.contains(to.at);
  co_await attempt(to, previous, out);
  if (!options_.previous_secret.empty() && out->handshake->end == Handshake::End::refused_by_them &&
      out->handshake->code == wire::RefusalCode::proof) {
    previous = !previous;
    co_await attempt(to, previous, out);
  }
  const Handshake& h = *out->handshake;
  if (previous && h.end == Handshake::End::proven) {
    on_previous_secret_.insert(to.at);
  } else {
    on_previous_secret_.erase(to.at);
  }
  if (!to.route.direct()) co_return;
  if (!h.lost_by_tls && h.code != wire::RefusalCode::proof) {
    mismatches_.forget(to.at);
  } else if (mismatches_.note(to.at, out->why, env_.clock.mono()) && to.node.empty()) {
    // The pools log the failures of the other calls.
    NARAD_LOG_WARN(env_.log, "cannot connect to a node", {"addr", to_string(to.at)},
                   {"error", out->why});
  }
}

Task<void> Dialer::attempt(Target to, bool previous_secret, std::shared_ptr<Dialled> out) {
  for (std::size_t offers = 1;; ++offers) {
    *out = {};
    const bool reverse = to.route.kind == Route::Kind::reverse;
    Task<void> opening = to.route.direct() ? open_direct(to.at, out)
                         : reverse         ? take_offer(to.node, out)
                                           : open_relayed(to, out);
    if (!co_await finishes_within(env_, options_.connect_timeout, std::move(opening)))
      out->why = "the connection attempt timed out";
    if (!*out->stream) co_return;
    const HandshakeSide side{previous_secret ? options_.previous_secret : options_.secret, &self_};
    auto handshaking = client_handshake(env_, out->stream, side, to.lane, to.node, out->handshake);
    const bool in_time =
        co_await finishes_within(env_, options_.handshake_timeout, std::move(handshaking));
    out->why = why_not_proven(*out->handshake, in_time);
    // The other node closes the offers that stay unused.
    const bool withdrawn = reverse && in_time && out->handshake->end == Handshake::End::lost;
    if (!withdrawn || offers > kOffersKeptMax) co_return;
  }
}

Task<void> Dialer::open_direct(Endpoint at, std::shared_ptr<Dialled> out) {
  try {
    *out->stream = co_await connect(env_, at);
  } catch (const boost::system::system_error& e) {
    if (e.code() == asio::error::operation_aborted) throw;
    out->nothing_listens = e.code() == asio::error::connection_refused;
    out->why = e.code().message();
  }
}

Task<void> Dialer::open_relayed(Target to, std::shared_ptr<Dialled> out) {
  const std::string& via = to.route.via;
  const auto first_hop = std::make_shared<Dialled>();
  first_hop->why = "its address is not known";
  if (const std::optional<Endpoint> at = book_.address_of(via)) {
    const Target relay{*at, Lane::relay, via};
    co_await dial(relay, first_hop);
  }
  if (first_hop->handshake->end != Handshake::End::proven) {
    out->why = cat("cannot reach the relay ", via, ": ", first_hop->why);
    co_return;
  }
  const RelayAnswer answer = co_await ask_relay(first_hop->stream, to.node);
  if (answer == RelayAnswer::connected) {
    *out->stream = std::move(*first_hop->stream);
    co_return;
  }
  out->nothing_listens = answer == RelayAnswer::nothing_listens;
  out->why = cat("the relay ", via, " cannot connect to it");
}

Task<void> Dialer::take_offer(std::string node, std::shared_ptr<Dialled> out) {
  while (offers_[node].empty()) co_await offered_.wait();
  *out->stream = std::move(offers_[node].back());
  offers_[node].pop_back();
}

void Dialer::keep_offer(const std::string& node, std::unique_ptr<Stream> stream) {
  auto& kept = offers_[node];
  kept.push_back(std::move(stream));
  if (kept.size() > kOffersKeptMax) kept.pop_front();
  offered_.notify_all();
}

}  // namespace narad::peer
