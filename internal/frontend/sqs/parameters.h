#pragma once
// Reads the parameters of an action from its JSON body. A null counts as absent, and unknown
// parameters are ignored, because newer SDKs may send more. Pure.
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/json/document.h"

namespace narad::sqs {

inline constexpr std::size_t kBatchEntriesMax = 10;

struct Range {
  std::int64_t least = 0;
  std::int64_t most = 0;
};
inline constexpr Range kDelaySeconds{0, 900};
inline constexpr Range kVisibilitySeconds{0, 43'200};
inline constexpr Range kWaitSeconds{0, 20};
inline constexpr Range kMessageBytes{1024, 1 << 20};

using TextMap = std::map<std::string, std::string, std::less<>>;

// Parses a request's body, which must be an object. An empty body has no parameters.
Result<json::Document> parse_request_body(std::string body);

struct BatchEntry;

// A view of a JSON object, whose document must outlive it and the texts that it returns.
class Parameters {
 public:
  explicit Parameters(json::Value object) : object_(object) {}

  Result<std::optional<json::Value>> find(std::string_view name, json::Kind kind) const;
  // Returns an empty text for an absent parameter.
  Result<std::string_view> text(std::string_view name) const;
  // Fails for an absent or empty one.
  Result<std::string_view> required_text(std::string_view name) const;
  Result<std::optional<std::int64_t>> number(std::string_view name, Range range) const;
  Result<std::vector<std::string_view>> texts(std::string_view name) const;
  Result<TextMap> text_map(std::string_view name) const;
  // Fails if there is any other parameter. For actions that destroy messages, because it might be
  // meant to spare some.
  Result<void> refuse_others(std::initializer_list<std::string_view> known) const;
  // Returns the 1 to 10 `Entries` of a batch, whose ids are valid and distinct. `entry_type` is
  // their name in errors.
  Result<std::vector<BatchEntry>> entries(std::string_view entry_type) const;

 private:
  json::Value object_;
};

struct BatchEntry {
  std::string_view id;
  Parameters parameters;
};

// Whether the text has 1 to 80 letters, digits, hyphens and underscores, as the names of new
// queues, the ids of batch entries and the labels of permissions must.
bool is_plain_name(std::string_view text);

}  // namespace narad::sqs
