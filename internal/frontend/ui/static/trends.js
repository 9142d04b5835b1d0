// Records each topic's backlog and rates for the charts. Pure.
import {Series} from './series.js';

// After a longer pause, such as that of a hidden tab, the values in between are unknown.
const PAUSE_MS_MAX = 30000;

export class Trend {
  constructor() {
    this.backlog = new Series();
    // These are in messages per second.
    this.produced = new Series();
    this.settled = new Series();
    /** @type {number | undefined} The time of the last figures, if they were complete. */
    this.at = undefined;
  }

  /** @param {TopicBacklog} stats @param {number} at */
  add(stats, at) {
    const from = this.at !== undefined && at - this.at <= PAUSE_MS_MAX ? this.at : at;
    this.at = stats.partitions_unavailable > 0 ? undefined : at;
    if (this.at === undefined) return;
    this.backlog.add(from, at, stats.backlog);
    this.produced.add(from, at, stats.produced_per_second);
    this.settled.add(from, at, stats.settled_per_second);
  }
}

/**
 * A topic that is deleted and created again has another id, and so starts a new trend.
 * @param {{name: string, id: string}} topic
 */
const keyOf = topic => `${topic.name} ${topic.id}`;

export class Trends {
  constructor() {
    /** @type {Map<string, Trend>} */
    this.all = new Map();
  }

  /** @param {{name: string, id: string}} topic */
  of(topic) {
    return this.all.get(keyOf(topic)) || new Trend();
  }

  /**
   * Records the figures of all topics, and forgets those that are gone.
   * @param {TopicBacklog[]} topics
   * @param {number} at
   */
  add(topics, at) {
    this.all = new Map(topics.map(topic => [keyOf(topic), this.of(topic)]));
    for (const topic of topics) this.of(topic).add(topic, at);
  }
}
