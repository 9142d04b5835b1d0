#include "internal/frontend/api/definitions/importer.h"

#include <algorithm>

#include "internal/cluster/metastore/children.h"
#include "internal/frontend/api/topics/schema_routes.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "pkg/base/words.h"
#include "pkg/json/text.h"

namespace narad::api {
namespace {

// Returns a hash to which no password is known.
std::string unusable_hash(Random& random) {
  std::string hash = "$2b$10$";
  while (hash.size() < 60) hash += to_hex16(random.next());
  return hash.substr(0, 60);
}

Task<Result<std::vector<metastore::OffsetRange>>> empty_ranges(metastore::TopicRowPtr topic) {
  co_return std::vector<metastore::OffsetRange>(topic->assignments.size());
}

// Describes the settings that differ, and unsets the others.
class SettingChanges {
 public:
  template <class T, class U>
  bool compare(std::string_view name, std::optional<T>& wanted, const U& current) {
    if (wanted && *wanted == current) wanted.reset();
    if (wanted) texts_.push_back(cat(name, ' ', shown(current), " to ", shown(*wanted)));
    return wanted.has_value();
  }
  void add(std::string text) { texts_.push_back(std::move(text)); }
  std::string text() const { return joined(texts_); }

 private:
  static std::string shown(const std::string& text) { return json::quote(text); }
  static std::string shown(std::int64_t number) { return cat(number); }
  std::vector<std::string> texts_;
};

// Leaves in `patch` what differs from `t`, apart from the partitions and a new dead-letter link.
std::string reduce_to_changes(metastore::TopicPatch& patch, const Topic& t) {
  SettingChanges changes;
  changes.compare("owner", patch.owner, t.owner);
  if (patch.paused == t.paused) patch.paused.reset();
  if (patch.paused) changes.add(*patch.paused ? "pause" : "resume");
  OrderingPatch& ordering = patch.ordering;
  changes.compare("deduplication_window_ms", ordering.window_ms, t.ordering.window_ms);
  if (ordering.topic_scope == t.ordering.topic_scope) ordering.topic_scope.reset();
  if (ordering.topic_scope) changes.add("deduplication_scope");
  if (ordering.ordered == t.ordering.ordered) ordering.ordered.reset();
  if (ordering.ordered) changes.add("ordered");
  const std::optional<std::uint32_t> min_in_sync = patch.min_in_sync;
  changes.compare("min_in_sync", patch.min_in_sync, std::max(t.min_in_sync, t.pending_min_in_sync));
  if (changes.compare("replication_factor", patch.replication_factor, t.replication_factor))
    patch.min_in_sync = min_in_sync;
  changes.compare("retention_ms", patch.retention_ms, t.retention_ms);
  changes.compare("local_retention_ms", patch.local_retention_ms, t.local_retention_ms);
  changes.compare("visibility_timeout_ms", patch.visibility_timeout_ms, t.visibility_timeout_ms);
  changes.compare("max_in_flight_per_partition", patch.max_in_flight_per_partition,
                  t.max_in_flight_per_partition);
  changes.compare("max_acked_ahead_per_partition", patch.max_acked_ahead_per_partition,
                  t.max_acked_ahead_per_partition);
  metastore::RetryPatch& retries = patch.retries;
  changes.compare("redelivery_backoff_ms", retries.redelivery_backoff_ms, t.redelivery_backoff_ms);
  changes.compare("the backoff's percentage", retries.redelivery_backoff_percent,
                  t.redelivery_backoff_percent);
  changes.compare("redelivery_backoff_max_ms", retries.redelivery_backoff_max_ms,
                  t.redelivery_backoff_max_ms);
  // Links end before others begin, because the two together could form a cycle.
  const bool unlinks =
      retries.max_deliveries == 0u && retries.dead_letter_topic.value_or("").empty();
  if (!unlinks || !changes.compare("max_deliveries", retries.max_deliveries, t.max_deliveries)) {
    retries.max_deliveries.reset();
    retries.dead_letter_topic.reset();
  }
  std::erase_if(patch.annotations.set,
                [&](const Annotation& a) { return std::ranges::count(t.annotations, a) > 0; });
  for (const Annotation& annotation : patch.annotations.set)
    changes.add(json::quote(annotation.name));
  patch.partitions.reset();
  return changes.text();
}

}  // namespace

Task<Result<void>> Importer::run(const Definitions& wanted, std::optional<Deadline> deadline) {
  const auto is_late = [&] {
    report_.complete = !deadline || !deadline->passed(context_.env) || report_.changes.empty();
    return !report_.complete;
  };
  for (const UserDefinition& user : wanted.users) {
    if (is_late()) co_return ok();
    const Result<void> done = co_await match_user(user);
    if (!done) co_return done.error().with_context(cat(user.where, ": user ", user.username));
  }
  // Settings are matched twice: a link may need the parent's new retention, and a replica exists
  // only once it has its link.
  for (const auto step :
       {&Importer::create_plain, &Importer::match_schemas, &Importer::match_settings,
        &Importer::match_parent, &Importer::match_settings, &Importer::match_dead_letters}) {
    for (const TopicDefinition& topic : wanted.topics) {
      if (is_late()) co_return ok();
      const Result<void> done = co_await (this->*step)(topic);
      if (!done) co_return done.error().with_context(cat(topic.where, ": topic ", topic.name));
    }
  }
  co_return ok();
}

// ---- users -------------------------------------------------------------------------------------

Task<Result<void>> Importer::change_user(metastore::Command command, std::string description) {
  if (rehearsal_ != nullptr) {
    NARAD_CO_TRY(metastore::require_done(co_await rehearsal_->propose(std::move(command))));
  } else {
    NARAD_CO_TRY(co_await context_.security.propose(std::move(command)));
  }
  report_.changes.push_back(std::move(description));
  co_return ok();
}

Task<Result<void>> Importer::create_user(const UserDefinition& wanted) {
  metastore::CreateUser user{wanted.username, wanted.password_hash,
                             wanted.grants.value_or(std::vector<Grant>()), false,
                             context_.env.clock.wall_millis()};
  if (user.password_hash.empty()) {
    user.password_hash = unusable_hash(context_.env.random);
    report_.notes.push_back(
        cat("user ", wanted.username, " has no password yet: run narad user passwd"));
  }
  metastore::Command command = std::move(user);
  co_return co_await change_user(std::move(command), cat("create user ", wanted.username));
}

Task<Result<void>> Importer::match_user(const UserDefinition& wanted) {
  const std::string& name = wanted.username;
  metastore::UserPtr user = view()->users.get(name);
  const bool root = user ? user->root : name == security::kRootUser && view()->users.size() == 0;
  if (root && (wanted.grants || !wanted.password_hash.empty()))
    co_return bad_input("the root user has no grants, and its password is not imported");
  if (root && !user) co_return ok();  // a cluster without security has none
  const bool grants_differ = wanted.grants && (!user || user->grants != *wanted.grants);
  if (grants_differ &&
      (!security::may_assign_grants(caller_, *wanted.grants) || security::name_of(caller_) == name))
    co_return Error(Errc::forbidden, "only root can assign admin grants, and nobody their own");
  if (!user) {
    NARAD_CO_TRY(co_await create_user(wanted));
  } else if (grants_differ) {
    metastore::Command command = metastore::SetUserGrants{name, user->changed_at, *wanted.grants,
                                                          context_.env.clock.wall_millis()};
    NARAD_CO_TRY(co_await change_user(std::move(command), cat("set the grants of user ", name)));
  }
  user = view()->users.get(name);
  if (user && !wanted.password_hash.empty() && wanted.password_hash != user->password_hash) {
    metastore::Command command = metastore::SetUserPassword{
        name, user->changed_at, wanted.password_hash, context_.env.clock.wall_millis()};
    NARAD_CO_TRY(co_await change_user(std::move(command), cat("set the password of user ", name)));
  }
  co_return co_await add_keys(wanted);
}

Task<Result<void>> Importer::add_keys(const UserDefinition& wanted) {
  for (const AccessKey& key : wanted.access_keys) {
    const metastore::UserPtr user = view()->users.get(wanted.username);
    if (!user) co_return Error(Errc::conflict, "it was deleted meanwhile");
    if (std::ranges::count(user->access_keys, key.id, &AccessKey::id) > 0) continue;
    if (user->root && !security::is_root(caller_))
      co_return Error(Errc::forbidden, "only root can change the access keys of root");
    metastore::Command command = metastore::AddAccessKey{user->username, user->changed_at, key};
    NARAD_CO_TRY(co_await change_user(std::move(command),
                                      cat("add access key ", key.id, " to user ", user->username)));
    if (context_.security.access_keys().master_secret_of(key) != "other") continue;
    report_.notes.push_back(cat(
        "access key ", key.id,
        " does not work until the nodes have the access-key-secret of the cluster that made it"));
  }
  co_return ok();
}

// ---- topics ------------------------------------------------------------------------------------

Result<metastore::TopicSpec> Importer::spec_of(const TopicDefinition& wanted) const {
  const metastore::TopicPatch& s = wanted.settings;
  NewTopic body;
  body.name = wanted.name;
  body.parent = wanted.parent;
  body.replica = wanted.replica;
  if (!wanted.replica) body.ordering = s.ordering;
  body.partitions = s.partitions.value_or(0);
  body.replication_factor = s.replication_factor.value_or(0);
  body.min_in_sync = s.min_in_sync.value_or(0);
  body.local_retention_ms = s.local_retention_ms;
  body.max_in_flight_per_partition = s.max_in_flight_per_partition.value_or(0);
  body.max_acked_ahead_per_partition = s.max_acked_ahead_per_partition.value_or(0);
  NARAD_TRY(metastore::ChildSpec resolved,
            resolve_create(std::move(body), context_.options, false));
  metastore::TopicSpec spec = std::move(resolved.topic);
  if (spec.partitions == 0 && !wanted.replica)
    spec.partitions = context_.options.default_partitions;
  // A queue of the SQS endpoint may have values that the native route does not take.
  spec.retention_ms = s.retention_ms.value_or(spec.retention_ms);
  spec.visibility_timeout_ms = s.visibility_timeout_ms.value_or(spec.visibility_timeout_ms);
  spec.owner = s.owner.value_or(std::string(security::name_of(caller_)));
  if (!spec.owner.empty()) {
    NARAD_TRY(validate_username(spec.owner));
  }
  spec.retries = {s.retries.redelivery_backoff_ms,
                  {},
                  {},
                  s.retries.redelivery_backoff_percent,
                  s.retries.redelivery_backoff_max_ms};
  spec.annotations = s.annotations.set;
  spec.paused = s.paused.value_or(false);
  spec.check_letter_case = context_.options.contract_3;
  return spec;
}

Task<Result<void>> Importer::create_plain(const TopicDefinition& wanted) {
  if (wanted.replica || view()->topics.contains(wanted.name)) co_return ok();
  NARAD_CO_TRY(metastore::TopicSpec spec, spec_of(wanted));
  auto creation = rehearsal_ ? metastore::create_topic(context_.env, *rehearsal_, std::move(spec))
                             : context_.broker.create_topic(std::move(spec));
  NARAD_CO_TRY(co_await std::move(creation));
  report_.changes.push_back(cat("create topic ", wanted.name));
  // An export names the owner even if that user was deleted.
  const std::string owner = wanted.settings.owner.value_or("");
  if (!owner.empty() && view()->users.size() > 0 && !view()->users.contains(owner))
    report_.notes.push_back(cat("the owner ", owner, " of topic ", wanted.name, " is not a user"));
  co_return ok();
}

Task<Result<void>> Importer::match_schemas(const TopicDefinition& wanted) {
  metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row || wanted.schemas.empty()) co_return ok();
  const auto is_stored = [&row](const metastore::SchemaVersion& version) {
    return std::ranges::any_of(row->schemas, [&](const auto& stored) {
      return json::compact(stored->text).value_or("") == version.text;
    });
  };
  // A topic without a schema takes the history as it is. Otherwise each new version must fit.
  const bool has_history = !row->schemas.empty();
  const auto last_stored = std::find_if(wanted.schemas.rbegin(), wanted.schemas.rend(), is_stored);
  const bool continues = !has_history || last_stored != wanted.schemas.rend();
  for (auto next = continues ? last_stored.base() : wanted.schemas.end() - 1;
       next != wanted.schemas.end(); ++next) {
    NARAD_CO_TRY(const schemas::SchemaPtr compiled,
                 co_await context_.schemas.compile_new(next->text, next->strict, false));
    if (has_history) {
      NewSchema schema{next->text, next->strict, false, compiled, {}};
      NARAD_CO_TRY(const bool differs, co_await compare_schema(context_, row, std::move(schema)));
      if (!differs) continue;
    }
    const auto number = static_cast<std::uint32_t>(row->schemas.size() + 1);
    metastore::PutSchema version{wanted.name, row->topic.incarnation, number, next->text,
                                 next->strict};
    auto change = rehearsal_ ? metastore::put_schema(*rehearsal_, std::move(version))
                             : context_.broker.put_schema(std::move(version));
    NARAD_CO_TRY(co_await std::move(change));
    report_.changes.push_back(cat("add version ", number, " of the schema of topic ", wanted.name));
    row = view()->topics.get(wanted.name);
    if (!row) co_return no_such_topic();
  }
  co_return ok();
}

