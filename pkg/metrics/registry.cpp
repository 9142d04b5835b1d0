#include "pkg/metrics/registry.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/base/utf8.h"

namespace narad::metrics {
namespace {

bool valid_name(std::string_view name) {
  if (name.empty() || (name[0] >= '0' && name[0] <= '9')) return false;
  return std::all_of(name.begin(), name.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == ':';
  });
}

// Prometheus discards a whole scrape for one label value that is not UTF-8. A single replacement
// character would give two series the same labels, so each invalid byte is written in hexadecimal.
std::string with_invalid_bytes_in_hex(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const std::size_t bytes = first_character_size(text);
    const bool valid = bytes > 0;
    const std::string_view first = text.substr(0, valid ? bytes : 1);
    out += valid ? std::string(first) : "\\x" + to_hex(as_bytes(first));
    text.remove_prefix(first.size());
  }
  return out;
}

std::string escape(std::string_view text, bool quotes) {
  std::string out;
  for (char c : text) {
    if (c == '\\') {
      out += "\\\\";
    } else if (c == '\n') {
      out += "\\n";
    } else if (c == '"' && quotes) {
      out += "\\\"";
    } else {
      out += c;
    }
  }
  return out;
}

// As Go's strconv 'g' with the shortest digits, so that bucket labels ("1.048576e+06") are those
// that dashboards know.
std::string number(double value) {
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  if (std::isnan(value)) return "NaN";
  if (value == 0) return "0";
  char text[64];
  const auto format = [&](std::chars_format how) {
    const auto [end, ec] = std::to_chars(text, text + sizeof text, value, how);
    NARAD_ASSERT(ec == std::errc{});
    return std::string(text, end);
  };
  std::string scientific = format(std::chars_format::scientific);
  const std::size_t e = scientific.find('e');
  int exponent = 0;
  const char* digits = scientific.data() + e + (scientific[e + 1] == '+' ? 2 : 1);
  std::from_chars(digits, scientific.data() + scientific.size(), exponent);
  return exponent < -4 || exponent >= 6 ? scientific : format(std::chars_format::fixed);
}

// Formats the labels, except the one at index `dropped`.
std::string label_text(const std::vector<std::string>& names, const LabelValues& values,
                       std::optional<std::size_t> dropped, std::string_view extra_name = {},
                       std::string_view extra_value = {}) {
  std::string out = "{";
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (dropped == i) continue;
    if (out.size() > 1) out += ',';
    out += names[i];
    out += "=\"";
    const std::string& value = values[i];
    out += is_utf8(value) ? escape(value, true) : escape(with_invalid_bytes_in_hex(value), true);
    out += '"';
  }
  if (!extra_name.empty()) {
    if (out.size() > 1) out += ',';
    out += extra_name;
    out += "=\"";
    out += extra_value;
    out += '"';
  }
  return out.size() == 1 ? "" : out + "}";
}

LabelValues blanked(LabelValues values, std::size_t index) {
  values[index].clear();
  return values;
}

void line(std::string& out, std::string_view name, std::string_view suffix, std::string_view labels,
          const std::string& value) {
  out += name;
  out += suffix;
  out += labels;
  out += ' ';
  out += value;
  out += '\n';
}

}  // namespace

void Histogram::observe(double value) {
  const auto at = std::lower_bound(bounds_->begin(), bounds_->end(), value) - bounds_->begin();
  ++counts_[static_cast<std::size_t>(at)];
  sum_ += value;
}

std::string_view Sample::label(std::string_view name) const {
  const auto at = static_cast<std::size_t>(std::ranges::find(labels, name) - labels.begin());
  return at < values.size() ? std::string_view(values[at]) : std::string_view();
}

std::uint64_t Histogram::count_above(double bound) const {
  std::uint64_t n = counts_.back();
  for (std::size_t i = 0; i < bounds_->size(); ++i) n += (*bounds_)[i] > bound ? counts_[i] : 0;
  return n;
}

std::uint64_t Histogram::count() const {
  std::uint64_t n = 0;
  for (std::uint64_t c : counts_) n += c;
  return n;
}

void Registry::declare(const Family& family) {
  NARAD_ASSERT(valid_name(family.name), family.name);
  NARAD_ASSERT(!families_.contains(family.name), family.name);
  NARAD_ASSERT(std::is_sorted(family.buckets.begin(), family.buckets.end()), family.name);
  for (std::string_view label : family.labels) {
    NARAD_ASSERT(valid_name(label) && label != "le" && !label.starts_with("__"), label);
  }
  Entry entry;
  entry.name = family.name;
  entry.type = family.type;
  entry.help = family.help;
  entry.labels.assign(family.labels.begin(), family.labels.end());
  entry.buckets = family.buckets;
  entry.merge = family.merge;
  families_.emplace(entry.name, std::move(entry));
  if (family.labels.empty()) series(family.name, family.type, {});
}

void Registry::drop_label(std::string_view label) {
  for (auto& [name, family] : families_) {
    const auto at = std::ranges::find(family.labels, label);
    if (at == family.labels.end()) continue;
    NARAD_ASSERT(family.series.empty() && !family.dropped, name);
    family.dropped = static_cast<std::size_t>(at - family.labels.begin());
  }
}

Registry::Entry& Registry::entry(std::string_view name, Type type) {
  auto it = families_.find(name);
  NARAD_ASSERT(it != families_.end(), name);
  NARAD_ASSERT(it->second.type == type, name);
  return it->second;
}

