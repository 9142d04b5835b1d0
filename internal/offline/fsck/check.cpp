#include "internal/offline/fsck/check.h"

#include "internal/offline/fsck/survey.h"
#include "internal/offline/salvage/wal_reader.h"

namespace narad::fsck {

void check_targets(const std::vector<Target>& targets, Report& report,
                   const CheckOptions& options) {
  Job job(targets, options);
  for (std::size_t disk = 0; disk < job.disks(); ++disk) job.run(disk);
  report.merge(job.finish());
}

void check_path(FileSystem& fs, const std::string& path, Report& report,
                const CheckOptions& options) {
  check_targets({{&fs, path}}, report, options);
}

void check_wal(FileSystem& fs, const std::string& ingress_dir, Report& report,
               const CheckOptions& options) {
  const auto names = fs.list(ingress_dir);
  if (!names || salvage::is_wal(names.value())) return check_path(fs, ingress_dir, report, options);
  // An empty directory named `ingress` belongs to a node that has stored nothing yet. Any other
  // directory that holds no WAL must not pass for a clean one.
  if (names.value().empty() && last_name(ingress_dir) == datadir::kIngressName) return;
  report.unchecked(
      Code::unrecognised, ingress_dir,
      "could not be checked: no ingress WAL is here: give the directory <data>/ingress");
}

}  // namespace narad::fsck
