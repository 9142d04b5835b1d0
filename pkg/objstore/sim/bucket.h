#pragma once
// Bucket is the state of a simulated S3: its objects, its faults and its counters. It belongs to
// the test, which may read and change it at any time. It survives the crashes of its server.
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "pkg/env/clock.h"
#include "pkg/objstore/credentials.h"
#include "pkg/objstore/location.h"
#include "pkg/sim/rng.h"

namespace narad::objstore::sim {

using narad::sim::kAlways;
using narad::sim::Ppm;

// Probabilities are per request, in parts per million.
struct Faults {
  bool down = false;                // every connection is closed without a response
  bool full = false;                // a PUT gets 507
  bool denied = false;              // every request gets 403 AccessDenied
  bool keeps = false;               // a DELETE gets 403 AccessDenied
  std::string read_only_host = {};  // its PUTs get 403 AccessDenied
  Ppm slow = 0;                     // the request waits for up to `slow_max` before it takes effect
  Nanos slow_max = std::chrono::seconds(5);
  Ppm internal_error = 0;   // 500
  Ppm slow_down = 0;        // 503 SlowDown
  Ppm error_under_200 = 0;  // 200 with an error document, or a part of one; not for a HEAD
  Ppm lost_answer = 0;      // a PUT or DELETE takes effect, and the connection is closed
  Ppm late_put = 0;         // the connection is closed, and the PUT takes effect within `late_max`
  Nanos late_max = std::chrono::seconds(30);
  Ppm corrupt_body = 0;    // a GET has one wrong bit, which a Store cannot detect
  Ppm truncated_body = 0;  // a GET ends early, with or without a matching Content-Length
  Ppm wrong_range = 0;     // a GET returns another range, and says so, or the whole object
  Ppm short_page = 0;      // a listing has at most two keys, and possibly none
};

// The requests that have arrived, including those that failed.
struct Requests {
  std::uint64_t put = 0, get = 0, head = 0, remove = 0, list = 0;
  std::uint64_t total() const { return put + get + head + remove + list; }
};

// The PUTs of one key.
struct Writes {
  std::uint64_t versions = 0;
  std::uint64_t refused = 0;  // because of Bucket::versions_max or Bucket::write_interval
  Nanos last_at{0};
};

struct Bucket {
  std::string name = "bucket";
  std::string region = "us-east-1";
  Credentials credentials = {"SIMULATEDKEYID", "simulated/secret+key", ""};

  std::map<std::string, std::string> objects;  // by whole key, including a store's prefix
  std::string expiration;                      // the x-amz-expiration of every object, if set
  bool ranges_with_200 = false;                // in place of 206
  // The Rule elements of the lifecycle configuration. If unset, reading it is denied.
  std::optional<std::string> lifecycle;
  std::set<std::string> archived;           // keys whose GET is refused
  std::string archive_class = "GLACIER";    // what a HEAD says of those
  bool repeats_start = false;               // a listing begins with the key of start-after
  std::uint64_t versions_max = UINT64_MAX;  // of one key; with 1, nothing can be overwritten
  Nanos write_interval{0};                  // a PUT that follows another of its key sooner gets 429
  std::map<std::string, Writes> writes;     // by whole key
  Faults faults;
  Requests requests;
  std::map<std::string, std::uint64_t> listings;  // requests by prefix
  std::uint64_t connections = 0;                  // accepted so far

  // Returns the settings of a store that uses the whole bucket, for a server on port 80 of `host`.
  Settings settings(const std::string& host) const {
    return {.store = "s3://" + name,
            .endpoint = "http://" + host,
            .region = region,
            .access_key_id = credentials.access_key_id,
            .secret_access_key = credentials.secret_access_key,
            .session_token = credentials.session_token};
  }
};

}  // namespace narad::objstore::sim