Registry::Series& Registry::series(std::string_view name, Type type, const LabelValues& values) {
  Entry& family = entry(name, type);
  NARAD_ASSERT(values.size() == family.labels.size(), name);
  const bool shared = family.dropped && type != Type::gauge;
  auto& cell = shared ? family.series[blanked(values, *family.dropped)] : family.series[values];
  if (!cell) {
    cell = std::make_unique<Series>();
    if (type == Type::histogram) cell->histogram = std::make_unique<Histogram>(family.buckets);
  }
  return *cell;
}

Counter& Registry::counter(std::string_view name, const LabelValues& values) {
  return series(name, Type::counter, values).counter;
}
Gauge& Registry::gauge(std::string_view name, const LabelValues& values) {
  return series(name, Type::gauge, values).gauge;
}
Histogram& Registry::histogram(std::string_view name, const LabelValues& values) {
  return *series(name, Type::histogram, values).histogram;
}

void Registry::remove_series(std::string_view label, std::string_view value) {
  for (auto& [name, family] : families_) {
    const auto at = std::find(family.labels.begin(), family.labels.end(), label);
    if (at == family.labels.end()) continue;
    const auto index = static_cast<std::size_t>(at - family.labels.begin());
    std::erase_if(family.series, [&](const auto& item) { return item.first[index] == value; });
  }
}

void Registry::remove_leading(const std::vector<std::string_view>& labels,
                              const LabelValues& values, std::string_view except) {
  for (auto& [name, family] : families_) {
    if (name != except && family.labels.size() >= labels.size() &&
        std::equal(labels.begin(), labels.end(), family.labels.begin())) {
      remove(name, values);
    }
  }
}

void Registry::remove(std::string_view name, const LabelValues& leading_values) {
  const auto family = families_.find(name);
  NARAD_ASSERT(family != families_.end(), name);
  NARAD_ASSERT(leading_values.size() <= family->second.labels.size(), name);
  auto& series = family->second.series;
  auto it = series.lower_bound(leading_values);
  while (it != series.end() &&
         std::equal(leading_values.begin(), leading_values.end(), it->first.begin())) {
    it = series.erase(it);
  }
}

void Registry::remove_unless(std::string_view label,
                             const std::function<bool(const std::string&)>& keep) {
  for (auto& [name, family] : families_) {
    if (family.labels.empty() || family.labels.front() != label) continue;
    auto& series = family.series;
    for (auto first = series.begin(); first != series.end();) {
      // One value may have many series. The key is the least one that sorts after all of them.
      const std::string& value = first->first.front();
      const auto next = series.lower_bound(LabelValues{value + '\0'});
      first = keep(value) ? next : series.erase(first, next);
    }
  }
}

void Registry::clear(std::string_view name) {
  auto it = families_.find(name);
  NARAD_ASSERT(it != families_.end(), name);
  it->second.series.clear();
}

void Registry::for_each(std::string_view name,
                        const std::function<void(const Sample&)>& visit) const {
  const auto it = families_.find(name);
  NARAD_ASSERT(it != families_.end(), name);
  const Entry& family = it->second;
  for (const auto& [values, series] : family.series) {
    const double value =
        family.type == Type::counter ? series->counter.value() : series->gauge.value();
    visit({family.labels, values, value, series->histogram.get()});
  }
}

void Registry::expose_series(const Entry& family, std::string& out) {
  const std::string& name = family.name;
  if (family.type == Type::gauge && family.dropped) {
    std::map<LabelValues, double> merged;
    for (const auto& [values, cell] : family.series) {
      const double value = cell->gauge.value();
      const auto [at, first] = merged.try_emplace(blanked(values, *family.dropped), value);
      if (first) continue;
      at->second =
          family.merge == Family::Merge::max ? std::max(at->second, value) : at->second + value;
    }
    for (const auto& [values, value] : merged) {
      line(out, name, "", label_text(family.labels, values, family.dropped), number(value));
    }
    return;
  }
  for (const auto& [values, cell] : family.series) {
    const std::string labels = label_text(family.labels, values, family.dropped);
    if (family.type == Type::counter) {
      line(out, name, "", labels, number(cell->counter.value()));
    } else if (family.type == Type::gauge) {
      line(out, name, "", labels, number(cell->gauge.value()));
    } else {
      std::uint64_t below = 0;
      const auto& counts = cell->histogram->counts();
      for (std::size_t i = 0; i < counts.size(); ++i) {
        below += counts[i];
        const std::string bound = i < family.buckets.size() ? number(family.buckets[i]) : "+Inf";
        line(out, name, "_bucket", label_text(family.labels, values, family.dropped, "le", bound),
             std::to_string(below));
      }
      line(out, name, "_sum", labels, number(cell->histogram->sum()));
      line(out, name, "_count", labels, std::to_string(below));
    }
  }
}

std::string Registry::expose() const {
  static constexpr std::string_view kTypes[] = {"counter", "gauge", "histogram"};
  std::string out;
  for (const auto& [name, family] : families_) {
    if (family.series.empty()) continue;
    out += "# HELP " + name + " " + escape(family.help, false) + "\n";
    out += "# TYPE " + name + " ";
    out += kTypes[static_cast<std::size_t>(family.type)];
    out += '\n';
    expose_series(family, out);
  }
  return out;
}

}  // namespace narad::metrics
