#pragma once
// A Family is a topic, perhaps its child, and their dead-letter topics, with one client that draws
// operations on them. The operations only send requests, and tell the model (checks/queue.h) the
// responses. One operation runs at a time, but the requests within one may overlap.
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "internal/testing/simtest/checks/queue.h"
#include "internal/testing/simtest/workloads/client.h"
#include "pkg/base/text.h"

namespace narad::backup {
struct Request;
}

namespace narad::simtest::swarm {

// The phase of a run, which the operator sets.
enum class Phase : std::uint8_t {
  traffic,
  lasting_fault,  // the families work on, and then drain
  healed,         // all families drain
  restarted,      // they compare their topics once more
  before_pause,   // they leave jobs, and all nodes are then paused for days
  after_pause     // they find those jobs, and drain
};

class Family {
 public:
  // A line "do:NAME" of the plan gives the family that operation.
  struct Operation {
    std::string_view name;
    std::uint32_t weight;
    Task<void> (Family::*run)(Queue&);
    std::vector<std::string_view> routes;  // below /v1/topics/{topic}
    bool is_basic = false;                 // every family has it, and it needs no particular node
    // As the first request to a new owner, which may have yet to rebuild what it needs, or as one
    // of the first after an edit, which meet the state that the old settings have left.
    std::uint32_t first_weight = 1;
    bool may_be_favourite = true;  // false if it takes too long for that
  };
  static std::span<const Operation> operations();

  Family(Cluster& cluster, int number, const Phase& phase);
  Task<void> run();
  // The work of the last two phases. REQUIRES: run() has ended.
  Task<void> leave_backlog();
  Task<void> find_backlog();
  // The phase whose work the family has finished.
  std::optional<Phase> finished() const { return finished_; }
  std::deque<Queue>& queues() { return queues_; }

 private:
  struct Poll {
    Time wait{0};
    std::optional<Time> visibility;
    std::int64_t most = 1;
    int node = -1;
  };
  struct Received {
    Reply reply;
    std::vector<Sighting> messages;
  };

  // family.cpp
  bool has(std::string_view feature) const { return choices_.contains(cat("use:", feature)); }
  bool chance(unsigned percent) { return random_.below(100) < percent; }
  bool uses(std::string_view feature, unsigned percent);
  template <class T>
  T one_of(const std::vector<T>& values) {
    return values[random_.below(values.size())];
  }
  // Returns a delay that does not end during the run, if the retention of the topic and its child
  // allows one.
  static Time longest_delay(const Queue& queue);
  Job* pick(Queue& queue, const std::function<bool(const Job&)>& test);
  Time now() const { return cluster_.sim.now(); }
  static std::string in_ms(Time length) { return cat(length / std::chrono::milliseconds(1), "ms"); }
  static std::string path(const Queue& queue) { return "/v1/topics/" + queue.name(); }
  static Request sqs(const Queue& queue, std::string action, Members members = {});
  Queue& top() { return *top_; }
  void record_features(const Queue& queue, const Operation& operation);
  const Operation* draw_operation(bool only_basic, bool is_first);
  Task<void> step(bool only_basic);
  Task<void> finish(Phase phase);
  Task<void> drain();
  Task<void> drain(Queue& queue);

  // full_disks.cpp
  Task<void> work_on_full_disks();
  void check_room_for_freeing();
  Task<void> finish_committed(Queue& queue);
  Task<void> await_freeing(Queue& queue);

  // observers.cpp
  Task<void> run_dashboard();
  void judge_observations();

  // topics.cpp
  Members draw_settings(const std::string& name, unsigned percent);
  Members draw_new_topic(const std::string& name, Members fixed, unsigned attempt);
  void check_defaults(Queue& queue, const Members& named);
  Task<Queue*> create(std::string name, Members fixed);
  Task<void> change(Queue& queue, Members patch, bool accepts_loss = true);
  Task<void> await_topic(Queue& queue);
  Task<void> recreate(Queue&);
  Task<void> create_topics();
  Task<void> create_child();
  Task<void> relink(Queue&);
  Task<void> edit(Queue& queue);
  Task<void> shorten_retention(Queue& queue);
  Task<void> grow(Queue& queue);
  Task<void> move(Queue& queue);

  // losses.cpp
  bool has_defaults() const { return cluster_.plan.option("defaults", 0) != 0; }
  static bool is_forbidden(const Queue& queue, const Members& patch);
  // Sends a request that protection forbids. The model goes on to expect all messages.
  Task<void> expect_refusal(Queue& queue, Request request);
  Task<void> lift_protection(Queue& queue);
  Task<void> await_late_attempts();
  void note_missing_consent(const Reply& reply);
  // Sends a request that ends the child's link, without accept_loss. Returns whether it may have.
  Task<bool> unlink_without_consent(std::string target);
  Task<void> try_forbidden(Queue& queue);
  Task<void> fan_out_without_consent();
  Task<void> shorten_without_consent(Queue& queue);
  Task<void> endanger(Queue& queue);
  Task<void> send_overlong_delay();
  Task<void> add_child_that_expires();
  Task<void> outlive(Queue&);

  // producers.cpp
  Content draw_content(bool through_sqs);
  Request produce_request(const std::vector<Content>& contents, bool through_sqs);
  void check_space(const Reply& accepted, std::size_t bytes);
  Task<bool> send();
  Task<bool> send(std::vector<Content> contents, bool through_sqs);
  Task<void> produce(Queue&);
  Task<void> build_up(Queue& queue);
  Task<void> flow(Queue&);
  Task<void> repeat(Queue&);
  Task<void> fill(Queue&);

