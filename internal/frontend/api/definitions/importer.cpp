#include "internal/frontend/api/definitions/importer.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "internal/cluster/metastore/children.h"
#include "internal/core/model/topics/exact_visibility.h"
#include "internal/frontend/api/topics/schema_routes.h"
#include "internal/frontend/api/topics/shorter_retention.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "internal/security/password.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/ascii.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

// Entries that change nothing do not suspend, so the event loop gets a turn after this many.
constexpr std::size_t kEntriesPerTurn = 256;

std::string unusable_hash(Random& random) {
  std::string digits;
  for (int n = 0; n < 4; ++n) digits += to_hex16(random.next());
  return security::placeholder_hash(digits);
}

Task<Result<std::vector<metastore::OffsetRange>>> empty_ranges(metastore::TopicRowPtr topic) {
  co_return std::vector<metastore::OffsetRange>(topic->assignments.size());
}

// Leaves in `patch` the settings and annotations that differ from those of `topic`, and describes
// them.
std::string reduce_to_changes(metastore::TopicPatch& patch, const Topic& topic) {
  const Topic defined = as_defined(topic);
  std::vector<std::string> changes;
  for (const TopicSetting& setting : topic_settings()) {
    const auto wanted = setting.field.get(patch);
    const auto current = setting.field.get(defined).value_or(metastore::TopicValue());
    if (wanted == current) {
      setting.field.set(patch, std::nullopt);
    } else if (wanted) {
      changes.push_back(cat(setting.name, ' ', setting_json(setting, current), " to ",
                            setting_json(setting, *wanted)));
    }
  }
  std::erase_if(patch.annotations.set,
                [&](const Annotation& a) { return std::ranges::count(topic.annotations, a) > 0; });
  for (const Annotation& annotation : patch.annotations.set)
    changes.push_back(json::quote(annotation.name));
  return joined(changes);
}

// Returns the topics in an order that depends only on their names and links. Each comes after those
// that its messages reach once the import is done. A dead-letter link that is changed in this order
// cannot form a cycle with one that has yet to be changed.
std::vector<const TopicDefinition*> targets_first(const metastore::State& state,
                                                  const std::vector<TopicDefinition>& topics) {
  std::map<std::string_view, const TopicDefinition*> by_name;
  std::map<std::string_view, std::set<std::string_view>> children;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const Topic& t = row->topic;
    if (!t.parent.empty()) children[t.parent].insert(t.name);
  });
  for (const TopicDefinition& t : topics) {
    by_name[t.name] = &t;
    if (!t.parent.empty()) children[t.parent].insert(t.name);
  }
  const auto dead_letter_topic = [&](std::string_view name) -> std::string_view {
    if (const auto found = by_name.find(name); found != by_name.end()) {
      const metastore::RetryPatch& link = found->second->settings.retries;
      if (link.max_deliveries == 0u) return {};
      if (link.dead_letter_topic) return *link.dead_letter_topic;
    }
    const metastore::TopicRow* row = state.topics.find(name);
    if (row == nullptr || row->topic.dead_letter_topic_deleted()) return {};
    return row->topic.dead_letter_topic;
  };
  // A depth-first search. A name is on the stack a second time, as done, below its targets.
  std::vector<std::pair<std::string_view, bool>> stack;
  for (auto t = by_name.rbegin(); t != by_name.rend(); ++t) stack.emplace_back(t->first, false);
  std::set<std::string_view> seen;
  std::vector<const TopicDefinition*> order;
  while (!stack.empty()) {
    const auto [name, done] = stack.back();
    stack.pop_back();
    if (done && by_name.contains(name)) order.push_back(by_name[name]);
    if (done || !seen.insert(name).second) continue;
    stack.emplace_back(name, true);
    stack.emplace_back(dead_letter_topic(name), false);
    const std::set<std::string_view>& next = children[name];
    for (auto child = next.rbegin(); child != next.rend(); ++child)
      stack.emplace_back(*child, false);
  }
  return order;
}

