#include "internal/cluster/peer/relay.h"

#include <boost/system/system_error.hpp>

#include "pkg/async/stream_io.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::peer {
namespace {

constexpr Nanos kRelaySetUpMax = std::chrono::seconds(3);
// Both ends close an idle connection much sooner, so this only matters if both have vanished.
constexpr Nanos kRelayIdleMax = std::chrono::minutes(10);
constexpr std::size_t kRelayBufferBytes = 64u << 10;

struct Relayed {
  std::shared_ptr<Stream> caller;
  std::shared_ptr<Stream> target = nullptr;
  RelayAnswer answer = RelayAnswer::failed;
  bool copied = false;  // since the last look
};

Task<void> connect_target(Env& env, const AddressBook& book, std::shared_ptr<Relayed> relayed) {
  std::uint8_t length = 0;
  if (co_await read_exactly(*relayed->caller, asio::buffer(&length, 1)) || length == 0) co_return;
  std::string node(length, '\0');
  if (co_await read_exactly(*relayed->caller, asio::buffer(node))) co_return;
  const std::optional<Endpoint> at = book.address_of(node);
  if (!at) co_return;
  try {
    relayed->target = co_await connect(env, *at);
    relayed->answer = RelayAnswer::connected;
  } catch (const boost::system::system_error& e) {
    if (e.code() == asio::error::operation_aborted) throw;
    if (e.code() == asio::error::connection_refused) relayed->answer = RelayAnswer::nothing_listens;
  }
}

Task<void> copy_bytes(std::shared_ptr<Relayed> relayed, Stream* from, Stream* to) {
  std::string buffer(kRelayBufferBytes, '\0');
  for (;;) {
    const auto [ec, count] = co_await read_some(*from, asio::buffer(buffer));
    if (ec) co_return;
    relayed->copied = true;
    if (co_await write_all(*to, buffers_of(std::string_view(buffer).substr(0, count)))) co_return;
  }
}

Task<void> copy_both_ways(std::shared_ptr<Relayed> relayed) {
  auto out = copy_bytes(relayed, relayed->caller.get(), relayed->target.get());
  auto back = copy_bytes(relayed, relayed->target.get(), relayed->caller.get());
  (void)co_await finishes_before(std::move(out), std::move(back));
}

Task<void> until_idle(Env& env, std::shared_ptr<Relayed> relayed) {
  do co_await sleep_for(env, kRelayIdleMax);
  while (std::exchange(relayed->copied, false));
}

}  // namespace

Task<RelayAnswer> ask_relay(StreamHolder relay, std::string node) {
  const std::string question = static_cast<char>(node.size()) + node;
  if (co_await write_all(**relay, buffers_of(question))) co_return RelayAnswer::failed;
  std::uint8_t answer = 0;
  if (co_await read_exactly(**relay, asio::buffer(&answer, 1))) co_return RelayAnswer::failed;
  co_return std::min(RelayAnswer{answer}, RelayAnswer::failed);
}

Task<void> serve_relay(Env& env, const AddressBook& book, std::shared_ptr<Stream> caller) {
  const auto relayed = std::make_shared<Relayed>(Relayed{std::move(caller)});
  auto connecting = connect_target(env, book, relayed);
  if (!co_await finishes_within(env, kRelaySetUpMax, std::move(connecting))) co_return;
  const std::string answer(1, static_cast<char>(relayed->answer));
  if (co_await write_all(*relayed->caller, buffers_of(answer)) || !relayed->target) co_return;
  auto copying = copy_both_ways(relayed);
  auto idle = until_idle(env, relayed);
  (void)co_await finishes_before(std::move(copying), std::move(idle));
}

}  // namespace narad::peer
