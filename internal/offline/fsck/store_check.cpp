#include "internal/offline/fsck/store_check.h"

#include <algorithm>
#include <map>
#include <set>

#include "internal/offline/fsck/object_check.h"
#include "internal/storage/tiering/format/chain.h"
#include "internal/storage/tiering/format/settled.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/env/env.h"
#include "pkg/seglog/record_digest.h"

namespace narad::fsck {
namespace {

using tiering::OffsetSpan;
using tiering::RemoteSegment;

constexpr std::uint64_t kIndexBytesMax = 64u << 20;

std::string place_in(const objstore::Store& store, std::string_view key) {
  const std::string name = store.name();
  return cat(name, name.ends_with('/') ? "" : "/", key);
}

Span span_of(OffsetSpan offsets) { return {offsets.from.value(), offsets.to.value()}; }

// Checks the objects of one partition. Its tasks fail only if the store does.
class ObjectsCheck {
 public:
  ObjectsCheck(Env& env, objstore::Store& store, const RemotePartition& partition,
               const StoreCheckOptions& options, Report& report)
      : env_(env), store_(store), partition_(partition), options_(options), report_(report) {}

  Task<Result<void>> run() {
    NARAD_CO_TRY(co_await list());
    follow_chain();
    follow_unrecorded_uploads();
    std::ranges::sort(needed_, {}, &RemoteSegment::end);
    for (const RemoteSegment& segment : needed_) {
      NARAD_CO_TRY(co_await check_segment(segment));
    }
    NARAD_CO_TRY(co_await compare_overlaps());
    note_unused();
    co_return ok();
  }

 private:
  std::string place_of(std::string_view name) const {
    return place_in(store_, cat(partition_.prefix, name));
  }

  Task<Result<void>> list() {
    for (std::string after;;) {
      NARAD_CO_TRY(const objstore::Page page, co_await store_.list(partition_.prefix, after));
      for (const objstore::Object& object : page.objects) {
        const std::string name = object.key.substr(partition_.prefix.size());
        if (const auto proof = tiering::parse_settled_name(name)) {
          settled_below_ = std::max(settled_below_, proof->below);
        } else if (!name.ends_with(tiering::kPositionName)) {
          sizes_[name] = object.bytes;
        }
        if (const auto segment = tiering::parse_name(name)) present_.push_back(*segment);
      }
      if (!page.more) co_return ok();
      after = page.objects.back().key;
    }
  }

  // Goes on below a missing object, so that every loss is reported.
  void follow_chain() {
    std::vector<RemoteSegment> known = present_;
    known.insert(known.end(), partition_.listed.begin(), partition_.listed.end());
    for (RemoteLog rest = partition_.remote; rest.start < rest.end;) {
      const tiering::Chain chain = tiering::chain_of(rest, known);
      needed_.insert(needed_.end(), chain.segments.begin(), chain.segments.end());
      if (chain.complete()) return;
      report_missing_offsets(chain.missing);
      rest.end = chain.missing.from;
      const auto before = std::ranges::find(known, rest.end, &RemoteSegment::end);
      rest.last = before != known.end() ? tiering::id_of(*before) : 0;
    }
  }

  // Looks for the objects between the remote log and the local segments, as the owner does.
  void follow_unrecorded_uploads() {
    for (RemoteLog remote = partition_.remote; remote.end < partition_.first_local;) {
      if (const RemoteSegment* next = tiering::successor_of(remote, partition_.log, present_)) {
        needed_.push_back(*next);
        remote = tiering::with_segment(remote, *next);
        continue;
      }
      OffsetSpan gap{remote.end, partition_.first_local};
      for (const RemoteSegment& segment : present_) {
        if (segment.base > gap.from) gap.to = std::min(gap.to, segment.base);
      }
      // Before the first upload, only retention can have removed records.
      if (remote.last != 0) report_missing_offsets(gap);
      remote.end = gap.to;
    }
  }

  bool has_expired(UnixMillis written) const {
    return options_.now && partition_.retention_ms > 0 &&
           options_.now->value() - written.value() > partition_.retention_ms;
  }

  // Returns the name of the object with which an operator gives these offsets up.
  static std::string statement_for(OffsetSpan offsets) {
    return tiering::name_of({offsets.from, offsets.to});
  }

