// Reads API routes repeatedly, and keeps the last good response and the last error of each.
// It limits the load on the cluster: a route has one request in flight, large responses are read
// less often, a hidden tab reads nothing, and a rate limit slows all reads down.
import {request} from './api.js';

const TICK_MS = 200;
// A route is read no more often than would transfer this much, so 1 MB is read every 4 s at most.
const BYTES_PER_MS = 250;
const RETRY_MS = 2000;
const SPACING_MS_MIN = 250;
const SPACING_MS_MAX = 5000;

/** @template T */
export class Source {
  /** @param {Reading<T>} reading */
  constructor(reading) {
    this.reading = reading;
    /** @type {T | undefined} The last good response. */
    this.data = undefined;
    /** @type {import('./api.js').ApiError | undefined} Set if the last read failed. */
    this.error = undefined;
    /** When `data` arrived, in Unix milliseconds. */
    this.updatedAt = 0;
    this.busy = false;
    this.trigger = '';
    // These are times of performance.now().
    this.dueAt = 0;
    this.notBefore = 0;
  }

  enabled() {
    return !this.reading.enabled || this.reading.enabled();
  }

  /** Asks for a read as soon as one is allowed. */
  refresh() {
    this.dueAt = 0;
  }
}

export class Poller {
  /**
   * @param {() => void} onChange called after every read
   * @param {() => void} onUnauthorized called once if the node stops accepting the login
   */
  constructor(onChange, onUnauthorized) {
    this.onChange = onChange;
    this.onUnauthorized = onUnauthorized;
    /** @type {Set<Source<any>>} */
    this.sources = new Set();
    this.stopped = false;
    // After a 429, requests keep this distance from each other. It shrinks with every success.
    this.spacingMs = 0;
    this.nextRequestAt = 0;
    this.slowedAt = 0;
    this.lastInLine = Promise.resolve();
    this.timer = setInterval(() => this.tick(), TICK_MS);
  }

  /** @template T @param {Reading<T>} reading @returns {Source<T>} */
  add(reading) {
    const source = new Source(reading);
    this.sources.add(source);
    return source;
  }

  /** @param {Source<any>} source */
  remove(source) {
    this.sources.delete(source);
  }

  stop() {
    this.stopped = true;
    clearInterval(this.timer);
  }

  tick() {
    if (document.hidden) return;
    const now = performance.now();
    for (const source of this.sources) {
      const {trigger} = source.reading;
      if (source.busy || now < source.notBefore || !source.enabled()) continue;
      const current = trigger ? trigger() : '';
      if (now < source.dueAt && current === source.trigger) continue;
      source.trigger = current;
      this.read(source);
    }
  }

  /** @param {Source<any>} source */
  async read(source) {
    source.busy = true;
    source.dueAt = Infinity;
    let length = 0;
    let waitMs = RETRY_MS;
    try {
      source.data = await source.reading.read(async (path, timeoutMs) => {
        const response = await this.get(path, timeoutMs);
        length += response.length;
        return response.data;
      });
      source.error = undefined;
      source.updatedAt = Date.now();
      waitMs = source.reading.everyMs;
    } catch (error) {
      source.error = /** @type {import('./api.js').ApiError} */ (error);
      // A refusal is unlikely to end soon.
      if ([403, 404, 409].includes(source.error.status)) waitMs = Math.max(waitMs, source.reading.everyMs);
    }
    const now = performance.now();
    source.busy = false;
    // A refresh() during the read has set dueAt to 0, and causes another read.
    source.dueAt = Math.min(source.dueAt, now + waitMs);
    source.notBefore = now + length / BYTES_PER_MS;
    if (!this.stopped) this.onChange();
  }

  /** Waits until the next request may be sent. */
  async pace() {
    const waitMs = this.nextRequestAt - performance.now();
    if (waitMs > 0) await new Promise(resolve => setTimeout(resolve, waitMs));
    this.nextRequestAt = Math.max(this.nextRequestAt, performance.now() + this.spacingMs);
  }

  /** @param {string} path @param {number} [timeoutMs] */
  async get(path, timeoutMs) {
    this.lastInLine = this.lastInLine.then(() => this.pace());
    await this.lastInLine;
    const startedAt = performance.now();
    if (this.stopped) throw new Error('signed out');
    try {
      const response = await request('GET', path, undefined, timeoutMs);
      this.spacingMs *= 0.97;
      return response;
    } catch (error) {
      this.noteFailure(/** @type {import('./api.js').ApiError} */ (error), startedAt);
      throw error;
    }
  }

  /** @param {import('./api.js').ApiError} error @param {number} startedAt */
  noteFailure(error, startedAt) {
    if (error.status === 401 && !this.stopped) {
      // Repeating a wrong password would lock the user out.
      this.stop();
      this.onUnauthorized();
    } else if (error.status === 429) {
      // Requests that were refused together count as one refusal.
      if (startedAt > this.slowedAt) {
        this.slowedAt = performance.now();
        this.spacingMs = Math.min(Math.max(2 * this.spacingMs, SPACING_MS_MIN), SPACING_MS_MAX);
      }
      this.nextRequestAt = Math.max(this.nextRequestAt, performance.now() + error.retryAfterMs);
    }
  }
}
