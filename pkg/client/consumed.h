#pragma once
// The result of a consume that carries acks, and pure decoders for the binary batch and the ack
// headers of a consume response. docs/http-api.md describes both formats.
#include <string>
#include <string_view>
#include <vector>

#include "pkg/client/types.h"

namespace narad::client {

// The acks and the consume succeed or fail independently.
struct Consumed {
  // One result for each handle, in order. The status is 0 if the server reported none, because it
  // refused the request or because the response was lost. Repeating an ack is always safe.
  std::vector<AckResult> acks;
  Result<std::vector<Received>> messages = std::vector<Received>();

  // Returns the handles whose ack should be sent again: those with status 0, 421 or 502 to 504.
  std::vector<std::string> acks_to_retry() const;
  // Returns the handles whose status is not 204.
  std::vector<std::string> failed_acks() const;
};

// Decodes a body that begins with `NRC1` or `NRC2`. The format does not name the topic, so each
// message gets `topic`. Returns data_loss if the body is malformed.
Result<std::vector<Received>> decode_received_batch(std::string_view body, std::string_view topic);

// Sets the status and code of each of `acks` from the headers X-Narad-Acked (`acked`) and
// X-Narad-Ack-Results (`outcomes`), each of which is empty if it is absent. Changes nothing unless
// the headers agree with each other and with the number of acks.
void decode_ack_headers(std::string_view acked, std::string_view outcomes,
                        std::vector<AckResult>& acks);

}  // namespace narad::client
