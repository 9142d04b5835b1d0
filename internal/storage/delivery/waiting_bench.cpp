// The memory that a million waiting records take in a LeaseTable, and the time to copy their
// history. Each has an acked neighbour and a due time of its own, which is the worst case.
// Exits with 1 above 64 bytes for each record.
#include <cstdio>

#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/leases.h"
#include "pkg/env/real/runtime.h"

namespace {

double resident_bytes(narad::Env& env) {
  std::array<std::byte, 4096> buffer{};
  const auto file = env.fs.open("/proc/self/status", narad::OpenMode::read);
  const std::size_t size = file.value()->pread(buffer, 0).value();
  std::string_view text = narad::as_chars(std::span(buffer).first(size));
  text.remove_prefix(text.find_first_of("0123456789", text.find("VmRSS:")));
  return 1024.0 * narad::parse_number<std::uint32_t>(text.substr(0, text.find(' '))).value_or(0);
}

}  // namespace

int main() {
  using namespace narad;
  using namespace narad::delivery;
  Runtime runtime{RuntimeOptions()};
  Env& env = runtime.env();
  const double before = resident_bytes(env);
  LeaseTable table({}, LeaseNonce(1));
  const LogBounds bounds{Offset(0), Offset(2 * kDelayedMessagesMax)};
  for (std::vector<Lease> leases; table.delayed() < kDelayedMessagesMax; leases.clear()) {
    (void)table.reserve(Nanos(0), bounds, {}, std::chrono::seconds(30), 2, leases);
    const std::chrono::milliseconds delay(1 + env.random.next() % 43'200'000);
    (void)table.nack(Nanos(0), leases.at(0), delay);
    (void)table.ack(Nanos(0), leases.at(1));
  }
  const double each = (resident_bytes(env) - before) / kDelayedMessagesMax;
  const Nanos began = env.clock.mono();
  const Bytes file = encode_history(1, UnixMillis(0), table.history(Nanos(0), HistoryScope::full));
  const std::chrono::duration<double, std::milli> took = env.clock.mono() - began;
  std::printf("%.1f bytes for each waiting record; their history has %zu bytes and takes %.0f ms\n",
              each, file.size(), took.count());
  return each > 64 ? 1 : 0;
}
