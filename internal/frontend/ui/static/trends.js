// Records each topic's backlog and rates for the charts. Pure.
//
// The backlog of all topics comes from one route. The rates come from the high watermarks and backlogs of a topic's
// partitions, which take a request for each topic, so they are recorded only for the open topic and a few active ones.
import {sum} from './format.js';
import {Series} from './series.js';

const FOLLOWED_MAX = 5;
// A topic counts as active for this long after its backlog or its size changed.
const ACTIVE_MS = 60000;
// After a longer pause, such as that of a hidden tab, the backlog in between is unknown.
const PAUSE_MS_MAX = 30000;
// Over a shorter time, the latency of the requests would distort a rate.
const RATE_MS_MIN = 1000;

export class Trend {
  /** @param {string} name */
  constructor(name) {
    this.name = name;
    this.backlog = new Series();
    /** @type {{produced: Series, settled: Series} | undefined} In messages per second. */
    this.rates = undefined;
    /** @type {{at: number, backlog: number, size: number} | undefined} The last totals, if they were complete. */
    this.totals = undefined;
    /** @type {{at: number, watermarks: number[], settled: number} | undefined} The last offsets, if they were complete. */
    this.offsets = undefined;
    this.changedAt = -Infinity;
  }

  /** @param {TopicBacklog} stats @param {number} at */
  addTotals(stats, at) {
    const before = this.totals;
    this.totals = stats.partitions_unavailable > 0 ? undefined : {at, backlog: stats.backlog, size: stats.size_bytes};
    if (!this.totals) return;
    this.backlog.add(before && at - before.at <= PAUSE_MS_MAX ? before.at : at, at, stats.backlog);
    if (before && (before.backlog !== stats.backlog || before.size !== stats.size_bytes)) this.changedAt = at;
  }

  /** @param {PartitionStats[]} partitions @param {number} at */
  addOffsets(partitions, at) {
    const before = this.offsets;
    // A partition that does not report, or is being rebuilt, would seem to get all its messages at once when it is back.
    if (partitions.some(p => p.owner_liveness || p.backlog === undefined || p.commits_wait)) {
      this.offsets = undefined;
      return;
    }
    if (before && Math.abs(at - before.at) < RATE_MS_MIN) return;
    const watermarks = partitions.map(p => p.high_watermark);
    const settled = sum(partitions, p => p.high_watermark - (p.backlog || 0));
    this.offsets = {at, watermarks, settled};
    // A partition that has lost messages says nothing about how many it has got.
    if (!before || before.watermarks.some((mark, i) => mark > (watermarks[i] || 0))) return;
    const elapsed = (at - before.at) / 1000;
    this.rates = this.rates || {produced: new Series(), settled: new Series()};
    this.rates.produced.add(before.at, at, (sum(watermarks, n => n) - sum(before.watermarks, n => n)) / elapsed);
    // A failover may forget the latest acks.
    this.rates.settled.add(before.at, at, Math.max(0, settled - before.settled) / elapsed);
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
    /** @type {Trend[]} The active topics whose rates are recorded even if they are not open. */
    this.followed = [];
  }

  /** @param {{name: string, id: string}} topic */
  of(topic) {
    const trend = this.all.get(keyOf(topic)) || new Trend(topic.name);
    this.all.set(keyOf(topic), trend);
    return trend;
  }

  /**
   * Records the backlog of all topics, and forgets those that are gone.
   * @param {TopicBacklog[]} topics
   * @param {number} at
   */
  addBacklog(topics, at) {
    /** @type {Map<string, Trend>} */
    const all = new Map();
    const active = new Set();
    for (const topic of topics) {
      const trend = this.of(topic);
      trend.addTotals(topic, at);
      all.set(keyOf(topic), trend);
      if (trend.totals && at - trend.changedAt < ACTIVE_MS) active.add(trend);
    }
    this.all = all;
    // A topic keeps its place while it is active, so that its chart has no gaps.
    this.followed = [...new Set([...this.followed.filter(trend => active.has(trend)), ...active])].slice(0, FOLLOWED_MAX);
  }

  /** @param {TopicDetails['topic']} topic @param {number} at */
  addPartitions(topic, at) {
    this.of(topic).addOffsets(topic.partition_stats, at);
  }
}
