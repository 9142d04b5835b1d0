#pragma once
// A small file in a quarantined directory that records why it was quarantined. The file's
// modification time records when. Blocking: call these functions from a job.
#include <string>
#include <string_view>

#include "pkg/env/fs.h"

namespace narad::datadir {

inline constexpr std::string_view kQuarantineNoteName = "quarantined";

// Writes the note into a directory that has just been quarantined. Errors are ignored: the copy is
// then listed without a reason.
void note_quarantine(FileSystem& fs, const std::string& directory, std::string_view why);

struct QuarantineNote {
  std::string why;      // one line; empty: not known
  UnixMillis since{0};  // 0: not known
};
QuarantineNote read_quarantine_note(FileSystem& fs, const std::string& directory);

}  // namespace narad::datadir