Task<Result<void>> Importer::alter(std::string name, metastore::TopicPatch patch,
                                   std::string description) {
  auto change = rehearsal_ ? metastore::alter_topic(*rehearsal_, name, std::move(patch))
                           : context_.broker.alter_topic(name, std::move(patch));
  NARAD_CO_TRY(co_await std::move(change));
  report_.changes.push_back(cat("change topic ", name, ": ", description));
  co_return ok();
}

Task<Result<void>> Importer::match_settings(const TopicDefinition& wanted) {
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row) co_return ok();
  const Topic& t = row->topic;
  metastore::TopicPatch patch = wanted.settings;
  if (std::string changes = reduce_to_changes(patch, t); !changes.empty()) {
    if (patch.retention_ms > 0 && (t.retention_ms == 0 || patch.retention_ms < t.retention_ms))
      report_.notes.push_back(
          cat("the retention of topic ", t.name, " is shorter, so older messages expire"));
    NARAD_CO_TRY(co_await alter(t.name, std::move(patch), std::move(changes)));
  }
  // A replica grows with its parent.
  const std::uint32_t partitions =
      t.replica ? t.partitions : wanted.settings.partitions.value_or(t.partitions);
  if (partitions == t.partitions) co_return ok();
  if (partitions < t.partitions || partitions > context_.options.max_partitions) {
    co_return bad_input(cat("it has ", t.partitions, " partitions, and can only grow, to at most ",
                            context_.options.max_partitions));
  }
  metastore::TopicPatch growth;
  growth.partitions = partitions;
  co_return co_await alter(t.name, std::move(growth),
                           cat("partitions ", t.partitions, " to ", partitions));
}

