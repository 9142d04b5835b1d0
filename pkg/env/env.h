#pragma once
// Env bundles the interfaces through which a node uses the operating system: time, randomness,
// files, threads, the network, logging and signals. It is passed by reference to every component
// that needs one of them, so the same code runs in production (pkg/env/real) and in the
// deterministic simulator (pkg/sim).
//
// The owner (cmd/narad or the simulator) keeps the implementations alive longer than their users.
#include "pkg/env/blocking.h"
#include "pkg/env/clock.h"
#include "pkg/env/fs.h"
#include "pkg/env/handlers.h"
#include "pkg/env/log.h"
#include "pkg/env/net.h"
#include "pkg/env/parking.h"
#include "pkg/env/process.h"
#include "pkg/env/random.h"
#include "pkg/env/timers.h"

namespace narad {

struct Env {
  LoopExecutor executor;  // the node's loop
  Clock& clock;
  Timers& timers;
  Random& random;
  FileSystem& fs;
  Blocking& blocking;
  Net& net;
  LogSink& log;
  Process& process;
  Signals& signals;
  Parking& parking;
};

// Returns a copy of `env` that uses another file system. `fs` must outlive the copy.
inline Env with_fs(const Env& env, FileSystem& fs) {
  return Env{env.executor, env.clock, env.timers,  env.random,  fs,         env.blocking,
             env.net,      env.log,   env.process, env.signals, env.parking};
}

}  // namespace narad
