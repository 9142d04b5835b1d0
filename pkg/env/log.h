#pragma once
// LogSink is the Env interface for structured logging. An event is a message plus key-value fields.
// Log one fact per event, and never log secrets.
//
//   NARAD_LOG_INFO(sink, "partition opened", {"topic", t}, {"partition", p}, {"hwm", hwm});
//
// Thread-safe. A slow reader of the log never blocks the caller: lines may be dropped instead, and
// the number dropped is logged.
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "pkg/base/error.h"
#include "pkg/base/ids.h"

namespace narad {

enum class LogLevel : std::uint8_t { debug, info, warn, error };

struct LogField {
  std::string key;
  std::string value;
  bool is_number = false;  // written unquoted in JSON

  // These are not inline, which saves compile time at every line that logs.
  LogField(std::string_view k, std::string_view v);
  LogField(std::string_view k, const char* v);
  LogField(std::string_view k, const std::string& v);
  LogField(std::string_view k, const Error& e);
  LogField(std::string_view k, bool v);
  LogField(std::string_view k, std::int64_t v);
  LogField(std::string_view k, std::uint64_t v);
  LogField(std::string_view k, double v);
  template <class T>
    requires(std::is_integral_v<T>)
  LogField(std::string_view k, T v)
      : LogField(k, std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>{v}) {}
  template <class Tag, class Rep>
  LogField(std::string_view k, StrongNumber<Tag, Rep> v) : LogField(k, v.value()) {}
  LogField(const LogField& other);
  LogField& operator=(const LogField& other);
  ~LogField();
};

struct LogRecord {
  LogLevel level;
  std::string_view message;
  std::vector<LogField> fields;
  const char* file;
  int line;
};

class LogSink {
 public:
  virtual ~LogSink() = default;
  virtual bool enabled(LogLevel level) const noexcept = 0;
  virtual void write(const LogRecord& record) = 0;
};

void log_event(LogSink& sink, LogLevel level, std::string_view message,
               std::initializer_list<LogField> fields, const char* file, int line);

}  // namespace narad

// These are macros only to capture the source location.
#define NARAD_LOG(sink, level, message, ...) \
  ::narad::log_event((sink), (level), (message), {__VA_ARGS__}, __FILE__, __LINE__)
#define NARAD_LOG_DEBUG(sink, ...) NARAD_LOG(sink, ::narad::LogLevel::debug, __VA_ARGS__)
#define NARAD_LOG_INFO(sink, ...) NARAD_LOG(sink, ::narad::LogLevel::info, __VA_ARGS__)
#define NARAD_LOG_WARN(sink, ...) NARAD_LOG(sink, ::narad::LogLevel::warn, __VA_ARGS__)
#define NARAD_LOG_ERROR(sink, ...) NARAD_LOG(sink, ::narad::LogLevel::error, __VA_ARGS__)