Task<Result<void>> Importer::match_parent(const TopicDefinition& wanted) {
  if (wanted.parent.empty()) co_return ok();
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (row && (wanted.replica || !row->topic.parent.empty())) {
    const Topic& t = row->topic;
    if (t.parent == wanted.parent && t.fanout_delay_ms == wanted.fanout_delay_ms &&
        t.replica == wanted.replica)
      co_return ok();
    co_return bad_input(
        "it has another parent, delay or kind of link, which an import does not change: detach it "
        "first, or for a replica choose a new name");
  }
  metastore::LinkSpec link{wanted.parent, Incarnation(0), wanted.fanout_delay_ms};
  if (row) {
    const Incarnation id = row->topic.incarnation;
    auto change = rehearsal_ ? metastore::attach_child(context_.env, *rehearsal_, empty_ranges,
                                                       wanted.name, id, link)
                             : context_.broker.attach_child(wanted.name, id, link);
    NARAD_CO_TRY(co_await std::move(change));
    report_.changes.push_back(cat("attach topic ", wanted.name, " to ", wanted.parent));
    co_return ok();
  }
  NARAD_CO_TRY(metastore::TopicSpec spec, spec_of(wanted));
  link.from = metastore::CopyFrom::earliest;
  metastore::ChildSpec child{std::move(spec), std::move(link), true};
  auto creation = rehearsal_ ? metastore::create_child(context_.env, *rehearsal_, empty_ranges,
                                                       std::move(child))
                             : context_.broker.create_child(std::move(child));
  NARAD_CO_TRY(co_await std::move(creation));
  report_.changes.push_back(cat("create topic ", wanted.name, " as a replica of ", wanted.parent));
  co_return ok();
}

Task<Result<void>> Importer::match_dead_letters(const TopicDefinition& wanted) {
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row) co_return no_such_topic();
  const Topic& t = row->topic;
  metastore::TopicPatch patch;
  metastore::RetryPatch& link = patch.retries;
  link.max_deliveries = wanted.settings.retries.max_deliveries;
  link.dead_letter_topic = wanted.settings.retries.dead_letter_topic;
  SettingChanges changes;
  changes.compare("max_deliveries", link.max_deliveries, t.max_deliveries);
  if (changes.compare("dead_letter_topic", link.dead_letter_topic,
                      t.dead_letter_topic_deleted() ? std::string() : t.dead_letter_topic))
    link.dead_letter_user = security::link_maker(caller_, *view());
  if (link.empty()) co_return ok();
  co_return co_await alter(t.name, std::move(patch), changes.text());
}

}  // namespace narad::api
