// The first view: the table of all topics, with a filter and an order that are part of the address.
import {sparkline} from './charts.js';
import {h, memoized} from './dom.js';
import {FIGURES, figureOf, figureTiles, partsOfSize} from './figures.js';
import {findings} from './findings.js';
import {count} from './format.js';
import {isPaused, isUnattended, problems, queuesOf, relations, tags} from './marks.js';
import {mayOnSomeTopic, maySeeCluster} from './rights.js';
import {currentRoute, go, setParameter, topicLink} from './route.js';
import {createTopic} from './topic-actions.js';
import {button, empty, readFailure, section, showFirstPage, table, unanswered} from './widgets.js';

/** @type {{name: string, title: string, test: (queue: Queue) => boolean}[]} */
const KINDS = [
  {name: '', title: 'All topics', test: () => true},
  {name: 'backlog', title: 'With a backlog', test: ({stats}) => !stats || stats.backlog > 0 || stats.partitions_unavailable > 0},
  {name: 'unattended', title: 'Ready, no consumers', test: isUnattended},
  {name: 'dead-letters', title: 'Dead-letter topics', test: queue => queue.deadLettersOf.length > 0},
  {name: 'paused', title: 'Paused', test: isPaused},
];

/** @param {Queue} queue */
const copiesOf = queue => queue.topic.replication_factor || 1;

/** @param {Queue} queue @param {string} by */
function sortValue(queue, by) {
  if (by === 'copies') return copiesOf(queue);
  const value = queue.stats && FIGURES[by].of(queue.stats);
  return value === undefined ? -Infinity : value;
}

/**
 * `sort` is the name of a column, after a minus sign for a descending order.
 * @type {(queues: Map<string, Queue>, filter: string, show: string, sort: string) => Queue[]}
 */
const rowsOf = memoized((queues, filter, show, sort) => {
  const words = filter.toLowerCase().split(/\s+/);
  const kind = KINDS.find(k => k.name === show) || KINDS[0];
  const rows = [...queues.values()].filter(q => words.every(word => q.topic.name.toLowerCase().includes(word)) && kind.test(q));
  const by = sort.replace(/^-/, '');
  const sign = by === sort ? 1 : -1;
  if (by === 'copies' || Object.keys(FIGURES).includes(by)) return rows.sort((a, b) => sign * (sortValue(a, by) - sortValue(b, by)) || 0);
  return sign > 0 ? rows : rows.reverse();  // the API lists them by name
});

/** @param {string} name */
const parameter = name => currentRoute().query.get(name) || '';

/** @param {string} name @param {string} value */
function choose(name, value) {
  showFirstPage('topics');
  setParameter(name, name === 'sort' && value === 'name' ? '' : value);
}

/** @param {Page} page */
function shownRows({sources}) {
  return rowsOf(queuesOf(sources.topics.data, sources.backlog.data), parameter('filter'), parameter('show'), parameter('sort'));
}

/** @param {Page} page @returns {(Column<Queue> & {name: string})[]} */
function columnsOf(page) {
  /** @param {string} name */
  const figure = name => ({
    name, title: FIGURES[name].title, class: 'number',
    cell: (/** @type {Queue} */ {stats}) => figureOf(page, FIGURES[name], stats && [stats]),
  });
  const backlog = figure('backlog');
  const size = figure('size');
  const sizeCell = (/** @type {Queue} */ queue) => {
    const parts = partsOfSize(queue.stats && [queue.stats]);
    return [size.cell(queue), parts && h('p', {class: 'part', title: parts.unfinished}, parts.finished)];
  };
  return [
    {name: 'name', title: 'Topic', class: 'topic', cell: queue => [topicLink(queue.topic.name), tags(queue), relations(queue, String)]},
    ...['produced', 'settled', 'failed', 'ready', 'leased', 'delayed', 'oldest', 'consumers'].map(figure),
    {name: 'copies', title: 'Copies', class: 'number', cell: queue => count(copiesOf(queue))},
    {...size, class: 'number optional', cell: sizeCell},
    {...backlog, class: 'number optional trend', cell: queue => [backlog.cell(queue), sparkline(page.trends.of(queue.topic).backlog)]},
  ];
}

/**
 * A figure is first sorted with its largest value at the top.
 * @param {string} name
 */
const firstOrder = name => (name === 'name' ? name : `-${name}`);

/** @param {Column<Queue> & {name: string}} column @returns {Column<Queue>} */
function sortable(column) {
  const {name} = column;
  const sort = parameter('sort') || 'name';
  const order = (sort === name && 'ascending') || (sort === `-${name}` && 'descending');
  const reversed = order === 'ascending' ? `-${name}` : name;
  return {...column, order, sort: () => choose('sort', order ? reversed : firstOrder(name))};
}

/** @param {Page} page @param {{name: string, title: string}[]} columns */
function tools(page, columns) {
  const oninput = (/** @type {Event} */ event) => {
    const {name, value} = /** @type {HTMLInputElement} */ (event.target);
    choose(name, value);
  };
  const onkeydown = (/** @type {KeyboardEvent} */ event) => {
    const [first] = shownRows(page);
    if (event.key === 'Enter' && first) go('topics', first.topic.name);
  };
  const sortedBy = (parameter('sort') || 'name').replace(/^-/, '');
  return [
    h('input', {
      'type': 'search', 'name': 'filter', 'aria-label': 'Filter topics', 'aria-keyshortcuts': '/', 'placeholder': 'Filter topics',
      'spellcheck': 'false', 'autocapitalize': 'none', 'autocomplete': 'off', '.value': parameter('filter'), oninput, onkeydown,
    }),
    h('select', {'name': 'show', 'aria-label': 'Kind of topics', 'onchange': oninput},
      KINDS.map(({name, title}) => h('option', {'value': name, '.selected': name === parameter('show')}, title))),
    // A narrow screen has no column headings to sort by.
    h('select', {'name': 'sort', 'class': 'narrow-only', 'aria-label': 'Order of topics', 'onchange': oninput},
      columns.map(({name, title}) =>
        h('option', {'value': firstOrder(name), '.selected': name === sortedBy}, `By ${title.toLowerCase()}`))),
    mayOnSomeTopic(page.user, 'create') && button('New topic…', () => createTopic(page), {class: 'primary'}),
  ];
}

/** @param {Page} page */
export function queuesView(page) {
  const {user, sources: {topics, backlog}} = page;
  const columns = columnsOf(page);
  return [
    findings(page),
    figureTiles(page, ['produced', 'settled', 'ready', 'leased', 'delayed', 'size'], backlog.data && backlog.data.topics),
    section({id: 'topics', title: 'Queues', what: 'the topics', source: topics, tools: tools(page, columns)}, list => {
      const rows = shownRows(page);
      return [
        !topics.error && readFailure('the backlog', backlog),
        backlog.data && unanswered('backlog', backlog.data.unavailable_nodes),
        rows.length === 0
          ? empty(list.length === 0 ? 'There are no topics to show.' : 'No topic matches the filter.')
          : table({name: 'topics', pageSize: 25, key: queue => queue.topic.name, below: problems, columns: columns.map(sortable)}, rows),
        !maySeeCluster(user) && h('p', {id: 'topics-only', class: 'note plain'},
          'These are the topics that you own or have a grant for. Only admins may see the others, and the cluster.'),
      ];
    }),
  ];
}
