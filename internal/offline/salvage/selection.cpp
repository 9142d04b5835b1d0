#include "internal/offline/salvage/selection.h"

#include <algorithm>

#include "internal/offline/salvage/downloads.h"
#include "internal/offline/salvage/message_reader.h"
#include "internal/offline/salvage/mirror_reader.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/text.h"

namespace narad::salvage {
namespace {

Error not_a_source(const std::string& directory, const std::vector<std::string>& names) {
  const auto has = [&](std::string_view name) {
    return std::ranges::find(names, name) != names.end();
  };
  std::string text = cat(directory,
                         " is neither a copy of a partition nor an ingress WAL or a mirror, and "
                         "holds no segment from the object store");
  if (has(datadir::kIncarnationName)) {
    text = cat(directory, " is the directory of a topic; name one of the partitions in it");
  } else if (has(datadir::kTopicsName) || has(datadir::kIdentityName)) {
    text = cat(directory,
               " is a data directory; name a directory in it, such as topics/TOPIC/p00000, "
               "ingress or mirror (narad fsck lists its quarantined copies)");
  }
  return Error(Errc::invalid_argument, std::move(text));
}

}  // namespace

Result<Source> describe_source(FileSystem& fs, const std::string& directory, LogId log_hint) {
  NARAD_TRY(const FileStat stat, fs.stat(directory));
  Source source;
  if (!stat.is_directory) {
    NARAD_TRY(source.copy, describe_download(fs, directory));
    if (source.copy) return source;
    return Error(Errc::invalid_argument,
                 cat(directory,
                     " is a file, but not a segment from the object store; name the directory "
                     "that contains it"));
  }
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  if (is_copy(names) || (!is_wal(names) && !is_mirror(directory, names))) {
    NARAD_TRY(source.copy, describe_downloads(fs, directory, names));
    if (source.copy) return source;
  }
  if (is_copy(names)) {
    NARAD_TRY(source.copy, describe_copy(fs, directory, log_hint));
  } else if (is_wal(names)) {
    NARAD_TRY(source.wal, describe_wal(fs, directory));
  } else if (is_mirror(directory, names)) {
    source.wal = describe_mirror(directory, names);
  } else {
    return not_a_source(directory, names);
  }
  return source;
}

Result<Copy> describe_partition(FileSystem& fs, const std::string& directory, LogId log_hint) {
  NARAD_TRY(Source source, describe_source(fs, directory, log_hint));
  if (source.copy) return std::move(*source.copy);
  return Error(Errc::invalid_argument,
               cat(directory, source.wal->mirror ? " is a mirror" : " is an ingress WAL",
                   "; only copies of a partition can be compared"));
}

Selection::Selection(FileSystem& fs, Source source, SelectionOptions options)
    : source_(std::move(source)), options_(std::move(options)) {
  reader_ = source_.copy ? read_messages(fs, *source_.copy) : read_wal(fs, *source_.wal);
  if (options_.against) against_.emplace(fs, source_.copy.value_or(Copy()), fs, *options_.against);
  if (source_.copy) count_missing_segments(*source_.copy);
}

void Selection::count_missing_segments(const Copy& copy) {
  Gap gap;
  gap.path = copy.directory;
  const std::optional<MissingStart>& start = copy.missing_start;
  if (start && options_.now && start->is_loss(*options_.now, std::nullopt)) {
    gap.numbers = start->offsets;
    gap.detail = "the oldest segments are missing, and retention did not remove them";
    count(gap);
  }
  if (copy.missing_end) {
    gap.numbers = {copy.end.value(), copy.end.value()};
    gap.open_ended = true;
    gap.detail = "the newest segments are missing";
    count(gap);
  }
}

std::optional<Record> Selection::next() {
  while (!options_.stop || !options_.stop()) {
    std::optional<Item> item = reader_->next();
    if (!item) break;
    if (const auto* gap = std::get_if<Gap>(&*item)) {
      count(*gap);
    } else if (select(std::get<Record>(*item))) {
      return std::get<Record>(std::move(*item));
    }
  }
  return std::nullopt;
}

bool Selection::is_acked(const Record& record) const {
  if (source_.wal) return record.dispatched;
  // The offset of a detached record may have been used again, so an ack says nothing about it.
  return !record.detached && source_.copy->has_finished(Offset(record.number));
}

bool Selection::select(const Record& record) {
  const bool acked = is_acked(record);
  if (source_.wal && !options_.topic.empty() && record.topic != options_.topic) {
    ++tally_.other_topics;
    return false;
  }
  if (acked && options_.unacked) {
    ++tally_.acked;
    return false;
  }
  const RecordVerdict verdict = against_ ? against_->verdict_on(record) : RecordVerdict::stranded;
  if (is_accounted_for(verdict)) {
    ++tally_.held;
    return false;
  }
  ++tally_.selected;
  if (acked) ++tally_.selected_acked;
  if (record.detached) ++tally_.selected_detached;
  if (verdict != RecordVerdict::stranded) ++tally_.selected_expired;
  if (incarnation_ && *incarnation_ != record.incarnation) tally_.mixed_incarnations = true;
  incarnation_ = record.incarnation;
  return true;
}

void Selection::count(const Gap& gap) {
  if (options_.unacked && !gap.open_ended && gap.numbers.count() > 0) {
    std::uint64_t settled = 0;
    if (source_.wal && source_.wal->checkpoint) settled = source_.wal->checkpoint->lowest.value();
    if (source_.copy) settled = source_.copy->finished_below().value();
    if (gap.numbers.to <= settled) return;
  }
  if (gap.may_hide_records()) {
    ++(gap.kind == Gap::Kind::damaged ? tally_.damaged_gaps : tally_.unreadable_gaps);
  }
  if (options_.on_gap) options_.on_gap(gap);
}

std::map<std::string, std::uint64_t> count_topics(FileSystem& fs, const Source& source,
                                                  SelectionOptions options) {
  options.topic.clear();
  options.on_gap = nullptr;
  Selection selection(fs, source, std::move(options));
  std::map<std::string, std::uint64_t> counts;
  while (const std::optional<Record> record = selection.next()) ++counts[record->topic];
  return counts;
}

}  // namespace narad::salvage
