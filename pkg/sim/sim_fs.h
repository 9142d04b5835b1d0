#pragma once
// SimFs is the disk of one simulated machine. It outlives the node's process, and a power cut can
// lose or damage any data that was not synced.
//
// It keeps two views: the "seen" view, which processes read (the page cache), and the durable view.
// The difference between them is a list of unsynced writes per file and a list of unsynced
// directory operations. SimFs is synchronous and single-threaded and needs neither the scheduler
// nor Asio, so it also suits unit tests of code that takes a FileSystem&.
//
// Unless a fault is injected, it guarantees only the following:
//  - Data is durable once sync() or datasync() has succeeded.
//  - A name is durable once sync_dir() of its directory has succeeded. Syncing the file is not
//  enough.
//  - A rename is atomic. A rename between two directories is durable once both have been synced.
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/unique_function.h"
#include "pkg/env/clock.h"
#include "pkg/env/fs.h"
#include "pkg/sim/rng.h"

namespace narad::sim {

struct FsImage;
struct FsInode;

// The faults that the disk injects. Probabilities are per call, in parts per million, and 0 by
// default.
struct FsFaults {
  Ppm eio_read = 0;
  Ppm eio_write = 0;    // nothing of that write is stored
  Ppm eio_sync = 0;     // each unsynced write is stored or lost, and the pages become clean, so the
                        // next sync succeeds, as on Linux. For sync_dir: nothing becomes durable
  Ppm lying_sync = 0;   // the sync succeeds, but the writes stay unsynced
  Ppm short_read = 0;   // still reads at least one byte
  Ppm short_write = 0;  // still writes at least one byte
  std::uint64_t capacity_bytes = std::uint64_t{1} << 40;  // then ENOSPC
  std::uint64_t file_bytes_max = std::uint64_t{1} << 36;  // then EFBIG
  bool read_only = false;       // EROFS for everything that changes names,
                                // sizes or bytes
  std::string read_only_below;  // if not empty: the same for the paths that begin with it
  // If true, any successful sync makes all earlier directory operations durable, as on ext4.
  bool sync_covers_names = false;
  // Relative weights of the outcomes that a power cut can have for each unsynced write.
  std::uint32_t cut_keep = 1;
  std::uint32_t cut_drop = 1;
  std::uint32_t cut_tear = 1;     // each 512-byte sector is stored or lost independently
  std::uint32_t cut_garbage = 1;  // the part in one sector becomes garbage; the rest is stored
  // The virtual time that calls take. The code that runs the job collects it with take_latency().
  Nanos call_latency{0};
  Nanos sync_latency{0};
  Nanos journal_latency{0};  // in addition, for a sync that stores a file's size or time
  Ppm slow = 0;              // such a call takes up to slow_max longer
  Nanos slow_max{0};
};

// Kinds of calls, for counting and for failing the n-th.
enum class FsCall : std::uint8_t {
  open,
  pread,
  pwrite,  // also pwritev
  truncate,
  allocate,
  sync,  // also datasync
  size,
  try_lock,
  remove,
  rename,
  mkdir,
  rmdir,
  list,
  stat,
  set_mtime,
  sync_dir,
  space,
  any  // for fail_call only: every call
};
inline constexpr std::size_t kFsCalls = static_cast<std::size_t>(FsCall::any) + 1;
const char* to_string(FsCall call);

class SimFs final : public FileSystem {
 public:
  explicit SimFs(std::uint64_t seed = 1);
  ~SimFs() override;  // REQUIRES: its files are gone

  FsFaults faults;

  struct Stats {
    std::uint64_t writes = 0, syncs = 0, bytes_read = 0;
    std::uint64_t cuts = 0;                                      // power cycles
    std::uint64_t kept = 0, dropped = 0, torn = 0, garbage = 0;  // outcomes of unsynced writes
    std::uint64_t names_kept = 0, names_lost = 0;  // outcomes of unsynced directory operations
    std::uint64_t lied = 0, eio = 0, enospc = 0, scripted = 0;
    std::uint64_t short_reads = 0, short_writes = 0, slow = 0;
    Stats& operator+=(const Stats& other);
  };
  Stats stats;

