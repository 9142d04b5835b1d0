#pragma once
// Dead letters pass no ingress WAL, so nothing else stops them from filling a disk. They must leave
// the room that freeing needs to give their sources' space back.
#include <string>

#include "internal/core/model/messages/message.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::broker {

bool are_dead_letters(const CommitBatch& batch);

// Fails with unavailable if the disk of `directory` has too little room for the batch. A smaller
// batch may then fit. The arguments must outlive the task.
Task<Result<void>> check_room_for_dead_letters(Env& env, const std::string& directory,
                                               const CommitBatch& batch);

}  // namespace narad::broker
