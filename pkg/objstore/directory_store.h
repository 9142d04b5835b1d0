#pragma once
// The Store for a directory, which several machines may share. An object is the file at its key.
//
// A put writes and syncs a temporary file (kTemporaryMark), renames it, and syncs the directory, so
// a crash leaves the old object or the whole new one. Directories are created as needed and removed
// when they become empty. The root is never created or removed.
#include <memory>
#include <string>

#include "pkg/objstore/store.h"

namespace narad::objstore {

// Does no I/O. `env` must outlive the store.
std::unique_ptr<Store> make_directory_store(Env& env, std::string root);

}  // namespace narad::objstore
