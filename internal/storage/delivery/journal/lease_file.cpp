#include "internal/storage/delivery/journal/lease_file.h"

#include <utility>

namespace narad::delivery {

Result<DecodedLeases> read_leases(FileSystem& fs, const std::string& directory,
                                  std::uint64_t identity) {
  const std::string path = join_path(directory, kLeasesFileName);
  const Result<Bytes> file = read_file(fs, path, kConsumerFileBytesMax);
  if (!file && file.error().code() == Errc::not_found)
    return DecodedLeases{Readability::intact, {}, identity, {}, {}};
  if (!file && file.error().code() != Errc::too_large) return file.error();
  DecodedLeases decoded = decode_leases(file ? ByteView(file.value()) : ByteView(), identity);
  if (!decoded.problem.empty()) decoded.problem = cat(path, " ", decoded.problem);
  if (decoded.readability != Readability::unknown_version) return decoded;
  return Error(Errc::unavailable,
               cat(decoded.problem, "; the file was not changed: run the release that wrote it"));
}

Result<DecodedLeases> load_leases(FileSystem& fs, const std::string& directory,
                                  std::uint64_t identity, Offset hwm) {
  NARAD_TRY(DecodedLeases loaded, read_leases(fs, directory, identity));
  if (reach_of(loaded.state) <= hwm) return loaded;
  clamp_leases(loaded.state, hwm);
  loaded.version.sequence = std::max<std::uint64_t>(loaded.version.sequence, 1);
  NARAD_TRY(
      replace_file(fs, join_path(directory, kLeasesFileName), encode_again(identity, loaded)));
  return loaded;
}

Result<void> LeaseFile::keep_copy() {
  if (is_copied_) return ok();  // a write that has failed since may have replaced the file
  const auto file = read_file(fs_, join_path(directory_, kLeasesFileName), kConsumerFileBytesMax);
  if (file) {
    NARAD_TRY(replace_file(fs_, join_path(directory_, kUnreadableLeasesFileName), file.value()));
  }
  is_copied_ = true;
  return ok();
}

// The file is not kept open, so that it needs no descriptor.
Result<void> LeaseFile::write(const LeaseUpdate& update) {
  const std::string path = join_path(directory_, kLeasesFileName);
  written_ = {};
  if (update.after == 0) {
    bytes_ = 0;
    padding_.forget();
    NARAD_TRY(replace_file(fs_, path, as_bytes(update.bytes)));
  } else {
    NARAD_TRY(const auto file, fs_.open(path, OpenMode::read_write));
    // The sectors of an overwrite may reach the disk in any order.
    const Bytes entries =
        is_padded() ? as_one_write(as_bytes(update.bytes), identity_) : to_bytes(update.bytes);
    NARAD_TRY(write_all(*file, entries, bytes_));
    padding_.follow(*file, {bytes_, entries.size()});
    NARAD_TRY(file->datasync());
  }
  bytes_ += update.bytes.size();
  written_ = update.version;
  return ok();
}

void LeaseFile::remove_padding() {
  if (!is_padded()) return;
  // After a failure, the file may hold an entry that followers have too.
  if (written_ == LeaseVersion()) return padding_.forget();
  const auto file = fs_.open(join_path(directory_, kLeasesFileName), OpenMode::read_write);
  // Proof: only zeros follow. Until they are durably gone, the next write may be an overwrite.
  if (file && file.value()->truncate(bytes_) && file.value()->datasync()) padding_.forget();
}

Result<void> LeaseFile::follow(const LeaseUpdate& update) {
  if (update.after != 0)
    return written_ == LeaseVersion{update.version.epoch, update.after} ? write(update) : ok();
  LeaseVersion stored = written_;
  if (stored == LeaseVersion()) {
    NARAD_TRY(const DecodedLeases found, read_leases(fs_, directory_, identity_));
    stored = found.version;
  }
  return stored <= update.version ? write(update) : ok();
}

}  // namespace narad::delivery
