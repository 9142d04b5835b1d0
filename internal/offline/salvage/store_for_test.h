#pragma once
// For the tests and the fuzz target of this directory: partition copies and WALs on a simulated
// disk, and a check of the readers that holds after any damage.
#include <memory>
#include <string>
#include <vector>

#include "internal/messages/ingress/wal.h"
#include "internal/offline/salvage/copy_reader.h"
#include "internal/offline/salvage/dump.h"
#include "internal/offline/salvage/selection.h"
#include "internal/replication/mirror/format.h"
#include "internal/storage/tiering/format/object_index.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/seglog/log.h"
#include "pkg/seglog/names.h"
#include "pkg/sim/sim_fs.h"

namespace narad::salvage::testing {

inline const std::string kCopy = "/data/topics/orders/p00003.quarantine";
inline const std::string kWal = "/data/ingress";
inline const std::string kMirror = "/data/mirror";
inline const std::string kDownloads = "/downloads";
inline constexpr LogId kLog{0x5ea1a11c0ffee123};
inline constexpr Incarnation kIncarnation{0xabc};
inline constexpr OriginId kOrigin{77};

template <class T>
T must(Result<T> result) {
  NARAD_ASSERT(result.has_value(), result ? "" : result.error().text());
  return std::move(result).value();
}
inline void put(FileSystem& fs, const std::string& path, std::string_view content) {
  must(replace_file(fs, path, as_bytes(content)));
}
inline std::string get(FileSystem& fs, const std::string& path) {
  return to_text(must(read_file(fs, path, 1u << 30)));
}
inline std::string segment(std::uint64_t base, const std::string& directory = kCopy) {
  return join_path(directory, seglog::segment_name(Offset(base)));
}
inline std::string payload_of(std::uint64_t number, char fill = 'x') {
  return cat("record ", 10000 + number, " ", std::string(20, fill));
}

// Appends frames of five records until the log ends at `end`. Without compression, a frame has
// kFrameBytes, and a segment holds a control frame of kControlBytes and 20 records.
inline constexpr std::uint64_t kControlBytes = 76;
inline constexpr std::uint64_t kFrameBytes = 264;
struct Fill {
  std::string directory = kCopy;
  std::uint64_t end = 60;
  char fill = 'x';
  LogId log = kLog;
  bool clean = true;  // false: `hwm` stays at the base of the last segment or below
  seglog::Codec codec = seglog::Codec::none;
  bool replicated = false;
  std::int64_t later_ms = 0;  // is added to the commit times
};
inline std::unique_ptr<seglog::SegmentedLog> open_copy(FileSystem& fs, const Fill& how) {
  must(make_directories(fs, how.directory));
  seglog::SegmentedLog::OpenOptions options;
  options.directory = how.directory;
  options.knobs.segment_bytes = 1200;
  options.knobs.compression.codec = how.codec;
  options.create_if_missing = true;
  options.fresh_id = how.log;
  options.replicated = how.replicated;
  return must(seglog::SegmentedLog::open(fs, options));
}
inline void append_until(seglog::SegmentedLog& log, std::uint64_t end, char fill = 'x',
                         std::int64_t later_ms = 0) {
  for (std::uint64_t at = log.hwm().value(); at < end; at += 5) {
    std::vector<std::string> payloads;
    payloads.reserve(5);
    seglog::AppendBatch batch;
    for (std::uint64_t n = at; n < at + 5; ++n) {
      batch.records.push_back({Sequence(0), {"key", payloads.emplace_back(payload_of(n, fill))}});
    }
    must(log.stage({batch}, UnixMillis(1'700'000'000'000 + later_ms)));
    log.publish();
  }
}
inline void fill_copy(FileSystem& fs, const Fill& how = {}) {
  const auto log = open_copy(fs, how);
  append_until(*log, how.end, how.fill, how.later_ms);
  if (how.clean) must(log->close());
}

// Writes the sequences 1 to 30 in groups of two. Odd ones are for `orders`, even ones for `events`.
// The checkpoint is at 5.
inline void fill_wal(FileSystem& fs) {
  must(make_directories(fs, kWal));
  const auto writer =
      must(ingress::WalWriter::create(fs, {kWal, 1000, 512, 0}, kOrigin, Sequence(1)));
  for (std::uint64_t first = 1; first < 30; first += 2) {
    Bytes frames;
    for (const std::uint64_t n : {first, first + 1}) {
      const Message m{kIncarnation,   n % 2 == 1 ? "orders" : "events",
                      PartitionId(2), "key",
                      UnixMillis(5),  payload_of(n)};
      const std::size_t size = must(ingress::frame_bytes(m));
      frames.resize(frames.size() + size);
      ingress::encode_frame(frames.data() + frames.size() - size, size, m);
    }
    must(writer->append(frames, 2));
  }
  put(fs, kWal + "/checkpoint", "");
  must(ingress::CheckpointFile(fs, kWal, 0).store({Sequence(5)}));
}

inline std::string mirror_file(OriginId origin, const std::vector<std::uint64_t>& sequences) {
  std::string write;
  for (const std::uint64_t n : sequences) {
    mirror::add_to_write(write, origin, Sequence(n),
                         {kIncarnation, n % 2 == 1 ? "orders" : "events", PartitionId(2), "key",
                          UnixMillis(5), payload_of(n)});
  }
  return to_text(mirror::encode_file_header(origin, "n2")) + write.substr(1);
}

// Writes three files of two origins. Some records are out of order, and some are stored twice.
inline void fill_mirror(FileSystem& fs) {
  must(make_directories(fs, kMirror));
  std::uint64_t number = 0;
  const auto add = [&](OriginId origin, const std::vector<std::uint64_t>& sequences) {
    put(fs, join_path(kMirror, mirror::file_name({origin, ++number})),
        mirror_file(origin, sequences) + std::string(100, '\0'));
  };
  add(kOrigin, {2, 1, 3, 2});
  add(OriginId(5), {2, 3});
  add(kOrigin, {3, 4});
}

inline std::string dump_text(FileSystem& fs, const std::string& directory, DumpOptions options) {
  std::string out;
  options.emit = [&](const std::string& lines) {
    out += lines;
    return true;
  };
  must(dump(fs, directory, options));
  return out;
}

// Everything that a reader returns.
struct Read {
  std::vector<Record> records;
  std::vector<Gap> gaps;
  explicit Read(const std::unique_ptr<Reader>& reader) {
    while (std::optional<Item> item = reader->next()) {
      if (const auto* gap = std::get_if<Gap>(&*item)) {
        gaps.push_back(*gap);
      } else {
        records.push_back(std::get<Record>(*item));
      }
    }
  }
};

struct Object {
  std::string name;
  std::string bytes;
};
// Returns the object of a copy's segment at `base`, as if it had been sealed after `records`.
inline Object object_of(FileSystem& fs, std::uint64_t base, std::uint64_t records = 20,
                        const Fill& copy = {}) {
  std::string bytes = get(fs, segment(base, copy.directory));
  bytes.resize(bytes.size() - (20 - records) / 5 * kFrameBytes);
  tiering::RemoteSegment remote{
      .base = Offset(base), .end = Offset(base + records), .log = copy.log};
  remote.segment_bytes = bytes.size();
  bytes += tiering::encode_index(must(tiering::index_segment(as_bytes(bytes), remote, 500)).index);
  remote.index_bytes = bytes.size() - remote.segment_bytes;
  return {tiering::name_of(remote), bytes};
}

// Writes the objects of kCopy. Two of them overlap, and two have been renamed.
inline void fill_downloads(FileSystem& fs) {
  must(make_directories(fs, kDownloads));
  for (const Object& object : {object_of(fs, 0), object_of(fs, 20, 10)}) {
    put(fs, join_path(kDownloads, object.name), object.bytes);
  }
  put(fs, kDownloads + "/second", object_of(fs, 20).bytes);
  put(fs, kDownloads + "/last", object_of(fs, 40).bytes);
}

// Returns a disk with a copy that has a `.cut` file, its objects, a WAL and a mirror.
inline std::unique_ptr<sim::SimFs> make_store() {
  auto fs = std::make_unique<sim::SimFs>(1);
  fill_copy(*fs);
  put(*fs, join_path(kCopy, seglog::log_file_name(Offset(40), seglog::kCutSuffix)),
      get(*fs, segment(40)).substr(kControlBytes + 100));
  fill_downloads(*fs);
  fill_wal(*fs);
  fill_mirror(*fs);
  return fs;
}

// Damages the files in `directories`. Each step of `script` has five bytes: the operation, the
// file, a position of two bytes and a value.
inline void damage(sim::SimFs& fs, std::string_view script,
                   const std::vector<std::string>& directories) {
  std::vector<std::string> paths;
  for (const std::string& directory : directories) {
    for (const auto& name : must(fs.list(directory))) paths.push_back(join_path(directory, name));
  }
  struct Failure {
    sim::FsCall call;
    std::uint64_t n;
    std::string path;
  };
  std::vector<Failure> failures;
  for (; script.size() >= 5; script.remove_prefix(5)) {
    const auto byte = [&](std::size_t i) { return static_cast<std::uint8_t>(script[i]); };
    const std::string& path = paths[byte(1) % paths.size()];
    if (!must(exists(fs, path))) continue;
    std::string content = get(fs, path);
    const std::size_t at = (byte(2) * 256u + byte(3)) % (content.size() + 1);
    const int operation = byte(0) % 8;
    if (operation < 2 && at < content.size()) content[at] = static_cast<char>(byte(4));
    if (operation == 2) content.resize(at);
    if (operation == 3) content.insert(at, script.substr(0, byte(4)));
    if (operation == 4) content.erase(at, byte(4));
    put(fs, path, content);
    if (operation == 5) must(fs.remove(path));
    if (operation == 6) failures.push_back({sim::FsCall::pread, 1u + byte(4) % 4u, path});
    if (operation == 7) failures.push_back({sim::FsCall::open, 1u + byte(4) % 4u, path});
  }
  for (const Failure& failure : failures)
    fs.fail_call(failure.call, failure.n, true, 5, failure.path);
}

// Asserts that the readers return only genuine records, in order, and that the copy's reader
// accounts for every offset of its log.
inline void check_readers(FileSystem& fs) {
  for (const std::string& directory : {kCopy, kDownloads, kWal, kMirror}) {
    const auto source = describe_source(fs, directory);
    if (!source) continue;
    const std::optional<Copy>& copy = source.value().copy;
    const auto reader = copy ? read_copy(fs, *copy) : read_wal(fs, *source.value().wal);
    std::optional<Position> last;
    std::uint64_t reached = copy ? copy->first.value() : 0;
    while (const std::optional<Item> item = reader->next()) {
      Range numbers;
      if (const auto* record = std::get_if<Record>(&*item)) {
        NARAD_ASSERT(record->key == "key" && record->payload == payload_of(record->number));
        NARAD_ASSERT(!last || *last < record->position);
        last = record->position;
        if (!record->detached) numbers = {record->number, record->number + 1};
      } else {
        numbers = std::get<Gap>(*item).numbers;
      }
      if (!copy || numbers.count() == 0) continue;
      NARAD_ASSERT(numbers.from == reached);
      reached = numbers.to;
    }
    NARAD_ASSERT(!copy || reached >= copy->end.value());
    (void)dump(fs, directory, {.emit = [](const std::string&) { return true; }});
  }
}

}  // namespace narad::salvage::testing
