#pragma once
// Queue is the model of one topic. For each message it has the lease, the settlement, and bounds on
// the due time and the failures. A client tells it each response, and it reports broken promises to
// the Judge. Pure.
//
// After an excused breach, or a request with an unknown outcome, a message becomes a *stray*. The
// model then requires only that it is not lost, and the client removes it on sight.
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "internal/testing/simtest/checks/job.h"
#include "internal/testing/simtest/checks/judge.h"

namespace narad::simtest::swarm {

// The settings that the model needs, as the broker has reported them.
struct Settings {
  std::int64_t partitions = 1, copies = 1;
  std::int64_t in_flight_max = 1024, acked_ahead_max = 1'000'000, key_in_flight_max = 0;
  double key_rate_max = 0;
  std::int64_t deliveries_max = 0, backlog_max = 0, bytes_max = 0;
  Time backoff{0}, backoff_max{0};
  double backoff_multiplier = 1;
  Time visibility{0}, window{0}, child_delay{0};
  Time retention = kForever;
  std::optional<Time> keep_acked;
  bool ordered = false, fair = false, paused = false, fanout_only = false, is_protected = false;
  std::string text;  // for reports
};

// A request that can end unsettled messages. A detach names the child.
enum class Loss : std::uint8_t { purge, discard, deletion, detach, shorter_retention, fanout_only };

struct Settlement {
  std::string mode;                 // as the ack route names it
  std::optional<Time> length = {};  // of an extension, or the delay of a nack or a release
  bool late = false;
};

// A source of counts may give only some of them.
struct Counts {
  std::optional<std::int64_t> ready = {}, leased = {}, delayed = {}, exhausted = {};
};

class Queue {
 public:
  enum State : std::uint8_t { kGone = 1, kReady = 2, kLeased = 4, kDelayed = 8 };
  // A disagreement with a peek, which may still end by itself.
  struct Difference {
    Queue* queue;
    std::size_t number;
    Promise promise;
    std::string text;
  };

  Queue(Judge& judge, std::string name, Settings settings);
  const std::string& name() const { return name_; }
  const Settings& settings() const { return settings_; }
  Queue* dead_letters() const { return dead_letters_; }
  Queue* source() const { return source_; }
  Queue* child() const { return child_; }

  // ---- topics
  void changed(Settings settings);
  void send_dead_letters_to(Queue& other);
  void attached(Queue& child, bool from_earliest);
  void detached();

  // ---- defaults, protection and consent
  // Checks a new topic, whose request has named no retention or no copies. `expected` has the
  // values of its parent, or the defaults.
  void created_without_retention(const Settings& expected);
  void created_without_copies(const Settings& expected);
  // Whether the protection of this topic, of its parent or of its child forbids the request.
  bool is_protected_from(Loss loss) const;
  // REQUIRES: is_protected_from() holds for the request.
  void answered_forbidden(const std::string& request, const Response& response);
  // Call it before changed(), if the request has lacked accept_loss.
  void changes_without_consent(const Settings& next);
  // Only the present retention excuses the loss of later messages.
  // REQUIRES: the family has drained, and every node knows that retention.
  void forget_former_retentions();

  // ---- responses
  void accepted(const Content& content, const Response& response);
  // REQUIRES: is_long_finished(job)
  void salvaged(Job& job, const Response& response);
  void maybe_accepted(const Content& content);
  // Returns the leases of strays. `is_alone`: no other consume of the topic has overlapped it.
  std::vector<Lease> delivered(const std::vector<Sighting>& batch, const Response& response,
                               bool is_alone = true);
  void settled(Job& job, const Settlement& how, const Response& response);
  void settled_with_old_handle(Job& job, const Settlement& how, const Response& response);
  void deleted(Job& job, const Response& response);
  void rescheduled(Job& job, Time delay, bool force, const Response& response);
  void purged(const Response& response);
  // The client will remove the message on sight.
  void give_up(std::size_t number) { lose_track(number, false); }
  // `left` lists this topic after the redrive, which may say that it has taken all that it could.
  // Returns how many messages must have moved.
  std::int64_t redriven(const std::vector<std::size_t>& chosen, bool is_whole,
                        const std::vector<Sighting>& left, Span span);

  // ---- comparisons
  // Compares a peek, appends what differs, and returns the ids of the strays in it.
  std::vector<std::string> compare(const std::vector<Sighting>& listed, Span span,
                                   std::vector<Difference>& differences);
  // Call it after compare() for a topic and its dead letters. Appends the strays that neither has.
  void find_lost_strays(std::vector<Difference>& differences);
  // Compares a peek that has overlapped the client's requests. Call it after those have ended.
  void compare_concurrent(const std::set<std::size_t>& listed, Span span);
  // Checks that the records may go. Call it between two requests.
  void removed(const Removal& removal);
  // Returns how the counts differ, or an empty string. With a key, they count only its messages.
  std::string compare(const Counts& counts, Span span, const std::string* key = nullptr);
  void broken(const Difference& difference);
  void broken(Promise promise, Job& job, const std::string& text);
  // For a promise that is about no single message, and so has no exemption.
  void fail(Promise promise, const std::string& text);

