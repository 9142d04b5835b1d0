// The table of topics with their backlog, and the details of an opened topic.
import {charts} from './charts.js';
import {h, memoized, redraw} from './dom.js';
import {bytes, count, counted, millis, seconds} from './format.js';
import {OpenTopic} from './queue.js';
import {
  badge, disclosure, empty, facts, muted, note, readFailure, searchBox, section, showFirstPage, table, unanswered, unknown,
} from './widgets.js';

const CHILDREN_NAMED_MAX = 3;
/** @type {Record<string, string>} The page's words for the API's `owner_liveness`, where they differ. */
const LIVENESS_WORDS = {unreachable: 'not responding', unknown: 'not a member', unassigned: 'not assigned'};

/** @typedef {{topic: Topic, stats: TopicBacklog | undefined}} Row */

let filter = '';
let order = 'name';
/** @type {OpenTopic | null} */
let opened = null;

/** @type {(topics: Topic[], backlog: Backlog | undefined, text: string, by: string) => Row[]} */
const rowsOf = memoized((topics, backlog, text, by) => {
  const stats = new Map(backlog ? backlog.topics.map(t => [t.name, t]) : []);
  const rows = topics.filter(t => t.name.toLowerCase().includes(text)).map(topic => ({topic, stats: stats.get(topic.name)}));
  if (by === 'name') return rows;  // the API's order
  const value = (/** @type {Row} */ row) => (row.stats ? row.stats[by === 'size' ? 'size_bytes' : 'backlog'] : -1);
  return rows.sort((a, b) => value(b) - value(a));
});

/**
 * Shows a figure that covers only the partitions that reported. It is a lower bound if some did not.
 * @param {(stats: TopicBacklog) => string} text
 * @returns {(row: Row) => Content}
 */
function figure(text) {
  return ({stats}) => {
    if (!stats || stats.partitions_unavailable >= stats.partitions) return unknown();
    return stats.partitions_unavailable > 0 ? `≥ ${text(stats)}` : text(stats);
  };
}

/** @param {Row} row */
function oldestUnacked(row) {
  const {stats} = row;
  if (stats && stats.backlog + stats.in_flight === 0) return stats.partitions_unavailable > 0 ? unknown() : muted('–');
  return figure(s => seconds(s.oldest_age_seconds))(row);
}

/** @param {{replica?: boolean}} child @param {number | undefined} delayMs */
function kindOfChild({replica}, delayMs) {
  if (replica) return 'replica';
  return delayMs ? `delay child (${millis(delayMs)})` : 'child';
}

/** @param {Topic} topic */
function links(topic) {
  const children = topic.children || [];
  const more = children.length - CHILDREN_NAMED_MAX;
  const parts = [
    topic.parent && `${kindOfChild(topic, topic.fanout_delay_ms)} of ${topic.parent}`,
    children.length > 0 &&
      `children: ${children.slice(0, CHILDREN_NAMED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`,
    topic.dead_letter_topic && `dead letters go to ${topic.dead_letter_topic}`,
    topic.local_retention_ms && 'tiered',
  ];
  return muted(parts.filter(Boolean).join('; ') || '–');
}

/**
 * Returns a test for partitions that were never used, and so are empty even if their owner is down.
 * @param {Sources} sources
 * @param {Row} row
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

/** @param {TopicDetails} details @param {(p: PartitionStats) => boolean} isUnused */
function topicDetails({topic, children}, isUnused) {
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
  /** @type {[string, Content][]} */
  const tiering = usesStore ? [['Local retention', localRetention ? millis(localRetention) : 'off']] : [];
  return [
    facts([
      ['Retention', topic.retention_ms > 0 ? millis(topic.retention_ms) : 'for ever'],
      ...tiering,
      ['Visibility timeout', millis(topic.visibility_timeout_ms)],
      ['Delivery limit', topic.max_deliveries || 'none'],
      ['Owner', topic.owner || 'none'],
    ]),
    children.length > 0 && table({
      name: `children of ${topic.name}`,
      key: child => child.name,
      columns: [
        {title: 'Child', cell: child => child.name},
        {title: 'Kind', class: 'wide', cell: child => kindOfChild(child, child.delay_ms)},
        {title: 'Not yet copied', class: 'number', cell: child => `${child.lag_complete ? '' : '≥ '}${count(child.lag_messages)}`},
      ],
    }, children),
    table({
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
    }, topic.partition_stats),
  ];
}

