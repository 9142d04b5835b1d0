#pragma once
// The findings about disk space: what fills a disk, what holds back finished work, and which topics
// are full. Pure.
#include "internal/operations/findings/collector.h"

namespace narad::findings {

void check_space(const Facts& facts, Collector& out);

}  // namespace narad::findings
