// Child processes, ports and waiting, for the browser test and the screenshot.
'use strict';
const {spawn} = require('child_process');
const fs = require('fs');
const net = require('net');
const os = require('os');
const path = require('path');

// This limit only ends a hang. A passing run waits for conditions, never for a fixed time.
const WAIT_MS_MAX = 90000;
const POLL_MS = 100;

/** A directory that is removed when this process exits. */
const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'narad-'));
const running = new Set();

/** Kills a child from launch(), together with the processes that it started. */
function kill(child) {
  if (!running.delete(child)) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
}

process.on('exit', () => {
  running.forEach(kill);
  fs.rmSync(scratch, {recursive: true, force: true, maxRetries: 10});
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

/** Starts a program in a process group of its own. Its output collects in `output`. */
function launch(program, args, env) {
  const child = spawn(program, args, {env, detached: true, stdio: ['ignore', 'pipe', 'pipe']});
  child.output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', data => { child.output += data; });
  if (child.pid) running.add(child);
  return child;
}

// The ports are below the range that the kernel gives to outgoing connections, and below those of
// .ci/cluster-setup and the end-to-end tests, which run at the same time.
let nextPort = 5000 + Math.floor(Math.random() * 2000);
// fetch() and Chromium refuse to connect to these, which the Fetch standard lists as bad ports.
const BLOCKED_PORTS = new Set([5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679, 6697]);

async function freePort() {
  for (;;) {
    const port = nextPort++;
    if (BLOCKED_PORTS.has(port)) continue;
    const free = await new Promise(resolve => {
      const server = net.createServer().once('error', () => resolve(false));
      server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
    });
    if (free) return port;
  }
}

/** Calls `probe` until it returns a true value, and returns that. An exception counts as "not yet". */
async function until(what, probe) {
  const deadline = Date.now() + WAIT_MS_MAX;
  for (;;) {
    let failure = '';
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      failure = `: ${error.message}`;
    }
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${what}${failure}`);
    await new Promise(resolve => setTimeout(resolve, POLL_MS));
  }
}

module.exports = {freePort, kill, launch, scratch, until};
