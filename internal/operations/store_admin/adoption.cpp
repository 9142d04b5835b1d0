#include "internal/operations/store_admin/adoption.h"

#include <algorithm>
#include <map>

#include "internal/cluster/metastore/topic_settings.h"
#include "internal/cluster/metastore/topics.h"
#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/format/position.h"
#include "internal/storage/tiering/manifest.h"
#include "internal/storage/tiering/pulse_objects.h"
#include "internal/storage/tiering/stored_topic.h"
#include "pkg/base/words.h"

namespace narad::store_admin {
namespace {

using operations::StoredTopic;
using tiering::Context;

constexpr std::size_t kStoreIdsMax = 100;
// Few, so that a listing ends before the delete markers of old pulses.
constexpr std::size_t kKeysPerIdSearch = kStorePulsesKept - 1;
constexpr std::uint64_t kPositionBytesMax = 1024;

// Returns the lowest id above `after` that names a directory below `prefix`, or 0.
Task<Result<std::uint64_t>> next_id(Context& context, std::string prefix, std::uint64_t after) {
  for (std::string from = cat(prefix, to_hex16(after), "/~");;) {
    NARAD_CO_TRY(const objstore::Page page,
                 co_await context.store.list(prefix, from, kKeysPerIdSearch));
    for (const objstore::Object& object : page.objects) {
      const std::string_view name = std::string_view(object.key).substr(prefix.size());
      const std::uint64_t id =
          name.find('/') == 16 ? parse_hex16(name.substr(0, 16)).value_or(0) : 0;
      if (id > after) co_return id;
    }
    if (!page.more || page.objects.back().key.substr(prefix.size()) > "g")
      co_return std::uint64_t{0};
    from = page.objects.back().key;
  }
}

// Returns the ids that have a marker and a topic.
Task<Result<std::vector<std::uint64_t>>> list_store_ids(Context& context) {
  std::vector<std::uint64_t> ids;
  std::uint64_t id = 0;
  for (std::size_t n = 0; n < kStoreIdsMax; ++n) {
    NARAD_CO_TRY(id, co_await next_id(context, "", id));
    if (id == 0) break;
    const auto marker = co_await context.store.size_of(tiering::marker_key(id));
    if (!marker && marker.error().code() != Errc::not_found) co_return marker.error();
    NARAD_CO_TRY(const std::uint64_t topic, co_await next_id(context, to_hex16(id) + '/', 0));
    if (marker && topic != 0) ids.push_back(id);
  }
  co_return ids;
}

Task<Result<void>> choose_store_id(Context& context, operations::AdoptStep& step) {
  NARAD_CO_TRY(step.other_store_ids, co_await list_store_ids(context));
  std::vector<std::uint64_t>& ids = step.other_store_ids;
  const std::uint64_t own = context.metastore.view()->store_id;
  if (step.store_id == 0 && std::ranges::count(ids, own) > 0) step.store_id = own;
  if (step.store_id == 0 && ids.size() == 1) step.store_id = ids.front();
  if (std::erase(ids, step.store_id) > 0) co_return ok();
  if (ids.empty()) co_return Error(Errc::conflict, "the store holds no topic; check tiering.store");
  std::vector<std::string> names;
  names.reserve(ids.size());
  for (const std::uint64_t id : ids) names.push_back(to_hex16(id));
  co_return Error(Errc::conflict, cat("choose one of these store ids: ", joined(names)));
}

// Makes the store this cluster's, unless it gets a new pulse within three periods.
Task<Result<void>> take_store(Context& context, std::uint64_t id, tiering::Pulse before) {
  const metastore::ViewPtr view = context.metastore.view();
  if (context.options.read_only) {
    if (view->store_id == id) co_return ok();
  } else {
    if (view->store_id == id && view->store_writer.doubt.empty()) co_return ok();
    if (view->store_id == id)
      co_return Error(
          Errc::conflict,
          "another cluster has written to the store: stop it, and run narad cluster store claim");
    co_await sleep_for(context.env, context.options.pulse * kQuietPulsesNeeded);
    NARAD_CO_TRY(const tiering::Pulse after,
                 co_await tiering::read_newest_pulse(context.store, id));
    if (after != before)
      co_return Error(Errc::conflict,
                      "another cluster is writing to the store: stop it, or set tiering.read_only "
                      "here for a rehearsal");
  }
  metastore::Command command = metastore::ClaimStore{id, before.token};
  NARAD_CO_TRY(metastore::require_done(co_await context.metastore.propose(std::move(command))));
  co_return ok();
}

// What the store has of one topic.
class TopicInStore {
 public:
  TopicInStore(Context& context, std::uint64_t store_id, Incarnation id)
      : context_(context),
        store_id_(store_id),
        prefix_(tiering::topic_prefix(store_id, id)),
        report_{id} {}

