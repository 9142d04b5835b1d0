#include "internal/offline/repair/transaction.h"

#include <algorithm>
#include <functional>
#include <set>

#include "internal/offline/repair/read_disks.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/checksum.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::repair {
namespace {

using Disks = std::vector<std::string>;
using Sink = std::function<Result<void>(ByteView)>;
// Passes the bytes of a file to a sink, in order.
using Source = std::function<Result<void>(const Sink&)>;

constexpr std::size_t kBlockBytes = 256u << 10;
// For the journal, the plan, the audit line and directory entries.
constexpr std::uint64_t kSpareBytes = 1u << 20;
constexpr std::string_view kJournalName = "journal";
constexpr std::string_view kTemporarySuffix = ".repair.tmp";
constexpr std::string_view kMarkerText =
    "A repair of this directory is in progress or was interrupted. Do not remove this file.\n"
    "Run narad fsck --repair or narad fsck --undo.\n";

// ---- files --------------------------------------------------------------------------------------

Result<void> read_range(File& file, ByteRange range, const Sink& sink) {
  Bytes block;
  for (std::uint64_t at = range.from; at < range.to; at += block.size()) {
    block.resize(std::min<std::uint64_t>(kBlockBytes, range.to - at));
    NARAD_TRY(read_exact(file, block, at));
    NARAD_TRY(sink(block));
  }
  return ok();
}

Source whole_file(FileSystem& fs, std::string path) {
  return [&fs, path = std::move(path)](const Sink& sink) -> Result<void> {
    NARAD_TRY(const auto file, fs.open(path, OpenMode::read));
    NARAD_TRY(const std::uint64_t size, file->size());
    return read_range(*file, {0, size}, sink);
  };
}

// Hashes blocks of a fixed size, so that the result does not depend on how the bytes arrive.
Result<FileDigest> digest_of(const Source& source) {
  FileDigest digest;
  Bytes block;
  NARAD_TRY(source([&](ByteView bytes) -> Result<void> {
    digest.size += bytes.size();
    while (!bytes.empty()) {
      const std::size_t count = std::min(bytes.size(), kBlockBytes - block.size());
      ByteWriter(block).bytes(bytes.first(count));
      bytes = bytes.subspan(count);
      if (block.size() == kBlockBytes)
        digest.checksum = xxh3(std::exchange(block, {}), digest.checksum);
    }
    return ok();
  }));
  digest.checksum = xxh3(block, digest.checksum);
  return digest;
}

// Returns nothing if the file does not exist.
Result<std::optional<FileDigest>> digest_file(FileSystem& fs, const std::string& path) {
  const auto digest = digest_of(whole_file(fs, path));
  if (digest) return std::optional(digest.value());
  if (digest.error().code() == Errc::not_found) return std::optional<FileDigest>();
  return digest.error();
}

Result<void> remove_if_present(FileSystem& fs, const std::string& path) {
  auto removed = fs.remove(path);
  return removed || removed.error().code() == Errc::not_found ? ok() : removed;
}

Result<void> remove_temporary(FileSystem& fs, const std::string& path) {
  // Proof: it never got its final name, so it is only an unfinished copy.
  return remove_if_present(fs, cat(path, kTemporarySuffix));
}

// Replaces `path` atomically and durably.
Result<void> install(FileSystem& fs, const std::string& path, const Source& source,
                     std::optional<UnixMillis> mtime = std::nullopt) {
  const std::string temporary = cat(path, kTemporarySuffix);
  NARAD_TRY(remove_temporary(fs, path));
  NARAD_TRY(const auto file, fs.open(temporary, OpenMode::create_new));
  std::uint64_t at = 0;
  NARAD_TRY(source([&](ByteView bytes) {
    return write_all(*file, bytes, std::exchange(at, at + bytes.size()));
  }));
  if (mtime) {
    NARAD_TRY(fs.set_mtime(temporary, *mtime));
  }
  NARAD_TRY(file->sync());
  NARAD_TRY(fs.rename(temporary, path));
  return fs.sync_dir(parent_path(path));
}

Result<void> copy_file(FileSystem& fs, const std::string& from, const std::string& to) {
  NARAD_TRY(make_directories(fs, parent_path(to)));
  return install(fs, to, whole_file(fs, from));
}

// ---- the undo directory -------------------------------------------------------------------------

std::string undo_root(const std::string& disk) { return join_path(disk, datadir::kUndoName); }

std::string saved_directory(const std::string& disk, std::string_view name, std::size_t index) {
  return join_path(undo_root(disk), cat(name, "/disk", index));
}

std::string saved_path(const Disks& disks, std::string_view name, const FileRef& file) {
  return join_path(saved_directory(disks[file.disk], name, file.disk), file.path);
}

std::string live_path(const Disks& disks, const FileRef& file) {
  return join_path(disks[file.disk], file.path);
}

std::string journal_path(const std::string& data_dir, std::string_view name) {
  return join_path(undo_root(data_dir), cat(name, "/", kJournalName));
}

// Returns the number with which the name of an undo directory begins, or 0.
std::uint64_t number_of(std::string_view name) {
  return parse_number<std::uint32_t>(name.substr(0, name.find('-'))).value_or(0);
}

// Returns a name such as "0001-20261226T130700Z". The number orders the repairs, whatever the clock
// says.
Result<std::string> next_name(FileSystem& fs, const Disks& disks, UnixMillis now) {
  std::uint64_t last = 0;
  for (const std::string& disk : disks) {
    NARAD_TRY(const auto names, list_if_present(fs, undo_root(disk)));
    for (const std::string& name : names) last = std::max(last, number_of(name));
  }
  std::string number = cat(last + 1);
  if (number.size() < 4) number.insert(0, 4 - number.size(), '0');
  std::string time = format_rfc3339(now);
  time.resize(time.find('.'));
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  return cat(number, "-", time, "Z");
}

// Returns the name of the newest undo directory that has a journal, or an empty string.
Result<std::string> latest_name(FileSystem& fs, const std::string& data_dir) {
  NARAD_TRY(const auto names, list_if_present(fs, undo_root(data_dir)));
  std::string latest;
  for (const std::string& name : names) {
    if (number_of(name) <= number_of(latest)) continue;
    NARAD_TRY(const bool has_journal, exists(fs, journal_path(data_dir, name)));
    if (has_journal) latest = name;
  }
  return latest;
}

// REQUIRES (proof): every file that the repair saved is in its original place.
Result<void> remove_undo_directories(FileSystem& fs, const Disks& disks, const std::string& name) {
  // The journal goes first, because it promises that the saved files exist.
  const std::string journal = journal_path(disks.front(), name);
  NARAD_TRY(const bool has_journal, exists(fs, journal));
  if (has_journal) {
    NARAD_TRY(fs.remove(journal));
    NARAD_TRY(fs.sync_dir(parent_path(journal)));
  }
  for (const std::string& disk : disks) {
    if (disk.empty()) continue;
    // Proof: our REQUIRES.
    auto removed = remove_tree(fs, join_path(undo_root(disk), name));
    if (!removed && removed.error().code() != Errc::not_found) return removed;
    (void)fs.rmdir(undo_root(disk));  // fails if it holds other repairs
  }
  return ok();
}

Result<void> set_marker(FileSystem& fs, const std::string& data_dir) {
  return install(fs, join_path(data_dir, datadir::kRepairingName),
                 [](const Sink& sink) { return sink(as_bytes(kMarkerText)); });
}

Result<void> clear_marker(FileSystem& fs, const std::string& data_dir) {
  // Proof: the caller has made every file of the journal durable in one consistent state.
  NARAD_TRY(fs.remove(join_path(data_dir, datadir::kRepairingName)));
  return fs.sync_dir(data_dir);
}

// Returns a checksum of the other files in the metastore, the WAL and the directories that a repair
// changes. Every start of a node writes to the first two. Segments count by their size only.
// `sync` first makes the files durable, so that a power cut cannot change the result.
Result<std::uint64_t> digest_surroundings(FileSystem& fs, const Disks& disks,
                                          const std::vector<JournalEntry>& entries, bool sync) {
  std::set<std::pair<std::size_t, std::string>> changed;
  decltype(changed) directories{{0, datadir::kMetastoreName}, {0, datadir::kIngressName}};
  for (const JournalEntry& entry : entries) {
    changed.emplace(entry.file.disk, entry.file.path);
    // The top of a disk has the lock and the audit log, which every repair writes to.
    const std::string parent = parent_path(entry.file.path);
    if (parent != ".") directories.emplace(entry.file.disk, parent);
  }
  std::uint64_t sum = 0;
  for (const auto& [disk, directory] : directories) {
    NARAD_TRY(const auto names, list_if_present(fs, live_path(disks, {disk, directory})));
    for (const std::string& name : names) {
      const FileRef file{disk, join_path(directory, name)};
      if (changed.contains({disk, file.path}) || name.ends_with(".tmp")) continue;
      const std::string path = live_path(disks, file);
      NARAD_TRY(const FileStat stat, fs.stat_link(path));
      FileDigest digest{stat.size, 0};
      const bool regular = !stat.is_directory && !stat.is_link;
      if (regular && sync) {
        NARAD_TRY(const auto opened, fs.open(path, OpenMode::read));
        NARAD_TRY(opened->sync());
      }
      if (regular && !name.ends_with(".log") && !name.ends_with(".wal")) {
        NARAD_TRY(digest, digest_of(whole_file(fs, path)));
      }
      sum = xxh3(as_bytes(cat(file.path, " ", digest.size, " ", digest.checksum)), sum);
    }
    if (sync && !names.empty()) {
      NARAD_TRY(fs.sync_dir(live_path(disks, {disk, directory})));
    }
  }
  return sum;
}

Result<void> require_space(FileSystem& fs, const std::string& path, std::uint64_t bytes) {
  NARAD_TRY(const DiskSpace space, fs.space(path));
  if (space.available >= bytes + kSpareBytes) return ok();
  return Error(Errc::unavailable,
               cat(path, " has ", format_bytes(space.available), " free, and ",
                   format_bytes(bytes + kSpareBytes),
                   " are needed. Free some space and try again. Nothing was changed"));
}

// ---- applying -----------------------------------------------------------------------------------

Source new_content(FileSystem& fs, const Disks& disks, const std::string& name,
                   const Change& change) {
  const Content& content = *change.content;
  return [&fs, &content, source = saved_path(disks, name, {change.file.disk, content.source})](
             const Sink& sink) -> Result<void> {
    NARAD_TRY(sink(content.head));
    if (content.ranges.empty()) return ok();
    NARAD_TRY(const auto file, fs.open(source, OpenMode::read));
    for (const ByteRange& range : content.ranges) {
      NARAD_TRY(read_range(*file, range, sink));
    }
    return ok();
  };
}

Result<JournalEntry> save(FileSystem& fs, const Disks& disks, const std::string& name,
                          const FileRef& file) {
  JournalEntry entry;
  entry.file = file;
  // The directory also identifies the disk to an undo, so it is needed without any file.
  NARAD_TRY(make_directories(fs, saved_directory(disks[file.disk], name, file.disk)));
  const std::string live = live_path(disks, file);
  NARAD_TRY(entry.before, digest_file(fs, live));
  if (!entry.before) return entry;
  NARAD_TRY(const FileStat stat, fs.stat(live));
  entry.mtime = stat.mtime;
  const std::string saved = saved_path(disks, name, file);
  NARAD_TRY(copy_file(fs, live, saved));
  NARAD_TRY(const auto copied, digest_file(fs, saved));
  if (copied != entry.before) {
    return Error(Errc::data_loss, cat(saved, " differs from the file that was just copied to it"));
  }
  return entry;
}

// Steps 1 and 2.
Result<void> prepare(FileSystem& fs, const Disks& disks, const std::string& name, const Plan& plan,
                     const std::vector<Change>& changes) {
  Journal journal;
  journal.disks = disks;
  for (const Change& change : changes) {
    NARAD_TRY(JournalEntry entry, save(fs, disks, name, change.file));
    journal.entries.push_back(std::move(entry));
  }
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (!changes[i].content) continue;
    NARAD_TRY(journal.entries[i].after, digest_of(new_content(fs, disks, name, changes[i])));
  }
  NARAD_TRY(journal.surroundings, digest_surroundings(fs, disks, journal.entries, true));
  const std::string path = journal_path(disks.front(), name);
  NARAD_TRY(make_directories(fs, parent_path(path)));
  NARAD_TRY(replace_file(fs, join_path(parent_path(path), "plan.txt"), as_bytes(describe(plan))));
  return replace_file(fs, path, encode_journal(journal));
}

