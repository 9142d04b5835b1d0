#include "cmd/narad-demo/stranded.h"

#include <sstream>

#include "cmd/narad-demo/book.h"
#include "cmd/narad-demo/output.h"
#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/moves/moves_view.h"
#include "pkg/base/text.h"

namespace narad::demo {
namespace {

using namespace std::chrono_literals;
using Words = std::vector<std::string>;

constexpr std::uint64_t kCopied = 200;
constexpr std::uint64_t kStranded = 25;
constexpr std::uint64_t kAfterwards = 10;
constexpr e2e::Duration kPatience = 90s;
constexpr e2e::Duration kLook = 50ms;
constexpr int kFsckFoundProblems = 4;

e2e::ClusterOptions cluster_options(const std::string& binary) {
  e2e::ClusterOptions options;
  options.binary = binary;
  options.env = {// A force-promote follows four times `dead_after`, and stale copies are checked
                 // every 30 ticks.
                 {"NARAD_TIMING_HEARTBEAT", "200ms"},
                 {"NARAD_TIMING_DEAD_AFTER", "2s"},
                 {"NARAD_TIMING_MOVE_TICK", "50ms"},
                 // A move waits between its copy and its freeze until it is paused.
                 {"NARAD_TIMING_MOVE_HOLD_PHASE", "freezing"},
                 {"NARAD_TIMING_MOVE_HOLD", "10m"}};
  return options;
}

Error failure(std::string text) { return Error(Errc::internal, std::move(text)); }

Result<void> wait_until(std::string_view what, const std::function<bool()>& holds) {
  if (e2e::soon(holds, kPatience, kLook)) return ok();
  return failure(cat("timed out waiting until ", what));
}

class Story {
 public:
  explicit Story(const std::string& binary) : binary_(binary), cluster_(cluster_options(binary)) {}

  Result<void> play() {
    NARAD_TRY(start());
    NARAD_TRY(strand());
    NARAD_TRY(consume_until(kCopied + kAfterwards));
    say("ledger", ledger_line());
    if (book_.totals().lost != kStranded) return failure("the stranded messages were delivered");
    NARAD_TRY(const std::string path, await_quarantine());
    NARAD_TRY(show({"fsck", "--allow-live", path}, kFsckFoundProblems, cat(kStranded)));
    const std::string source = e2e::Cluster::id(source_);
    NARAD_TRY(show({"cluster", "quarantine", "salvage", source, path, "-o", "text"}, 0,
                   cat("returned ", kStranded, " records")));
    NARAD_TRY(consume_until(book_.size()));
    NARAD_TRY(show({"cluster", "quarantine", "rm", source, path, "-o", "text"}, 0, "removed "));
    say("ledger", ledger_line());
    const Totals totals = book_.totals();
    if (totals.lost + totals.damaged + totals.duplicates == 0) return ok();
    return failure("the ledger does not balance");
  }

 private:
  // Clients and commands use the node that is neither the source nor the destination.
  std::uint16_t port() { return cluster_.node(bystander_).port(); }

  e2e::Ran narad(Words words) {
    words.insert(words.begin(), binary_);
    e2e::ChildOptions options;
    options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", port());
    return e2e::run(std::move(words), std::move(options));
  }
  // Repeats a command until it succeeds, because the cluster may be electing a leader.
  Result<void> order(const Words& words) {
    return wait_until(cat("narad ", words[0], " ", words[1], " succeeds"),
                      [&] { return narad(words).exit.code == 0; });
  }
  // Prints a command and its output, and checks both its exit status and that it prints `expected`.
  Result<void> show(const Words& words, int status, const std::string& expected) {
    std::string command = "narad";
    for (const std::string& word : words) command += cat(" ", word);
    say("$", command);
    const e2e::Ran ran = narad(words);
    std::istringstream lines(ran.out + ran.err);
    for (std::string line; std::getline(lines, line);) say("", line);
    if (ran.exit.code == status && ran.out.find(expected) != std::string::npos) return ok();
    return failure(cat("expected \"", expected, "\" and exit status ", status, " from ", command));
  }
  // Returns the body of a 200 response, or an empty string.
  std::string get(const std::string& target) {
    const auto answer = e2e::Http(port()).get(target);
    return answer && answer->status == 200 ? answer->body : std::string();
  }
  std::string owner() {
    const auto explanation = cli::read_explanation(get("/v1/cluster/explain/orders/0"));
    return explanation ? explanation.value().place.owner : std::string();
  }
  Result<void> await_phase(std::string_view phase) {
    return wait_until(cat("the move is ", phase), [&] {
      const auto view = cli::read_moves(get("/v1/cluster/moves?detail=1"));
      if (!view || view.value().moves.empty()) return false;
      const auto& report = view.value().moves.front().report;
      return report && report->phase == phase;
    });
  }

