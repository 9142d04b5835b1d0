#include "internal/testing/simtest/workloads/client.h"

#include <algorithm>
#include <utility>

#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/http/router.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

bool may_be_late(const Request& request) {
  if (request.method == "SQS") return request.target != "PurgeQueue";
  const auto names = [&](const char* route) {
    return request.target.find(route) != std::string::npos;
  };
  return request.method == "GET" || names("/produce") || names("/consume") || names("/ack");
}

}  // namespace

Json::Json(std::string text) {
  auto parsed = json::Document::parse(std::move(text), json::kBodyDepthMax);
  if (!parsed) return;
  document_ = std::make_shared<const json::Document>(std::move(parsed).value());
  value_ = document_->root();
}

Json Json::with(std::optional<json::Value> value) const {
  Json other = *this;
  other.value_ = value;
  return other;
}

Json Json::operator[](std::string_view name) const {
  return with(value_ && value_->is(json::Kind::object) ? value_->find(name) : std::nullopt);
}

std::vector<Json> Json::items() const {
  std::vector<Json> all;
  for (std::size_t i = 0; value_ && value_->is(json::Kind::array) && i < value_->size(); ++i)
    all.push_back(with(value_->element(i)));
  return all;
}

std::string Json::text() const {
  return std::string(value_ && value_->is(json::Kind::string) ? value_->as_string() : "");
}

std::string Json::raw() const { return std::string(value_ ? value_->raw() : ""); }

double Json::real() const {
  return value_ && value_->is(json::Kind::number) ? value_->as_double().value_or(0) : 0;
}

std::string to_json(const Members& members) {
  std::string text;
  for (const auto& [name, value] : members)
    text += cat(text.empty() ? "" : ",", json::quote(name), ':', value);
  return cat('{', text, '}');
}

std::string to_json(const std::vector<std::string>& elements) {
  std::string text;
  for (const std::string& element : elements) text += cat(text.empty() ? "" : ",", element);
  return cat('[', text, ']');
}

bool Reply::asks_for_repeat() const {
  return status == 0 || status == 421 || (status >= 500 && status != 501) ||
         ((status == 429 || status == 403) && text.find("object store") != std::string::npos);
}

Task<bool> Patience::again() {
  const Time now = cluster_.sim.now(), healthy = now - std::max(began_, cluster_.healthy_since());
  if (healthy >= limit_) co_return false;
  const Time pause = std::min<Time>(2s, 100ms + (now - began_) / 3);
  if (healthy > 4s) cluster_.awaited_until = std::max(cluster_.awaited_until, now + pause + 2s);
  const bool served = cluster_.serves();
  co_await sleep_for(cluster_.client_env(), served ? pause : 20ms);
  co_return true;
}

Client::Client(Cluster& cluster, std::string name)
    : cluster_(cluster),
      name_(std::move(name)),
      random_(cluster.sim.stream(name_)),
      http_(cluster.client_env()) {}

// A load balancer ends the requests to a node that does not answer its checks. A node that hangs
// still carries them out later, which the model expects only of producers and workers.
Task<void> Client::await_loss_of(int node, bool ends_at_a_hang) {
  const sim::Machine& machine = cluster_.machine(node);
  const int boots = machine.boots();
  do {
    co_await wait(1s);
  } while (machine.boots() == boots && (cluster_.member(node).in_rotation ||
                                        (machine.up() && !(machine.paused() && ends_at_a_hang))));
}

