#include "internal/placement/moves/host/own_source.h"

#include <utility>

namespace narad::moves::host {

Task<Result<Listing>> OwnSource::listing(std::string, MoveRef move) {
  co_return co_await source_.listing(std::move(move));
}
Task<Result<std::string>> OwnSource::chunk(std::string, MoveRef move, Offset base,
                                           std::uint64_t from, std::uint64_t length) {
  co_return co_await source_.chunk(std::move(move), base, from, length);
}
Task<Result<SegmentDigests>> OwnSource::digests(std::string, MoveRef move, Offset base) {
  co_return co_await source_.digests(std::move(move), base);
}
Task<Result<wire::FreezeAnswer>> OwnSource::freeze(std::string, wire::FreezeRequest request) {
  co_return co_await source_.freeze(std::move(request));
}

Task<Result<Nanos>> OwnLeader::heartbeat_age(std::string) { co_return Nanos(0); }

}  // namespace narad::moves::host