  // Adds a problem about `offsets`, or a note if an operator has given them up.
  Finding& report_loss(Code code, std::string where, std::string what, OffsetSpan offsets) {
    const bool given_up = tiering::is_given_up(offsets, present_);
    if (given_up) {
      for (const RemoteSegment& s : present_) {
        if (tiering::is_given_up(offsets, {s})) used_.insert(tiering::name_of(s));
      }
      what += "; an operator has given up what cannot be read";
    }
    Finding& f =
        report_.add({given_up ? Kind::note : Kind::problem,
                     given_up ? Code::offsets_given_up : code, std::move(where), std::move(what)});
    f.offsets = span_of(offsets);
    if (given_up) return f;
    f.remedy =
        cat("restore the object. Otherwise give up what cannot be read with narad cluster store "
            "give-up, or by creating an empty "
            "object ",
            place_of(statement_for(offsets)), "; until then, consumers of ",
            to_string(partition_.id), " wait there unless the owner still has the segment");
    return f;
  }

  // The stored metastore may be older than the expiry or the freeing of the records.
  void report_missing(std::string where, std::string what, OffsetSpan offsets, bool expired) {
    const bool freed = offsets.to <= settled_below_;
    if (!expired && !freed) {
      report_loss(Code::object_missing, std::move(where), std::move(what), offsets);
      return;
    }
    report_
        .note(Code::object_missing, std::move(where),
              cat(what, freed ? "; they were settled, and have been freed"
                              : "; they are older than the topic's retention"))
        .offsets = span_of(offsets);
  }

  // Records without an object are no newer than those that follow them.
  void report_missing_offsets(OffsetSpan offsets) {
    const bool expired = std::ranges::any_of(present_, [&](const RemoteSegment& later) {
      return !later.given_up() && later.base >= offsets.to && has_expired(later.first_commit);
    });
    report_missing(place_of(""),
                   cat("has no object for some records of ", to_string(partition_.id)), offsets,
                   expired);
  }

  void report_missing_object(const RemoteSegment& segment) {
    report_missing(place_of(tiering::name_of(segment)),
                   cat("is missing, with records of ", to_string(partition_.id)),
                   {segment.base, segment.end},
                   !segment.given_up() && has_expired(segment.written));
  }

  Finding& report_damage(const RemoteSegment& segment, std::string what) {
    return report_loss(Code::object_damaged, place_of(tiering::name_of(segment)), std::move(what),
                       {segment.base, segment.end});
  }

  void report_newer(const RemoteSegment& segment) {
    report_
        .unchecked(Code::newer_format, place_of(tiering::name_of(segment)),
                   "was written by a newer release")
        .remedy = "check it with the release that wrote it";
  }

  void report_flaw(const RemoteSegment& segment, const ObjectFlaw& flaw) {
    Finding* f = nullptr;
    if (flaw.kind == ObjectFlaw::Kind::frames) {
      f = &report_.problem(Code::segment_corrupt, place_of(tiering::name_of(segment)),
                           "holds a segment that was corrupt before its upload");
      f->remedy = "consumers skip these records. Salvage them from a backup of the segment";
    } else {
      f = &report_damage(segment, flaw.kind == ObjectFlaw::Kind::chunk
                                      ? "has corrupt bytes"
                                      : "does not have the SHA-256 in its name");
    }
    f->bytes = flaw.bytes;
    f->offsets = flaw.offsets;
  }

  Task<Result<void>> check_segment(RemoteSegment segment) {
    const std::string name = tiering::name_of(segment);
    if (!used_.insert(name).second) co_return ok();
    const auto size = sizes_.find(name);
    if (size == sizes_.end()) {
      report_missing_object(segment);
    } else if (segment.given_up()) {
      report_
          .note(Code::offsets_given_up, place_of(name),
                cat("says that an operator has given up records of ", to_string(partition_.id)))
          .offsets = span_of({segment.base, segment.end});
    } else if (size->second != segment.object_bytes()) {
      // The stub of an archived object has another size, and cannot be read.
      const std::string key = partition_.prefix + name;
      if (const auto head = co_await store_.head(key); head && head.value().may_be_archived())
        co_return Error(Errc::unavailable,
                        cat(key, " may be archived: restore it, and check again"));
      ++report_.counters.objects;
      report_damage(segment,
                    cat("has ", size->second, " bytes instead of ", segment.object_bytes()));
    } else {
      const Result<void> read = co_await read_object(segment);
      if (!read && read.error().code() != Errc::not_found) co_return read;
      if (read) ++report_.counters.objects;
      if (!read) report_missing_object(segment);  // it was removed after the listing
    }
    co_return ok();
  }

