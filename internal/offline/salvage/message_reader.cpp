#include "internal/offline/salvage/message_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "internal/offline/salvage/tolerant_source.h"
#include "pkg/seglog/stand_in.h"

namespace narad::salvage {
namespace {

struct Straggler {
  Offset first{0}, own{0};
  std::size_t frame = 0;
};

class MessageReader final : public Reader {
 public:
  MessageReader(FileSystem& fs, Copy copy, CopyReadOptions options)
      : fs_(fs), copy_(std::move(copy)), options_(std::move(options)) {}

  std::optional<Item> next() override {
    if (!log_) begin();
    if (next_ < stragglers_.size()) return read_straggler();
    if (std::exchange(lacks_stand_ins_, false)) return missing_stand_ins();
    while (std::optional<Item> item = log_->next()) {
      auto* record = std::get_if<Record>(&*item);
      if (record == nullptr || !record->stand_in) return item;
      const Offset first = record->stand_in->first;
      if (!record->detached || first >= copy_.first ||
          std::ranges::binary_search(stragglers_, first, {}, &Straggler::first) ||
          !detached_.insert(first).second)
        continue;
      record->number = first.value();
      return item;
    }
    return std::nullopt;
  }

 private:
  // A frame of stand-ins, and the file that holds it.
  struct Frame {
    Segment file;
    LogId log{0};
    seglog::Position at;
    Offset end{0};
  };

  void begin() {
    log_ = read_copy(fs_, copy_, options_);
    if (!copy_.has_stand_ins || copy_.first == Offset(0)) return;
    for (const Segment& segment : copy_.segments) find_in(segment, copy_.log);
    for (const Download& file : copy_.downloads)
      find_in({file.path, file.base, file.bytes}, file.log);
    // Of the stand-ins of one message, the newest comes first and stays.
    std::ranges::sort(stragglers_, [](const Straggler& a, const Straggler& b) {
      return std::tie(a.first, b.own) < std::tie(b.first, a.own);
    });
    const auto older = std::ranges::unique(stragglers_, {}, &Straggler::first);
    stragglers_.erase(older.begin(), older.end());
    const bool from_start = options_.from < Position{0, copy_.first.value()};
    const auto next =
        std::ranges::lower_bound(stragglers_, Offset(options_.from.index), {}, &Straggler::first);
    next_ = from_start ? static_cast<std::size_t>(next - stragglers_.begin()) : stragglers_.size();
    lacks_stand_ins_ = from_start && copy_.stand_ins_end > copy_.end;
  }

  // The reader of the log reports the damage that this passes over.
  void find_in(const Segment& file, LogId log) {
    const auto source = TolerantSource::open(fs_, file.path, file.bytes);
    if (!source) return;
    const auto scan = seglog::scan_stand_ins(
        *source.value(),
        {.log = log, .expected = file.base, .bytes = file.bytes, .name = file.path});
    if (!scan) return;
    for (const seglog::StandInFrame& frame : scan.value().frames) {
      Offset own = frame.at.offset;
      for (const seglog::Original& original : frame.table.originals) {
        if (original.offset < copy_.first)
          stragglers_.push_back({original.offset, own, frames_.size()});
        own = own.next();
      }
      frames_.push_back({file, log, frame.at, frame.end()});
    }
  }

  Item read_straggler() {
    const Straggler straggler = stragglers_[next_++];
    const Frame& frame = frames_[straggler.frame];
    if (reading_ != std::pair(straggler.frame, straggler.own)) {
      Copy alone;
      alone.log = frame.log;
      alone.first = frame.file.base;
      alone.end = frame.end;
      alone.segments = {frame.file};
      stand_ins_ = read_copy(fs_, std::move(alone),
                             {.from = {0, straggler.own.value()},
                              .detached = false,
                              .on_frame = options_.on_frame,
                              .frame = frame.at});
    }
    reading_ = {straggler.frame, straggler.own.next()};
    std::optional<Item> item = stand_ins_->next();
    auto* record = item ? std::get_if<Record>(&*item) : nullptr;
    if (record == nullptr || record->number != straggler.own.value()) {
      reading_.reset();
      Gap gap = item && record == nullptr ? std::get<Gap>(*item) : Gap();
      gap.path = frame.file.path;
      gap.numbers = {straggler.first.value(), straggler.first.value() + 1};
      gap.open_ended = false;
      return gap;
    }
    record->number = record->position.index = straggler.first.value();
    if (const auto due = copy_.rescheduled.find(straggler.first); due != copy_.rescheduled.end())
      record->rescheduled = due->second;
    return std::move(*item);
  }

  Gap missing_stand_ins() const {
    Gap gap;
    gap.path = copy_.directory;
    gap.numbers = {copy_.acks ? std::min(copy_.acks->frontier, copy_.first).value() : 0,
                   copy_.first.value()};
    gap.detail =
        "unsettled records among them were freed, and this copy ends before their stand-ins";
    return gap;
  }

  FileSystem& fs_;
  const Copy copy_;
  const CopyReadOptions options_;
  std::unique_ptr<Reader> log_;
  std::vector<Frame> frames_;
  std::vector<Straggler> stragglers_;  // by first offset
  std::size_t next_ = 0;
  bool lacks_stand_ins_ = false;
  std::unique_ptr<Reader> stand_ins_;
  std::optional<std::pair<std::size_t, Offset>> reading_;  // its frame, and its next offset
  std::set<Offset> detached_;  // the messages whose detached stand-ins were returned
};

}  // namespace

std::unique_ptr<Reader> read_messages(FileSystem& fs, Copy copy, CopyReadOptions options) {
  return std::make_unique<MessageReader>(fs, std::move(copy), std::move(options));
}

}  // namespace narad::salvage