// Returns, in lower case, the names that `topics` has in several spellings, and the cluster in no
// other. Releases before 0.16.0 could create such topics, so their exports and backups have them.
std::set<std::string> names_spelled_twice(const metastore::State& state,
                                          const std::vector<TopicDefinition>& topics) {
  std::set<std::string_view> exact;
  std::set<std::string> folded, twice;
  for (const TopicDefinition& t : topics) {
    exact.insert(t.name);
    if (!folded.insert(lower_case(t.name)).second) twice.insert(lower_case(t.name));
  }
  if (twice.empty()) return twice;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    if (!exact.contains(row->topic.name)) twice.erase(lower_case(row->topic.name));
  });
  return twice;
}

}  // namespace

Task<void> drop_unusable_attributes(Context& context, Definitions& wanted) {
  const auto check = context.options.check_queue_attribute;
  for (TopicDefinition& t : wanted.topics) {
    if (check == nullptr || t.settings.annotations.empty()) continue;
    co_await yield(context.env);
    const metastore::TopicRowPtr row = context.broker.view()->topics.get(t.name);
    Topic afterwards = row ? row->topic : Topic();
    metastore::copy_settings(t.settings, afterwards);
    std::erase_if(t.settings.annotations.set, [&](const Annotation& a) {
      if (!a.name.starts_with(kQueueAttributePrefix)) return false;
      const std::string name = shortened(a.name.substr(kQueueAttributePrefix.size()), 64, "...");
      const Result<void> usable = check(afterwards, name, a.value);
      if (!usable) {
        t.notes.push_back(cat("the SQS attribute ", json::quote(name), " of topic ", t.name,
                              " is ignored: ", usable.error().text()));
      }
      return !usable;
    });
  }
}

