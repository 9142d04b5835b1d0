#include "internal/frontend/sqs/policies.h"

#include <algorithm>

#include "internal/core/model/topics/topic.h"
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/parameters.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::sqs {
namespace {

constexpr std::size_t kSourceQueuesMax = 10;

std::optional<json::Document> parse_policy(std::string_view text) {
  auto document = json::Document::parse(std::string(text), json::kBodyDepthMax);
  if (!document || !document.value().root().is(json::Kind::object)) return std::nullopt;
  return std::move(document.value());
}

// `Statement` is an array, or a single statement.
std::vector<json::Value> statements_of(const json::Document& policy) {
  const std::optional<json::Value> all = policy.root().find("Statement");
  if (!all) return {};
  if (!all->is(json::Kind::array)) return {*all};
  std::vector<json::Value> out;
  out.reserve(all->size());
  for (std::size_t i = 0; i < all->size(); ++i) out.push_back(all->element(i));
  return out;
}

}  // namespace

Result<RedrivePolicy> parse_redrive_policy(std::string_view text) {
  const auto invalid = [text](std::string_view why) {
    return invalid_parameter("RedrivePolicy", text, why);
  };
  const std::optional<json::Document> policy = parse_policy(text);
  if (!policy) return invalid("Redrive policy is not a valid JSON map");
  const json::Value root = policy->root();
  for (const std::string_view name : {"deadLetterTargetArn", "maxReceiveCount"}) {
    if (root.find(name)) continue;
    return invalid(cat("Redrive policy does not contain mandatory attribute: ", name));
  }
  if (root.unique_size() > 2)
    return invalid("It may have only deadLetterTargetArn and maxReceiveCount");
  const auto queue =
      name_in_arn(json::get<std::string_view>(root, "deadLetterTargetArn").value_or(""));
  if (!queue) return invalid("Invalid value for deadLetterTargetArn");
  // SDKs write the count as a number or as a string.
  const json::Value given = *root.find("maxReceiveCount");
  const auto count =
      parse_number<std::uint32_t>(json::as<std::string_view>(given).value_or(given.raw()));
  if (!count || *count < 1 || *count > kMaxDeliveriesMax) {
    return invalid(cat("maxReceiveCount must be from 1 to ", kMaxDeliveriesMax));
  }
  return RedrivePolicy{std::string(*queue), *count};
}

std::string format_redrive_policy(const RedrivePolicy& policy, std::string_view region) {
  json::Writer w;
  w.begin_object().member("deadLetterTargetArn", queue_arn(region, policy.dead_letter_queue));
  return w.member("maxReceiveCount", policy.receives_max).end_object().take();
}

std::string with_count_as_number(std::string redrive_policy) {
  const std::optional<json::Document> policy = parse_policy(redrive_policy);
  if (!policy) return redrive_policy;
  const auto count = json::get<std::string_view>(policy->root(), "maxReceiveCount");
  const auto arn = json::get<std::string_view>(policy->root(), "deadLetterTargetArn");
  const auto number = parse_number<std::uint32_t>(count ? count.value() : "");
  if (!number || !arn) return redrive_policy;
  json::Writer w;
  w.begin_object().member("deadLetterTargetArn", arn.value());
  return w.member("maxReceiveCount", *number).end_object().take();
}

Result<bool> allows_source(std::string_view redrive_allow_policy, std::string_view source) {
  const Error invalid = invalid_parameter(
      "RedriveAllowPolicy", redrive_allow_policy,
      cat("redrivePermission must be allowAll, denyAll or byQueue, and only byQueue has "
          "sourceQueueArns, which lists 1 to ",
          kSourceQueuesMax, " ARNs of queues"));
  const std::optional<json::Document> policy = parse_policy(redrive_allow_policy);
  if (!policy) return invalid;
  const auto permission = json::get<std::string_view>(policy->root(), "redrivePermission");
  const auto arns = Parameters(policy->root()).texts("sourceQueueArns");
  if (!arns || arns.value().size() > kSourceQueuesMax) return invalid;
  if (arns.value().empty()) {
    if (permission != "allowAll" && permission != "denyAll") return invalid;
    return permission == "allowAll";
  }
  const auto is_arn = [](std::string_view arn) { return name_in_arn(arn).has_value(); };
  if (permission != "byQueue" || !std::ranges::all_of(arns.value(), is_arn)) return invalid;
  return std::ranges::count(arns.value(), std::optional(source), name_in_arn) > 0;
}

Result<void> check_access_policy(std::string_view text) {
  const std::optional<json::Document> policy = parse_policy(text);
  if (!policy) {
    return fault(Fault::invalid_attribute_value,
                 "Invalid value for the parameter Policy: it is not a JSON object.");
  }
  // A misspelled `Statement` would hide its statements from the next check.
  for (std::size_t i = 0; i < policy->root().size(); ++i) {
    const auto [name, value] = policy->root().member(i);
    if (name == "Version" || name == "Id" || name == "Statement") continue;
    return fault(Fault::invalid_attribute_value,
                 "Invalid value for the parameter Policy: it may have only Version, Id and "
                 "Statement.");
  }
  for (const json::Value statement : statements_of(*policy)) {
    if (json::get<std::string_view>(statement, "Effect") == "Allow") continue;
    return fault(Fault::invalid_attribute_value,
                 "Invalid value for the parameter Policy: Narad does not enforce policies, so the "
                 "Effect of each statement must be Allow. Leave out the others, and limit access "
                 "with narad user grant.");
  }
  return ok();
}

std::optional<std::string> without_statement(std::string_view policy, std::string_view label) {
  const std::optional<json::Document> document = parse_policy(policy);
  if (!document) return std::nullopt;
  std::vector<json::Value> statements = statements_of(*document);
  const auto has_label = [label](json::Value statement) {
    return json::get<std::string_view>(statement, "Sid") == label;
  };
  if (std::erase_if(statements, has_label) == 0) return std::nullopt;
  if (statements.empty()) return "";
  json::Writer w;
  w.begin_object();
  for (std::size_t i = 0; i < document->root().size(); ++i) {
    const auto [name, value] = document->root().member(i);
    if (name != "Statement") w.key(name).raw(value.raw());
  }
  w.key("Statement").begin_array();
  for (const json::Value statement : statements) w.raw(statement.raw());
  return w.end_array().end_object().take();
}

}  // namespace narad::sqs
