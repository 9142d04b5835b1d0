#include "internal/frontend/sqs/names.h"

#include <algorithm>

#include "internal/frontend/sqs/faults.h"
#include "pkg/base/text.h"

namespace narad::sqs {

std::string queue_url(std::string_view base, std::string_view name) {
  return cat(base, '/', kAccount, '/', name);
}

Result<std::string_view> name_in_url(std::string_view url) {
  std::string_view path = url.substr(0, url.find('?'));
  if (path.ends_with('/')) path.remove_suffix(1);
  const std::size_t scheme = path.find("://"), slash = path.rfind('/');
  if (scheme != path.npos && slash == scheme + 2) return no_such_queue();
  return slash == path.npos ? path : path.substr(slash + 1);
}

std::string queue_arn(std::string_view region, std::string_view name) {
  return cat("arn:aws:sqs:", region, ':', kAccount, ':', name);
}

std::optional<std::string_view> name_in_arn(std::string_view arn) {
  if (!arn.starts_with("arn:") || std::ranges::count(arn, ':') != 5) return std::nullopt;
  const std::string_view name = arn.substr(arn.rfind(':') + 1);
  if (!arn.substr(arn.find(':', 4)).starts_with(":sqs:") || name.empty()) return std::nullopt;
  return name;
}

std::string sequence_number(PartitionId partition, Offset offset) {
  return cat(10'000'000'000'000'000'000ULL + 128 * offset.value() + partition.value());
}

std::string receipt_text(Incarnation queue, const ReceiptHandle& handle) {
  return cat(to_hex16(queue.value()), ':', to_string(handle));
}

Result<ReceiptHandle> parse_receipt(Incarnation queue, std::string_view text) {
  const std::size_t colon = text.find(':');
  const std::optional<std::uint64_t> incarnation = parse_hex16(text.substr(0, colon));
  const Result<ReceiptHandle> handle = parse_receipt_handle(text.substr(colon + 1));
  if (incarnation == queue.value() && handle) return handle;
  return fault(Fault::receipt_handle_is_invalid,
               cat("The input receipt handle \"", text, "\" is not a valid receipt handle",
                   incarnation && handle ? " for this queue." : "."));
}

std::string task_handle(const MoveTask& task) {
  return to_base64(as_bytes(cat("task:", task.redrive, ':', task.queue)));
}

Result<MoveTask> parse_task_handle(std::string_view text) {
  const std::string plain = to_text(parse_base64(text).value_or(Bytes()));
  const std::size_t first = plain.find(':'), last = plain.rfind(':');
  const auto id = parse_number<std::uint64_t>(plain.substr(first + 1, last - first - 1));
  if (!plain.starts_with("task:") || first == last || !id) {
    return invalid_parameter("TaskHandle", text, "StartMessageMoveTask did not return it");
  }
  return MoveTask{plain.substr(last + 1), RaftIndex(*id)};
}

}  // namespace narad::sqs
