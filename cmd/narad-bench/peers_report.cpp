#include "cmd/narad-bench/peers_report.h"

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr std::array<const char*, kSides> kReferenceNames = {
    "",         "Redis", "NATS", "baseline", "no I/O threads", "6 partitions", "an ordinary topic",
    "a produce"};
constexpr std::array<const char*, kSides> kColours = {"#0969da", "#d1600a", "#1a7f37", "#8c959f",
                                                      "#8c959f", "#8c959f", "#8c959f", "#1a7f37"};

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

// Returns the number of characters in UTF-8 text.
std::size_t width_of(const std::string& text) {
  return static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (c & 0xc0) != 0x80; }));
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

std::vector<std::string> cells_of(const Comparison& comparison) {
  std::vector<std::string> cells{comparison.label};
  for (const auto& runs : comparison.runs) {
    cells.push_back(runs.empty() ? "" : format_value(median(runs), comparison.unit));
  }
  cells.push_back(format_disk_writes(comparison));
  const auto ratio = ratio_of(comparison);
  cells.push_back(!ratio ? ""
                         : cat(format_ratio(ratio->median), " (", format_ratio(ratio->lowest),
                               " to ", format_ratio(ratio->highest), ")"));
  if (!comparison.target) {
    cells.insert(cells.end(), {"none", ""});
    return cells;
  }
  cells.push_back(cat(more_is_better(comparison) ? "≥ " : "≤ ", format_target(*comparison.target),
                      " × ", kReferenceNames[comparison.reference]));
  cells.emplace_back(!ratio ? "not compared" : ratio->met ? "met" : "**missed**");
  return cells;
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
  return text + (unit == Unit::messages_per_second ? "/s"
                 : unit == Unit::main_thread_us    ? " µs"
                                                   : " ms");
}

std::string render_table(const std::vector<Comparison>& comparisons) {
  std::vector<std::vector<std::string>> lines{{"Measurement"}};
  lines[0].insert(lines[0].end(), kSideNames.begin(), kSideNames.end());
  lines[0].insert(lines[0].end(), {"Disk writes per message", "Ratio (range)", "Target", "Result"});
  for (const Comparison& comparison : comparisons) lines.push_back(cells_of(comparison));

  std::vector<std::string> text(lines.size(), "|");
  std::string rule = "|";
  for (std::size_t column = 0; column < lines[0].size(); ++column) {
    std::size_t width = 0;
    for (std::size_t i = 1; i < lines.size(); ++i) {
      width = std::max(width, width_of(lines[i][column]));
    }
    if (width == 0) continue;  // no row has a value in this column
    width = std::max(width, width_of(lines[0][column]));
    for (std::size_t i = 0; i < lines.size(); ++i) {
      const std::string& cell = lines[i][column];
      text[i] += cat(" ", cell, std::string(width - width_of(cell), ' '), " |");
    }
    rule += std::string(width + 2, '-') + "|";
  }
  text.insert(text.begin() + 1, rule);
  std::string table;
  for (const std::string& line : text) table += line + "\n";
  return table;
}

std::string render_chart(const std::vector<Comparison>& comparisons) {
  constexpr int kWidth = 720, kMargin = 16, kBarStart = 130, kBarMax = 480, kLine = 20;
  std::string shapes;
  int y = kMargin;
  const auto add_text = [&](long x, const std::string& text, const char* attributes = "") {
    shapes += cat("<text x='", x, "' y='", y + 13, "'", attributes, ">", text, "</text>\n");
  };
  for (const Comparison& comparison : comparisons) {
    add_text(kMargin, cat(comparison.label, more_is_better(comparison) ? "" : " (less is better)"),
             " font-weight='bold'");
    y += kLine + 2;
    double longest = 0;
    for (const auto& runs : comparison.runs) {
      if (!runs.empty()) longest = std::max(longest, median(runs));
    }
    for (std::size_t side = 0; side < kSides; ++side) {
      if (comparison.runs[side].empty()) continue;
      const double value = median(comparison.runs[side]);
      const long length = std::lround(value / longest * kBarMax);
      add_text(kMargin, kSideNames[side]);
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