  // ---- what a client may ask
  std::vector<Job*> open();
  std::vector<Job*> all();
  // Returns the messages that no promise or limit can hold back.
  std::vector<Job*> deliverable();
  // Returns the numbers of those that have been committed, and that no rate holds back.
  std::set<std::size_t> certainly_ready();
  // Whether retention may have deleted the message.
  bool is_expiring(const Job& job) const;
  // Whether the message stays as it is until the client changes it.
  bool is_steady(const Job& job) const;
  // Whether it was acked after a plain life in this topic, and no fault can bring it back.
  bool is_long_finished(const Job& job) const;
  bool may_be_freed(const Job& job) const;
  // Whether it may have been at a limit of its size or its backlog in the last seconds.
  bool may_be_full() const;
  // Returns when the last short lease ends, or the last copy arrives.
  Time rests_at();
  // Counts the strays, and their sightings.
  std::uint64_t doubts() const { return strays_->doubts; }

 private:
  // A topic shares them with its dead-letter topic.
  struct Strays {
    std::map<std::size_t, bool> owed;  // by number: whether it has yet to be seen
    std::uint64_t doubts = 0;
  };

  Job& store(const Content& content, Span due, std::vector<Moment> origin, const char* how);
  void copy_to_child(const Job& original, Span committed);
  Job* identify(const Sighting& seen, Span span);
  Job* take_dead_letter(Job& origin, Span span);
  bool check_delivery(Job& job, const Sighting& seen, const Response& response);
  void check_order(const std::vector<Job*>& batch, const Response& response);
  void check_offers(const std::vector<Job*>& first_times, bool is_alone);
  void check_leases(Job& job, const std::vector<Job*>& open, const Response& response);
  void check_rate(Job& job, const Response& response);
  void apply(Job& job, const Settlement& how, const Response& response);
  void compare(Job& job, const std::string& state, Span span, std::vector<Difference>& differences);

  bool is_decided(const Difference& difference, Span span) const;
  void compare_failures(Job& job, std::int64_t failures);
  void compare_notes(Job& job, const Sighting& seen, Span span);

  bool is_undisturbed(const Job& job) const;
  void check_delay_fits(const Content& content);
  void check_expiry(const Job& job, Span span);
  Time kept_for(const Job& job, const Removal& removal) const;
  void note_held_lease(const Job& job);
  void record(Job& job, const std::string& request, const Response& response);
  void end_lease(Job& job, Span due);
  void count_failure(Job& job, Span at, std::optional<Time> delay);
  void ran_out(Job& job);
  Promise promise_of_refusal(const Job& job, const Response& response) const;
  Time backoff_after(std::int64_t failures) const;
  bool may_die(const Job& job) const;
  bool may_have_died_unseen(const Job& job);
  bool must_die(const Job& job) const;
  unsigned states(const Job& job, Span span) const;

  bool is_stray(std::size_t number) const { return strays_->owed.contains(number); }
  void lose_track(std::size_t number, bool owed);
  Promise promise_of_ending(const Job& job) const;
  // Returns the latest time so far at which a call of that consume may have reached an owner.
  Time last_call_of(const Moment& consume) const;
  Breach breach_of(Promise promise, const Job& job) const;
  void broken(const Breach& breach, Job& job, const std::string& text);

  Judge& judge_;
  const std::string name_;
  Settings settings_;
  bool has_freed_ = false;  // its settings have allowed that within a run
  // The least times for which its settings have ever kept a message.
  Time least_retention_ = kForever, least_kept_ = kLong, least_window_ = kLong;
  bool has_had_size_limit_ = false, has_been_fanout_only_ = false;
  Queue *dead_letters_ = nullptr, *source_ = nullptr, *child_ = nullptr, *parent_ = nullptr;
  std::map<std::size_t, Job> jobs_;  // by number
  std::vector<Job> originals_;       // as they were accepted
  std::shared_ptr<Strays> strays_ = std::make_shared<Strays>();
  Time changed_at_{0};
  std::uint64_t last_rank_ = 0;
  std::vector<Moment> consumes_;
  std::vector<std::pair<Time, std::size_t>> arrivals_;  // with the bytes of each message
  // The highest offset of a first delivery, by partition, key and priority.
  std::map<std::tuple<std::int64_t, std::string, int>, std::int64_t> last_offers_;
  std::map<std::pair<std::string, std::int64_t>, std::vector<Time>> turns_;  // by key and partition
};

}  // namespace narad::simtest::swarm
