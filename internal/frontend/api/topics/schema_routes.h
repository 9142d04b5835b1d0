#pragma once
// The schema steps of the topic routes: checking a schema that a request brings, and adding it as a
// version. References must outlive the tasks.
#include <optional>
#include <string>

#include "internal/frontend/api/routes.h"

namespace narad::api {

// A schema of a request that is valid by itself.
struct NewSchema {
  std::string text;  // compacted
  // False only for a version that is lenient already, in the topic or in an imported file.
  bool strict = true;
  // Weak, because many requests may wait at once and a compiled schema can be large.
  std::weak_ptr<const jsonschema::Schema> compiled;
  std::optional<std::int64_t> base_version;  // the request's schema_base_version
};

// Compiles the schema that a request has for `topic`. Returns invalid_argument ("invalid schema:
// …"). The text of the topic's current version is always accepted, even if only a lenient version
// may have it, or if it checks nothing by mistake.
Task<Result<NewSchema>> read_schema(Context& context, const http::Request& request,
                                    const std::string& topic, const std::string& text,
                                    std::optional<std::int64_t> base_version = {});

// Checks the schema in `spec`, if there is one, and puts it into the form in which it is stored.
// Returns the response if it is refused.
Task<std::optional<http::Response>> prepare_first_schema(Context& context,
                                                         const http::Request& request,
                                                         metastore::TopicSpec& spec);

// Checks `base_version`, so that a PATCH with a wrong one changes nothing. Returns the response if
// the request is refused.
Task<std::optional<http::Response>> check_schema_preconditions(Context& context, const Call& call,
                                                               const std::string& topic,
                                                               const NewSchema& schema);

// Returns whether `schema` differs from the latest version in `row` in more than annotations, or
// invalid_argument if it may not follow that version. REQUIRES: the topic has a schema.
Task<Result<bool>> compare_schema(Context& context, metastore::TopicRowPtr row, NewSchema schema);

// Returns whether `schema` would be a new version of the topic in `row`, or the error with which
// add_schema() would refuse it.
Task<Result<bool>> check_next_schema(Context& context, metastore::TopicRowPtr row,
                                     NewSchema schema);

// Adds the schema as the topic's next version, unless it differs from the current one only in
// annotations. If another request adds a version first, the schema is checked against that one.
// Errors: not_found, invalid_argument (not compatible), conflict, and those of a metadata write.
Task<Result<void>> add_schema(Context& context, std::string topic, NewSchema schema);

}  // namespace narad::api
