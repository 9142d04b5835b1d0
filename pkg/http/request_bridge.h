#pragma once
// RequestBridge runs a server's handler on the server's own loop, the home loop, for sessions on
// I/O loops. It lives on the home loop. Internal to this directory.
//
// Requests and responses cross in batches, once per turn of the sending loop, because waking
// another thread costs as much as handling a request. A session always waits for the outcome of its
// request. If the session is cancelled, the handler is cancelled too, and the session still waits
// for it to end. So when all sessions have ended, no handler is running.
#include <memory>
#include <vector>

#include "pkg/async/task_group.h"
#include "pkg/http/server.h"

namespace narad::http {

class RequestBridge {
 public:
  RequestBridge(Env& home, Admit admit, Handler handler);
  RequestBridge(const RequestBridge&) = delete;
  ~RequestBridge();

  // The callbacks for the sessions of one I/O loop. They must be used only on that loop.
  struct Entrance {
    Admit admit;
    Handler handler;
  };
  Entrance connect(Env& io);

  // REQUIRES: the sessions of all I/O loops have ended.
  Task<void> stop();

 private:
  struct Exchange;
  using ExchangePtr = std::shared_ptr<Exchange>;
  class Mailbox;
  class Sender;
  struct Worker;

  void begin(ExchangePtr exchange);
  Task<void> work(std::shared_ptr<Worker> worker);

  Env& env_;
  const Admit admit_;
  const Handler handler_;
  std::vector<std::shared_ptr<Mailbox>> replies_;  // one for each I/O loop
  std::vector<Worker*> idle_;                      // the one that became idle last is at the back
  TaskGroup tasks_;
};

}  // namespace narad::http
