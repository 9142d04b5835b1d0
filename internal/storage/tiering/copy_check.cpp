#include "internal/storage/tiering/copy_check.h"

#include <algorithm>

#include "internal/storage/transfer/staging_history.h"
#include "pkg/seglog/names.h"

namespace narad::tiering {
namespace {

// Returns the chunks whose bytes differ in the file. Blocks.
Result<std::vector<Chunk>> differing_chunks(FileSystem& fs, const std::string& path,
                                            const ObjectIndex& index) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  std::vector<Chunk> differing;
  Bytes bytes;
  for (const Chunk& chunk : index.chunks) {
    bytes.resize(chunk.bytes);
    NARAD_TRY(const std::size_t read, read_up_to(*file, bytes, chunk.at));
    if (read > 0 && !verifies(index.log, chunk, ByteView(bytes).first(read)))
      differing.push_back(chunk);
  }
  return differing;
}

Task<Result<std::string>> compare_with(Context& context, std::string prefix, RemoteSegment object,
                                       std::string directory, Offset end) {
  NARAD_CO_TRY(const ObjectIndex index, co_await context.store.get_index(prefix, object));
  auto find = [&fs = context.env.fs, path = join_path(directory, seglog::segment_name(object.base)),
               index] { return differing_chunks(fs, path, index); };
  NARAD_CO_TRY(const std::vector<Chunk> differing,
               co_await blocking(context.env, "tiering: read a stale copy", std::move(find)));
  for (const Chunk& chunk : differing) {
    NARAD_CO_TRY(std::string uploaded, co_await context.store.get_chunk(prefix, object, chunk));
    auto compare = [&fs = context.env.fs, directory, object, chunk,
                    uploaded = std::move(uploaded)] {
      return transfer::intact_only_here(fs, directory, object.log,
                                        {object.base, chunk.at, chunk.bytes}, uploaded);
    };
    NARAD_CO_TRY(const auto range,
                 co_await blocking(context.env, "tiering: compare a chunk", std::move(compare)));
    if (range && range->from < end)
      co_return cat("the object store has other bytes from offset ", range->from, " on");
  }
  co_return std::string();
}

}  // namespace

Task<Result<std::string>> check_copy(Context& context, TopicPartition id, std::string directory,
                                     LogId log, OffsetSpan segment) {
  const std::optional<Place> place = place_of(*context.metastore.view(), context.partitions, id);
  if (!place) co_return Error(Errc::conflict, "the topic has been deleted");
  if (segment.to <= place->remote().start) co_return std::string();
  NARAD_CO_TRY(const ChainPtr chain, co_await context.catalog.listed(*place));
  const RemoteSegment* object = chain->find(Offset(segment.to.value() - 1));
  Result<std::string> lack = cat("the object store lacks the segment at offset ", segment.from);
  if (object != nullptr && object->base == segment.from && object->log == log) {
    lack =
        co_await compare_with(context, place->prefix(), *object, std::move(directory), segment.to);
  }
  if (!lack && lack.error().code() == Errc::not_found) {
    NARAD_CO_TRY(co_await context.store.check_now());
    lack = std::string(lack.error().text());
  }
  if (!lack || lack.value().empty()) co_return lack;
  // The object may have been removed just now, because its records have expired.
  NARAD_CO_TRY(co_await context.metastore.barrier(kStoreWaitMax));
  const std::optional<Place> now = place_of(*context.metastore.view(), context.partitions, id);
  if (!now || !now->same_log(*place) || segment.to <= now->remote().start) {
    co_return Error(Errc::conflict, "the partition has changed during the comparison");
  }
  co_return lack;
}

}  // namespace narad::tiering