// Steps 3 to 5.
Result<void> commit(FileSystem& fs, const Disks& disks, const std::string& name,
                    const std::vector<Change>& changes) {
  NARAD_TRY(set_marker(fs, disks.front()));
  for (const Change& change : changes) {
    const std::string path = live_path(disks, change.file);
    // Proof for both: a verified, durable copy of the old file is in the undo directory.
    if (change.content) {
      NARAD_TRY(install(fs, path, new_content(fs, disks, name, change)));
    } else {
      NARAD_TRY(remove_if_present(fs, path));
      NARAD_TRY(fs.sync_dir(parent_path(path)));
    }
  }
  return clear_marker(fs, disks.front());
}

// ---- undoing ------------------------------------------------------------------------------------

// A disk is recognised by its undo directory, so it may have been mounted elsewhere since.
Result<void> find_disks(FileSystem& fs, const Disks& given, Undo& undo) {
  undo.disks.assign(undo.journal.disks.size(), "");
  undo.disks.front() = given.front();
  for (const JournalEntry& entry : undo.journal.entries) {
    const std::size_t index = entry.file.disk;
    for (std::size_t i = 1; i < given.size() && undo.disks[index].empty(); ++i) {
      NARAD_TRY(const bool found, exists(fs, saved_directory(given[i], undo.name, index)));
      if (found) undo.disks[index] = given[i];
    }
    if (undo.disks[index].empty()) {
      return Error(Errc::invalid_argument,
                   cat("repair ", undo.name, " also changed the disk at ",
                       shell_path(undo.journal.disks[index]), ": pass all disks of the node"));
    }
  }
  return ok();
}

