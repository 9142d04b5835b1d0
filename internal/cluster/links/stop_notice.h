#pragma once
// StopNotice keeps an orderly stop from cutting off the work of other nodes. Before a node gives up
// its partitions, it tells the others, and waits for their responses. A node responds once it no
// longer uses the sender as a relay. If it is stopping too, it also finishes its copies first
// (storage::CopyGate), because nobody may be left to commit them. Runs on the node's loop.
#include "internal/cluster/links/link_watch.h"

namespace narad::links {

class StopNotice {
 public:
  // The references outlive the server's stop. Adds a route, so call it before the server listens.
  StopNotice(Env& env, LinkWatch& links, peer::Caller& peers, peer::Server& server);

  // This node has been told to stop.
  void begin() { holds_responses_ = true; }
  // Its copies have ended. Tells the other members, and waits for them at most that long.
  Task<void> send(Nanos patience);

 private:
  Task<http::Response> respond(std::string sender);

  Env& env_;
  LinkWatch& links_;
  peer::Caller& peers_;
  bool holds_responses_ = false;
  Event copies_ended_;
};

}  // namespace narad::links