Task<Reply> Client::once(Request request) {
  std::vector<int> nodes = cluster_.joined();
  std::erase_if(nodes, [this](int node) { return !cluster_.member(node).in_rotation; });
  Reply reply;
  reply.span = {cluster_.sim.now(), cluster_.sim.now()};
  if (request.node < 0 && nodes.empty()) co_return reply;
  reply.via = request.node >= 0 ? request.node : nodes[random_.below(nodes.size())];
  cluster_.last_target = request.target;
  // A power cut leaves the idle connections to its node open.
  const int boots = cluster_.machine(reply.via).boots();
  if (std::exchange(boots_[reply.via], boots) != boots) http_.close_idle();
  const bool is_sqs = request.method == "SQS";
  http::ClientRequest sent(is_sqs ? http::Method::post : http::parse_method(request.method),
                           is_sqs ? "/" : request.target);
  sent.body = request.body;
  sent.headers.add("X-Narad-Client", name_);
  if (is_sqs) sent.headers.add("X-Amz-Target", "AmazonSQS." + request.target);
  for (const auto& [name, value] : request.headers) sent.headers.add(name, value);
  if (!sent.headers.get("Content-Type"))
    sent.headers.add("Content-Type", is_sqs ? "application/x-amz-json-1.0" : "application/json");
  Endpoint to{cluster_.machine(reply.via).host(), is_sqs ? kSqsPort : kHttpPort};
  const Deadline deadline = Deadline::after(cluster_.client_env(), 1min);
  auto got = (co_await result_before(http_.request(std::move(to), std::move(sent), deadline),
                                     await_loss_of(reply.via, may_be_late(request))))
                 .value_or(Error(Errc::unknown_outcome, "the node has gone down"));
  reply.span.to = cluster_.sim.now();
  if (got) {
    reply.status = got.value().status;
    reply.headers = std::move(got.value().headers);
    reply.bytes = std::move(got.value().body);
    reply.body = Json(reply.bytes);
    reply.text = cat(reply.status, ' ',
                     reply.bytes.substr(0, std::min<std::size_t>(600, reply.bytes.find('\n'))));
    const std::string_view reasons = reply.headers.get("X-Narad-Reason").value_or("");
    reply.unsure = reply.status >= 500 && reasons.find("nothing_changed") == reasons.npos;
  } else {
    http_.close_idle();
    reply.text = got.error().text();
    reply.unsure = got.error().code() != Errc::unavailable;
  }
  const std::string line =
      cat(name_, ' ', show(reply.span.from), " n", reply.via, ' ', request.method, ' ',
          request.target, ' ', request.body.substr(0, 300), " -> ", reply.text);
  NARAD_LOG_INFO(cluster_.client_env().log, "request", {"exchange", line});
  if (reply.status == 500 && !cluster_.suffers(kDiskErrors)) co_await give_up(line);
  // A node may close an idle connection just as a request is sent on it.
  // A removed node ends the requests that outlast http.shutdown_grace.
  const Time length = reply.span.to - reply.span.from;
  const bool is_overdue = cluster_.member(reply.via).leaves && length >= 10s;
  if (reply.status == 0 && reply.unsure && length > 100ms && !is_overdue &&
      !cluster_.judge.has_incident_in(reply.span))
    co_await give_up("a healthy cluster has cut off a request: " + line);
  co_return reply;
}

Task<Reply> Client::insist(Request request, std::function<bool(const Reply&)> suffices) {
  const Time began = cluster_.sim.now();
  bool unsure = false;
  for (Patience patience(cluster_, kSettlingTime);;) {
    Reply reply = co_await once(request);
    const bool meets_itself =
        unsure && reply.text.find("PurgeQueueInProgress") != std::string::npos;
    if (!meets_itself && (!reply.asks_for_repeat() || (suffices && suffices(reply)))) {
      reply.span.from = began;
      reply.unsure = unsure;
      co_return reply;
    }
    unsure |= reply.unsure;
    if (!co_await patience.again())
      co_await give_up(
          cat("no progress: ", request.method, ' ', request.target, " still gets ", reply.text));
  }
}

Task<void> Client::wait(Time length) {
  co_await sleep_for(cluster_.client_env(), std::max(length, Time(0)));
}

Task<void> Client::give_up(std::string why) {
  cluster_.judge.fail(why);
  for (;;) co_await wait(kLong);
}

}  // namespace narad::simtest::swarm
