#pragma once
// The setup that each of Narad's background threads performs when it starts.
#include <string>

namespace narad {

// Names the calling thread (Linux keeps 15 bytes) and blocks all signals in it except faults such
// as SIGSEGV. The loop's thread handles signals, and a job's system calls must not be interrupted.
void prepare_thread(const std::string& name);

}  // namespace narad
