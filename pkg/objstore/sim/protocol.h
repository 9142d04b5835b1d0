#pragma once
// The parts of S3's protocol that the simulated server needs, without faults or I/O.
#include <optional>
#include <string>
#include <string_view>

#include "pkg/http/message.h"
#include "pkg/objstore/sim/bucket.h"

namespace narad::objstore::sim {

http::Response s3_error(int status, std::string_view code, std::string_view message = {});

// Returns the refusal of a request that is not correctly signed for the bucket, or nothing.
std::optional<http::Response> authenticate(const http::Request& request, const Bucket& bucket,
                                           UnixMillis now);

// The bucket and key that a request names. The key is empty for a request on the bucket.
struct Address {
  std::string bucket;
  std::string key;
};
Address address_of(const http::Request& request, const Bucket& bucket);

// Responds to ListObjectsV2 with at most `keys_max` keys, or as many as it asks for.
http::Response list_objects(const http::Request& request, const Bucket& bucket,
                            std::size_t keys_max);

// Responds to GetBucketLifecycleConfiguration.
http::Response get_lifecycle(const Bucket& bucket);

// Responds to a GET of "bytes=<first>-<last>". Any other `range` gets the whole object.
http::Response get_object(const std::string& object, std::string_view range);

}  // namespace narad::objstore::sim
