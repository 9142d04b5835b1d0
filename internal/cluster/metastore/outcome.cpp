#include "internal/cluster/metastore/outcome.h"

#include "internal/cluster/metastore/codec.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/writer.h"

namespace narad::metastore {
namespace {

// The error codes that a proposal can return. decode_outcome() treats any other as unknown_outcome.
constexpr Errc kErrors[] = {Errc::unavailable, Errc::unknown_outcome,
                            Errc::not_leader,  Errc::too_large,
                            Errc::busy,        Errc::internal};

struct RowWriter {
  json::Writer& w;
  void operator()(const std::monostate&) const { w.null(); }
  void operator()(const Topic& t) const { one("topic", encode_topic(t, RaftIndex(0))); }
  void operator()(const Member& m) const { one("member", encode_member(m)); }
  void operator()(const SchemaVersion& s) const { one("schema", encode_schema(s)); }
  void operator()(const User& u) const { one("user", encode_user(u)); }
  void operator()(const AssignmentRow& a) const {
    w.begin_object().member("topic_name", a.partition.topic);
    w.member("partition", a.partition.partition);
    w.key("assignment").raw(encode_assignment(a.assignment)).end_object();
  }
  void one(std::string_view kind, const std::string& doc) const {
    w.begin_object().key(kind).raw(doc).end_object();
  }
};

using Row = decltype(CommandResult::row);

Result<Row> decode_row(json::Value row) {
  if (row.is(json::Kind::null)) return Row();
  if (!row.is(json::Kind::object)) return Error(Errc::data_loss, "the row is not an object");
  if (auto doc = row.find("topic")) {
    NARAD_TRY(auto decoded, decode_topic(doc->raw()));
    return Row(std::move(decoded.topic));
  }
  if (auto doc = row.find("member")) {
    NARAD_TRY(auto decoded, decode_member(doc->raw()));
    return Row(std::move(decoded));
  }
  if (auto doc = row.find("schema")) {
    NARAD_TRY(auto decoded, decode_schema(doc->raw()));
    return Row(std::move(decoded));
  }
  if (auto doc = row.find("user")) {
    NARAD_TRY(auto decoded, decode_user(doc->raw()));
    return Row(std::move(decoded));
  }
  const auto doc = row.find("assignment");
  const auto topic = json::get<std::string_view>(row, "topic_name");
  const auto partition = json::get<std::uint32_t>(row, "partition");
  if (!doc || !topic || !partition) return Error(Errc::data_loss, "the row is of unknown kind");
  AssignmentRow out;
  out.partition.topic = *topic;
  out.partition.partition = PartitionId(*partition);
  NARAD_TRY(out.assignment, decode_assignment(doc->raw()));
  return Row(std::move(out));
}

Error not_understood(std::string_view why) {
  return Error(Errc::unknown_outcome,
               cat("cannot parse the leader's response (", why,
                   "); the change may have been applied. Check before retrying"));
}

Result<Applied> decode_applied(json::Value root) {
  const auto index = json::get<std::uint64_t>(root, "index");
  const auto result = root.find("result");
  if (!index || *index == 0 || !result || !result->is(json::Kind::object)) {
    return not_understood("no index or result");
  }
  const auto code = json::get<std::uint64_t>(*result, "code");
  const auto text = json::get<std::string_view>(*result, "text");
  const auto row = result->find("row");
  if (!code || *code > static_cast<std::uint64_t>(ResultCode::unsupported) || !text || !row) {
    return not_understood("an unknown result");
  }
  Applied out;
  out.index = RaftIndex(*index);
  out.result.code = static_cast<ResultCode>(*code);
  out.result.text = std::string(*text);
  out.result.reasons = json::get<std::string_view>(*result, "reasons").value_or("");
  auto decoded = decode_row(*row);
  if (!decoded) return not_understood(decoded.error().text());
  out.result.row = std::move(decoded.value());
  return out;
}

}  // namespace

std::string encode_outcome(const Result<Applied>& outcome) {
  json::Writer w;
  w.begin_object().member("v", 1);
  if (!outcome) {
    w.member("error", to_string(outcome.error().code())).member("text", outcome.error().text());
    w.end_object();
    return w.take();
  }
  const CommandResult& result = outcome.value().result;
  w.member("index", outcome.value().index).key("result").begin_object();
  w.member("code", static_cast<int>(result.code)).member("text", result.text);
  if (!result.reasons.empty()) w.member("reasons", result.reasons);
  w.key("row");
  std::visit(RowWriter{w}, result.row);
  w.end_object().end_object();
  return w.take();
}

Result<Applied> decode_outcome(std::string_view text) {
  auto document = json::Document::parse(std::string(text), 16);
  if (!document) return not_understood(document.error().text());
  const json::Value root = document.value().root();
  if (!root.is(json::Kind::object)) return not_understood("not an object");
  if (json::get<std::uint64_t>(root, "v") != std::uint64_t{1})
    return not_understood("unsupported version");
  const auto name = json::get<std::string_view>(root, "error");
  if (!name) return decode_applied(root);
  for (Errc code : kErrors) {
    if (*name == to_string(code))
      return Error(code, std::string(json::get<std::string_view>(root, "text").value_or("")));
  }
  return not_understood(cat("error ", *name));
}

}  // namespace narad::metastore