  Task<Result<StoredTopic>> run(bool dry_run) {
    NARAD_CO_TRY(co_await list());
    auto manifest = co_await read_manifest();
    if (!manifest && manifest.error().code() != Errc::data_loss) co_return manifest.error();
    if (!manifest)
      co_return refused(
          cat(manifest.error().text(), "; download and salvage the objects below ", prefix_));
    manifest_ = std::move(manifest).value();
    report_.name = manifest_.topic.name;
    NARAD_CO_TRY(co_await read_partitions());
    const metastore::ViewPtr view = context_.metastore.view();
    const metastore::TopicRow* row = view->topics.find(report_.name);
    if (view->was_deleted(report_.name, report_.id)) co_return with_outcome("deleted");
    if (row != nullptr && row->topic.incarnation != report_.id)
      co_return refused("this cluster has another topic with that name");
    if (row == nullptr) note_links();
    Result<void> done = ok();
    if (!dry_run && row == nullptr) done = co_await create();
    if (!dry_run && done) done = co_await add_schemas();
    if (done)
      co_return with_outcome(row != nullptr ? "present" : dry_run ? "adoptable" : "adopted");
    const Errc code = done.error().code();
    if (code != Errc::invalid_argument && code != Errc::conflict && code != Errc::exists)
      co_return done.error();
    co_return refused(done.error().text());
  }

 private:
  StoredTopic with_outcome(std::string outcome) {
    report_.outcome = std::move(outcome);
    return report_;
  }
  StoredTopic refused(std::string why) {
    report_.notes = {std::move(why)};
    return with_outcome("refused");
  }

  Task<Result<void>> list() {
    for (std::string after;;) {
      NARAD_CO_TRY(const objstore::Page page, co_await context_.store.list(prefix_, after));
      for (const objstore::Object& object : page.objects) {
        const std::size_t name = object.key.rfind('/') + 1;
        if (const auto segment = tiering::parse_name(std::string_view(object.key).substr(name))) {
          segments_[object.key.substr(0, name)].push_back(*segment);
        } else {
          other_sizes_[object.key] = object.bytes;
        }
      }
      if (!page.more) co_return ok();
      after = page.objects.back().key;
    }
  }

  Task<Result<tiering::Manifest>> read_manifest() {
    const auto found = other_sizes_.find(cat(prefix_, tiering::kManifestName));
    if (found == other_sizes_.end() || found->second > tiering::kManifestBytesMax)
      co_return Error(Errc::data_loss, "it has no manifest");
    NARAD_CO_TRY(const std::string text,
                 co_await context_.store.get(found->first, {0, found->second}));
    NARAD_CO_TRY(tiering::Manifest manifest, tiering::decode_manifest(text));
    if (manifest.topic.incarnation != report_.id)
      co_return Error(Errc::data_loss, "its manifest is that of another topic");
    co_return manifest;
  }

  Task<Result<void>> read_partitions() {
    for (std::uint32_t p = 0; p < manifest_.logs.size(); ++p) {
      RemoteLog& log = manifest_.logs[p];
      const std::string prefix =
          tiering::partition_prefix(store_id_, report_.id, PartitionId(p), log);
      const std::vector<tiering::RemoteSegment>& listed = segments_[prefix];
      log = tiering::remote_log_of(log, listed);
      NARAD_CO_TRY(log.acked, co_await read_position(PartitionId(p), prefix));
      operations::StoredPartition found{{log.start, log.end}, std::max(log.acked, log.start)};
      for (const tiering::RemoteSegment& segment : listed)
        found.last_commit = std::max(found.last_commit, segment.written);
      for (const tiering::OffsetSpan& span : tiering::missing_spans(log, listed))
        found.missing.push_back({span.from, span.to});
      report_.partitions.push_back(std::move(found));
    }
    co_return ok();
  }

  // Returns the highest position that belongs to the partition's records, or 0.
  Task<Result<Offset>> read_position(PartitionId partition, std::string prefix) {
    const RemoteLog log = manifest_.logs[partition.value()];
    const tiering::Chain chain = tiering::chain_of(log, segments_[prefix]);
    std::optional<Offset> highest;
    Offset acked{0};
    for (auto at = other_sizes_.lower_bound(prefix);
         at != other_sizes_.end() && at->first.starts_with(prefix); ++at) {
      const std::string name = at->first.substr(prefix.size());
      const std::optional<Offset> offset = tiering::offset_in_position_name(name);
      highest = std::max(highest, offset);
      if (offset && tiering::position_name(*offset, chain) == name) acked = *offset;
    }
    if (!highest) {
      NARAD_CO_TRY(const Offset plain, co_await read_plain_position(prefix));
      highest = plain;
      acked = plain <= log.end ? plain : Offset(0);
      if (acked != plain) outdated_positions_.push_back(prefix);
      if (acked > log.start)
        report_.notes.push_back(cat("partition ", partition, " skips the offsets below ", acked,
                                    " by a position of release 0.13.0, which cannot be verified; "
                                    "replay them if the topic was adopted or restored before"));
    }
    if (!log.empty() && *highest > std::max(acked, log.start))
      report_.notes.push_back(cat("the position ", *highest, " of partition ", partition,
                                  " does not match its objects, and is ignored"));
    co_return acked;
  }

