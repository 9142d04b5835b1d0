// Checks the files in which a node mirrors records of other nodes' ingress WALs.
#include "internal/offline/fsck/parts.h"
#include "internal/offline/salvage/mirror_scan.h"
#include "internal/replication/mirror/format.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

void report_bad_range(Report& report, const std::string& path, const salvage::BadRange& bad) {
  using Place = salvage::BadRange::Place;
  const Span bytes{bad.bytes.from, bad.bytes.to};
  if (bad.place == Place::tail && !bad.damaged) {
    report
        .note(Code::torn_tail, path,
              "ends with an incomplete write (normal after a power cut); the node skips it")
        .bytes = bytes;
    return;
  }
  const bool header = bad.place == Place::header;
  Finding& f = report.add(
      {bad.damaged ? Kind::problem : Kind::note,
       header ? Code::mirror_header_damaged : Code::mirror_corrupt, path,
       cat(header ? "has a corrupt header" : "has corrupt records",
           bad.damaged ? "" : "; either a crash interrupted its last write, or it is damaged")});
  f.bytes = bytes;
  f.remedy = cat(bad.damaged ? "check the disk, and start the node: it" : "none needed: the node",
                 " uses the intact records, and removes the file once they are dispatched. The "
                 "node that accepted a record, and any other mirror, has its own copy",
                 header ? ". Records of this file may be delivered twice" : "");
}

void check_mirror_file(Context& in, const std::string& path, OriginId origin) {
  const SmallFile file = small_file(in, path, salvage::kMirrorFileBytesMax);
  if (!file.bytes) return;
  in.worker.advance(file.bytes->size(), true);
  ++in.report.counters.mirror_files;
  const auto scan = salvage::scan_mirror_file(origin, *file.bytes);
  if (!scan) return report_newer_format(in, path);
  in.report.counters.mirror_records += scan.value().frames.size();
  for (const salvage::BadRange& bad : scan.value().bad) report_bad_range(in.report, path, bad);
}

}  // namespace

void check_mirror_files(Context& in, const std::string& directory) {
  const auto names = names_in(in, directory);
  if (!names) return;
  for (const std::string& name : *names) {
    if (const auto parsed = mirror::parse_file_name(name)) {
      check_mirror_file(in, join_path(directory, name), parsed->origin);
    } else {
      report_stray_name(in, directory, name);
    }
  }
}

}  // namespace narad::fsck