  // Returns the first bytes of [at, end).
  Task<Result<std::string>> read_part(std::string key, std::uint64_t at, std::uint64_t end) {
    const objstore::ByteRange range{at, std::min(end - at, options_.read_bytes_max)};
    NARAD_CO_TRY(std::string bytes, co_await store_.get(std::move(key), range));
    report_.counters.bytes_read += bytes.size();
    co_return bytes;
  }

  Task<Result<void>> read_object(RemoteSegment segment) {
    const std::string key = partition_.prefix + tiering::name_of(segment);
    std::string stored_index;
    while (segment.index_bytes <= kIndexBytesMax && stored_index.size() < segment.index_bytes) {
      const std::uint64_t at = segment.segment_bytes + stored_index.size();
      NARAD_CO_TRY(const std::string part, co_await read_part(key, at, segment.object_bytes()));
      stored_index += part;
    }
    auto index = tiering::decode_index_of(segment, as_bytes(stored_index));
    if (!index && index.error().code() == Errc::unavailable) {
      report_newer(segment);
    } else if (!index) {
      report_damage(segment, cat("cannot be used: ", index.error().text())).bytes =
          Span{segment.segment_bytes, segment.object_bytes()};
    }
    if (!index || !options_.payloads) co_return ok();
    const auto check = std::make_shared<ObjectCheck>(segment, std::move(index).value());
    for (std::uint64_t at = 0; at < segment.segment_bytes;) {
      NARAD_CO_TRY(std::string part, co_await read_part(key, at, segment.segment_bytes));
      at += part.size();
      if (at == segment.segment_bytes) part += stored_index;
      auto feed = [check, part = std::move(part)] { return check->feed(part); };
      if (co_await blocking(env_, "fsck: verify an object", std::move(feed))) continue;
      report_newer(segment);
      co_return ok();
    }
    for (const ObjectFlaw& flaw : check->finish()) report_flaw(segment, flaw);
    co_return ok();
  }

  // Returns nullopt if the record cannot be read.
  Task<Result<std::optional<std::uint64_t>>> digest_at(RemoteSegment segment, Offset offset) {
    const std::string key = partition_.prefix + tiering::name_of(segment);
    NARAD_CO_TRY(const std::string stored,
                 co_await store_.get(key, {segment.segment_bytes, segment.index_bytes}));
    const auto index = tiering::decode_index_of(segment, as_bytes(stored));
    if (!index) co_return std::nullopt;
    const tiering::Chunk chunk = index.value().chunks[index.value().chunk_of(offset)];
    NARAD_CO_TRY(const std::string bytes, co_await store_.get(key, {chunk.at, chunk.bytes}));
    report_.counters.bytes_read += stored.size() + bytes.size();
    co_return seglog::digest_in_frames(as_bytes(bytes), segment.log, {chunk.base, chunk.end},
                                       offset);
  }

  // Compares each object with the earlier one that reaches furthest.
  Task<Result<void>> compare_overlaps() {
    const RemoteLog& remote = partition_.remote;
    OffsetSpan fork =
        remote.keeps_fork() ? OffsetSpan{remote.fork_from, remote.fork_to} : OffsetSpan{};
    const RemoteSegment* furthest = nullptr;
    for (const RemoteSegment& segment : present_) {
      if (segment.given_up() || segment.index_bytes > kIndexBytesMax ||
          sizes_.at(tiering::name_of(segment)) != segment.object_bytes())
        continue;
      const RemoteSegment* earlier = furthest;
      if (furthest == nullptr || segment.end > furthest->end) furthest = &segment;
      if (earlier == nullptr || earlier->end <= segment.base) continue;
      const Offset last(std::min(earlier->end, segment.end).value() - 1);
      if (remote.fork_from <= last && last < remote.fork_to) continue;
      const auto one = co_await digest_at(*earlier, last);
      const auto other = co_await digest_at(segment, last);
      for (const auto* read : {&one, &other}) {
        if (!*read && read->error().code() != Errc::not_found) co_return read->error();
      }
      if (!one || !other || !one.value() || !other.value() || one.value() == other.value())
        continue;
      fork = {fork.empty() ? segment.base : std::min(fork.from, segment.base),
              std::max(fork.to, furthest->end)};
    }
    if (fork.empty()) co_return ok();
    Finding& f = report_.problem(
        Code::history_forked, place_of(""),
        cat("holds two histories of ", to_string(partition_.id), ", and consumers get only one"));
    f.offsets = span_of(fork);
    f.remedy = "download the objects with these offsets, and run narad fsck salvage on them";
    fork_ = fork;
    co_return ok();
  }