  // Reads a position as releases up to 0.13.0 stored it, with only an offset. A bucket that they
  // wrote can be adopted at any later time.
  Task<Result<Offset>> read_plain_position(std::string prefix) {
    const auto found = other_sizes_.find(cat(prefix, tiering::kPositionName));
    if (found == other_sizes_.end() || found->second > kPositionBytesMax) co_return Offset(0);
    NARAD_CO_TRY(const std::string text,
                 co_await context_.store.get(found->first, {0, found->second}));
    const auto acked = tiering::decode_position(text);
    co_return acked ? acked.value() : Offset(0);
  }

  // New records get the offsets below such a position, and a later adoption would skip them.
  Task<Result<void>> replace_outdated_positions() {
    if (context_.options.read_only) co_return ok();
    const auto no_objects = std::make_shared<const tiering::Chain>();
    for (const std::string& prefix : outdated_positions_) {
      NARAD_CO_TRY(co_await tiering::write_position(context_, prefix, Offset(0), no_objects));
    }
    co_return ok();
  }

  // The other topics may not be tiered, and a child's position in its parent is lost.
  void note_links() {
    const Topic& t = manifest_.topic;
    if (!t.parent.empty())
      report_.notes.push_back(cat("it was a child of ", t.parent, "; attach it again"));
    if (!t.children.empty())
      report_.notes.push_back(
          cat("it had the children ", joined(t.children), "; attach them again"));
    if (!t.dead_letter_topic.empty()) {
      report_.notes.push_back(cat("it sent dead letters to ", t.dead_letter_topic, " after ",
                                  counted(t.max_deliveries, "delivery", "deliveries"),
                                  "; set that again"));
    }
  }

  Task<Result<void>> create() {
    NARAD_CO_TRY(co_await replace_outdated_positions());
    const Topic& t = manifest_.topic;
    metastore::CreateTopic c;
    c.name = t.name;
    c.incarnation = t.incarnation;
    c.partitions = t.partitions;
    c.created_at_s = t.created_at_s;
    c.annotations = t.annotations;
    metastore::copy_settings(t, c);
    if (!context_.metastore.view()->users.contains(t.owner)) c.owner.clear();
    // An earlier release could store a timeout of 0, with which no lease can be acked.
    if (c.visibility_timeout_ms == 0) c.visibility_timeout_ms = kVisibilityTimeoutMillis;
    c.min_in_sync = std::max(t.min_in_sync, t.pending_min_in_sync);
    c.retries.max_deliveries.reset();
    c.retries.dead_letter_topic.reset();
    metastore::Command command = metastore::AdoptTopic{std::move(c), manifest_.logs};
    NARAD_CO_TRY(metastore::require_done(co_await context_.metastore.propose(std::move(command))));
    co_return ok();
  }

  // An adoption that was interrupted here continues when it is repeated.
  Task<Result<void>> add_schemas() {
    const metastore::TopicRowPtr row = context_.metastore.view()->topics.get(report_.name);
    for (std::size_t n = row ? row->schemas.size() : 0; n < manifest_.schemas.size(); ++n) {
      const metastore::SchemaVersion& schema = manifest_.schemas[n];
      metastore::PutSchema version{report_.name, report_.id, schema.version, schema.text,
                                   schema.strict};
      NARAD_CO_TRY(co_await metastore::put_schema(context_.metastore, std::move(version)));
    }
    co_return ok();
  }

  Context& context_;
  const std::uint64_t store_id_;
  const std::string prefix_;
  StoredTopic report_;
  tiering::Manifest manifest_;
  std::map<std::string, std::vector<tiering::RemoteSegment>> segments_;  // by prefix
  std::map<std::string, std::uint64_t> other_sizes_;                     // by key
  std::vector<std::string> outdated_positions_;  // prefixes whose plain position is beyond the log
};

}  // namespace

Task<Result<operations::AdoptStep>> adopt_next_topic(Context& context,
                                                     operations::AdoptRequest request) {
  if (!context.store.configured())
    co_return Error(Errc::conflict, "tiering.store is not set on this node");
  NARAD_CO_TRY(co_await context.metastore.barrier(std::chrono::seconds(5)));
  operations::AdoptStep step{request.store_id};
  if (request.store_id == 0 || request.after == Incarnation(0)) {
    NARAD_CO_TRY(co_await choose_store_id(context, step));
  }
  NARAD_CO_TRY(co_await context.store.size_of(tiering::marker_key(step.store_id)));
  NARAD_CO_TRY(const tiering::Pulse pulse,
               co_await tiering::read_newest_pulse(context.store, step.store_id));
  step.last_written = pulse.written;
  NARAD_CO_TRY(const std::uint64_t id,
               co_await next_id(context, to_hex16(step.store_id) + '/', request.after.value()));
  if (id == 0) co_return step;
  if (!request.dry_run) {
    NARAD_CO_TRY(co_await take_store(context, step.store_id, pulse));
  }
  TopicInStore topic(context, step.store_id, Incarnation(id));
  NARAD_CO_TRY(step.topic, co_await topic.run(request.dry_run));
  co_return step;
}

}  // namespace narad::store_admin
