#pragma once
// The URLs and ARNs of queues, receipt handles, and the handles of move tasks. A cluster is one
// account in every region, so only the last part of a URL or an ARN is read. Pure.
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/queues/receipt.h"
#include "pkg/base/result.h"

namespace narad::sqs {

inline constexpr std::string_view kAccount = "000000000000";
inline constexpr std::string_view kDefaultRegion = "us-east-1";
// The one action of another service, STS. Terraform and OpenTofu call it first.
inline constexpr std::string_view kCallerIdentity = "GetCallerIdentity";

// `base` is a scheme and a host.
std::string queue_url(std::string_view base, std::string_view name);
// Returns the name in a queue URL. A name alone is accepted too.
Result<std::string_view> name_in_url(std::string_view url);

std::string queue_arn(std::string_view region, std::string_view name);
std::optional<std::string_view> name_in_arn(std::string_view arn);

// The number of a message in a FIFO queue, which rises within its group.
std::string sequence_number(PartitionId partition, Offset offset);

// A receipt handle names the queue's incarnation, so that it means nothing in another queue.
std::string receipt_text(Incarnation queue, const ReceiptHandle& handle);
Result<ReceiptHandle> parse_receipt(Incarnation queue, std::string_view text);

struct MoveTask {
  std::string queue;
  RaftIndex redrive{0};
};
std::string task_handle(const MoveTask& task);
Result<MoveTask> parse_task_handle(std::string_view text);

}  // namespace narad::sqs
