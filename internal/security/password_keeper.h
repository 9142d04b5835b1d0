#pragma once
// PasswordKeeper stores the generated password of the first user where the operator can read it,
// because a log line may be filtered out or lost.
#include <string_view>

#include "pkg/base/result.h"

namespace narad::security {

class PasswordKeeper {
 public:
  virtual ~PasswordKeeper() = default;
  // Stores the password durably. Called in a blocking job, before the user is proposed.
  virtual Result<void> store(std::string_view password) = 0;
  // Removes the stored password, because another node created the user. Called in a blocking job.
  virtual Result<void> discard() = 0;
  // Tells the operator where the password is, once the user exists.
  virtual void announce() = 0;
};

}  // namespace narad::security
