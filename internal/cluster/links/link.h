#pragma once
// Link decides when this node probes one other node, and which route its calls to that node take.
// Pure. Every interval is a multiple of the patience, the time after which a probe is late. See
// docs/internals/links.md.
#include <chrono>
#include <map>
#include <optional>

#include "internal/cluster/peer/party.h"

namespace narad::links {

using peer::Route;
using Time = std::chrono::nanoseconds;

class Link {
 public:
  explicit Link(Time patience) : patience_(patience) {}

  // ---- Events

  // This node makes a call, or has another reason to doubt the link. Returns true if that brings
  // the next look forward.
  bool on_use();
  // An ordinary call was answered.
  void on_answer(Time now) { answered_at_ = now; }
  // The other node has called this one. Returns true if that brings the next look forward.
  bool on_called(Time now);
  void on_probe_sent(const Route& route, Time now);
  void on_probe_ended(const Route& route, bool worked, Time sent_at, Time now);
  // This process was paused, so the time until now says nothing about the link.
  void on_pause(Time now);
  // Call if the other node takes the reverse route to this one. This node then leaves a detour as
  // soon as the direct route works.
  void on_other_end_reversed();
  // That node is about to stop. Returns true if it is the relay, and the direct route works again.
  bool on_stop_of(const std::string& node);

  // ---- Decisions

  enum class Change : std::uint8_t {
    none,
    detour,    // the route has failed, so its connections must be cut
    restored,  // the direct route is back, and the detour still works
  };
  // Chooses the route. Call it before each round of probes.
  Change look(Time now);
  Time next_look() const;

  const Route& route() const { return route_; }
  // Whether the route in use is in doubt, so that all routes are probed.
  bool searches(Time now) const;
  bool unreachable(Time now) const;
  // Whether the other node has kept calling this one for as long as it has been unreachable.
  bool half_alive(Time now) const;
  // Whether calls take a detour, and the direct route still fails.
  bool broken() const;
  // Whether this round's probes fill a jumbo frame, and not only an ordinary one.
  bool probes_are_large() const;

 private:
  // The probes of one route that have worked since the last that has not.
  struct Streak {
    int probes = 0;
    Time first{0};
    Time last{0};
  };
  bool is_due_to_leave(Time now) const;

  const Time patience_;
  Route route_;
  std::map<Route, Streak> working_;
  std::optional<Time> doubted_since_;  // when the oldest unanswered probe of route_ was sent
  bool failed_ = false;                // one of those probes has ended in an error
  Time direct_for_{0};  // how long the direct route must work before it is used again
  bool used_ = true;    // since the last look
  Time looked_at_{0};
  unsigned looks_ = 0;
  std::optional<Time> answered_at_;
  std::optional<Time> called_at_;
  Time called_since_{0};  // without a long gap
};

}  // namespace narad::links
