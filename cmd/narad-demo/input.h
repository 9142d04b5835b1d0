#pragma once
// The demo's input: text and binary files that exist on every Debian machine.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace narad::demo {

struct Item {
  std::string topic;
  std::string key;
  std::string payload;  // never empty, at most 1 MiB
};

// Returns one text item per stanza of dpkg's status file, keyed by package name.
std::vector<Item> package_items(std::string_view status, std::string topic);

// Returns up to `wanted` binary files under `roots`, each at most 1 MiB and keyed by path. They are
// sampled evenly from the sorted paths.
std::vector<Item> binary_items(const std::vector<std::string>& roots, std::size_t wanted,
                               std::string topic);

std::uint64_t bytes_of(const std::vector<Item>& items);

}  // namespace narad::demo
