// How fast the log is, against what the same machine does bare in the same run: memcpy for scans,
// write + fdatasync of the same bytes for commits, reading one segment for opening.
//
//   pkg_seglog_seglog_bench [--check] [directory]
//
// --check: exit 1 if a target is missed.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <functional>
#include <string>
#include <vector>

#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/log.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/read.h"
#include "pkg/seglog/scan.h"

namespace narad::seglog {
namespace {

constexpr LogId kLog{42};
constexpr std::size_t kBatch = 1000;
constexpr std::size_t kPayload = 256;

double seconds(const std::function<void()>& work) {
  const auto start = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}
// The best of a few: a shared machine only ever makes things slower.
double best(int times, const std::function<void()>& work) {
  double least = seconds(work);
  for (int i = 1; i < times; ++i) least = std::min(least, seconds(work));
  return least;
}

template <class T>
T must(Result<T> r) {
  if (!r) {
    std::fprintf(stderr, "%s\n", r.error().text().c_str());
    std::abort();
  }
  return std::move(r.value());
}
void must(Result<void> r) {
  if (!r) {
    std::fprintf(stderr, "%s\n", r.error().text().c_str());
    std::abort();
  }
}

std::unique_ptr<SegmentedLog> open_log(FileSystem& fs, const std::string& dir, Knobs knobs = {}) {
  SegmentedLog::OpenOptions o;
  o.directory = dir;
  o.knobs = knobs;
  o.create_if_missing = true;
  o.fresh_id = kLog;
  return must(SegmentedLog::open(fs, o));
}

struct Batch {
  explicit Batch(std::size_t records) : payload(kPayload, 'p') {
    batch.origin = OriginId(1);
    for (std::size_t i = 0; i < records; ++i) keys.push_back(cat("key-", i));
  }
  // The next batch of the same records.
  const std::vector<AppendBatch>& next() {
    batch.records.clear();
    for (const std::string& key : keys) {
      batch.records.push_back({Sequence(++sequence), {key, payload}});
    }
    batches.assign(1, batch);
    return batches;
  }
  std::string payload;
  std::vector<std::string> keys;
  AppendBatch batch;
  std::vector<AppendBatch> batches;
  std::uint64_t sequence = 0;
};

void append(SegmentedLog& log, Batch& batch) {
  (void)must(log.stage(batch.next(), UnixMillis(1)));
  log.publish();
}

bool report(const char* what, double value, const char* unit, double target, double ratio,
            const char* baseline) {
  const bool met = value >= target;
  std::printf("%-34s %10.2f %-10s target %8.2f   %5.2f of %s   %s\n", what, value, unit, target,
              ratio, baseline, met ? "ok" : "MISSED");
  return met;
}

bool bench_commit(FileSystem& fs, const std::string& dir) {
  must(make_directories(fs, dir + "/commit"));
  auto log = open_log(fs, dir + "/commit");
  Batch batch(kBatch);
  append(*log, batch);
  const std::uint64_t bytes = log->view()->active.bytes;
  const int rounds = 60;
  const double ours = best(4, [&] {
    for (int i = 0; i < rounds; ++i) append(*log, batch);
  });
  auto file = must(fs.open(dir + "/baseline", OpenMode::create));
  const Bytes block(static_cast<std::size_t>(bytes), std::byte{7});
  std::uint64_t at = 0;
  const double bare = best(4, [&] {
    for (int i = 0; i < rounds; ++i) {
      must(write_all(*file, block, at));
      must(file->datasync());
      at += block.size();
    }
  });
  must(log->close());
  const double rate = rounds * kBatch / ours;
  return report("commit, 1000 x 256 B", rate / 1e6, "M rec/s", 0.4, bare / ours, "write+fdatasync");
}

bool bench_scan(FileSystem& fs, const std::string& dir) {
  must(make_directories(fs, dir + "/scan"));
  auto log = open_log(fs, dir + "/scan");
  Batch batch(kBatch);
  while (log->view()->segments() < 3) append(*log, batch);
  const LogViewPtr view = log->view();
  std::uint64_t bytes = 0;
  const double ours = best(5, [&] {
    bytes = 0;
    for (const SegmentInfo& s : *view->sealed) {
      auto file = must(fs.open(join_path(dir + "/scan", segment_name(s.base)), OpenMode::read));
      FileSource source(*file, 256u << 10, s.bytes);
      ScanOptions o;
      o.log = kLog;
      o.expected = s.base;
      o.bytes = s.bytes;
      o.end = s.end;
      SegmentScanner scanner(source, o);
      Bytes scratch;
      while (must(scanner.next())) {
        const ScanItem& item = scanner.item();
        NARAD_ASSERT(item.kind == ScanItem::Kind::frame);
        bytes += item.bytes;
      }
    }
  });
  Bytes from(64u << 20, std::byte{1}), to(64u << 20, std::byte{2});
  const double copy = best(5, [&] { std::memcpy(to.data(), from.data(), from.size()); });
  const double rate = static_cast<double>(bytes) / ours / 1e9;
  const double memcpy_rate = static_cast<double>(from.size()) / copy / 1e9;
  bool good = report("verify sealed segments", rate, "GB/s", 1.5, rate / memcpy_rate, "memcpy");

  std::uint64_t records = 0;
  const double reading = best(3, [&] {
    records = 0;
    ReadRequest request;
    request.from = Offset(0);
    request.records_soft_max = std::size_t(1) << 40;
    request.bytes_soft_max = std::size_t(1) << 40;
    (void)must(read_records(fs, dir + "/scan", *view, request,
                            [&](Offset, UnixMillis, const RecordView&) { ++records; }));
  });
  good &=
      report("read records of 256 B", static_cast<double>(records) / reading / 1e6, "M rec/s", 2.0,
             static_cast<double>(records * kPayload) / reading / 1e9 / memcpy_rate, "memcpy");
  must(log->close());
  return good;
}

// 160 sealed segments of 64 MiB (empty space: they are not read at open) and a full active one.
bool bench_open(FileSystem& fs, const std::string& dir) {
  const std::string at = dir + "/open";
  must(make_directories(fs, at));
  Batch one(1), ten(10);
  {
    Knobs tiny;
    tiny.segment_bytes = 200;
    auto log = open_log(fs, at, tiny);
    while (log->view()->segments() < 160) append(*log, one);
    for (const SegmentInfo& s : *log->view()->sealed) {
      auto file = must(fs.open(join_path(at, segment_name(s.base)), OpenMode::read_write));
      must(file->truncate(64u << 20));
    }
    must(log->close());
  }
  Offset active{0};
  {
    auto log = open_log(fs, at);
    ten.sequence = 1'000'000;
    while (log->view()->active.bytes < (60u << 20)) {
      std::vector<AppendBatch> many;
      for (int i = 0; i < 1000; ++i) many.push_back(ten.next().front());
      (void)must(log->stage(many, UnixMillis(1)));
      log->publish();
    }
    active = log->view()->active.base;
    must(log->close());
  }
  const double ours = best(5, [&] {
    auto log = open_log(fs, at);
    NARAD_ASSERT(log->open_report().clean);
    NARAD_ASSERT(log->view()->segments() == 160);
  });
  Bytes buffer(64u << 20);
  const double reading = best(5, [&] {
    auto file = must(fs.open(join_path(at, segment_name(active)), OpenMode::read));
    (void)must(read_up_to(*file, buffer, 0));
  });
  double crashed = 1e9;
  for (int i = 0; i < 3; ++i) {
    append(*open_log(fs, at), ten);  // and not closed
    crashed = std::min(crashed, seconds([&] {
                         const auto log = open_log(fs, at);
                         NARAD_ASSERT(!log->open_report().clean);
                       }));
  }
  const double copying = reading + best(3, [&] {
                           must(replace_file(fs, dir + "/copy", ByteView(buffer).first(60u << 20)));
                         });
  std::printf("open 10 GiB: %.1f ms after a clean close, %.1f ms after a crash\n", ours * 1e3,
              crashed * 1e3);
  bool good = report("open 10 GiB after a clean close", 1 / ours, "per s", 10.0, reading / ours,
                     "reading 60 MiB");
  good &= report("open 10 GiB after a crash", 1 / crashed, "per s", 1 / (0.1 + copying),
                 copying / crashed, "copying 60 MiB");
  return good;
}

int run(bool check, const std::string& dir) {
  RealFs fs;
  must(make_directories(fs, dir));
  bool good = bench_commit(fs, dir);
  good &= bench_scan(fs, dir);
  good &= bench_open(fs, dir);
  must(remove_tree(fs, dir));  // made above by this very run
  return check && !good ? 1 : 0;
}

}  // namespace
}  // namespace narad::seglog

int main(int argc, char** argv) {
  bool check = false;
  std::string parent = ".";
  for (int i = 1; i < argc; ++i) {
    if (std::strcmp(argv[i], "--check") == 0) {
      check = true;
    } else {
      parent = argv[i];
    }
  }
  return narad::seglog::run(check, parent + "/seglog_bench.tmp");
}
