#pragma once
// The load generator's clients for NATS JetStream. Each needs an inbox subject of its own.
#include <memory>
#include <string_view>

#include "cmd/narad-bench/load.h"

namespace narad::e2e::peers {

// Publishes `batch` messages in a pipeline, and waits until the stream has confirmed them all.
std::unique_ptr<Client> nats_producer(Traffic& traffic, std::string_view inbox, int batch);

enum class NatsAcks { each, none };  // must match the ack policy of the stream's consumer

// Pulls `batch` messages at a time, and sends their acks with the next pull. The messages count as
// acked when that pull has ended.
std::unique_ptr<Client> nats_consumer(Traffic& traffic, std::string_view inbox, int batch,
                                      NatsAcks acks);

}  // namespace narad::e2e::peers
