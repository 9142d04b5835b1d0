#pragma once
// The table of a topic's settings. The HTTP API, the SQS endpoint, the export and import, the
// adoption, the CLI and the metastore read, check and copy settings through it. README.md says how
// to add one. Pure.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <variant>

namespace narad {
struct Topic;
}

namespace narad::metastore {

struct CreateTopic;
struct UpdateTopic;

// The value of any setting. A boolean is 0 or 1. The default value is called zero.
struct TopicValue {
  std::int64_t number = 0;
  std::string text = {};
  friend bool operator==(const TopicValue&, const TopicValue&) = default;
};

// Finds a setting in a Topic, a CreateTopic or an UpdateTopic.
class SettingField {
 public:
  using Address = std::variant<std::int64_t*, std::uint32_t*, bool*, std::string*,
                               std::optional<std::int64_t>*, std::optional<std::uint32_t>*,
                               std::optional<bool>*, std::optional<std::string>*>;

  template <class Find>
  constexpr explicit SettingField(Find find) : find_(find, find, find) {}

  template <class T>
  Address in(T& holder) const {
    return std::get<Address (*)(T&)>(find_)(holder);
  }
  // Returns nullopt for an empty optional, and for a plain member that is zero.
  template <class T>
  std::optional<TopicValue> get(const T& holder) const {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the member is only read
    return read(in(const_cast<T&>(holder)));
  }
  // A number that the member cannot hold becomes its highest value, which is in no setting's range.
  template <class T>
  void set(T& holder, const std::optional<TopicValue>& value) const {
    write(in(holder), value);
  }

 private:
  static std::optional<TopicValue> read(Address address);
  static void write(Address address, const std::optional<TopicValue>& value);

  std::tuple<Address (*)(Topic&), Address (*)(CreateTopic&), Address (*)(UpdateTopic&)> find_;
};

enum class SettingKind : std::uint8_t {
  count,
  duration,  // in milliseconds
  size,      // in bytes
  replay,    // a duration or a word, kept as TopicSettings::keep_acked is
  boolean,
  multiplier,  // kept as a percentage, or as 0 if it is 1
  rate,        // per second, kept in units of 1 / kRateUnit
  scope,       // "key" or "topic", kept as a boolean
  topic,       // the name of a topic, or empty
  text,
};

// The flag of `narad topic add` and `narad topic edit`.
struct SettingFlag {
  std::string_view name = {};
  std::string_view value_name = {};
  std::string_view help = {};       // empty: `add` has no such flag
  std::string_view rule = {};       // the range as the flag takes it; empty: the server checks
  std::string_view edit_help = {};  // if it differs; a count must then be at least 1
  bool in_edit = true;
  std::int64_t count_max = INT64_MAX;
};

struct TopicSetting {
  std::string_view name;  // in the HTTP API and in a file of definitions
  SettingField field;
  SettingKind kind;
  // Whether a request's 0 selects the server's default. Otherwise it turns the setting off.
  bool has_default = false;
  // The range of the numbers other than 0, and the words that follow the name in the error. If
  // `rule` is empty, the range depends on other settings, and apply() checks it.
  std::int64_t min = 1;
  std::int64_t max = INT64_MAX;
  std::string_view rule = {};
  SettingFlag flag = {};

  bool in_range(std::int64_t number) const {
    return number == 0 || (number >= min && number <= max);
  }
};

// Returns all settings, in the order in which their values are checked.
std::span<const TopicSetting> topic_settings();
// Return one setting, and those from `first` to `last` inclusively. REQUIRES: the names exist.
const TopicSetting& topic_setting(std::string_view name);
std::span<const TopicSetting> topic_settings(std::string_view first, std::string_view last);
// Returns `ordered` and the settings after it. Each format has the earlier ones in a released order
// of its own, and ends with these, which it leaves out while they are zero.
std::span<const TopicSetting> appended_settings();

// Copies the settings for which SettingField::get() returns a value.
template <class From, class To>
void copy_settings(const From& from, To& to) {
  for (const TopicSetting& setting : topic_settings()) {
    if (const auto value = setting.field.get(from)) setting.field.set(to, value);
  }
}

}  // namespace narad::metastore
