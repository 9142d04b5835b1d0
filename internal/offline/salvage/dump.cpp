#include "internal/offline/salvage/dump.h"

#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/messages/formats/header_formats.h"
#include "internal/messages/formats/message_json.h"
#include "internal/offline/salvage/copy_reader.h"
#include "internal/offline/salvage/dump_line.h"
#include "internal/offline/salvage/identity.h"
#include "internal/offline/salvage/selection.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/storage/side_files/side_files.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"
#include "pkg/seglog/frame.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::salvage {
namespace {

std::string_view file_name(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::string runs_json(const std::vector<delivery::OffsetRun>& runs) {
  json::Writer w;
  w.begin_array();
  for (const auto& run : runs) w.begin_array().value(run.begin).value(run.end).end_array();
  return w.end_array().take();
}

// Returns the JSON of a verified file in which a checksum line follows it.
std::string checked_json(std::string_view file) {
  file.remove_suffix(1);
  return json::compact(file.substr(0, file.rfind('\n'))).value_or("null");
}

class Dumper {
 public:
  Dumper(FileSystem& fs, const DumpOptions& options) : fs_(fs), options_(options) {}

  DumpOutcome run(const Source& source) {
    unit_ = source.unit();
    ids_ = RecordIds(source);
    if (options_.markers) {
      source.copy ? copy_markers(*source.copy) : wal_markers(*source.wal);
      for (const std::string& remark : source.remarks()) emit(line("remark").text("text", remark));
      outcome_.damaged = outcome_.damaged || !source.remarks().empty();
    }
    if (options_.frames || options_.records) source.copy ? items(*source.copy) : items(*source.wal);
    return outcome_;
  }

 private:
  DumpLine line(std::string_view type) const { return DumpLine(options_.json, type); }
  void emit(DumpLine& done) { open_ = open_ && options_.emit(done.take()); }
  bool wanted(Range numbers) const {
    return numbers.from < options_.numbers.to &&
           (numbers.to > options_.numbers.from || numbers.from == options_.numbers.from);
  }

  void copy_markers(const Copy& copy) {
    DumpLine summary = line("copy");
    summary.text("path", copy.directory);
    if (!copy.topic.empty()) summary.text("topic", copy.topic);
    if (copy.partition) summary.number("partition", copy.partition->value());
    if (copy.incarnation) summary.id("incarnation", copy.incarnation->value());
    summary.id("log", copy.log.value()).number("first_offset", copy.first.value());
    summary.number("end_offset", copy.end.value()).number("bytes", copy.bytes());
    if (copy.source_hwm) summary.number("source_hwm", copy.source_hwm->value());
    summary.flag("replicated", copy.replicated);
    if (copy.stand_ins_end > Offset(0)) summary.number("stand_ins_end", copy.stand_ins_end.value());
    if (copy.acks) summary.number("frontier", copy.acks->frontier.value());
    emit(summary);
    if (!copy.downloads.empty()) return download_markers(copy);
    for (const seglog::Marker& marker : copy.markers) {
      DumpLine epoch = line("epoch");
      epoch.number("owner_epoch", marker.epoch.value()).number("offset", marker.at.offset.value());
      emit(
          epoch.text("file", seglog::segment_name(marker.at.segment)).number("at", marker.at.byte));
    }
    if (const auto note = datadir::read_quarantine_note(fs_, copy.directory); !note.why.empty()) {
      emit(line("quarantine_note").time("since", note.since).text("why", note.why));
    }
    const auto names = fs_.list(copy.directory);
    if (!names) return unreadable(names.error());
    for (const std::string& name : names.value()) small_file(copy, name);
  }

  void download_markers(const Copy& copy) {
    for (const Download& file : copy.downloads) {
      DumpLine out = line("object");
      out.text("file", file_name(file.path)).id("log", file.log.value());
      out.number("first_offset", file.base.value()).number("end_offset", file.end.value());
      emit(out.number("bytes", file.bytes));
    }
  }

  void unreadable(const Error& error) {
    outcome_.unreadable = true;
    emit(line("remark").text("text", error.text()));
  }

  // Prints a file if it is a marker. The copy's remarks report the ones that do not verify, except
  // for cursors.
  void small_file(const Copy& copy, const std::string& name) {
    using Kind = storage::SideFileKind;
    const std::optional<storage::SideFile> file = storage::side_file_named(name);
    if (!file || file->bytes_max == 0) return;
    const auto read = read_file(fs_, join_path(copy.directory, name), file->bytes_max);
    if (!read) return unreadable(read.error());
    const ByteView bytes = read.value();
    if (file->kind == Kind::high_watermark) {
      const auto value = seglog::decode_hwm_file(bytes).value;
      if (!value) return;
      DumpLine hwm = line("hwm");
      hwm.number("hwm", value->hwm.value()).id("log", value->log.value());
      if (value->reached != Offset(0)) hwm.number("reached", value->reached.value());
      emit(hwm.raw("clean", value->clean ? "true" : "false"));
    } else if (file->kind == Kind::move_marker) {
      if (!decode_marker_file(as_chars(bytes))) return;
      emit(line("move_marker").raw("content", checked_json(as_chars(bytes))));
    } else if (file->kind == Kind::staging_record) {
      if (!transfer::decode_staging_record(as_chars(bytes))) return;
      emit(line("staging").raw("content", checked_json(as_chars(bytes))));
    } else if (file->kind == Kind::consumer_snapshot) {
      consumer_snapshot(delivery::decode_snapshot(bytes));
    } else if (file->kind == Kind::consumer_journal) {
      for (const delivery::JournalEntry& entry : delivery::decode_journal(bytes).entries) {
        DumpLine acks = line("consumer_acks");
        acks.number("at", entry.at).number("snapshot", entry.sequence);
        emit(acks.raw("acked", runs_json(entry.runs)));
      }
    } else if (file->kind == Kind::consumer_history) {
      delivery_counts(join_path(copy.directory, name), delivery::decode_history(bytes));
    } else if (file->kind == Kind::consumer_leases) {
      leases(join_path(copy.directory, name), delivery::decode_leases(bytes, 0));
    } else if (file->kind == Kind::cursor) {
      cursor(copy, name, bytes);
    }
  }

  void consumer_snapshot(const delivery::DecodedSnapshot& snapshot) {
    if (snapshot.readability != delivery::Readability::intact) return;
    emit(line("consumer_offset")
             .number("snapshot", snapshot.id.sequence)
             .id("incarnation", snapshot.id.identity)
             .number("frontier", snapshot.positions.frontier.value())
             .raw("acked_ahead", runs_json(snapshot.positions.acked_ahead)));
  }

  void delivery_counts(const std::string& path, const delivery::DecodedHistory& decoded) {
    if (!decoded.problem.empty()) {
      return unreadable(Error(Errc::data_loss, cat(path, " ", decoded.problem)));
    }
    for (const delivery::DeliveryCount& count : decoded.history.counts) {
      emit(line("delivery_count")
               .number("offset", count.offset.value())
               .number("deliveries", count.deliveries)
               .number("wait_ms", count.wait_ms));
      if (count.rescheduled) emit(line("rescheduled").number("offset", count.offset.value()));
    }
    for (const delivery::Rejection& rejection : decoded.history.rejections) {
      emit(line("rejection")
               .number("offset", rejection.offset.value())
               .text("reason", rejection.reason));
    }
  }

  void leases(const std::string& path, const delivery::DecodedLeases& decoded) {
    if (!decoded.problem.empty())
      unreadable(Error(Errc::data_loss, cat(path, " ", decoded.problem)));
    if (decoded.version.sequence == 0) return;
    emit(line("consumer_leases")
             .number("owner_epoch", decoded.version.epoch)
             .number("entry", decoded.version.sequence)
             .number("frontier", decoded.state.positions.frontier.value())
             .raw("acked_ahead", runs_json(decoded.state.positions.acked_ahead)));
    for (const delivery::StoredLease& lease : decoded.state.leases) {
      emit(line("lease")
               .number("offset", lease.offset.value())
               .number("deliveries", lease.deliveries)
               .number("length_ms", lease.length_ms));
    }
    for (const delivery::Rejection& nack : decoded.state.reasons)
      emit(line("nack").number("offset", nack.offset.value()).text("reason", nack.reason));
    for (const delivery::StoredDue& due : decoded.state.dues) {
      emit(
          line("rescheduled")
              .number("offset", due.count.offset.value())
              .number("due_ms", static_cast<std::uint64_t>(due.since.value()) + due.count.wait_ms));
    }
  }

  void cursor(const Copy& copy, const std::string& name, ByteView bytes) {
    const std::string path = join_path(copy.directory, name);
    if (!copy.incarnation) {
      return unreadable(Error(Errc::not_found, cat(path, " cannot be verified, because no file ",
                                                   "reveals the topic's incarnation")));
    }
    const auto found = fanout::decode_cursor_file(bytes, *copy.incarnation);
    if (!found) {
      outcome_.damaged = true;
      return emit(line("remark").text("text", cat(path, " is damaged")));
    }
    emit(line("cursor")
             .text("child", found->child)
             .number("epoch", found->epoch)
             .number("next_offset", found->next.value()));
  }

  void mirror_markers(const Wal& mirror) {
    emit(line("mirror").text("path", mirror.directory));
    for (const WalSegment& file : mirror.segments) {
      emit(
          line("mirror_file").text("file", file_name(file.path)).id("origin", file.origin.value()));
    }
  }

  void wal_markers(const Wal& wal) {
    if (wal.mirror) return mirror_markers(wal);
    emit(line("wal").text("path", wal.directory));
    if (wal.checkpoint) {
      emit(line("checkpoint")
               .number("lowest_pending", wal.checkpoint->lowest.value())
               .number("clean_end", wal.checkpoint->clean_end.value())
               .number("durable_end", wal.checkpoint->durable_end.value()));
    }
    for (const WalSegment& segment : wal.segments) {
      emit(line("segment")
               .text("file", file_name(segment.path))
               .number("first_sequence", segment.first.value())
               .id("origin", segment.origin.value()));
    }
  }

  void frame(const std::string& path, std::uint64_t at, const seglog::FrameHeader& header) {
    const std::optional<RaftIndex> epoch = std::exchange(marker_epoch_, std::nullopt);
    if (!options_.frames || !wanted({header.base.value(), header.end().value()})) return;
    DumpLine out = line("frame");
    out.text("file", file_name(path)).number("at", at).number("bytes", header.frame_bytes());
    out.number("offset", header.base.value()).number("records", header.records);
    out.text("codec", header.codec == seglog::Codec::zstd ? "zstd" : "none");
    out.time("time", header.commit_time);
    if (header.origin != OriginId(0)) {
      out.id("origin", header.origin.value()).number("last_sequence", header.last_sequence.value());
    }
    out.flag("control", header.is_control()).flag("sync_head", header.is_sync_head());
    out.flag("epoch_marker", epoch.has_value());
    if (epoch) out.number("owner_epoch", epoch->value());
    out.flag("stand_ins", header.has_stand_ins());
    emit(out.flag("rerouted", header.is_rerouted()));
  }

  void items(const Copy& copy) {
    CopyReadOptions read;
    read.on_frame = [this](const auto& path, auto at, const auto& h) { frame(path, at, h); };
    read.on_marker = [this](const seglog::Marker& marker) { marker_epoch_ = marker.epoch; };
    read.from = {0, options_.numbers.from};
    read.detached = false;
    items(*read_copy(fs_, copy, read), true);
    read.from = {1, 0};
    read.detached = true;
    items(*read_copy(fs_, copy, read), false);
  }

  void items(const Wal& wal) {
    items(*read_wal(fs_, wal, {.from = {0, options_.numbers.from}}), !wal.mirror);
  }

  // If the reader's numbers ascend, it is not read beyond the wanted range.
  void items(Reader& reader, bool ascending) {
    while (open_) {
      const std::optional<Item> item = reader.next();
      if (!item) return;
      const auto* found = std::get_if<Record>(&*item);
      const std::uint64_t number = found ? found->number : std::get<Gap>(*item).numbers.from;
      if (ascending && number >= options_.numbers.to) return;
      found ? record(*found) : gap(std::get<Gap>(*item));
    }
  }

  void record(const Record& found) {
    if (!options_.records || !wanted({found.number, found.number + 1})) return;
    DumpLine out = line("record");
    out.number(unit_, found.number);
    if (found.stand_in) out.number("stands_in_for", found.stand_in->first.value());
    if (found.origin != OriginId(0)) out.id("origin", found.origin.value());
    out.time("time", found.time).flag("detached", found.detached);
    if (!found.topic.empty()) {
      out.text("topic", found.topic).number("partition", found.partition.value());
      out.id("incarnation", found.incarnation.value()).flag("dispatched", found.dispatched);
    }
    if (const MessageId id = ids_.of(found); !id.empty()) out.text("id", narad::to_string(id));
    if (!found.attributes.empty()) add_attributes(out, found);
    emit(out.message(found.key, found.payload));
  }

  static void add_attributes(DumpLine& out, const Record& found) {
    const MessageAttributes attributes = decode_attributes(found.attributes);
    if (const auto due = due_time_of(found)) out.time("due", *due);
    if (!attributes.headers.empty()) {
      std::string headers;
      formats::append_json_headers(headers, attributes.headers);
      out.raw("headers", headers);
    }
    if (!attributes.origins.empty()) {
      out.raw("dead_letter", formats::dead_letter_json(attributes.origins.back()));
    }
    out.flag("returned", attributes.returned);
    if (attributes.carried) out.time("first_committed", attributes.carried->commit_time);
  }

  void gap(const Gap& found) {
    outcome_.damaged = outcome_.damaged || found.kind == Gap::Kind::damaged;
    outcome_.unreadable = outcome_.unreadable || found.kind == Gap::Kind::unreadable;
    DumpLine out = line("gap");
    out.text("kind", to_string(found.kind)).text("file", file_name(found.path));
    if (found.bytes.count() > 0) out.number("at", found.bytes.from);
    out.number("bytes", found.bytes.count());
    if (found.numbers.count() > 0) out.number(unit_, found.numbers.from);
    out.number("records", found.numbers.count()).flag("open_ended", found.open_ended);
    if (!found.detail.empty()) out.text("detail", found.detail);
    emit(out);
  }

  FileSystem& fs_;
  const DumpOptions& options_;
  std::string_view unit_;
  RecordIds ids_;
  DumpOutcome outcome_;
  std::optional<RaftIndex> marker_epoch_;  // set if the next frame is an epoch marker
  bool open_ = true;                       // the caller wants more lines
};

}  // namespace

Result<DumpOutcome> dump(FileSystem& fs, const std::string& directory, const DumpOptions& options) {
  if (const auto current = fs.stat(join_path(directory, "CURRENT"))) {
    return dump_raft(fs, directory, options);
  }
  NARAD_TRY(const Source source, describe_source(fs, directory));
  return Dumper(fs, options).run(source);
}

}  // namespace narad::salvage
