#include "internal/offline/salvage/compare_copies.h"

#include <algorithm>

#include "internal/offline/salvage/copy_reader.h"
#include "pkg/base/assert.h"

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

bool compare_copies(FileSystem& fs, const Copy& a, const Copy& b,
                    const std::function<void(const ComparedRange&)>& visit,
                    const std::function<bool()>& stop) {
  FingerprintReader reader_a(fs, a);
  FingerprintReader reader_b(fs, b);
  Comparison comparison(extent_of(a), extent_of(b));
  while (const auto need = comparison.need()) {
    if (stop && stop()) return false;
    const auto fed =
        comparison.feed((need->side == Side::a ? reader_a : reader_b).page(need->from));
    NARAD_ASSERT(fed.has_value(), "a local page is ordered and covers its first offset");
    for (const ComparedRange& range : comparison.take()) visit(range);
  }
  return true;
}

}  // namespace narad::salvage
