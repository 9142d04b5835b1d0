#include "internal/cluster/peer/rpc.h"

#include <cstddef>

#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/refusal.h"
#include "internal/core/wire/status.h"
#include "pkg/base/assert.h"

namespace narad::peer {

Call Procedure::call(std::string body) const { return call_at({}, {}, std::move(body)); }

Call Procedure::call_at(std::initializer_list<std::string_view> values, std::string_view query,
                        std::string body) const {
  Call made(method, {}, std::move(body));
  std::string_view rest = path;
  for (const std::string_view value : values) {
    const std::size_t begin = rest.find('{');
    NARAD_ASSERT(begin != std::string_view::npos, path);
    made.target.append(rest.substr(0, begin)).append(value);
    rest.remove_prefix(rest.find('}') + 1);
  }
  NARAD_ASSERT(rest.find('{') == std::string_view::npos, path);
  made.target.append(rest).append(query);
  if (otherwise) made.otherwise = *otherwise;
  return made;
}

Task<Result<http::Response>> send(Caller& caller, std::string node, const Procedure& procedure,
                                  std::string body, std::optional<Nanos> deadline) {
  NARAD_ASSERT(deadline || procedure.deadline > Nanos(0), procedure.path);
  return caller.call(std::move(node), procedure.lane, procedure.call(std::move(body)),
                     deadline.value_or(procedure.deadline));
}

Result<std::string> body_of(Result<http::Response> response) {
  if (!response) return response.error();
  http::Response& received = response.value();
  if (received.status != 200) return wire::error_of_refusal(received.status, received.body);
  return std::move(received.body);
}

http::Response success_response(std::string body, std::string_view content_type) {
  http::Response response;
  response.body = std::move(body);
  response.content_type = content_type;
  return response;
}

http::Response refusal_response(const Error& error, int status) {
  return http::json_response(status != 0 ? status : wire::status_of(error.code()),
                             wire::encode_error(error));
}

}  // namespace narad::peer
