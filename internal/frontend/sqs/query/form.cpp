#include "internal/frontend/sqs/query/form.h"

#include <algorithm>
#include <map>

#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/query/members.h"
#include "pkg/base/shorten.h"
#include "pkg/http/query.h"
#include "pkg/json/writer.h"

namespace narad::sqs {
namespace {

// The parameters whose names begin alike, such as "Attribute.1.Name" and "Attribute.1.Value".
struct Field {
  std::optional<std::string> value;
  std::map<std::string, Field, std::less<>> parts;
};

Error bad_form(std::string_view name, std::string_view problem) {
  return fault(Fault::malformed_input,
               cat("The parameter ", shortened(name, 80, "..."), ' ', problem, '.'));
}

// These belong to the protocol or to the signature, and not to the action.
bool is_envelope(std::string_view name) {
  return name == "Action" || name == "Version" || name == "Expires" || name == "Timestamp" ||
         name == "AWSAccessKeyId" || name == "SecurityToken" || name.starts_with("Signature") ||
         name.starts_with("X-Amz-");
}

Result<void> add_parameter(Field& form, std::string_view pair) {
  const std::string_view encoded = pair.substr(0, pair.find('='));
  if (encoded.size() > kFormNameBytesMax)
    return bad_form(encoded, cat("has a name of more than ", kFormNameBytesMax, " bytes"));
  const std::optional<std::string> name = http::decode_query(encoded);
  std::optional<std::string> value =
      http::decode_query(pair.substr(std::min(encoded.size() + 1, pair.size())));
  if (!name || !value)
    return bad_form(encoded, "has a % that two hexadecimal digits do not follow");
  if (!is_utf8(*name) || !is_utf8(*value)) {
    return fault(
        name->ends_with("MessageBody") ? Fault::invalid_message_contents : Fault::malformed_input,
        bad_form(encoded, "is not UTF-8").text());
  }
  if (is_envelope(*name)) return ok();
  if (std::cmp_greater_equal(std::ranges::count(*name, '.'), kFormNamePartsMax))
    return bad_form(*name, cat("has a name of more than ", kFormNamePartsMax, " parts"));
  Field* field = &form;
  for (std::size_t from = 0, end = 0; end != name->npos; from = end + 1) {
    end = name->find('.', from);
    field = &field->parts[name->substr(from, end - from)];
  }
  if (field->value && field->value != value) return bad_form(*name, "has two values");
  field->value = std::move(value);
  return ok();
}

Result<Field> parse_form(const http::Request& request) {
  Field form;
  std::size_t count = 0;
  for (std::string_view rest : {request.query(), std::string_view(request.body)}) {
    while (!rest.empty()) {
      const std::string_view pair = rest.substr(0, rest.find('&'));
      rest.remove_prefix(std::min(pair.size() + 1, rest.size()));
      if (++count > kFormParametersMax) {
        return fault(Fault::malformed_input,
                     cat("A request may have at most ", kFormParametersMax, " parameters."));
      }
      if (pair.empty()) continue;
      NARAD_TRY(add_parameter(form, pair));
    }
  }
  return form;
}

// Returns the items in the order of their numbers. A single item needs no number.
Result<std::vector<const Field*>> items_of(std::string_view name, const Field& list) {
  const auto is_numbered = [](const auto& part) {
    return part.first.find_first_not_of("-0123456789") == std::string::npos;
  };
  if (std::ranges::none_of(list.parts, is_numbered)) {
    const bool is_empty = list.parts.empty() && list.value == "";
    return is_empty ? std::vector<const Field*>() : std::vector{&list};
  }
  std::map<std::uint32_t, const Field*> numbered;
  for (const auto& [text, item] : list.parts) {
    const auto number = parse_number<std::uint32_t>(text);
    if (list.value || !number || *number > kFormMemberNumberMax ||
        !numbered.emplace(*number, &item).second) {
      return bad_form(
          name, cat("must give each member a number of its own, from 1 to ", kFormMemberNumberMax));
    }
  }
  std::vector<const Field*> items;
  items.reserve(numbered.size());
  for (const auto& [number, item] : numbered) items.push_back(item);
  return items;
}

// The recursion ends after kFormNamePartsMax levels.
// NOLINTBEGIN(misc-no-recursion)
class JsonOfForm {
 public:
  explicit JsonOfForm(std::string_view action) : action_(action) {}

