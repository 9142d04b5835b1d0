#pragma once
// Field visitors that write a value as a JSON object and read it back. Each type has one function,
// `describe(value, f)`, that lists its fields in output order and serves both directions. Private
// to this directory.
//
// Reading is strict: every required field must be present, and unknown fields are errors.
#include <array>
#include <concepts>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "internal/core/model/topic.h"
#include "internal/core/model/user.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::metastore {

class FieldWriter {
 public:
  explicit FieldWriter(json::Writer& writer) : writer_(writer) {}

  template <class T>
  FieldWriter& operator()(std::string_view name, const T& value) {
    writer_.member(name, value);
    return *this;
  }
  template <class T>
  FieldWriter& operator()(std::string_view name, const std::vector<T>& values) {
    writer_.key(name).begin_array();
    for (const T& v : values) writer_.value(v);
    writer_.end_array();
    return *this;
  }
  // An array of objects, whose type has its own describe().
  template <class T>
  FieldWriter& objects(std::string_view name, const std::vector<T>& items) {
    writer_.key(name).begin_array();
    for (const T& item : items) {
      writer_.begin_object();
      describe(item, *this);
      writer_.end_object();
    }
    writer_.end_array();
    return *this;
  }
  // Left out if empty.
  template <class T>
  FieldWriter& operator()(std::string_view name, const std::optional<T>& value) {
    if (value) writer_.member(name, *value);
    return *this;
  }
  // A field that was added to an existing format. It is omitted while it is 0, false or empty.
  template <class T>
  FieldWriter& later(std::string_view name, const T& value) {
    return value == T{} ? *this : (*this)(name, value);
  }
  // The same for a number that is `absent` in the older format.
  FieldWriter& later(std::string_view name, std::uint32_t value, std::uint32_t absent) {
    return value == absent ? *this : (*this)(name, value);
  }
  template <class T>
  FieldWriter& later_objects(std::string_view name, const std::vector<T>& items) {
    return items.empty() ? *this : objects(name, items);
  }
  // 16 hex digits.
  FieldWriter& hex(std::string_view name, std::uint64_t value) {
    writer_.member(name, to_hex16(value));
    return *this;
  }
  template <class Tag>
  FieldWriter& hex(std::string_view name, StrongNumber<Tag> value) {
    return hex(name, value.value());
  }
  template <class Tag>
  FieldWriter& later_hex(std::string_view name, StrongNumber<Tag> value) {
    return value.value() == 0 ? *this : hex(name, value);
  }
  FieldWriter& later_hex(std::string_view name, std::uint64_t value) {
    return value == 0 ? *this : hex(name, value);
  }
  // One of `all`, by the name that to_string() gives it.
  template <class E, std::size_t N>
  FieldWriter& choice(std::string_view name, E value, const std::array<E, N>&) {
    writer_.member(name, to_string(value));
    return *this;
  }

 private:
  json::Writer& writer_;
};

// Reads with the rules of json::Decoder, and also requires each field under its exact name. An
// error of the decoder is reported before one that is found here.
class FieldReader {
 public:
  explicit FieldReader(json::Value object) : decoder_(object) {}

