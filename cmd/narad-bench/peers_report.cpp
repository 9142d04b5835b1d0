#include "cmd/narad-bench/peers_report.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <set>

#include "pkg/base/text.h"
#include "pkg/base/utf8.h"

namespace narad::e2e::peers {
namespace {

constexpr std::array<const char*, kSides> kReferenceNames = {
    "",       "Redis",    "NATS", "baseline", "no I/O threads", "6 partitions", "an ordinary topic",
    "no TLS", "a produce"};
// The names and colours of this build and its peers in the manual.
constexpr std::array<const char*, kNats + 1> kBrokerNames = {"Narad", "Redis", "NATS"};
constexpr std::array<const char*, kNats + 1> kColours = {"#0969da", "#d1600a", "#1a7f37"};

using Cells = std::vector<std::string>;

double median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
}

std::string fixed(double value, int decimals) {
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", decimals, value);
  return text;
}

std::string format_ratio(double ratio) { return fixed(ratio, ratio < 0.1 ? 4 : 2); }

std::string format_target(double target) {
  const std::string text = fixed(target, 2);
  return text.ends_with('0') ? text.substr(0, text.size() - 1) : text;
}

bool more_is_better(const Comparison& comparison) {
  return comparison.unit == Unit::messages_per_second;
}

// Returns the median of this build, followed by those of the other sides with their names.
std::string format_disk_writes(const Comparison& comparison) {
  std::string text;
  for (std::size_t side = 0; side < kSides; ++side) {
    if (comparison.disk_writes[side].empty()) continue;
    if (side != kThisBuild) text += cat("; ", kReferenceNames[side], ": ");
    text += format_ratio(median(comparison.disk_writes[side]));
  }
  return text;
}

bool has_peer(const Comparison& comparison) {
  return comparison.reference == kRedis || comparison.reference == kNats;
}

std::string median_cell(const std::vector<double>& runs, Unit unit) {
  return runs.empty() ? "" : format_value(median(runs), unit);
}

std::string ratio_cell(const std::optional<Ratio>& ratio) {
  if (!ratio) return "";
  return cat(format_ratio(ratio->median), " (", format_ratio(ratio->lowest), " to ",
             format_ratio(ratio->highest), ")");
}

Cells cells_of(const Comparison& comparison) {
  Cells cells{comparison.label};
  for (const auto& runs : comparison.runs) cells.push_back(median_cell(runs, comparison.unit));
  cells.push_back(format_disk_writes(comparison));
  const auto ratio = ratio_of(comparison);
  cells.push_back(ratio_cell(ratio));
  if (!comparison.target) {
    cells.insert(cells.end(), {"none", ""});
    return cells;
  }
  cells.push_back(cat(more_is_better(comparison) ? "≥ " : "≤ ", format_target(*comparison.target),
                      " × ", kReferenceNames[comparison.reference]));
  cells.emplace_back(!ratio ? "not compared" : ratio->met ? "met" : "**missed**");
  return cells;
}

Cells manual_cells_of(Comparison comparison) {
  comparison.runs[kBaseline].clear();
  comparison.disk_writes[kBaseline].clear();
  std::string other = median_cell(comparison.runs[comparison.reference], comparison.unit);
  if (!other.empty() && !has_peer(comparison)) {
    other = cat(kReferenceNames[comparison.reference], ": ", other);
  }
  return {comparison.label, median_cell(comparison.runs[kThisBuild], comparison.unit), other,
          ratio_cell(ratio_of(comparison)), format_disk_writes(comparison)};
}

// Returns a Markdown table with the headings in `lines[0]`, without its empty columns.
std::string aligned_table(const std::vector<Cells>& lines) {
  std::vector<std::string> text(lines.size(), "|");
  std::string rule = "|";
  for (std::size_t column = 0; column < lines[0].size(); ++column) {
    std::size_t width = 0;
    for (std::size_t i = 1; i < lines.size(); ++i) {
      width = std::max(width, count_characters(lines[i][column]));
    }
    if (width == 0) continue;  // no row has a value in this column
    width = std::max(width, count_characters(lines[0][column]));
    for (std::size_t i = 0; i < lines.size(); ++i) {
      const std::string& cell = lines[i][column];
      text[i] += cat(" ", cell, std::string(width - count_characters(cell), ' '), " |");
    }
    rule += std::string(width + 2, '-') + "|";
  }
  text.insert(text.begin() + 1, rule);
  std::string table;
  for (const std::string& line : text) table += line + "\n";
  return table;
}

}  // namespace

std::optional<Ratio> ratio_of(const Comparison& comparison) {
  const std::vector<double>& reference = comparison.runs[comparison.reference];
  if (reference.empty()) return std::nullopt;
  std::vector<double> ratios = comparison.runs[kThisBuild];
  for (std::size_t i = 0; i < ratios.size(); ++i) ratios[i] /= reference.at(i);
  const double middle = median(ratios);
  const auto [lowest, highest] = std::minmax_element(ratios.begin(), ratios.end());
  const double target = comparison.target.value_or(middle);
  return Ratio{middle, *lowest, *highest,
               more_is_better(comparison) ? middle >= target : middle <= target};
}

