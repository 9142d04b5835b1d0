#pragma once
// AskAll sends the same query to several nodes concurrently and collects the responses that arrive
// before a deadline. Runs on the node's loop.
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::peer {

template <class T>
class AskAll {
 public:
  // Queries one node. Anything that it refers to must stay valid until stop() returns.
  using Ask = std::function<Task<Result<T>>(std::string node, Nanos deadline)>;
  using Answers = std::map<std::string, Result<T>>;

  // `ask` is the query of the calls that name none.
  explicit AskAll(Env& env, Ask ask = {}) : env_(env), ask_(std::move(ask)), tasks_(env) {}

  // Returns one entry per node, as soon as all have responded. A node that does not respond within
  // `deadline` gets the error `unreachable`.
  Task<Answers> ask(std::vector<std::string> nodes, Nanos deadline, Ask query = {}) {
    const Deadline end = Deadline::after(env_, deadline);
    auto round = std::make_shared<Round>(env_, query ? std::move(query) : ask_);
    round->open = nodes.size();
    for (const std::string& node : nodes)
      tasks_.spawn("ask a node", ask_one(node, deadline, round));
    (void)co_await round->changed.wait_until(end, [&] { return round->open == 0; });
    Answers answers = std::move(round->answers);
    for (const std::string& node : nodes) {
      answers.try_emplace(node, Error(Errc::unreachable, cat("node ", node, " did not answer in ",
                                                             format_duration(deadline))));
    }
    co_return answers;
  }
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Round {
    Round(Env& env, Ask q) : query(std::move(q)), changed(env) {}
    const Ask query;
    Answers answers;
    std::size_t open = 0;
    Event changed;
  };

  static Task<void> ask_one(std::string node, Nanos deadline, std::shared_ptr<Round> round) {
    auto answer = co_await round->query(node, deadline);
    round->answers.insert_or_assign(std::move(node), std::move(answer));
    --round->open;
    round->changed.notify_all();
  }

  Env& env_;
  const Ask ask_;
  TaskGroup tasks_;
};

}  // namespace narad::peer
