#pragma once
// Publisher keeps the manifests and consumer positions in the store current (manifest.h). The node
// that leads writes the manifests, and each owner its positions. Owned by the Service; runs on the
// node's loop.
#include <map>
#include <string>

#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/format/offset_history.h"

namespace narad::tiering {

class Publisher {
 public:
  explicit Publisher(Context& context) : context_(context) {}
  Task<void> run();  // until it is cancelled

 private:
  struct Written {
    RaftIndex changed_at{0};  // of the topic's row
    std::uint64_t hash = 0;
    Nanos checked_at{0};
  };
  struct Position {
    OffsetHistory acked;
    Offset seen{0};
    Offset written{0};
    Nanos written_at{0};
  };
  Task<void> write_manifests();
  Task<void> write_positions();
  Task<Result<void>> write_manifest(std::string prefix, std::string text);
  Task<void> tidy_positions(Place place, Offset written);

  Context& context_;
  std::map<Incarnation, Written> manifests_;
  std::map<std::string, Position> positions_;  // by prefix
  Nanos tidy_after_{0};
};

}  // namespace narad::tiering
