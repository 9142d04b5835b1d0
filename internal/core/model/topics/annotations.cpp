#include "internal/core/model/topics/annotations.h"

#include <map>
#include <utility>

#include "pkg/base/text.h"

namespace narad {

Result<Annotations> patched(Annotations annotations, const AnnotationPatch& patch) {
  std::map<std::string, std::string> values;
  for (Annotation& a : annotations) values[a.name] = std::move(a.value);
  for (const std::string& name : patch.removed) values.erase(name);
  for (const Annotation& a : patch.set) {
    if (values.size() <= kAnnotationsMax) values[a.name] = a.value;
  }
  annotations.clear();
  for (auto& [name, value] : values) annotations.push_back({name, std::move(value)});
  std::size_t bytes = 0;
  for (const Annotation& a : annotations) bytes += a.name.size() + a.value.size();
  if (annotations.size() <= kAnnotationsMax && bytes <= kAnnotationsBytesMax) return annotations;
  return bad_input(cat("a topic may have at most ", kAnnotationsMax, " tags and attributes, with ",
                       kAnnotationsBytesMax, " bytes in all: remove some"));
}

}  // namespace narad
