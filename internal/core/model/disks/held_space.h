#pragma once
// What keeps a partition from freeing its settled messages. Pure.
#include <cstdint>
#include <string>

#include "pkg/base/ids.h"

namespace narad {

struct HeldSpace {
  // The values are sent to other nodes.
  enum class By : std::uint8_t {
    nothing,
    message,     // an unsettled one
    child,       // that has not copied the record at `offset`
    unreadable,  // a damaged record, which a repair may still restore
    many = 5,    // unsettled messages whose copies would gain too little
    no_room,     // unsettled messages whose copies do not fit on the disks
    window,      // the deduplication window
    failure,     // the owner's last attempt has failed, for the reason in `detail`
  };
  By by = By::nothing;
  Offset offset{0};
  std::string child = {};
  std::uint64_t bytes = 0;  // an estimate of the settled messages that would go without it
  std::string detail = {};
  friend bool operator==(const HeldSpace&, const HeldSpace&) = default;
};

}  // namespace narad
