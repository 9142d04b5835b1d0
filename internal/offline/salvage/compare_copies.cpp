#include "internal/offline/salvage/compare_copies.h"

#include <algorithm>

#include "internal/offline/salvage/copy_reader.h"
#include "internal/storage/transfer/copy_history.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/names.h"

namespace narad::salvage {
namespace {

constexpr std::size_t kPageBytesMax = 16u << 20;

}  // namespace

Extent extent_of(const Copy& copy) { return {copy.log, copy.first, copy.end}; }

FingerprintReader::FingerprintReader(FileSystem& fs, Copy copy) : fs_(fs), copy_(std::move(copy)) {}

FingerprintPage FingerprintReader::page(Offset from) {
  if (!reader_ || from != reader_at_) {
    reader_ = read_copy(fs_, copy_, {.from = {0, from.value()}, .detached = false});
  }
  FingerprintPage page{from, from, {}};
  std::size_t bytes = 0;
  while (page.records.size() < kPageRecordsMax && bytes < kPageBytesMax) {
    const std::optional<Item> item = reader_->next();
    if (!item) {
      page.to = std::max({page.to, copy_.end, from.next()});
      break;
    }
    const auto* record = std::get_if<Record>(&*item);
    if (record == nullptr) continue;
    const Offset offset(record->number);
    page.records.push_back({offset, fingerprint(record->key, record->payload, record->time)});
    page.to = offset.next();
    bytes += record->key.size() + record->payload.size();
  }
  reader_at_ = page.to;
  return page;
}

bool FingerprintReader::holds(const Record& record) {
  const Extent extent = extent_of(copy_);
  if (!may_hold(extent, record)) return false;
  if (!cached_.covers(Offset(record.number))) cached_ = page(Offset(record.number));
  return salvage::holds(extent, cached_, record);
}

LogHistory log_history_of(const Copy& copy) {
  LogHistory history{copy.log, copy.end, transfer::epochs_of(copy.markers)};
  if (copy.may_lack_markers) history.epochs_known_below = copy.segments.back().base;
  return history;
}

namespace {

// Reads the log as far as it has stand-ins.
bool may_lack_stand_ins(FileSystem& fs, const Copy& owner, const std::vector<std::string>& names) {
  if (owner.stand_ins_end == Offset(0)) return false;
  const auto marks_damage = [](const std::string& name) {
    return seglog::parse_log_file_name(name, seglog::kUnreadableSuffix).has_value();
  };
  if (owner.stand_ins_end > owner.end || std::ranges::any_of(names, marks_damage)) return true;
  const auto reader = read_copy(fs, owner, {{0, owner.first.value()}, false});
  while (const std::optional<Item> item = reader->next()) {
    const auto* gap = std::get_if<Gap>(&*item);
    if (gap != nullptr && gap->may_hide_records()) return true;
    if (gap == nullptr && std::get<Record>(*item).number + 1 >= owner.stand_ins_end.value()) break;
  }
  return false;
}

KeptRange kept_range_of(FileSystem& fs, const Copy& owner) {
  const auto names = fs.list(owner.directory);
  const std::optional<MoveMarker> marker = transfer::read_history(fs, owner.directory, {}).marker;
  return {owner.first, owner.settled_below,
          names && !may_lack_stand_ins(fs, owner, names.value())
              ? transfer::unexplained_below(names.value(), owner.first, marker)
              : owner.first};
}

}  // namespace

OwnerFiles::OwnerFiles(FileSystem& copy_fs, const Copy& copy, FileSystem& owner_fs,
                       const Copy& owner)
    : kinship_(transfer::read_kinship(
          copy_fs, copy.directory, log_history_of(copy),
          transfer::read_history(owner_fs, owner.directory, log_history_of(owner)))),
      kept_(kept_range_of(owner_fs, owner)),
      lost_from_(owner.missing_start && owner.missing_start->contradicted
                     ? Offset(owner.missing_start->offsets.from)
                     : owner.first),
      reader_(owner_fs, owner) {}

// That the owner has freed a straggler's original proves nothing: it may lack the stand-in.
RecordVerdict OwnerFiles::verdict_on(const Record& record, bool only_in_store) {
  if (!record.stand_in) return verdict_at(record, only_in_store);
  Record stored = record;
  stored.number = record.stand_in->own.value();
  const RecordVerdict verdict = verdict_at(stored, only_in_store);
  if (is_accounted_for(verdict)) return verdict;
  stored.number = record.stand_in->first.value();
  return verdict_at(stored, false) == RecordVerdict::held ? RecordVerdict::held : verdict;
}

RecordVerdict OwnerFiles::verdict_at(const Record& record, bool only_in_store) {
  const Offset offset(record.number);
  const std::optional<Offset> in_log = record.detached ? std::nullopt : std::optional(offset);
  if (reader_.holds(record)) return judge(in_log, kinship_, OwnerAnswer::equal);
  if (only_in_store) return judge(in_log, kinship_, OwnerAnswer::unknown);
  return in_log && offset < kept_.first ? verdict_below_first(offset)
                                        : judge(in_log, kinship_, OwnerAnswer::lacks);
}

RecordVerdict OwnerFiles::verdict_below_first(Offset offset) const {
  const bool is_lost = offset >= std::max(lost_from_, kept_.settled_below);
  return judge(offset, kinship_, is_lost ? OwnerAnswer::lacks : kept_.gone(offset));
}

Offset OwnerFiles::end_of_verdict(Offset offset) const {
  Offset end = kept_.first;
  for (const Offset limit : {kept_.settled_below, kept_.unexplained_below, lost_from_,
                             kinship_.shared_end, kinship_.presumed_end, kinship_.parted_at}) {
    if (limit > offset) end = std::min(end, limit);
  }
  return end;
}

bool compare_copies(FileSystem& fs, const Copy& a, const Copy& b,
                    const std::function<void(const ComparedRange&)>& visit,
                    const std::function<bool()>& stop) {
  FingerprintReader reader_a(fs, a);
  FingerprintReader reader_b(fs, b);
  Comparison comparison(extent_of(a), extent_of(b));
  std::optional<OwnerFiles> owner;
  while (const auto need = comparison.need()) {
    if (stop && stop()) return false;
    const auto fed =
        comparison.feed((need->side == Side::a ? reader_a : reader_b).page(need->from));
    NARAD_ASSERT(fed.has_value(), "a local page is ordered and covers its first offset");
    for (const ComparedRange& range : comparison.take()) {
      if (range.a != Presence::record || range.b != Presence::expired) {
        visit(range);
        continue;
      }
      if (!owner) owner.emplace(fs, a, fs, b);
      for (ComparedRange part = range; part.from < range.to; part.from = part.to) {
        part.to = std::min(range.to, owner->end_of_verdict(part.from));
        part.judged = owner->verdict_below_first(part.from);
        visit(part);
      }
    }
  }
  return true;
}

}  // namespace narad::salvage
