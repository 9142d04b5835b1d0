#pragma once
// Registry holds counters, gauges and histograms with labels, and writes them in the Prometheus
// text format (0.0.4).
//
// Single-threaded: one registry lives on one loop and is touched only there. Cells are found once
// and kept: a hot path increments through a pointer, without a look-up. A cell lives until its
// series is removed or the registry goes; with series that can be removed, look up again.
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace narad::metrics {

enum class Type : std::uint8_t { counter, gauge, histogram };

// A metric family as it is declared: `buckets` are the upper bounds of a histogram, ascending,
// without +Inf.
struct Family {
  std::string_view name;
  Type type = Type::counter;
  std::string_view help;
  std::vector<std::string_view> labels;
  std::vector<double> buckets;
  // How Registry::drop_label() combines the series of a gauge.
  enum class Merge : std::uint8_t { sum, max } merge = Merge::sum;
};

class Counter {
 public:
  void add(double n = 1) { value_ += n; }
  // For a total that is counted elsewhere. It must not fall.
  void set_total(double n) { value_ = n; }
  double value() const { return value_; }

 private:
  double value_ = 0;
};

class Gauge {
 public:
  void set(double n) { value_ = n; }
  void add(double n) { value_ += n; }
  double value() const { return value_; }

 private:
  double value_ = 0;
};

// Counts one piece of work in a gauge for the lifetime of this object.
class InFlight {
 public:
  explicit InFlight(Gauge& gauge) : gauge_(gauge) { gauge_.add(1); }
  InFlight(const InFlight&) = delete;
  ~InFlight() { gauge_.add(-1); }

 private:
  Gauge& gauge_;
};

class Histogram {
 public:
  explicit Histogram(const std::vector<double>& bounds)
      : bounds_(&bounds), counts_(bounds.size() + 1) {}
  void observe(double value);
  std::uint64_t count() const;
  // Counts the values in the buckets whose upper bound exceeds `bound`.
  std::uint64_t count_above(double bound) const;
  double sum() const { return sum_; }
  const std::vector<std::uint64_t>& counts() const { return counts_; }  // per bucket, +Inf last

 private:
  const std::vector<double>* bounds_;
  std::vector<std::uint64_t> counts_;
  double sum_ = 0;
};

using LabelValues = std::vector<std::string>;  // one per label of the family, in its order

// One series, for the duration of a visit.
struct Sample {
  const std::vector<std::string>& labels;
  const LabelValues& values;
  double value = 0;                      // of a counter or a gauge
  const Histogram* histogram = nullptr;  // of a histogram

  // Returns "" if the family has no such label.
  std::string_view label(std::string_view name) const;
};

class Registry {
 public:
  Registry() = default;
  Registry(const Registry&) = delete;

  // Declares a family; one without labels is present at once, with value 0. REQUIRES: a valid name
  // that is not declared yet. `family` and its texts are copied.
  void declare(const Family& family);

  // Publishes every family without the label `label`. Counters and histograms that differ only in
  // it share one cell, so their totals do not fall when a value of the label goes out of use; do
  // not call set_total() on them. Gauges keep their own cells, and expose() combines them.
  // REQUIRES: all families are declared, those with the label have no series yet, and this is the
  // first call.
  void drop_label(std::string_view label);

  // The cell of one series, made on first use. REQUIRES: declared, of that type, as many values as
  // labels.
  Counter& counter(std::string_view name, const LabelValues& values = {});
  Gauge& gauge(std::string_view name, const LabelValues& values = {});
  Histogram& histogram(std::string_view name, const LabelValues& values = {});

  // Removes every series in which label `label` has that value, in all families.
  void remove_series(std::string_view label, std::string_view value);
  // Removes the series whose first labels are `labels` and have `values`, in all families but
  // `except`. The cost does not depend on the number of other series.
  void remove_leading(const std::vector<std::string_view>& labels, const LabelValues& values,
                      std::string_view except = {});
  // Like remove_leading(), for one family.
  void remove(std::string_view name, const LabelValues& leading_values);
  // Removes the series whose first label is `label` and has a value that `keep` rejects.
  void remove_unless(std::string_view label, const std::function<bool(const std::string&)>& keep);
  // Removes all series of one family (gauges that are set anew as a whole).
  void clear(std::string_view name);

  // Visits the series of one family. REQUIRES: it is declared; `visit` changes no series.
  void for_each(std::string_view name, const std::function<void(const Sample&)>& visit) const;

  // The exposition, families and series in byte order. It is always UTF-8: a byte of a label value
  // that is not appears as the four characters \xHH.
  std::string expose() const;

 private:
  struct Series {
    Counter counter;
    Gauge gauge;
    std::unique_ptr<Histogram> histogram;
  };
  struct Entry {
    std::string name;
    Type type;
    std::string help;
    std::vector<std::string> labels;
    std::vector<double> buckets;
    Family::Merge merge = Family::Merge::sum;
    std::optional<std::size_t> dropped;  // index of the label that is not published
    std::map<LabelValues, std::unique_ptr<Series>> series;
  };
  static void expose_series(const Entry& family, std::string& out);
  Entry& entry(std::string_view name, Type type);
  Series& series(std::string_view name, Type type, const LabelValues& values);

  std::map<std::string, Entry, std::less<>> families_;
};

// Content-Type of expose().
inline constexpr std::string_view kContentType =
    "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

}  // namespace narad::metrics
