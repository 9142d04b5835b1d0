#pragma once
// CloudVolume: an empty ext4 file system on a device that behaves like a cloud's default volume.
// Its content is in memory. Only this process and its children see the mount.
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace narad::e2e::peers {

class CloudVolume {
 public:
  // Creates the directory `path`, and mounts the volume on it. Throws std::runtime_error, and then
  // leaves no mount, device or process. REQUIRES: the process has one thread.
  explicit CloudVolume(const std::string& path);

  // Returns the number of write requests that the device has completed.
  std::uint64_t writes() const;

 private:
  // Releases what the constructor has acquired, in reverse order.
  struct Undo {
    Undo() = default;
    Undo(const Undo&) = delete;
    ~Undo();
    std::vector<std::function<void()>> steps;
  };

  int open_backing_file(const std::string& path);
  void attach_loop_device(int backing_file);
  void remove_write_cache();

  Undo undo_;
  std::string device_;  // such as "loop3"
};

}  // namespace narad::e2e::peers
