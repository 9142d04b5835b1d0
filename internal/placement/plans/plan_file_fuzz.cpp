// Any bytes as a plan file: a file that is accepted must be written and read back unchanged, and
// must be resolved and priced without a crash. Errors must be safe to print.
#include <cstdint>
#include <cstdlib>

#include "internal/placement/plans/cost.h"
#include "internal/placement/plans/layout_for_test.h"
#include "internal/placement/plans/resolve.h"
#include "pkg/base/quoting.h"

namespace {

using namespace narad;
using namespace narad::plans;

void require(bool condition) {
  if (!condition) std::abort();
}

Layout small_cluster() {
  Layout layout = layout_of({"n0", "n1", "n2", "n4", "other-4"});
  add_topic(layout, "orders", {"n0", "n1", "n2", "n0"});
  add_topic(layout, "copy", {"n1", "n2", "n0", "n1"}, "orders");
  return layout;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  if (const auto topics = read_topics_file(bytes)) require(!topics.value().topics.empty());
  const auto file = read_plan_file(bytes);
  if (!file) {
    require(printable(file.error().text(), false) == file.error().text());
    return 0;
  }
  const auto again = read_plan_file(write_plan_file(file.value()));
  require(again && digest_of(again.value()) == digest_of(file.value()));
  require(again.value().computed_from == file.value().computed_from);
  if (const auto back = reversed(file.value()))
    require(read_plan_file(write_plan_file(*back)).has_value());
  static const Layout layout = small_cluster();
  for (const bool change_replicas : {false, true}) {
    const Resolved resolved = resolve(file.value(), layout, {.change_replicas = change_replicas});
    require(resolved.file_entry.size() == resolved.request.entries.size());
    require(estimate_cost(resolved.request, layout).moves.size() <= resolved.file_entry.size());
  }
  return 0;
}
