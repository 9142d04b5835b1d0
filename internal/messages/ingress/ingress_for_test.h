#pragma once
// The directory and the message that the tests of the ingress WAL share.
#include <memory>
#include <string>

#include "internal/messages/ingress/ingress.h"

namespace narad::ingress {

inline const std::string kDir = "/data/ingress";

inline MessagePtr message(std::string payload) {
  return std::make_shared<const Message>(
      Message{Incarnation(7), "orders", PartitionId(1), "k", UnixMillis(5), std::move(payload)});
}

}  // namespace narad::ingress