  // The findings share the partition's place, so that the report limits their number.
  void note_unused() {
    for (const auto& [name, bytes] : sizes_) {
      if (used_.contains(name)) continue;
      const std::optional<Offset> end = tiering::end_in_name(name);
      if (end && *end > fork_.from && *end <= fork_.to) continue;
      Finding& f = report_.note(
          Code::object_unused, place_of(""),
          cat("holds ", name, " (", format_bytes(bytes), "), which is not part of the remote log"));
      if (!end) {
        f.remedy = "none needed: it is not an object that Narad uses";
      } else if (*end <= partition_.remote.start) {
        f.remedy = "none needed: its offsets have expired, and the owner removes it";
      } else {
        f.remedy =
            "none needed: the owner records it, or removes it when its offsets expire. The stored "
            "metastore may be older than its upload";
      }
    }
  }

  Env& env_;
  objstore::Store& store_;
  const RemotePartition& partition_;
  const StoreCheckOptions& options_;
  Report& report_;
  std::map<std::string, std::uint64_t> sizes_;  // of all objects, by name
  std::vector<RemoteSegment> present_;          // those that have a segment's name
  std::vector<RemoteSegment> needed_;           // the segments that a node would read
  Offset settled_below_{0};                     // by the proofs in the store
  OffsetSpan fork_;
  std::set<std::string> used_;  // the names that have been accounted for
};

// Returns whether the store is the cluster's, and adds a finding if not.
Task<Result<bool>> check_marker(objstore::Store& store, const RemoteCluster& cluster,
                                Report& report) {
  const std::string key = tiering::marker_key(cluster.store_id);
  const auto marker = co_await store.size_of(key);
  if (marker) co_return true;
  if (marker.error().code() != Errc::not_found) co_return marker.error();
  report
      .unchecked(Code::store_marker_missing, store.name(),
                 cat("lacks ", key, ", so it is not the store of ", cluster.data_dir,
                     "; no object was checked"))
      .remedy =
      "give the tiering.store of that node; a directory must be mounted. If only the marker was "
      "removed, create an object with its key";
  co_return false;
}

Task<Result<void>> check_cluster(Env& env, objstore::Store& store, const RemoteCluster& cluster,
                                 const StoreCheckOptions& options, Report& report) {
  if (cluster.store_id == 0) {
    // A request shows all the same whether the store can be reached.
    const auto marker = co_await store.size_of(tiering::marker_key(0));
    if (!marker && marker.error().code() != Errc::not_found) co_return marker.error();
    report.note(Code::nothing_checked, cluster.data_dir,
                "has a metastore that knows of no tiered topic, so no object was checked");
    co_return ok();
  }
  NARAD_CO_TRY(const bool is_ours, co_await check_marker(store, cluster, report));
  if (!is_ours) co_return ok();
  for (const RemotePartition& partition : cluster.partitions) {
    ObjectsCheck check(env, store, partition, options, report);
    const Result<void> checked = co_await check.run();
    if (!checked) co_return checked.error().with_context(to_string(partition.id));
  }
  co_return ok();
}

}  // namespace

Task<Report> check_store(Env& env, objstore::Store& store, RemotePlan plan,
                         StoreCheckOptions options) {
  Report report;
  for (const std::string& path : plan.without_metastore) {
    report
        .unchecked(Code::nothing_checked, path,
                   "was not compared with the object store, because only a metastore tells where "
                   "its objects are")
        .remedy = "give the data directory of a stopped node that has an intact metastore";
  }
  for (const RemoteCluster& cluster : plan.clusters) {
    const Result<void> checked = co_await check_cluster(env, store, cluster, options, report);
    if (checked) continue;
    report
        .unchecked(
            Code::store_unreachable, store.name(),
            cat("failed, so the remaining objects were not checked: ", checked.error().text()))
        .remedy = "try the store with narad config check, and run the check again";
    break;
  }
  co_return report;
}

}  // namespace narad::fsck