  // workers.cpp
  static Sighting sighting_of(const Json& message);
  void check_latency(Queue& queue, const Reply& reply);
  Task<void> repeat_attempt(Queue& queue, Request request, Reply& reply);
  Task<Received> request_messages(Queue& queue, Poll poll);
  Task<void> take(Queue& queue, const Received& received, bool is_alone = true);
  Task<bool> receive(Queue& queue, Poll poll);
  Task<void> make_deliverable(Queue& queue);
  Task<void> consume(Queue& queue);
  Task<void> crowd(Queue& queue);
  Task<void> long_poll(Queue& queue);
  Task<void> hang_up(Queue& queue);
  Task<void> idle(Queue& queue);
  Task<void> scale_to_zero(Queue& queue);

  // turns.cpp
  void add_jobs(std::vector<Content>& contents, std::int64_t count, const std::string& key,
                int priority);
  Task<void> compete(Queue&);
  // Whether the topic is fair and nearly empty, and only the limits of its leases hold jobs back.
  static bool suits_turns(Queue& queue);
  Task<void> finish_all(Queue& queue);
  // Returns a test of whether nothing has disturbed the topic since this call.
  std::function<bool()> watch_turns(Queue& queue, Time began);
  Task<void> limit_keys(Queue& queue, std::string setting, std::int64_t limit);
  Task<void> share_limit(Queue&);
  Task<void> hold_slow_jobs(Queue&);
  Task<void> poll_rarely(Queue&);
  Task<void> overrun(Queue&);

  // settlements.cpp
  Task<Reply> send_settlement(Queue& queue, Lease lease, Settlement how);
  Settlement draw_settlement(const Queue& queue, const Lease& lease);
  Task<void> settle_many(Queue& queue, std::vector<Job*> jobs, Settlement how, int node = -1);
  Task<void> ack_all(Queue& queue, int node = -1);
  Task<void> ack_late(Queue& queue, Job& job);
  Task<void> settle(Queue& queue);
  Task<void> settle_batch(Queue& queue);
  Task<void> heartbeat(Queue& queue);
  Task<void> use_old_handle(Queue& queue);
  Task<void> abandon(Queue& queue);

  // changes.cpp
  Task<void> remove(Queue& queue);
  Task<void> reschedule(Queue& queue);
  // Repeats a request for the job with that id. `request.target` is what follows the id.
  Task<Reply> ask_by_id(const Queue& queue, const Job& job, Request request);
  Task<void> reschedule_job(Queue& queue, Job& job, Time delay);
  Task<void> discard(Queue& queue, Job& job, std::string text);
  Task<void> purge(Queue& queue);
  Task<void> redrive(Queue& queue);

  // restores.cpp
  void check_salvage_for_child();
  Task<void> salvage(Queue& queue);
  Task<void> restore(Queue& queue, Job& job, std::string line);

  // backups.cpp
  struct Backup;
  Task<Result<std::string>> send_for_backup(Backup& run, backup::Request request);
  Task<Result<std::string>> send_for_restore(Backup& run, backup::Request request);
  Task<void> take_backup(Backup& run);
  Task<bool> restore_backup(Backup& run);
  void compare_restored(const Backup& run, Queue& queue, const std::vector<Sighting>& listed);
  Task<void> judge_restored(Backup& run);
  Task<void> back_up(Queue&);

  // readers.cpp
  Task<std::vector<Sighting>> peek(Queue& queue);
  Task<std::vector<Queue::Difference>> find_differences(Queue& queue);
  Task<void> audit(Queue& queue);
  Task<void> come_to_rest(Queue& queue);
  // Audits the topic, and returns whether the model had all of it right since `doubts` was read.
  Task<bool> was_certain(Queue& queue, std::uint64_t doubts);
  bool knows_all(const Queue& queue);
  Task<std::optional<Counts>> read_counts(Queue& queue, std::uint64_t source);
  Task<void> counts(Queue& queue);
  Task<void> keys(Queue& queue);
  Task<void> look_up(Queue& queue);
  Task<void> replay(Queue& queue);

  Cluster& cluster_;
  const std::string name_;
  const Phase& phase_;
  Client client_;
  sim::Rng random_;
  std::set<std::string> choices_;
  std::map<const Operation*, std::uint32_t> weights_;  // of the operations that it has
  std::optional<Phase> finished_;
  bool drains_ = false, has_competed_ = false, has_shared_limit_ = false,
       has_held_slow_jobs_ = false, has_outlived_ = false;
  int backups_ = 0;

  std::deque<Queue> queues_;
  Queue *top_ = nullptr, *child_ = nullptr;
  std::map<const Queue*, Json> reported_;  // the topic, as the broker has last described it
  struct Audit {
    Time at{0};
    std::uint64_t doubts = 0;
  };
  std::map<const Queue*, Audit> audits_;
  const Queue* current_ = nullptr;  // that the running operation acts on
  Time child_due_{0}, linked_at_{0};

  std::size_t last_number_;
  std::size_t large_bytes_left_ = 3U << 20U, reminders_left_ = 20;
  std::vector<std::pair<Time, Content>> recent_;  // accepted within the deduplication window
  std::optional<Received> polled_;
  Queue* edited_ = nullptr;              // until an operation turns to another topic
  std::map<std::string, Time> used_at_;  // by topic, the start of its last operation
  std::vector<std::pair<std::set<std::size_t>, Span>> peeks_;  // the dashboard's, yet to be judged
};

}  // namespace narad::simtest::swarm
