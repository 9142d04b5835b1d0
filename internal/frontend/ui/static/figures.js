// A topic's figures, for the table of queues and for the tiles.
import {h} from './dom.js';
import {bytes, count, rounded, seconds, sum} from './format.js';
import {muted, unknown} from './widgets.js';

/** @type {Record<string, Figure>} By the name that the address uses for sorting. */
export const FIGURES = {
  ready: {title: 'Ready', of: s => s.ready, text: count},
  leased: {title: 'Leased', of: s => s.in_flight, text: count},
  delayed: {title: 'Delayed', of: s => s.delayed, text: count},
  oldest: {title: 'Oldest ready', of: s => (s.ready > 0 ? s.oldest_ready_age_seconds : -1), text: seconds},
  produced: {title: 'Produced/s', of: s => s.produced_per_second, text: rounded},
  settled: {title: 'Settled/s', of: s => s.settled_per_second, text: rounded},
  failed: {title: 'Failed/s', of: s => s.failed_per_second, text: rounded},
  dead: {title: 'Dead letters/s', of: s => s.dead_lettered_per_second, text: rounded},
  consumers: {title: 'Consumers', of: s => s.consumers, text: count, fromAllNodes: true},
  size: {title: 'Size', of: s => s.size_bytes, text: bytes},
  backlog: {title: 'Backlog', of: s => s.backlog, text: count},
};

/**
 * Shows a figure of one topic, or its sum over several. It is a lower bound if some partitions or nodes did not report.
 * @param {Page} page
 * @param {Figure} figure
 * @param {TopicBacklog[] | undefined} topics
 * @returns {Content}
 */
export function figureOf({sources}, {of, text, fromAllNodes}, topics) {
  if (!topics) return unknown();
  let total = 0;
  for (const stats of topics) {
    const value = of(stats);
    if (value === undefined) return unknown();
    total += value;
  }
  const {data} = sources.backlog;
  if (fromAllNodes) return data && data.unavailable_nodes.length > 0 ? `≥ ${text(total)}` : text(total);
  if (topics.length > 0 && topics.every(s => s.partitions_unavailable >= s.partitions)) return unknown();
  const partial = topics.some(s => s.partitions_unavailable > 0);
  if (total < 0) return partial ? unknown() : muted('–');
  if (partial) return `≥ ${text(total)}`;
  return total === 0 ? muted(text(0)) : text(total);
}

/**
 * Divides the size of the topics into unfinished and finished work. Returns nothing if none is known to be finished.
 * @param {TopicBacklog[] | undefined} topics
 */
export function partsOfSize(topics = []) {
  const finished = sum(topics, s => s.finished_bytes || 0);
  if (finished === 0) return undefined;
  return {unfinished: `${bytes(sum(topics, s => s.size_bytes) - finished)} unfinished`, finished: `${bytes(finished)} finished`};
}

/** @param {Page} page @param {string[]} names of figures @param {TopicBacklog[] | undefined} topics */
export function figureTiles(page, names, topics) {
  const {data, error} = page.sources.backlog;
  const parts = partsOfSize(topics);
  return h('dl', {key: 'figures', id: 'figures', class: error ? 'tiles stale' : 'tiles'}, names.map(name =>
    h('div', {key: name, class: 'plain'},
      h('dt', null, FIGURES[name].title),
      h('dd', {class: 'value'}, data || error ? figureOf(page, FIGURES[name], topics) : muted('–')),
      name === 'size' && parts && [h('dd', {class: 'part'}, parts.unfinished), h('dd', {class: 'part'}, parts.finished)])));
}