  Result<std::string> write(const Field& form) {
    NARAD_TRY(write_members(form));
    return w_.take();
  }

 private:
  // SDKs write an empty list or map as an empty parameter with its JSON name.
  const QueryMember* member_named(std::string_view name) const {
    if (name == "QueueUrl") return nullptr;  // a list only in responses
    const auto* found = std::ranges::find_if(kQueryMembers, [&](const QueryMember& member) {
      return member.json == name || member.name_in(action_) == name;
    });
    return found == kQueryMembers.end() ? nullptr : found;
  }

  Result<void> write_members(const Field& structure) {
    w_.begin_object();
    for (const auto& [name, field] : structure.parts) {
      const QueryMember* member = member_named(name);
      if (member != nullptr && member->shape != Shape::number) {
        NARAD_TRY(write_items(*member, name, field));
        continue;
      }
      w_.key(name);
      if (member != nullptr) {
        const auto number = parse_number<std::int64_t>(field.value.value_or(""));
        if (!number) return invalid_parameter(name, field.value.value_or(""), "Must be an integer");
        w_.value(*number);
      } else {
        NARAD_TRY(write_value(name, field));
      }
    }
    w_.end_object();
    return ok();
  }

  Result<void> write_value(std::string_view name, const Field& field) {
    if (!field.value) return write_members(field);
    if (!field.parts.empty()) return bad_form(name, "has both a value and members");
    w_.value(*field.value);
    return ok();
  }

  Result<void> write_items(const QueryMember& member, std::string_view name, const Field& field) {
    NARAD_TRY(const std::vector<const Field*> items, items_of(name, field));
    if (items.empty()) return ok();
    w_.key(member.json == "Tags" && action_ == "CreateQueue" ? "tags" : member.json);
    if (member.shape == Shape::list) {
      w_.begin_array();
      for (const Field* item : items) {
        NARAD_TRY(write_value(name, *item));
      }
      w_.end_array();
      return ok();
    }
    w_.begin_object();
    for (const Field* item : items) {
      const auto key = item->parts.find(member.key), value = item->parts.find("Value");
      if (key == item->parts.end() || !key->second.value)
        return missing_parameter(cat(name, ".N.", member.key));
      if (value == item->parts.end()) return missing_parameter(cat(name, ".N.Value"));
      w_.key(key->second.value.value_or(""));
      NARAD_TRY(write_value(name, value->second));
    }
    w_.end_object();
    return ok();
  }

  const std::string_view action_;
  json::Writer w_;
};
// NOLINTEND(misc-no-recursion)

}  // namespace

std::string action_in_form(const http::Request& request) {
  constexpr std::string_view kName = "Action=";
  constexpr std::size_t kActionBytesMax = 80;
  for (const std::string_view form : {request.query(), std::string_view(request.body)}) {
    const std::size_t at = form.starts_with(kName) ? 0 : form.find(cat('&', kName));
    if (at == form.npos) continue;
    const std::string_view rest = form.substr(form.find('=', at) + 1, kActionBytesMax);
    return std::string(rest.substr(0, rest.find('&')));
  }
  return {};
}

Result<std::string> form_as_json(const http::Request& request, std::string_view action,
                                 bool at_queue) {
  NARAD_TRY(Field form, parse_form(request));
  if (at_queue && request.path() != "/" && !form.parts.contains("QueueUrl"))
    form.parts["QueueUrl"].value = http::decode_path(request.path()).value_or("");
  return JsonOfForm(action).write(form);
}

}  // namespace narad::sqs
