// Client::send(), which repeats a produce where that cannot store a message twice.
#include <algorithm>
#include <utility>

#include "pkg/base/doubling.h"
#include "pkg/client/client.h"

namespace narad {
namespace {

constexpr Nanos kRepeatPauseMin = std::chrono::milliseconds(100);
constexpr Nanos kRepeatPauseMax = std::chrono::seconds(1);

// Returns a UUID of version 7, whose time lets the server find the message quickly.
client::MessageId new_id(Env& env) {
  const auto now = static_cast<std::uint64_t>(env.clock.wall_millis().value());
  const std::uint64_t high = now << 16U | 0x7000U | (env.random.next() & 0xfffU);
  const std::uint64_t low = env.random.next() >> 2U | std::uint64_t{1} << 63U;
  client::MessageId id;
  for (unsigned i = 0; i < 8; ++i) {
    id.bytes[i] = static_cast<char>(high >> (56 - 8 * i));
    id.bytes[8 + i] = static_cast<char>(low >> (56 - 8 * i));
  }
  return id;
}

bool is_worth_repeating(const Error& error) {
  return client::may_have_taken_effect(error) || error.has(client::kNoResponse) ||
         error.code() == Errc::busy;
}

}  // namespace

Task<Result<client::Sent>> Client::send(std::string topic, std::vector<client::BatchRecord> records,
                                        client::SendOptions options) {
  const Deadline deadline = Deadline::after(env_, options.patience);
  std::vector<bool> is_new;
  for (client::BatchRecord& record : records) {
    is_new.push_back(record.id.empty());
    if (is_new.back()) record.id = new_id(env_);
  }
  Result<std::string> body = co_await post_batch(topic, records, options.partition);
  if (!body && client::may_have_taken_effect(body.error())) {
    // A repeat names its deduplication ids, so a topic without a window refuses it.
    for (client::BatchRecord& record : records) {
      if (record.deduplication_id.empty()) record.deduplication_id = record.id.text();
    }
    for (Doubling<Nanos> pause{.first = kRepeatPauseMin, .max = kRepeatPauseMax};
         !body && pause.next() < deadline.left(env_);) {
      co_await sleep_for(env_, pause.last);
      auto again = co_await post_batch(topic, records, options.partition);
      if (!again && !is_worth_repeating(again.error())) break;
      if (again) body = std::move(again);
    }
  }
  if (!body) co_return body.error();
  client::Sent sent;
  NARAD_CO_TRY(client::decode_accepted(std::move(body).value(), &sent.ids, &sent.duplicates));
  // An original with an id from this call is no duplicate to the caller.
  std::erase_if(sent.duplicates, [&](std::size_t i) {
    return i >= std::min(records.size(), sent.ids.size()) ||
           (is_new[i] && sent.ids[i] == records[i].id);
  });
  co_return sent;
}

}  // namespace narad