  // ---- hooks (optional) -----------------------------------------------------------------------
  // Sets the clock for mtimes. Default: a fixed date plus a millisecond for each mutating call.
  void set_clock(std::function<UnixMillis()> wall);
  // Called with a few numbers per mutating call, for the hash of a run.
  void set_trace(std::function<void(std::uint64_t)> mix);
  // Called for each mutating call, after ops() has counted it.
  void set_watch(std::function<void(FsCall, const std::string& path)> watch);
  // Called for each write that is stored, with its position.
  using WriteWatch = std::function<void(const std::string& path, std::uint64_t at, ByteView bytes)>;
  void set_write_watch(WriteWatch watch) { write_watch_ = std::move(watch); }
  // Called with the bytes of each write that is stored, and may damage them. The write succeeds.
  using WriteFilter = std::function<void(const std::string& path, std::span<std::byte> bytes)>;
  void set_write_filter(WriteFilter filter) { write_filter_ = std::move(filter); }

  // ---- crashes --------------------------------------------------------------------------------
  // Makes every later call fail with EIO and change nothing, because the machine lost power or the
  // process died. Destructors of the node's components may still make calls, but none reaches the
  // disk.
  void freeze();
  bool frozen() const;
  // Mutating calls so far: open that creates, pwrite, truncate, allocate, sync, remove, rename,
  // mkdir, rmdir, set_mtime, sync_dir; failed ones included.
  std::uint64_t ops() const;
  enum class Cut {
    before_call,  // the call has no effect at all
    during_call   // a write is torn; any other operation stays unsynced, so it may survive
  };
  // Schedules a power cut for the mutating call that makes ops() reach `op`, or for the next one if
  // `op` has already been reached. That call fails with EIO, the disk freezes, and `then` is called
  // if it is set. power_cycle() cancels the schedule.
  void cut_power_at(std::uint64_t op, UniqueFunction then = {}, Cut how = Cut::before_call);
  void cancel_cut();
  // Decides what survived the power cut, resets both views to that state and unfreezes the disk.
  // Open handles fail with EIO from then on, and locks are released.
  void power_cycle();
  // Replaces the disk with an empty one. Handles and locks are affected as in power_cycle().
  void wipe();
  // Simulates a process restart without a reboot: the page cache survives; handles and locks do
  // not.
  void process_restart();

  // ---- scripted faults ------------------------------------------------------------------------
  // Makes the n-th call from now (1 = next) of `kind` fail with `os_errno`; with `persistent`, all
  // later ones too. Only calls on paths containing `path_part` count. A failing sync does what
  // eio_sync does. Several may be armed; each fires on its own.
  void fail_call(FsCall kind, std::uint64_t n, bool persistent = false, int os_errno = 5 /* EIO */,
                 std::string path_part = {});
  void clear_failures();
  // Calls of that kind so far (FsCall::any: all).
  std::uint64_t calls(FsCall kind) const;
  // Whether any armed failure has fired since clear_failures().
  bool failure_fired() const;
  // Simulates bit rot by changing a byte in both views, but not in unsynced writes. Returns false
  // if the byte does not exist.
  bool corrupt(const std::string& path, std::uint64_t offset, std::byte xor_mask);
  // Bit rot that the page cache hides until File::drop_cache() or a power cut.
  bool corrupt_below_cache(const std::string& path, std::uint64_t offset, std::byte xor_mask);
  // Makes every read of the file fail with EIO, but not those of a file that replaces it. Returns
  // false if it does not exist.
  bool make_unreadable(const std::string& path);
  // Flips one random bit of a file. Returns its byte offset, or nullopt if the file is empty or
  // missing.
  std::optional<std::uint64_t> flip_bit(const std::string& path);

