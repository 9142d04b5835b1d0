#include "pkg/sqlite/damage.h"

#include <algorithm>
#include <limits>
#include <map>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::sqlite {
namespace {

constexpr std::size_t kReservedBytesAt = 20;  // in the header of a database
constexpr std::byte kChecksumMark{kPageChecksumBytes};

constexpr std::uint32_t kLogMagic = 0x377f0682;  // sums are over little-endian words
constexpr std::size_t kLogSaltAt = 16, kLogSumAt = 24;
constexpr std::size_t kFrameSaltAt = 8;

std::uint64_t page_checksum(ByteView page, std::uint64_t offset) {
  return xxh3(page.first(page.size() - kPageChecksumBytes), offset);
}

std::uint32_t big_endian(ByteView bytes, std::size_t at) {
  return __builtin_bswap32(load_le<std::uint32_t>(&bytes[at]));
}

// The running checksum of a log (section 4.2 of the format).
struct LogSum {
  static LogSum stored(ByteView bytes, std::size_t at) {
    return {big_endian(bytes, at), big_endian(bytes, at + 4)};
  }
  LogSum with(ByteView bytes) const {
    LogSum sum = *this;
    for (std::size_t at = 0; at < bytes.size(); at += 8) {
      sum.first += load_le<std::uint32_t>(&bytes[at]) + sum.second;
      sum.second += load_le<std::uint32_t>(&bytes[at + 4]) + sum.first;
    }
    return sum;
  }
  friend bool operator==(LogSum, LogSum) = default;
  std::uint32_t first = 0, second = 0;
};

struct Frame {
  ByteView numbers() const { return bytes.first(kFrameSaltAt); }  // of its page, and of all pages
  ByteView page() const { return bytes.subspan(kFrameHeaderBytes); }
  std::uint32_t page_number() const { return big_endian(bytes, 0); }  // from 1
  bool commits() const { return big_endian(bytes, 4) != 0; }
  std::uint64_t salt() const { return load_le<std::uint64_t>(&bytes[kFrameSaltAt]); }
  LogSum sum() const { return LogSum::stored(bytes, kFrameSumAt); }
  bool follows(LogSum before) const { return before.with(numbers()).with(page()) == sum(); }
  // SQLite fills the last sector of a commit with its last frame once more.
  bool repeats(const Frame& other) const {
    return std::ranges::equal(numbers(), other.numbers()) &&
           std::ranges::equal(page(), other.page());
  }
  ByteView bytes;
};

// Each page as the last commit of a log left it, whatever its header says. REQUIRES: it has one.
std::map<std::uint32_t, ByteView> committed_pages(ByteView log) {
  std::map<std::uint32_t, ByteView> committed, pending;
  std::optional<Frame> before;
  for (std::size_t at = kLogHeaderBytes; log.size() - at >= kFrameBytes; at += kFrameBytes) {
    const Frame frame{log.subspan(at, kFrameBytes)};
    if (before && (frame.salt() != before->salt() || !frame.follows(before->sum()))) break;
    before = frame;
    pending[frame.page_number()] = frame.page();
    if (!frame.commits()) continue;
    for (const auto& [number, page] : pending) committed[number] = page;
    pending.clear();
  }
  return committed;
}

Result<bool> has_all_of(File& database, ByteView log) {
  const auto pages = committed_pages(log);
  Bytes stored(kPageBytes - kPageChecksumBytes);
  for (const auto& [number, page] : pages) {
    NARAD_TRY(const std::size_t n,
              read_up_to(database, stored, std::uint64_t{number - 1} * kPageBytes));
    if (n < stored.size() || !std::ranges::equal(stored, page.first(n))) return false;
  }
  return !pages.empty();
}

}  // namespace

bool has_page_checksums(ByteView beginning) {
  return beginning.size() > kReservedBytesAt && beginning[kReservedBytesAt] == kChecksumMark;
}

void put_page_checksum(std::span<std::byte> page, std::uint64_t offset) {
  store_le(page.last(kPageChecksumBytes).data(), page_checksum(page, offset));
}

bool page_verifies(ByteView page, std::uint64_t offset) {
  return load_le<std::uint64_t>(page.last(kPageChecksumBytes).data()) ==
         page_checksum(page, offset);
}

bool lost_checksum_mark(ByteView first_page) {
  Bytes marked(first_page.begin(), first_page.end());
  marked.at(kReservedBytesAt) = kChecksumMark;
  return page_verifies(marked, 0);
}

void put_frame_checksums(std::span<std::byte, kFrameBytes> bytes,
                         std::span<const std::byte, kLogSumBytes> sum_before) {
  const Frame frame{bytes};
  put_page_checksum(bytes.subspan(kFrameHeaderBytes),
                    std::uint64_t{frame.page_number() - 1} * kPageBytes);
  const LogSum sum = LogSum::stored(sum_before, 0).with(frame.numbers()).with(frame.page());
  store_le(&bytes[kFrameSumAt], __builtin_bswap32(sum.first));
  store_le(&bytes[kFrameSumAt + 4], __builtin_bswap32(sum.second));
}

std::optional<std::uint64_t> find_log_damage(ByteView log) {
  if (log.size() < kLogHeaderBytes + kFrameBytes) return std::nullopt;
  std::optional<std::uint64_t> bad;
  auto salt = load_le<std::uint64_t>(&log[kLogSaltAt]);
  LogSum before = LogSum::stored(log, kLogSumAt);
  if (LogSum().with(log.first(kLogSumAt)) != before) {
    const Frame first{log.subspan(kLogHeaderBytes, kFrameBytes)};
    // No valid header: it was torn when the log restarted, over frames that are already
    // checkpointed.
    if (big_endian(log, 0) != kLogMagic && salt != first.salt()) return std::nullopt;
    bad = 0;
    salt = first.salt();
  }
  std::optional<Frame> commit;  // the frame before, if it is an intact commit behind the bad place
  for (std::size_t at = kLogHeaderBytes; log.size() - at >= kFrameBytes; at += kFrameBytes) {
    const Frame frame{log.subspan(at, kFrameBytes)};
    const bool intact = frame.salt() == salt && frame.follows(before);
    // It was written after that commit was synced, and with it all before.
    if (intact && commit && !frame.repeats(*commit)) return bad;
    if (!intact && !bad) bad = at;
    commit = bad && intact && frame.commits() ? std::optional(frame) : std::nullopt;
    before = frame.sum();
  }
  return std::nullopt;
}

Result<void> check_synced_log(FileSystem& fs, const std::string& path) {
  const std::string log_path = path + "-wal";
  const auto log = read_file(fs, log_path, std::numeric_limits<std::uint64_t>::max());
  if (!log) return log.error().code() == Errc::not_found ? ok() : Result<void>(log.error());
  const auto at = find_log_damage(log.value());
  if (!at) return ok();
  if (*at == 0) {
    // A checkpointed log restarts by rewriting its header, and that write may have been torn.
    NARAD_TRY(auto database, fs.open(path, OpenMode::read));
    NARAD_TRY(const bool folded, has_all_of(*database, log.value()));
    if (folded) return ok();
  }
  return Error(Errc::data_loss, cat(log_path, " is damaged at byte ", *at,
                                    ", and durable commits follow the damage"));
}

}  // namespace narad::sqlite
