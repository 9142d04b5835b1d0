#pragma once
// The flags of `topic add` and `topic edit` that come from metastore/topic_settings.h. Pure.
#include <cstdint>
#include <string_view>
#include <vector>

#include "cmd/narad/spec.h"
#include "pkg/base/result.h"
#include "pkg/json/writer.h"

namespace narad::cli {

enum class TopicCommand : std::uint8_t { add, edit };

// Returns `first`, then the flags of the settings, and then `others`.
std::vector<FlagSpec> with_setting_flags(TopicCommand command, const FlagSpec& first,
                                         const std::vector<FlagSpec>& others);
// The server checks the durations too, but its errors suggest numbers of milliseconds, which the
// flags do not take.
Result<void> check_setting_flags(const Arguments& args);
// Adds the settings that were given to an open request body. If `only` names flags, it leaves out
// the others.
void write_setting_flags(json::Writer& w, const Arguments& args, TopicCommand command,
                         const std::vector<std::string_view>& only = {});

}  // namespace narad::cli
