// The routes below /v1/cluster/backup, from which `narad cluster backup` reads a topic.
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "internal/messages/formats/backup_json.h"

namespace narad::api {
namespace {

using BackupRead = Task<Result<TopicBackupState>> (messages::Queues::*)(std::string);

Error serves_no_backups() { return Error(Errc::unavailable, "this node does not serve backups"); }

Task<http::Response> serve_backup_state(Context& context, http::Request request, BackupRead read) {
  if (context.options.queues == nullptr)
    co_return fail(context.env.log, "backup", serves_no_backups());
  std::string topic(request.match.param("topic"));
  const auto state = co_await (context.options.queues->*read)(std::move(topic));
  if (!state) co_return fail(context.env.log, "backup", state.error());
  http::Response response =
      http::json_response(200, json::encode(state.value(), formats::describe_backup_state) + '\n');
  response.no_store = true;
  co_return response;
}

}  // namespace

Task<http::Response> backup_positions(Context& context, http::Request request) {
  return serve_backup_state(context, std::move(request), &messages::Queues::backup_positions);
}

Task<http::Response> backup_ends(Context& context, http::Request request) {
  return serve_backup_state(context, std::move(request), &messages::Queues::backup_ends);
}

Task<http::Response> backup_records(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const auto partition = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!partition) co_return fail(log, "backup", bad_input("the partition must be a number"));
  auto wanted = json::decode<BackupRecordsRequest>({.what = "the body", .strict = true},
                                                   request.body, formats::describe_records_request);
  if (!wanted) co_return fail(log, "backup", wanted.error());
  if (context.options.queues == nullptr) co_return fail(log, "backup", serves_no_backups());
  TopicPartition id{std::string(request.match.param("topic")), PartitionId(*partition)};
  auto page =
      co_await context.options.queues->backup_records(std::move(id), std::move(wanted).value());
  if (!page) co_return fail(log, "backup", page.error());
  http::Response response = http::json_response(200, std::move(page).value());
  response.content_type = "application/x-ndjson";
  response.no_store = true;
  co_return response;
}

}  // namespace narad::api