  // ---- layouts that an operator makes; durable at once ----------------------------------------
  // A symbolic link. REQUIRES: `target` is absolute, and `path` is a free name in a directory.
  void make_link(const std::string& target, const std::string& path);
  // Makes a directory the root of a separate volume: renames across it fail with EXDEV, and it
  // cannot be renamed or removed (EBUSY). All volumes share the capacity. REQUIRES: it exists.
  void make_mount_point(const std::string& directory);

  // Returns the latency that calls have accumulated, and resets it.
  Nanos take_latency();

  // ---- inspection: injects no faults and is not counted ---------------------------------------
  // Every path of the seen view, sorted; directories end in '/'. Without the root.
  std::vector<std::string> all_paths() const;
  std::optional<Bytes> seen_bytes(const std::string& path) const;
  std::uint64_t seen_size(const std::string& path) const;  // 0 if there is no such file
  // Returns the file's contents after a power cut that drops everything unsynced.
  std::optional<Bytes> durable_bytes(const std::string& path) const;
  std::uint64_t used_bytes() const;
  std::uint64_t unsynced_writes() const;
  std::uint64_t unsynced_names() const;
  std::uint64_t inodes() const;  // files and directories that exist in either view, or are open
  // Returns a hash of both views and of the unsynced operations.
  std::uint64_t digest() const;

  // Returns a cheap copy of the disk (pages are copy-on-write). Fault settings and random state are
  // copied; open handles, locks, hooks and armed failures are not.
  std::unique_ptr<SimFs> clone() const;
  // Changes the seed for all future random decisions.
  void reseed(std::uint64_t seed);

  // ---- FileSystem -----------------------------------------------------------------------------
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<void> remove(const std::string& path) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> mkdir(const std::string& path) override;
  Result<void> rmdir(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<FileStat> stat(const std::string& path) override;
  Result<FileStat> stat_link(const std::string& path) override;
  Result<void> set_mtime(const std::string& path, UnixMillis mtime) override;
  Result<void> sync_dir(const std::string& directory) override;
  Result<DiskSpace> space(const std::string& path) override;

 private:
  friend class SimFile;
  struct Failure {
    FsCall kind;
    std::uint64_t at;  // fires when `seen` reaches it
    std::uint64_t seen = 0;
    bool persistent;
    int os_errno;
    std::string path_part;
  };

  // Returns 0, or the errno with which the call must fail before it has any effect.
  int enter(FsCall call, const std::string& path);
  // Like enter(), for mutating calls. Sets *torn if the power is cut during the call.
  bool is_read_only(const std::string& path) const;
  int enter_mutating(FsCall call, const std::string& path, bool* torn);
  Result<FileStat> describe(const std::string& path, bool follow_link);
  UnixMillis now() const;
  void mix(FsCall call, std::uint64_t a, std::uint64_t b);
  Result<void> sync_file(FsInode& inode, const std::string& path, const char* verb, bool data_only);

  std::unique_ptr<FsImage> image_;
  std::uint64_t seed_;
  Rng faults_rng_;
  bool frozen_ = false;
  std::uint64_t epoch_ = 1;  // handles of earlier epochs are stale
  std::uint64_t ops_ = 0;
  std::uint64_t cut_at_ = ~std::uint64_t{0};
  Cut cut_how_ = Cut::before_call;
  UniqueFunction on_cut_;
  std::uint64_t cuts_ = 0;
  std::array<std::uint64_t, kFsCalls> calls_{};
  std::vector<Failure> failures_;
  bool failure_fired_ = false;
  Nanos latency_{0};
  std::function<UnixMillis()> wall_;
  std::function<void(std::uint64_t)> trace_;
  std::function<void(FsCall, const std::string&)> watch_;
  WriteWatch write_watch_;
  WriteFilter write_filter_;
};

}  // namespace narad::sim
