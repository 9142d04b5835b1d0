#pragma once
// NewFile writes a private file under a temporary name, and gives it its own name only when it is
// durable. Until then, destroying the object removes the file. All calls block.
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "pkg/env/env.h"
#include "pkg/env/fs.h"

namespace narad::cli {

class NewFile {
 public:
  NewFile(Env& env, std::string path);
  ~NewFile();
  NewFile(const NewFile&) = delete;

  // Fails with exists if the name is taken.
  Result<void> create();
  // These REQUIRE that create() has succeeded.
  Result<void> append(std::string_view text);
  // Syncs the file, and makes later reads come from the disk.
  Result<void> sync();
  File& file() { return *file_; }
  // Fails with exists if the name has been taken meanwhile.
  Result<void> publish();

 private:
  Error name_is_taken() const;

  FileSystem& fs_;
  const std::string path_, temporary_;
  std::unique_ptr<File> file_;
  std::uint64_t size_ = 0, written_back_ = 0;
  bool is_temporary_ = false;
};

}  // namespace narad::cli