Error written_since(const Undo& undo, std::string_view what) {
  return Error(Errc::conflict,
               cat("repair ", undo.name, " cannot be undone, because ", what,
                   ", and an undo would destroy what was written since. Nothing was changed. The "
                   "files that the repair replaced are in ",
                   join_path(undo_root(undo.disks.front()), undo.name)));
}

Result<void> verify_undo(FileSystem& fs, const Undo& undo) {
  std::vector<std::uint64_t> needed(undo.disks.size());
  std::optional<std::string> modified;
  bool applied = undo.interrupted;
  for (const JournalEntry& entry : undo.journal.entries) {
    const std::string live = live_path(undo.disks, entry.file);
    NARAD_TRY(const auto current, digest_file(fs, live));
    if (current != entry.after && !modified) modified = live;
    applied = applied || current != entry.before;
    if (!entry.before) continue;
    needed[entry.file.disk] += entry.before->size;
    const std::string saved = saved_path(undo.disks, undo.name, entry.file);
    NARAD_TRY(const auto copy, digest_file(fs, saved));
    if (copy != entry.before && current != entry.before) {
      return Error(Errc::data_loss, cat("repair ", undo.name, " cannot be undone, because ", saved,
                                        " is damaged or missing. Nothing was changed"));
    }
  }
  // A repair that was killed before its first change, or an undo after its last, changes nothing.
  if (applied && !undo.interrupted) {
    NARAD_TRY(const auto sum, digest_surroundings(fs, undo.disks, undo.journal.entries, false));
    if (sum != undo.journal.surroundings)
      return written_since(undo, "the node has run, or its files have changed");
    if (modified) return written_since(undo, cat(*modified, " has changed"));
  }
  for (std::size_t disk = 0; disk < needed.size(); ++disk) {
    if (needed[disk] == 0) continue;
    NARAD_TRY(require_space(fs, undo.disks[disk], needed[disk]));
  }
  return ok();
}