std::string format_value(double value, Unit unit) {
  const int exponent = value > 0 ? static_cast<int>(std::floor(std::log10(value))) - 2 : 0;
  const double step = std::pow(10, exponent);
  std::string text = fixed(std::round(value / step) * step, std::max(0, -exponent));
  for (std::size_t end = std::min(text.find('.'), text.size()); end > 3; end -= 3) {
    text.insert(end - 3, ",");
  }
  return text + (unit == Unit::messages_per_second                         ? "/s"
                 : unit == Unit::main_thread_us || unit == Unit::server_us ? " µs"
                                                                           : " ms");
}

std::string render_table(const std::vector<Comparison>& comparisons) {
  std::vector<Cells> lines{{"Measurement"}};
  lines[0].insert(lines[0].end(), kSideNames.begin(), kSideNames.end());
  lines[0].insert(lines[0].end(), {"Disk writes per message", "Ratio (range)", "Target", "Result"});
  for (const Comparison& comparison : comparisons) lines.push_back(cells_of(comparison));
  return aligned_table(lines);
}

std::string render_manual_tables(const std::vector<Comparison>& comparisons) {
  std::array<std::vector<Cells>, 3> tables;  // Redis, NATS and the rest
  std::set<std::string> labels;
  for (const Comparison& comparison : comparisons) {
    // A label is repeated only to compare the same runs with the baseline.
    if (comparison.reference == kNoIoThreads || !labels.insert(comparison.label).second) continue;
    const bool peer = has_peer(comparison);
    std::vector<Cells>& lines = tables[peer ? comparison.reference - kRedis : 2];
    if (lines.empty()) {
      lines.push_back({"Measurement", kBrokerNames[kThisBuild],
                       peer ? kBrokerNames[comparison.reference] : "Compared with", "Ratio (range)",
                       "Disk writes per message"});
    }
    lines.push_back(manual_cells_of(comparison));
  }
  std::string text;
  for (const std::vector<Cells>& lines : tables) {
    if (!lines.empty()) text += aligned_table(lines) + "\n";
  }
  return text;
}

std::string render_chart(const std::vector<Comparison>& comparisons) {
  constexpr int kWidth = 720, kMargin = 16, kBarStart = 130, kBarMax = 480, kLine = 20;
  std::string shapes;
  int y = kMargin;
  const auto add_text = [&](long x, const std::string& text, const char* attributes = "") {
    shapes += cat("<text x='", x, "' y='", y + 13, "'", attributes, ">", text, "</text>\n");
  };
  for (const Comparison& comparison : comparisons) {
    if (!has_peer(comparison)) continue;
    const std::array sides = {kThisBuild, comparison.reference};
    add_text(kMargin, cat(comparison.label, more_is_better(comparison) ? "" : " (less is better)"),
             " font-weight='bold'");
    y += kLine + 2;
    double longest = 0;
    for (const Side side : sides) {
      const std::vector<double>& runs = comparison.runs[side];
      if (!runs.empty()) longest = std::max(longest, median(runs));
    }
    for (const Side side : sides) {
      if (comparison.runs[side].empty()) continue;
      const double value = median(comparison.runs[side]);
      const long length = std::lround(value / longest * kBarMax);
      add_text(kMargin, kBrokerNames[side]);
      shapes += cat("<rect x='", kBarStart, "' y='", y, "' width='", length, "' height='16' fill='",
                    kColours[side], "'/>\n");
      add_text(kBarStart + length + 6, format_value(value, comparison.unit));
      y += kLine;
    }
    y += kMargin;
  }
  // The chart has its own background, so that it is legible on light and dark pages.
  return cat("<svg xmlns='http://www.w3.org/2000/svg' width='", kWidth, "' height='", y,
             "' viewBox='0 0 ", kWidth, " ", y,
             "' font-family='sans-serif' font-size='13' fill='#1f2328'>\n"
             "<rect width='100%' height='100%' rx='6' fill='#ffffff'/>\n",
             shapes, "</svg>\n");
}

std::string end_of_log(std::string_view server, std::string_view log) {
  constexpr int kLines = 10;
  if (log.ends_with('\n')) log.remove_suffix(1);
  std::size_t start = log.size();
  for (int lines = 0; start > 0; --start) {
    if (log[start - 1] == '\n' && ++lines == kLines) break;
  }
  return cat("\nThe end of the log of ", server, ":\n", log.substr(start));
}

std::optional<std::string> replace_section(const std::string& page, std::string_view opening,
                                           std::string_view text) {
  const std::size_t begin = page.find(opening);
  const std::size_t end = page.find(kSectionEnd, begin);
  if (end == std::string::npos) return std::nullopt;
  return cat(page.substr(0, begin), opening, "\n", text, "\n", page.substr(end));
}

}  // namespace narad::e2e::peers
