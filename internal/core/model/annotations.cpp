#include "internal/core/model/annotations.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad {

Result<Annotations> patched(Annotations annotations, const AnnotationPatch& patch) {
  const auto remove = [&annotations](const std::string& name) {
    std::erase_if(annotations, [&name](const Annotation& a) { return a.name == name; });
  };
  for (const std::string& name : patch.removed) remove(name);
  for (const Annotation& annotation : patch.set) {
    remove(annotation.name);
    annotations.push_back(annotation);
  }
  std::ranges::sort(annotations, {}, &Annotation::name);
  std::size_t bytes = 0;
  for (const Annotation& a : annotations) bytes += a.name.size() + a.value.size();
  if (annotations.size() <= kAnnotationsMax && bytes <= kAnnotationsBytesMax) return annotations;
  return bad_input(cat("a topic may have at most ", kAnnotationsMax, " tags and attributes, with ",
                       kAnnotationsBytesMax, " bytes in all: remove some"));
}

}  // namespace narad
