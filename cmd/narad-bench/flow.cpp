#include "cmd/narad-bench/flow.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <array>
#include <deque>
#include <random>
#include <span>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad/e2e/http.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kAheadMax = 5000;

class Flow {
 public:
  Flow(const std::vector<Broker*>& nodes, const std::string& topic)
      : nodes_(nodes), path_("/v1/topics/" + topic) {}
  Flow(const Flow&) = delete;
  ~Flow() { ::close(epoll_); }

  Result<FlowRate> run(FlowClients clients) {
    for (int i = 0; i < clients.producers + clients.consumers; ++i) {
      Client& client = clients_.emplace_back();
      NARAD_TRY(connect(client));
      NARAD_TRY(i < clients.producers ? produce(client) : consume(client));
    }
    NARAD_TRY(serve_for(2s));  // until it flows
    const double cpu = cpu_seconds();
    const std::int64_t accepted = accepted_, acked = acked_;
    const auto start = Clock::now();
    NARAD_TRY(serve_for(8s));
    const auto messages = static_cast<double>(std::min(accepted_ - accepted, acked_ - acked));
    const FlowRate rate{messages / seconds_since(start), (cpu_seconds() - cpu) / messages * 1e6};

    producing_ = false;
    NARAD_TRY(serve_for(20s));
    if (drained()) return rate;
    return Error(Errc::data_loss,
                 cat(sent_, " sent, ", accepted_, " accepted, ", acked_, " acked"));
  }

 private:
  enum class Call { produce, consume, ack };
  struct Client {
    std::deque<Http> connections;  // one to each node
    Http* asked = nullptr;
    Call call = Call::produce;
  };

  static Error broken() { return Error(Errc::unavailable, "a connection to a node broke"); }
  bool drained() const { return !producing_ && accepted_ == sent_ && acked_ == sent_; }

  double cpu_seconds() const {
    double seconds = 0;
    for (Broker* node : nodes_) seconds += usage(node->child().pid()).cpu_seconds;
    return seconds;
  }

  Result<void> connect(Client& client) {
    for (Broker* node : nodes_) {
      Http& http = client.connections.emplace_back(node->port());
      epoll_event event{EPOLLIN, {&client}};
      if (!http.connect() || ::epoll_ctl(epoll_, EPOLL_CTL_ADD, http.socket(), &event) != 0) {
        return broken();
      }
    }
    return ok();
  }

  Result<void> ask(Client& client, Call call, const std::string& target) {
    client.call = call;
    client.asked = &client.connections[random_() % client.connections.size()];
    const bool sent = client.asked->ask(call == Call::consume ? "GET" : "POST", path_ + target,
                                        std::string(call == Call::produce ? 256 : 0, 'x'));
    if (!sent) return broken();
    return ok();
  }

  Result<void> produce(Client& client) {
    if (!producing_ || sent_ - acked_ >= kAheadMax) {
      resting_.push_back(&client);
      return ok();
    }
    ++sent_;
    return ask(client, Call::produce, cat("/produce?key=k", random_() % 1000));
  }

  Result<void> consume(Client& client) { return ask(client, Call::consume, "/consume?wait=500ms"); }

  Result<void> go_on(Client& client, const Answer& answer) {
    if (client.call == Call::produce && answer.status == 202) {
      ++accepted_;
      return produce(client);
    }
    if (client.call == Call::consume && answer.status == 200) {
      return ask(client, Call::ack,
                 "/ack?receipt_handle=" + url_encode(text_field(answer.body, "receipt_handle")));
    }
    if (client.call == Call::produce || answer.status != 204) {
      return Error(Errc::unavailable, cat("refused: ", answer.status, " ", answer.body));
    }
    if (client.call == Call::ack) ++acked_;
    return consume(client);
  }

  // Ends early once all is drained.
  Result<void> serve_for(Clock::duration time) {
    std::array<epoll_event, 256> events;
    for (const auto end = Clock::now() + time; Clock::now() < end && !drained();) {
      const int ready = std::max(0, ::epoll_wait(epoll_, events.data(), events.size(), 100));
      for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(ready))) {
        Client& client = *static_cast<Client*>(event.data.ptr);
        // Blocks only for the rest of an answer that has begun to come.
        const auto answer = client.asked->answer();
        if (!answer) return broken();
        NARAD_TRY(go_on(client, *answer));
      }
      for (Client* client : std::exchange(resting_, {})) {
        NARAD_TRY(produce(*client));
      }
    }
    return ok();
  }

  const std::vector<Broker*>& nodes_;
  const std::string path_;
  const int epoll_ = ::epoll_create1(EPOLL_CLOEXEC);
  std::deque<Client> clients_;
  std::vector<Client*> resting_;  // producers that are too far ahead
  std::minstd_rand random_;
  bool producing_ = true;
  std::int64_t sent_ = 0, accepted_ = 0, acked_ = 0;
};

}  // namespace

Result<FlowRate> run_flow(const std::vector<Broker*>& nodes, const std::string& topic,
                          FlowClients clients) {
  return Flow(nodes, topic).run(clients);
}

}  // namespace narad::e2e
