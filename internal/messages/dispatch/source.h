#pragma once
// RecordSource is the interface through which the dispatcher reads the ingress WAL and reports its
// progress. internal/node connects the two with SourceOf<ingress::Ingress>. It is used on the
// dispatcher's loop and must outlive the dispatcher.
#include <cstdint>
#include <utility>

#include "internal/core/model/messages/backlog.h"
#include "pkg/async/event.h"
#include "pkg/base/result.h"

namespace narad::dispatch {

class RecordSource {
 public:
  virtual ~RecordSource() = default;
  // Returns false until the WAL has been opened, which disk errors can delay. Its records are
  // unknown until then.
  virtual bool is_open() const = 0;
  // Returns the lowest undispatched sequence, as last stored or advanced.
  virtual Sequence checkpoint() const = 0;
  // Returns one past the highest durable sequence. read() returns only durable records.
  virtual Sequence durable_end() const = 0;
  // Notified when it opens and when durable_end() grows.
  virtual Event& changed() = 0;
  // Returns durable records from `from` onwards: at most `records_max` and about `bytes_max` bytes.
  // The range is not empty if `from` is below durable_end(). Fails with data_loss if a durable
  // record cannot be read; no later record may be dispatched then. REQUIRES: checkpoint() <= from.
  virtual Task<Result<WalRange>> read(Sequence from, std::size_t records_max,
                                      std::uint64_t bytes_max) = 0;
  // Reports that every sequence below `checkpoint` is dispatched: committed, or discarded after its
  // topic's deletion was confirmed. The value is stored later; a crash before then replays from the
  // previous checkpoint.
  virtual void advance_checkpoint(Sequence checkpoint) = 0;
  // Reports the undispatched records above the checkpoint. The source may drop all other records
  // that the backlog covers.
  virtual void set_backlog(Backlog backlog) = 0;
};

// Adapts an ingress to the interface. `ingress` outlives it.
template <class Ingress>
class SourceOf final : public RecordSource {
 public:
  explicit SourceOf(Ingress& ingress) : ingress_(ingress) {}
  bool is_open() const override { return ingress_.is_open(); }
  Sequence checkpoint() const override { return ingress_.checkpoint(); }
  Sequence durable_end() const override { return ingress_.durable_end(); }
  Event& changed() override { return ingress_.changed(); }
  Task<Result<WalRange>> read(Sequence from, std::size_t records_max,
                              std::uint64_t bytes_max) override {
    return ingress_.read(from, records_max, bytes_max);
  }
  void advance_checkpoint(Sequence checkpoint) override { ingress_.advance_checkpoint(checkpoint); }
  void set_backlog(Backlog backlog) override { ingress_.set_backlog(std::move(backlog)); }

 private:
  Ingress& ingress_;
};

}  // namespace narad::dispatch