  Result<void> start() {
    if (!cluster_.start()) return failure(cat("the nodes did not start:\n", cluster_.why()));
    NARAD_TRY(order({"topic", "add", "orders", "--partitions", "3"}));
    NARAD_TRY(wait_until("the partition has an owner", [&] { return !owner().empty(); }));
    // The planner does not reassign a partition at once after its first message.
    NARAD_TRY(produce(1, 1));
    const std::string first_owner = owner();
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      if (e2e::Cluster::id(i) == first_owner) source_ = i;
    }
    destination_ = (source_ + 1) % cluster_.size();
    bystander_ = (source_ + 2) % cluster_.size();
    say("cluster", cat("three new nodes with short timeouts; ", first_owner, " owns orders/0"));
    return ok();
  }

  // Produces `count` messages to partition 0, and waits until its log has `records` records.
  Result<void> produce(std::uint64_t count, std::uint64_t records) {
    e2e::Http http(port());
    for (std::uint64_t i = 0; i < count; ++i) {
      const Item item{"orders", cat("order-", book_.size()), cat("payment ", book_.size())};
      const auto answer = http.post(cat("/v1/topics/orders/produce?partition=0&key=", item.key),
                                    cat('"', item.payload, '"'));
      if (!answer || answer->status != 202) return failure("a message was not accepted");
      book_.sent(book_.add(item), true);
    }
    return wait_until("the messages are committed", [&] {
      // Only this partition: the statistics of the whole topic fail while one of its owners is
      // dead.
      const auto topic =
          cli::read_object(get("/v1/topics/orders?partition=0"), failure("no topic"));
      if (!topic) return false;
      const auto stats = cli::Fields(topic.value().root()).objects("partition_stats");
      return stats && !stats->empty() && stats->front().count("high_watermark") == records;
    });
  }

  // Kills the source of a move after it has committed records that the destination never saw.
  Result<void> strand() {
    const std::string from = e2e::Cluster::id(source_), to = e2e::Cluster::id(destination_);
    NARAD_TRY(produce(kCopied - 1, kCopied));
    NARAD_TRY(order({"cluster", "moves", "start", "orders", "0", "--to", to}));
    NARAD_TRY(await_phase("freezing"));
    NARAD_TRY(order({"cluster", "moves", "pause", "orders", "0"}));
    NARAD_TRY(await_phase("paused"));
    NARAD_TRY(produce(kStranded, kCopied + kStranded));
    cluster_.node(source_).kill9();
    say("kill -9", cat(from, ", during a move to ", to, ": ", to, " has copied ", kCopied,
                       " messages, and ", from, " has committed ", kStranded, " more since"));
    NARAD_TRY(order({"cluster", "moves", "resume", "orders", "0"}));
    NARAD_TRY(wait_until("the copy is force-promoted", [&] { return owner() == to; }));
    NARAD_TRY(produce(kAfterwards, kCopied + kAfterwards));
    say("promoted", cat(to, " owns orders/0 after a force-promote, and has stored ", kAfterwards,
                        " new messages at offsets that ", from, " had already used"));
    return ok();
  }

  // Restarts the source, and returns the path of its quarantined copy.
  Result<std::string> await_quarantine() {
    // Otherwise the planner might move the partition back.
    NARAD_TRY(order({"cluster", "moves", "pause", "--all"}));
    e2e::Broker& source = cluster_.node(source_);
    if (!source.start()) return failure(cat("a node did not restart:\n", source.why()));
    cli::ListedCopy copy;
    NARAD_TRY(wait_until("the old copy is quarantined", [&] {
      const auto listed = cli::read_quarantine(get("/v1/cluster/quarantine"));
      if (listed && !listed.value().copies.empty()) copy = listed.value().copies.front();
      return !copy.why.empty();
    }));
    say("restart", cat(copy.node, " is back, and has quarantined its old copy: ", copy.why));
    return copy.path;
  }

  // Consumes and acks until `count` messages have been delivered and the partition has no more.
  Result<void> consume_until(std::uint64_t count) {
    e2e::Http http(port());
    return wait_until("the messages are delivered", [&] {
      for (;;) {
        const auto answer = http.get("/v1/topics/orders/consume?partition=0");
        if (answer && answer->status == 204) return book_.totals().delivered >= count;
        if (!answer || answer->status != 200) return false;
        const auto document = cli::read_object(answer->body, failure("not a message"));
        if (!document) return false;
        const cli::Fields message(document.value().root());
        book_.delivered("orders", message.text("key"), message.text("payload"), 0,
                        message.count("offset"));
        (void)http.post(
            cat("/v1/topics/orders/ack?receipt_handle=", message.text("receipt_handle")));
      }
    });
  }

  std::string ledger_line() const {
    const Totals t = book_.totals();
    return cat(t.accepted, " accepted, ", t.delivered, " delivered, ", t.lost, " missing, ",
               t.duplicates, " duplicates, ", t.damaged, " damaged");
  }

  const std::string binary_;
  e2e::Cluster cluster_;
  std::size_t source_ = 0, destination_ = 0, bystander_ = 0;
  Book book_;
};

}  // namespace

Result<void> strand_and_salvage(const std::string& binary) { return Story(binary).play(); }

}  // namespace narad::demo
