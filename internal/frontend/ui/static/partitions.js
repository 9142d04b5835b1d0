// The partitions and the children of one topic.
import {bytes, count, millis, seconds} from './format.js';
import {kindOfChild} from './marks.js';
import {topicLink} from './route.js';
import {badge, muted, panel, table, unknown} from './widgets.js';

/** @type {Record<string, string>} The page's words for the API's `owner_liveness`, where they differ. */
const LIVENESS_WORDS = {unreachable: 'not responding', unknown: 'not a member', unassigned: 'not assigned'};

/**
 * Returns a test for partitions that were never used, and so are empty even if their owner is down.
 * @param {Sources} sources
 * @param {Queue} queue
 * @returns {(p: PartitionStats) => boolean}
 */
function neverUsed({layout}, {topic, stats}) {
  const placed = layout.data && layout.data.topics.find(t => t.name === topic.name);
  if (placed) return p => p.index < placed.partitions.length && !placed.partitions[p.index].used;
  // Not every user may read the layout. A complete backlog means that no used partition has a dead owner.
  return p => p.owner_liveness === 'dead' && stats !== undefined && stats.partitions_unavailable === 0;
}

/** @param {PartitionStats} p */
function uploadLag(p) {
  return p.upload_lag_bytes ? `${bytes(p.upload_lag_bytes)}, ${seconds(Math.floor((p.upload_lag_ms || 0) / 1000))}` : muted('none');
}

/** @param {Sources} sources @param {Queue} queue @param {TopicDetails} details */
export function partitionSections(sources, queue, {topic, children}) {
  const isUnused = neverUsed(sources, queue);
  const owner = (/** @type {PartitionStats} */ p) => [p.owner_node, p.owner_liveness &&
    [' ', badge('bad', LIVENESS_WORDS[p.owner_liveness] || p.owner_liveness), isUnused(p) && muted(' never used')]];
  /** @type {(title: string, of: (p: PartitionStats) => number | undefined, text?: (n: number) => string) => Column<PartitionStats>} */
  const number = (title, of, text = count) => ({
    title, class: 'number',
    cell: p => {
      if (p.owner_liveness) return isUnused(p) ? text(0) : unknown();
      const value = of(p);
      return value === undefined ? unknown() : text(value);
    },
  });
  const localRetention = topic.local_retention_ms;
  // A topic that no longer uploads may still have messages in the store.
  const usesStore = topic.partition_stats.some(p => p.remote_bytes !== undefined);
  /** @type {Column<PartitionStats>[]} */
  const sizes = !usesStore ? [number('Size', p => p.size_bytes, bytes)] : [
    number('Local', p => p.size_bytes, bytes),
    {title: 'Remote', class: 'number', cell: p => bytes(p.remote_bytes || 0)},
    {title: 'Upload lag', class: 'number', cell: p => (p.owner_liveness && !isUnused(p) ? unknown() : uploadLag(p))},
  ];
  const tiering = usesStore && muted(`Local retention ${localRetention ? millis(localRetention) : 'off'}`);
  return [
    children.length > 0 && panel({id: 'children', title: 'Children'}, table({
      name: `children of ${topic.name}`,
      key: child => child.name,
      columns: [
        {title: 'Child', cell: child => topicLink(child.name)},
        {title: 'Kind', class: 'wide', cell: child => kindOfChild(child, child.delay_ms)},
        {title: 'Not yet copied', class: 'number', cell: child => `${child.lag_complete ? '' : '≥ '}${count(child.lag_messages)}`},
      ],
    }, children)),
    panel({id: 'topic-partitions', title: 'Partitions', tools: tiering}, table({
      name: `partitions of ${topic.name}`,
      pageSize: 12,
      key: p => p.index,
      columns: [
        {title: 'Partition', cell: p => p.index},
        {title: 'Owner', class: 'wide', cell: owner},
        number('Backlog', p => p.backlog),
        number('Leased', p => p.in_flight),
        number('Delayed', p => (p.backlog === undefined ? undefined : p.delayed || 0)),
        number('Oldest offset', p => p.oldest_offset),
        number('High watermark', p => p.high_watermark),
        ...sizes,
      ],
    }, topic.partition_stats)),
  ];
}
