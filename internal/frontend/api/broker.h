#pragma once
// The names under which the handlers use the broker's interface.
#include "internal/messages/interface/broker.h"

namespace narad::api {

using Broker = broker::Interface;
using broker::ConsumeRequest;
using broker::kNotSent;
using broker::LeasedMessage;
using broker::PartitionStat;
using broker::Readiness;
using broker::ReplayRequest;

}  // namespace narad::api