Result<void> restore(FileSystem& fs, const Undo& undo, const JournalEntry& entry) {
  const std::string live = live_path(undo.disks, entry.file);
  NARAD_TRY(remove_temporary(fs, live));
  NARAD_TRY(const auto current, digest_file(fs, live));
  if (current && current != entry.before && current != entry.after) {
    NARAD_TRY(copy_file(fs, live, saved_path(undo.disks, cat(undo.name, ".found"), entry.file)));
  }
  // Proof for both: the file is what the repair wrote, or it has just been copied.
  if (!entry.before) {
    NARAD_TRY(remove_if_present(fs, live));
  } else if (current != entry.before) {
    return install(fs, live, whole_file(fs, saved_path(undo.disks, undo.name, entry.file)),
                   entry.mtime);
  } else {
    // An earlier attempt may have been killed before its syncs, and the saved copy is about to go.
    NARAD_TRY(const auto file, fs.open(live, OpenMode::read));
    NARAD_TRY(file->sync());
  }
  return fs.sync_dir(parent_path(live));
}

}  // namespace

Result<void> check_space(FileSystem& fs, const Disks& disks, const Plan& plan) {
  std::vector<std::uint64_t> needed(disks.size());
  for (const Step& step : plan.steps) {
    for (const Change& change : step.changes) {
      const auto old = fs.stat(live_path(disks, change.file));
      if (!old && old.error().code() != Errc::not_found) return old.error();
      needed[change.file.disk] += old ? old.value().size : 0;
      if (!change.content) continue;
      needed[change.file.disk] += change.content->size();
      // The file's directory may be a volume of its own.
      NARAD_TRY(
          require_space(fs, parent_path(live_path(disks, change.file)), change.content->size()));
    }
  }
  for (std::size_t disk = 0; disk < disks.size(); ++disk) {
    if (disk != 0 && needed[disk] == 0) continue;
    NARAD_TRY(require_space(fs, disks[disk], needed[disk]));
  }
  return ok();
}