  template <class T>
  FieldReader& operator()(std::string_view name, T& value) {
    require(name);
    decoder_.field(name, value);
    return *this;
  }
  template <class T>
  FieldReader& operator()(std::string_view name, std::optional<T>& value) {
    decoder_.field(name, value);
    return *this;
  }
  template <class Tag>
  FieldReader& operator()(std::string_view name, std::vector<StrongNumber<Tag>>& values) {
    require(name);
    values.clear();
    decoder_.each(name, [&values, name](json::Value item) -> Result<void> {
      const std::int64_t number = json::as<std::int64_t>(item).value_or(-1);
      if (number < 0) {
        return Error(Errc::invalid_argument,
                     cat("field \"", name, "\" must hold non-negative integers"));
      }
      values.emplace_back(static_cast<std::uint64_t>(number));
      return ok();
    });
    return *this;
  }
  FieldReader& operator()(std::string_view name, std::vector<std::uint32_t>& values) {
    std::vector<Offset> wide;
    (*this)(name, wide);
    values.clear();
    for (const Offset v : wide) {
      values.push_back(static_cast<std::uint32_t>(v.value()));
      if (values.back() != v.value()) fail(cat("field \"", name, "\" holds too large a number"));
    }
    return *this;
  }
  template <class T>
  FieldReader& objects(std::string_view name, std::vector<T>& items) {
    require(name);
    items.clear();
    decoder_.each(name, [&items](json::Value item) -> Result<void> {
      FieldReader f(item);
      describe(items.emplace_back(), f);
      return f.finish();
    });
    return *this;
  }
  template <class T>
  FieldReader& later(std::string_view name, T& value) {
    value = T{};
    decoder_.field(name, value);
    return *this;
  }
  template <class T>
  FieldReader& later(std::string_view name, std::vector<T>& values) {
    values.clear();
    return decoder_.has(name) ? (*this)(name, values) : *this;
  }
  FieldReader& later(std::string_view name, std::uint32_t& value, std::uint32_t absent) {
    value = absent;
    decoder_.field(name, value);
    return *this;
  }
  template <class T>
  FieldReader& later_objects(std::string_view name, std::vector<T>& items) {
    items.clear();
    return decoder_.has(name) ? objects(name, items) : *this;
  }
  FieldReader& hex(std::string_view name, std::uint64_t& value) {
    std::string text;
    (*this)(name, text);
    if (auto bits = parse_hex16(text)) {
      value = *bits;
    } else {
      fail(cat("field \"", name, "\" is not 16 hex digits"));
    }
    return *this;
  }
  template <class Tag>
  FieldReader& hex(std::string_view name, StrongNumber<Tag>& value) {
    std::uint64_t bits = 0;
    hex(name, bits);
    value = StrongNumber<Tag>(bits);
    return *this;
  }
  template <class Tag>
  FieldReader& later_hex(std::string_view name, StrongNumber<Tag>& value) {
    value = StrongNumber<Tag>(0);
    return decoder_.has(name) ? hex(name, value) : *this;
  }
  FieldReader& later_hex(std::string_view name, std::uint64_t& value) {
    value = 0;
    return decoder_.has(name) ? hex(name, value) : *this;
  }
  template <class E, std::size_t N>
  FieldReader& choice(std::string_view name, E& value, const std::array<E, N>& all) {
    std::string text;
    (*this)(name, text);
    for (E candidate : all) {
      if (text != to_string(candidate)) continue;
      value = candidate;
      return *this;
    }
    fail(cat("field \"", name, "\" has the unknown value \"", text, "\""));
    return *this;
  }

  // Returns the first error, or ok.
  Result<void> finish() {
    if (auto done = decoder_.finish(); !done) return done;
    if (!problem_.empty()) return Error(Errc::invalid_argument, problem_);
    return ok();
  }

 private:
  void require(std::string_view name) {
    if (!decoder_.has(name)) fail(cat("field \"", name, "\" is missing"));
  }
  void fail(std::string problem) {
    if (problem_.empty()) problem_ = std::move(problem);
  }
  json::Decoder decoder_;
  std::string problem_;
};

// `T` or `const T`, so that one describe() serves both directions.
template <class C, class T>
concept Described = std::same_as<std::remove_const_t<C>, T>;

template <Described<Grant> C, class F>
void describe(C& g, F& f) {
  f.choice("action", g.action, kGrantActions);
  f("patterns", g.patterns);
}

template <Described<PartitionReplica> C, class F>
void describe(C& r, F& f) {
  f("node", r.node);
  f("disk", r.disk);
}

template <Described<RemoteLog> C, class F>
void describe(C& r, F& f) {
  f.later("remote_version", r.version);
  f.later("remote_series", r.series);
  f.later("start_offset", r.start);
  f.later("remote_end", r.end);
  f.later_hex("remote_last", r.last);
  f.later("remote_segments", r.segments);
  f.later("remote_bytes", r.bytes);
}

template <Described<AccessKey> C, class F>
void describe(C& k, F& f) {
  f("id", k.id);
  f("key_seed", k.seed);
  f("check", k.check);
  f("created_at_ms", k.created_at);
}

template <Described<Annotation> C, class F>
void describe(C& a, F& f) {
  f("name", a.name);
  f("value", a.value);
}

template <Described<RedriveOrder> C, class F>
void describe(C& o, F& f) {
  f("to", o.to);
  f.hex("to_incarnation", o.to_incarnation);
  f("count", o.count);
  f("rate", o.rate);
  f("user", o.user);
  f("started_at_ms", o.started_at);
  f("total", o.total);
  f("ends", o.ends);
  f("unavailable", o.unavailable);
}

template <Described<RedriveTally> C, class F>
void describe(C& t, F& f) {
  f("moved", t.moved);
  f("refused", t.refused);
  f("skipped", t.skipped);
  f("refusals", t.refusals);
}

template <Described<Redrive> C, class F>
void describe(C& r, F& f) {
  f("id", r.id);
  describe(r.order, f);
  f.choice("state", r.state, kRedriveStates);
  f("partition", r.partition);
  f("next", r.next);
  f("steps", r.steps);
  describe(r.tally, f);
  f("problem", r.problem);
}

}  // namespace narad::metastore
