// The actions on the tags and the permissions of a queue.
#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/policies.h"
#include "internal/frontend/sqs/queue_attributes.h"

namespace narad::sqs {

Task<Reply> tag_queue(Call& call) {
  NARAD_CO_TRY(const TextMap tags, call.parameters.text_map("Tags"));
  if (tags.empty()) co_return missing_parameter("Tags");
  metastore::TopicPatch patch;
  NARAD_CO_TRY(patch.annotations.set, tag_annotations(tags, tags_of(call.topic())));
  co_return co_await change_queue(call, std::move(patch));
}

Task<Reply> untag_queue(Call& call) {
  NARAD_CO_TRY(const auto keys, call.parameters.texts("TagKeys"));
  if (keys.empty()) co_return missing_parameter("TagKeys");
  TextMap tags = tags_of(call.topic());
  metastore::TopicPatch patch;
  for (const std::string_view key : keys) {
    if (tags.erase(std::string(key)) > 0)
      patch.annotations.removed.push_back(tag_annotation_name(key));
  }
  co_return co_await change_queue(call, std::move(patch));
}

Task<Reply> list_queue_tags(Call& call) { co_return text_map_reply("Tags", tags_of(call.topic())); }

Task<Reply> add_permission(Call&) {
  co_return fault(Fault::unsupported_operation,
                  "Narad does not support AddPermission, because no policy grants access. Give the "
                  "user a grant with narad user grant.");
}

Task<Reply> remove_permission(Call& call) {
  NARAD_CO_TRY(const std::string_view label, call.parameters.required_text("Label"));
  const auto rest = without_statement(attributes_of(call.topic(), call.region)["Policy"], label);
  if (!rest) co_return invalid_parameter("Label", label, "can't find label on existing policy");
  const UnixMillis now = call.context.env.clock.wall_millis();
  NARAD_CO_TRY(auto patch, patch_for_attributes(call.topic(), {{"Policy", *rest}}, now));
  co_return co_await change_queue(call, std::move(patch));
}

}  // namespace narad::sqs
