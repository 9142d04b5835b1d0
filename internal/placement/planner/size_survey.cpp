#include "internal/placement/planner/size_survey.h"

#include <chrono>

namespace narad::placement {
namespace {

constexpr Nanos kSurveyKeptFor = std::chrono::seconds(30);

}  // namespace

std::shared_ptr<const SizeEstimates> SizeSurvey::recent(const metastore::State& state) const {
  const bool current =
      state.versions.members == members_version_ && env_.clock.mono() - taken_ < kSurveyKeptFor;
  if (last_ == nullptr || !current) return nullptr;
  return {last_, &last_->sizes};
}

Task<std::shared_ptr<const Surveyed>> SizeSurvey::take(metastore::ViewPtr view) {
  Surveyed found;
  if (ask_) found = co_await ask_();
  last_ = std::make_shared<const Surveyed>(std::move(found));
  taken_ = env_.clock.mono();
  members_version_ = view->versions.members;
  co_return last_;
}

}  // namespace narad::placement