Task<Result<void>> Importer::run(const Definitions& wanted, std::optional<Deadline> deadline) {
  const auto is_late = [&] {
    report_.complete = !deadline || !deadline->passed(context_.env) || report_.changes.empty();
    return !report_.complete;
  };
  std::size_t entries = 0;
  for (const UserDefinition& user : wanted.users) {
    if (++entries % kEntriesPerTurn == 0) co_await yield(context_.env);
    if (is_late()) co_return ok();
    const Result<void> done = co_await match_user(user);
    if (!done) co_return done.error().with_context(cat(user.where, ": user ", user.username));
  }
  const std::vector<const TopicDefinition*> topics = targets_first(*view(), wanted.topics);
  spelled_twice_ = names_spelled_twice(*view(), wanted.topics);
  // A child is attached last, because it may need the parent's new retention, or the end of a
  // dead-letter link.
  for (const auto step :
       {&Importer::create_unless_it_inherits, &Importer::create_plain, &Importer::match_schemas,
        &Importer::match_settings, &Importer::create_replica, &Importer::match_dead_letters,
        &Importer::match_parent, &Importer::write_notes}) {
    for (const TopicDefinition* topic : topics) {
      if (++entries % kEntriesPerTurn == 0) co_await yield(context_.env);
      // The notes are written by the request that completes the import, so each appears once.
      if (step != &Importer::write_notes && is_late()) co_return ok();
      Result<void> done = ok();
      if (const auto row = changes_only_paused_ ? view()->topics.get(topic->name) : nullptr;
          row && !row->topic.paused)
        done = Error(Errc::conflict, "it exists, and is not paused");
      if (done) done = co_await (this->*step)(*topic);
      if (!done) co_return done.error().with_context(cat(topic->where, ": topic ", topic->name));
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
  // A cluster without root exports its admin as an ordinary user of that name.
  const bool grants_admin = wanted.grants == std::vector<Grant>{{GrantAction::admin, {}}};
  if (root && ((wanted.grants && !grants_admin) || !wanted.password_hash.empty())) {
    co_return bad_input(
        "here it is the root user, which has no grants, and whose password is not imported: remove "
        "those fields, or rename the entry");
  }
  if (root && !user) {  // a cluster without security has none
    if (wanted.grants || !wanted.access_keys.empty())
      report_.notes.push_back("the entry of root is ignored, because the cluster has no root user");
    co_return ok();
  }
  const bool grants_differ = !root && wanted.grants && (!user || user->grants != *wanted.grants);
  if (grants_differ &&
      (!security::may_assign_grants(caller_, *wanted.grants) || security::name_of(caller_) == name))
    co_return Error(Errc::forbidden, "only root can assign admin grants, and nobody their own");
  if (!user) {
    NARAD_CO_TRY(co_await create_user(wanted));
  } else if (grants_differ) {
    metastore::Command command = metastore::SetUserGrants{name, user->changed_at, *wanted.grants,
                                                          context_.env.clock.wall_millis()};
    NARAD_CO_TRY(co_await change_user(std::move(command), cat("set the grants of user ", name)));
    if (const metastore::UserPtr changed = view()->users.get(name)) {
      for (std::string& stopped : security::stopped_links(*view(), *changed))
        report_.notes.push_back(std::move(stopped));
    }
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

Result<metastore::TopicPatch> Importer::patch_of(const TopicDefinition& wanted) const {
  metastore::TopicPatch patch = wanted.settings;
  // Leaving the attribute out would make the backoff delay each visibility timeout for good.
  if (view()->feature_level < kExactVisibilityLevel &&
      std::ranges::count(patch.annotations.set, kExactVisibility, &Annotation::name) > 0) {
    return Error(Errc::conflict,
                 cat("the SQS attribute ExactVisibilityTimeout needs cluster feature level ",
                     kExactVisibilityLevel, ": finish the upgrade; see narad cluster features"))
        .with_reason(reasons::kFeatureLevel, kExactVisibilityLevel);
  }
  patch.partitions.reset();
  if (patch.is_protected == false) patch.is_protected.reset();
  NARAD_TRY(resolve_settings(patch, default_topic(context_.options), kDefinitions));
  return patch;
}

Result<metastore::TopicSpec> Importer::spec_of(const TopicDefinition& wanted) const {
  NewTopic body{.name = wanted.name,
                .partitions = wanted.settings.partitions.value_or(0),
                .settings = wanted.settings,
                .parent = wanted.parent,
                .replica = wanted.replica};
  if (wanted.replica) body.settings.ordering = {};
  body.settings.retries.max_deliveries.reset();
  body.settings.retries.dead_letter_topic.reset();
  add_default_backoff(body.settings.retries);
  const metastore::TopicRowPtr parent = view()->topics.get(wanted.parent);
  NARAD_TRY(metastore::ChildSpec resolved,
            resolve_create(std::move(body), context_.options, kDefinitions,
                           parent ? &parent->topic : nullptr));
  metastore::TopicSpec spec = std::move(resolved.topic);
  if (spec.partitions == 0 && !wanted.replica)
    spec.partitions = context_.options.default_partitions;
  spec.owner = wanted.settings.owner.value_or(std::string(security::name_of(caller_)));
  if (!spec.owner.empty()) {
    NARAD_TRY(validate_username(spec.owner));
  }
  spec.check_letter_case = !spelled_twice_.contains(lower_case(wanted.name));
  return spec;
}

// A child that takes settings from its parent waits until that exists.
Task<Result<void>> Importer::create_unless_it_inherits(const TopicDefinition& wanted) {
  const NewTopic body{.name = wanted.name, .settings = wanted.settings, .parent = wanted.parent};
  if (body.inherits()) co_return ok();
  co_return co_await create_plain(wanted);
}

Task<Result<void>> Importer::create_plain(const TopicDefinition& wanted) {
  if (wanted.replica || view()->topics.contains(wanted.name)) co_return ok();
  NARAD_CO_TRY(metastore::TopicSpec spec, spec_of(wanted));
  if (!wanted.settings.keep_acked && spec.keep_acked == kDefaultKeepAckedMs) {
    report_.notes.push_back(cat("topic ", wanted.name,
                                " has no keep_acked_ms, so it frees acked messages after an hour; "
                                "turn that off if you replay them"));
  }
  auto creation = rehearsal_ ? metastore::create_topic(context_.env, *rehearsal_, std::move(spec))
                             : context_.broker.create_topic(std::move(spec));
  NARAD_CO_TRY(co_await std::move(creation));
  report_.changes.push_back(cat("create topic ", wanted.name));
  co_return ok();
}

Task<Result<void>> Importer::match_schemas(const TopicDefinition& wanted) {
  metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row || wanted.schemas.empty()) co_return ok();
  std::set<std::string> stored;
  for (const auto& version : row->schemas) stored.insert(json::compact(version->text).value_or(""));
  const auto is_stored = [&stored](const auto& version) { return stored.contains(version.text); };
  // A topic without a schema takes the history as it is. Otherwise each new version must fit.
  const bool has_history = !row->schemas.empty();
  const auto last_stored = std::find_if(wanted.schemas.rbegin(), wanted.schemas.rend(), is_stored);
  const bool continues = !has_history || last_stored != wanted.schemas.rend();
  for (auto next = continues ? last_stored.base() : wanted.schemas.end() - 1;
       next != wanted.schemas.end(); ++next) {
    NARAD_CO_TRY(const schemas::SchemaPtr compiled,
                 co_await context_.schemas.compile_new(next->text, next->strict, false));
    if (has_history) {
      NewSchema schema{next->text, next->strict, compiled, {}};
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
  if (rehearsal_ != nullptr) {
    NARAD_CO_TRY(co_await metastore::alter_topic(*rehearsal_, name, std::move(patch)));
  } else {
    NARAD_CO_TRY(const ChangeReport done, co_await guard_.alter_topic(name, std::move(patch)));
    for (const std::string& warning : done.warnings)
      report_.warnings.push_back(cat("topic ", name, ": ", warning));
  }
  report_.changes.push_back(cat("change topic ", name, ": ", description));
  co_return ok();
}

Task<Result<void>> Importer::match_settings(const TopicDefinition& wanted) {
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row) co_return ok();
  const Topic& t = row->topic;
  NARAD_CO_TRY(metastore::TopicPatch patch, patch_of(wanted));
  patch.retries.max_deliveries.reset();
  patch.retries.dead_letter_topic.reset();
  keep_archive(t, patch);
  if (starts_archive(t, patch) && patch.keep_acked == kDefaultKeepAckedMs) {
    report_.notes.push_back(cat("topic ", t.name,
                                " still frees acked messages after an hour, as its keep_acked_ms "
                                "says; turn that off if you replay them"));
  }
  if (std::string changes = reduce_to_changes(patch, t); !changes.empty()) {
    // A new factor would otherwise choose its own.
    if (patch.replication_factor) patch.min_in_sync = wanted.settings.min_in_sync;
    // The end of a backoff would otherwise clear these two, and hide that the file contradicts it.
    if (patch.retries.redelivery_backoff_ms == 0) {
      const metastore::RetryPatch& given = wanted.settings.retries;
      patch.retries.redelivery_backoff_percent = given.redelivery_backoff_percent;
      patch.retries.redelivery_backoff_max_ms = given.redelivery_backoff_max_ms;
    }
    if (shortens_retention(t, patch.retention_ms)) {
      report_.notes.push_back(
          cat("the retention of topic ", t.name, " is shorter, so older messages expire"));
    }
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

Task<Result<void>> Importer::create_replica(const TopicDefinition& wanted) {
  if (!wanted.replica || view()->topics.contains(wanted.name)) co_return ok();
  NARAD_CO_TRY(metastore::TopicSpec spec, spec_of(wanted));
  metastore::ChildSpec child{
      std::move(spec),
      {wanted.parent, Incarnation(0), wanted.fanout_delay_ms, metastore::CopyFrom::earliest},
      true};
  auto creation = rehearsal_ ? metastore::create_child(context_.env, *rehearsal_, empty_ranges,
                                                       std::move(child))
                             : context_.broker.create_child(std::move(child));
  NARAD_CO_TRY(co_await std::move(creation));
  report_.changes.push_back(cat("create topic ", wanted.name, " as a replica of ", wanted.parent));
  // It has its parent's ordering, which the file may change.
  co_return co_await match_settings(wanted);
}

Task<Result<void>> Importer::match_dead_letters(const TopicDefinition& wanted) {
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row) co_return no_such_topic();
  const metastore::RetryPatch& link = wanted.settings.retries;
  metastore::TopicPatch patch;
  patch.retries = {.max_deliveries = link.max_deliveries,
                   .dead_letter_topic = link.dead_letter_topic};
  // A file may end the link and still name its target. write_notes() reports that name.
  if (link.max_deliveries == 0u) patch.retries.dead_letter_topic.reset();
  std::string changes = reduce_to_changes(patch, row->topic);
  if (changes.empty()) co_return ok();
  if (!patch.retries.dead_letter_topic.value_or("").empty())
    patch.retries.dead_letter_user = security::name_of(caller_);
  co_return co_await alter(wanted.name, std::move(patch), std::move(changes));
}

Task<Result<void>> Importer::match_parent(const TopicDefinition& wanted) {
  if (wanted.parent.empty()) co_return ok();
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row) co_return no_such_topic();
  const Topic& t = row->topic;
  if (wanted.replica || !t.parent.empty()) {
    if (t.parent == wanted.parent && t.fanout_delay_ms == wanted.fanout_delay_ms &&
        t.replica == wanted.replica)
      co_return ok();
    co_return bad_input(
        "it has another parent, delay or kind of link, which an import does not change: detach it "
        "first, or for a replica choose a new name");
  }
  const metastore::LinkSpec link{wanted.parent, Incarnation(0), wanted.fanout_delay_ms};
  auto change = rehearsal_ ? metastore::attach_child(context_.env, *rehearsal_, empty_ranges,
                                                     wanted.name, t.incarnation, link)
                           : context_.broker.attach_child(wanted.name, t.incarnation, link);
  NARAD_CO_TRY(co_await std::move(change));
  report_.changes.push_back(cat("attach topic ", wanted.name, " to ", wanted.parent));
  co_return ok();
}

Task<Result<void>> Importer::write_notes(const TopicDefinition& wanted) {
  const metastore::TopicRowPtr row = view()->topics.get(wanted.name);
  if (!row) co_return no_such_topic();
  const Topic& t = row->topic;
  std::vector<std::string>& notes = report_.notes;
  notes.insert(notes.end(), wanted.notes.begin(), wanted.notes.end());
  NARAD_CO_TRY(metastore::TopicPatch patch, patch_of(wanted));
  if (const std::string left = reduce_to_changes(patch, t); !left.empty())
    notes.push_back(cat("topic ", t.name, " did not take these changes: ", left));
  if (wanted.settings.partitions.value_or(t.partitions) != t.partitions)
    notes.push_back(cat("the partitions of topic ", t.name,
                        " are ignored: a replica has as many as its parent"));
  if (const auto* latest = row->schema();
      latest != nullptr && !wanted.schemas.empty() &&
      (latest->strict != wanted.schemas.back().strict ||
       json::compact(latest->text) != wanted.schemas.back().text)) {
    notes.push_back(cat("topic ", t.name, " keeps version ", latest->version,
                        " of its schema: the file's last one is older, or differs only in "
                        "annotations or strictness"));
  }
  // An export names the owner even if that user was deleted.
  if (wanted.settings.owner && !t.owner.empty() && view()->users.size() > 0 &&
      !view()->users.contains(t.owner))
    notes.push_back(cat("the owner ", t.owner, " of topic ", t.name, " is not a user"));
  if (wanted.settings.is_protected == false && t.is_protected)
    notes.push_back(cat("topic ", t.name, " stays protected, because an import never lifts that"));
  // A restore pauses every topic for its work, and itself reports the pauses that last.
  if (wanted.settings.paused == true && !changes_only_paused_)
    notes.push_back(
        cat("topic ", t.name, " is paused, and delivers nothing until narad topic resume"));
  co_return ok();
}

}  // namespace narad::api
