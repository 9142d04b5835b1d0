#include "internal/replication/mirror/doubted_mirrors.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/replication/mirror/format.h"
#include "internal/replication/mirror/mirror_calls.h"
#include "pkg/base/text.h"

namespace narad::mirror {
namespace {

// An answer serves the messages that arrive within this time, and the node is then asked again.
constexpr Nanos kAnswerLasts = std::chrono::milliseconds(80);

Result<std::uint64_t> room_of(const Result<http::Response>& answer) {
  if (!answer) return answer.error();
  const http::Response& response = answer.value();
  if (response.status != 200) return wire::decode_error(response.body);
  const auto room = parse_number<std::uint64_t>(response.body);
  if (!room) return Error(Errc::internal, "its response is no number");
  return *room;
}

}  // namespace

void DoubtedMirrors::note_failure(const std::string& node, std::uint64_t bytes, const Error& why) {
  Doubted& doubted = nodes_[node];
  doubted = {bytes, std::string(why.text()), 0, Nanos::min(), doubted.is_asked};
}

void DoubtedMirrors::note_room(const std::string& node, std::uint64_t bytes) {
  const auto at = nodes_.find(node);
  if (at != nodes_.end() && bytes >= at->second.failed_bytes) nodes_.erase(at);
}

Task<Result<void>> DoubtedMirrors::find_room(std::vector<std::string> members, Wanted wanted) {
  std::erase_if(nodes_,
                [&](const auto& item) { return std::ranges::count(members, item.first) == 0; });
  const Nanos began = env_.clock.mono();
  for (;;) {
    const Nanos now = env_.clock.mono();
    const bool retries = now - began < wanted.retry_for;
    std::size_t usable = members.size() - std::min(members.size(), nodes_.size());
    std::vector<std::string> due;
    bool awaits_first_answer = false;
    std::string why = "there are too few members";
    for (const auto& [node, doubted] : nodes_) {
      const bool is_fresh = doubted.answered_at >= began - kAnswerLasts;
      usable += is_fresh && doubted.room >= wanted.bytes ? 1 : 0;
      if (!is_fresh || doubted.room < wanted.bytes) why = cat(node, ": ", doubted.why);
      awaits_first_answer = awaits_first_answer || !is_fresh;
      if (!doubted.is_asked && doubted.answered_at <= now - kAnswerLasts) due.push_back(node);
    }
    if (usable >= wanted.nodes) co_return ok();
    if ((!retries && !awaits_first_answer) || now - began >= wanted.deadline || tasks_.stopping())
      co_return Error(Errc::unavailable, std::move(why));
    for (std::string& node : due) {
      nodes_.at(node).is_asked = true;
      tasks_.spawn("mirror: ask for room", ask(std::move(node), wanted.deadline));
    }
    (void)co_await answered_.wait_for(kAnswerLasts);
  }
}

Task<void> DoubtedMirrors::ask(std::string node, Nanos deadline) {
  const Result<std::uint64_t> room =
      room_of(co_await peer::send(caller_, node, rpc::kRoom, {}, deadline));
  if (const auto at = nodes_.find(node); at != nodes_.end()) {
    Doubted& doubted = at->second;
    doubted.is_asked = false;
    doubted.answered_at = env_.clock.mono();
    doubted.room = room ? room.value() : 0;
    doubted.why = room ? cat("its mirror has room for ", format_bytes(doubted.room))
                       : std::string(room.error().text());
    if (room) note_room(node, doubted.room);
  }
  answered_.notify_all();
}

}  // namespace narad::mirror
