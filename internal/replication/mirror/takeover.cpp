#include "internal/replication/mirror/takeover.h"

#include <algorithm>
#include <utility>

#include "internal/replication/mirror/format.h"
#include "pkg/base/text.h"

namespace narad::mirror {
namespace {

// A position has the file's index, plus one, in its upper half, and the record's in its lower half.
constexpr int kRecordBits = 32;
Sequence position_of_file(std::size_t file) {
  return Sequence((std::uint64_t{file} + 1) << kRecordBits);
}
std::size_t file_at(Sequence position) { return (position.value() >> kRecordBits) - 1; }

struct MirroredMessage : Message {
  Sequence sequence{0};
};

// REQUIRES: every message of the batch is a MirroredMessage.
void restore_sequences(const TopicPartition&, CommitBatch& batch) {
  batch.keeps_mark = true;
  for (CommitRecord& record : batch.records) {
    record.sequence = static_cast<const MirroredMessage&>(*record.message).sequence;
  }
  const auto by_sequence = [](const auto& a, const auto& b) { return a.sequence < b.sequence; };
  const auto same = [](const auto& a, const auto& b) { return a.sequence == b.sequence; };
  std::sort(batch.records.begin(), batch.records.end(), by_sequence);
  // A write that was sent again is stored twice.
  batch.records.erase(std::unique(batch.records.begin(), batch.records.end(), same),
                      batch.records.end());
}

struct Loaded {
  std::vector<MessagePtr> undispatched;
  std::size_t intact = 0;
};

Result<Loaded> load_stored(FileSystem& fs, const std::string& path, OriginId origin,
                           const ingress::Claim& claim) {
  Loaded out;
  const Result<Bytes> bytes = read_stored(fs, path);
  if (!bytes && bytes.error().code() == Errc::not_found) return out;
  if (!bytes) return bytes.error();
  scan_records(origin, bytes.value(), [&](const ingress::Frame& frame, ByteView) {
    ++out.intact;
    const ingress::MessageView& m = frame.message;
    if (is_dispatched(claim, frame.sequence, m)) return;
    MirroredMessage message{m.copy(), frame.sequence};
    out.undispatched.push_back(std::make_shared<const MirroredMessage>(std::move(message)));
  });
  return out;
}

}  // namespace

Takeover::Takeover(Env& env, OriginId origin, std::vector<StoredFilePtr> files,
                   std::shared_ptr<const ingress::Claim> claim, dispatch::CommitTarget& target,
                   dispatch::Options options)
    : env_(env),
      origin_(origin),
      files_(std::move(files)),
      claim_(std::move(claim)),
      checkpoint_(position_of_file(0)),
      never_(env),
      target_(target, restore_sequences),
      dispatcher_(env, options, *this, target_) {
  dispatcher_.start();
}

std::vector<StoredFilePtr> Takeover::take_finished() {
  std::vector<StoredFilePtr> files;
  while (taken_ < file_at(checkpoint_)) files.push_back(files_[taken_++]);
  return files;
}

std::uint64_t Takeover::take_sent() {
  const dispatch::PlanStats stats = dispatcher_.stats();
  const std::uint64_t sent = stats.committed + stats.rerouted;
  return sent - std::exchange(sent_, sent);
}

Sequence Takeover::durable_end() const { return position_of_file(files_.size()); }

void Takeover::advance_checkpoint(Sequence checkpoint) {
  checkpoint_ = std::max(checkpoint_, checkpoint);
}

Task<Result<void>> Takeover::load(std::size_t file) {
  const StoredFilePtr stored = files_[file];
  auto job = [&fs = env_.fs, path = stored->path, origin = origin_, claim = claim_] {
    return load_stored(fs, path, origin, *claim);
  };
  NARAD_CO_TRY(Loaded loaded, co_await blocking(env_, "mirror read", std::move(job)));
  const auto [first_read, is_first] = intact_.try_emplace(file, loaded.intact);
  // Otherwise the positions that the dispatcher remembers would name other records.
  if (first_read->second != loaded.intact) {
    co_return Error(
        Errc::data_loss,
        cat(stored->path, " was damaged while it was being dispatched; restart this node"));
  }
  if (is_first && loaded.intact < stored->contents->records()) {
    stored->is_damaged = true;
    NARAD_LOG_WARN(env_.log, "a mirror file is damaged; its intact records are used",
                   {"file", stored->path});
  }
  loaded_ = std::move(loaded.undispatched);
  loaded_file_ = file;
  co_return ok();
}

Task<Result<WalRange>> Takeover::read(Sequence from, std::size_t records_max,
                                      std::uint64_t bytes_max) {
  const std::size_t file = file_at(from);
  if (loaded_file_ != file) {
    NARAD_CO_TRY(co_await load(file));
  }
  WalRange range{from, from, {}};
  std::size_t next = from.minus(position_of_file(file));
  std::uint64_t bytes = 0;
  while (next < loaded_.size() &&
         (range.records.empty() || (range.records.size() < records_max && bytes < bytes_max))) {
    bytes += loaded_[next]->bytes();
    range.records.push_back({origin_, range.end, loaded_[next++]});
    range.end = range.end.next();
  }
  if (next >= loaded_.size()) range.end = position_of_file(file + 1);
  co_return range;
}

}  // namespace narad::mirror
