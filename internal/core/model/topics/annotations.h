#pragma once
// Annotations are named texts that are stored with a topic, and that the broker does not interpret.
// The SQS endpoint keeps a queue's tags and attributes in them. Pure.
#include <string>
#include <vector>

#include "pkg/base/result.h"

namespace narad {

inline constexpr std::size_t kAnnotationsMax = 100;            // for each topic
inline constexpr std::size_t kAnnotationsBytesMax = 96 << 10;  // of their names and values

struct Annotation {
  std::string name;
  std::string value;
  friend bool operator==(const Annotation&, const Annotation&) = default;
};
using Annotations = std::vector<Annotation>;  // ascending by name

// Changes only the annotations that it names, so concurrent changes do not undo each other.
struct AnnotationPatch {
  std::vector<Annotation> set = {};
  std::vector<std::string> removed = {};

  bool empty() const { return set.empty() && removed.empty(); }
};

// Returns the changed annotations, or invalid_argument if they would exceed the limits.
Result<Annotations> patched(Annotations annotations, const AnnotationPatch& patch);

}  // namespace narad
