#include "pkg/env/log.h"

namespace narad {

LogField::LogField(std::string_view k, std::string_view v) : key(k), value(v) {}
LogField::LogField(std::string_view k, const char* v) : key(k), value(v) {}
LogField::LogField(std::string_view k, const std::string& v) : key(k), value(v) {}
LogField::LogField(std::string_view k, const Error& e) : key(k), value(e.text()) {}
LogField::LogField(std::string_view k, bool v)
    : key(k), value(v ? "true" : "false"), is_number(true) {}
LogField::LogField(std::string_view k, std::int64_t v)
    : key(k), value(std::to_string(v)), is_number(true) {}
LogField::LogField(std::string_view k, std::uint64_t v)
    : key(k), value(std::to_string(v)), is_number(true) {}
LogField::LogField(std::string_view k, double v)
    : key(k), value(std::to_string(v)), is_number(true) {}
LogField::LogField(const LogField& other) = default;
LogField& LogField::operator=(const LogField& other) = default;
LogField::~LogField() = default;

void log_event(LogSink& sink, LogLevel level, std::string_view message,
               std::initializer_list<LogField> fields, const char* file, int line) {
  if (sink.enabled(level)) sink.write(LogRecord{level, message, fields, file, line});
}

}  // namespace narad