Result<std::string> apply_plan(FileSystem& fs, const Disks& disks, const Plan& plan,
                               UnixMillis now) {
  const std::vector<Change> changes = plan.changes();
  NARAD_TRY(const std::string name, next_name(fs, disks, now));
  if (auto prepared = prepare(fs, disks, name, plan, changes); !prepared) {
    // Proof: no file has been changed yet.
    (void)remove_undo_directories(fs, disks, name);
    return prepared.error().with_context(
        "nothing was changed, because the files could not be saved");
  }
  if (auto committed = commit(fs, disks, name, changes); !committed) {
    return committed.error().with_context(
        "the repair is incomplete. Remove the cause, then repair again or run narad fsck --undo");
  }
  return join_path(undo_root(disks.front()), name);
}

Result<Undo> prepare_undo(FileSystem& fs, const Disks& disks) {
  const std::string marker = join_path(disks.front(), datadir::kRepairingName);
  Undo undo;
  NARAD_TRY(undo.interrupted, exists(fs, marker));
  NARAD_TRY(undo.name, latest_name(fs, disks.front()));
  const std::string by_hand =
      undo.interrupted ? cat(". Copy any files in ", undo_root(disks.front()),
                             " back to their places, remove ", marker, ", and repair again")
                       : "";
  if (undo.name.empty()) {
    return Error(Errc::not_found, cat(disks.front(), " has no repair that can be undone", by_hand));
  }
  const std::string path = journal_path(disks.front(), undo.name);
  NARAD_TRY(const Bytes bytes, read_file(fs, path, kJournalBytesMax));
  auto journal = decode_journal(bytes);
  if (!journal) {
    return Error(journal.error().code(), cat(path, ": ", journal.error().text(), by_hand));
  }
  undo.journal = std::move(journal).value();
  NARAD_TRY(find_disks(fs, disks, undo));
  if (auto verified = verify_undo(fs, undo); !verified) {
    if (verified.error().code() != Errc::data_loss) return verified.error();
    return Error(Errc::data_loss, verified.error().text() + by_hand);
  }
  return undo;
}

Result<void> apply_undo(FileSystem& fs, const Undo& undo) {
  NARAD_TRY(set_marker(fs, undo.disks.front()));
  for (const JournalEntry& entry : undo.journal.entries) {
    NARAD_TRY(restore(fs, undo, entry));
  }
  NARAD_TRY(clear_marker(fs, undo.disks.front()));
  // Proof: every saved file has just been restored durably.
  return remove_undo_directories(fs, undo.disks, undo.name);
}

}  // namespace narad::repair