/**
 * Opens a topic, or closes it if it is open.
 * @param {Page} page
 * @param {string} name
 */
function toggle(page, name) {
  if (opened) opened.close();
  opened = opened && opened.name === name ? null : new OpenTopic(page, name);
}

/** @param {Page} page @param {Row} row @param {OpenTopic} open */
function openedTopic({sources, trends, user}, row, open) {
  const {data, error} = open.details;
  return h('div', {class: 'details'},
    readFailure(open.name, open.details),
    open.view(user, data ? data.topic : row.topic),
    data ? [
      charts(trends.of(data.topic), {rates: !error, backlog: !sources.backlog.error}),
      topicDetails(data, neverUsed(sources, row)),
    ] : !error && empty('Loading…'));
}

/** @param {Page} page @param {Row} row */
function below(page, row) {
  const {topic, stats} = row;
  const missing = stats ? stats.partitions_unavailable : 0;
  const exhausted = stats ? stats.exhausted : 0;
  const open = opened && opened.name === topic.name && opened;
  // The details are newer than the list of topics.
  const {warnings = []} = open && open.details.data ? open.details.data.topic : topic;
  return [
    missing > 0 &&
      note('warn', `${count(missing)} of ${counted(topic.partitions, 'partition')} did not report, so the backlog is incomplete.`),
    exhausted > 0 && note('warn', `${counted(exhausted, 'message waits', 'messages wait')} for the dead-letter topic.`),
    warnings.map(warning => note('warn', warning)),
    open && openedTopic(page, row, open),
  ];
}

function tools() {
  const onchange = (/** @type {Event} */ event) => {
    order = /** @type {HTMLSelectElement} */ (event.target).value;
    showFirstPage('topics');
    redraw();
  };
  return [
    h('select', {'aria-label': 'Order of topics', onchange},
      ['name', 'backlog', 'size'].map(value => h('option', {value}, `By ${value}`))),
    searchBox('Filter topics', text => {
      filter = text;
      showFirstPage('topics');
    }),
  ];
}

/** @param {Page} page */
export function topicsSection(page) {
  const {topics, backlog} = page.sources;
  if (opened && opened.poller !== page.poller) opened = null;  // from an earlier login
  /** @type {Column<Row>[]} */
  const columns = [
    {
      title: 'Topic',
      cell: ({topic: {name}}) => disclosure(name, opened !== null && opened.name === name, () => toggle(page, name)),
    },
    {title: 'Links', class: 'links', cell: row => links(row.topic)},
    {title: 'Partitions', class: 'number', cell: row => count(row.topic.partitions)},
    {title: 'Backlog', class: 'number', cell: figure(s => count(s.backlog))},
    {title: 'Ready', class: 'number', cell: figure(s => count(s.ready))},
    {title: 'Leased', class: 'number', cell: figure(s => count(s.in_flight))},
    {title: 'Delayed', class: 'number', cell: figure(s => count(s.delayed))},
    {title: 'Oldest unacked', class: 'number', cell: oldestUnacked},
    {title: 'Size', class: 'number', cell: figure(s => bytes(s.size_bytes))},
  ];
  return section({id: 'topics', title: 'Topics', what: 'the topics', source: topics, tools: tools()}, list => {
    const rows = rowsOf(list, backlog.data, filter, order);
    return [
      !topics.error && readFailure('the backlog', backlog),
      backlog.data && unanswered('backlog', backlog.data.unavailable_nodes),
      rows.length === 0
        ? empty(list.length === 0 ? 'There are no topics to show.' : 'No topic matches the filter.')
        : table({name: 'topics', pageSize: 15, key: row => row.topic.name, below: row => below(page, row), columns}, rows),
    ];
  });
}
