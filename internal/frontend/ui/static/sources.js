// Says which routes the page reads, and how often.
import {readCauses} from './causes.js';
import {memoized} from './dom.js';
import {readKeys} from './keys.js';
import {queuesOf} from './marks.js';
import {mayBrowse, mayManage, maySeeCluster} from './rights.js';
import {currentRoute} from './route.js';

export const HISTORY_LIMIT = 200;

/** @param {string} name */
export function topicPath(name) {
  return `/v1/topics/${encodeURIComponent(name)}`;
}

/** @param {string} topic @param {string} id */
export function messagePath(topic, id) {
  return `${topicPath(topic)}/messages/${encodeURIComponent(id)}`;
}

/** @param {string} name */
export function userPath(name) {
  return `/v1/users/${encodeURIComponent(name)}`;
}

/** @param {string[]} views */
const showing = (...views) => views.includes(currentRoute().view);

/** @param {Get} get @param {string} route @returns {Promise<any[]>} */
async function allPages(get, route) {
  const pages = [];
  let token = '';
  do {
    const page = await get(`${route}?limit=1000&page_token=${encodeURIComponent(token)}`);
    pages.push(page);
    token = page.next_page_token;
  } while (token);
  return pages;
}

/**
 * @param {import('./poller.js').Poller} poller
 * @param {Trends} trends gets the figures for the charts
 * @param {WhoAmI} user the response that the login got
 * @returns {Sources}
 */
export function addSources(poller, trends, user) {
  /** @type {Sources['user']} */
  const whoami = poller.add({everyMs: 30000, read: get => get('/v1/whoami')});
  whoami.data = user;
  whoami.updatedAt = Date.now();
  whoami.dueAt = performance.now() + whoami.reading.everyMs;

  /** @type {(path: string, everyMs: number, trigger?: () => string, needed?: () => boolean) => Source<any>} */
  const cluster = (path, everyMs, trigger, needed = () => showing('cluster')) => poller.add({
    everyMs, trigger,
    read: get => get(`/v1/cluster/${path}`),
    enabled: () => maySeeCluster(whoami.data || user) && needed(),
  });

  /** @type {Sources['backlog']} */
  const backlog = poller.add({
    everyMs: 5000,
    read: async get => {
      const pages = await allPages(get, '/v1/backlog');
      const silent = new Map(pages.flatMap(page => page.unavailable_nodes).map(n => [n.node, n]));
      const topics = pages.flatMap(page => page.topics);
      trends.add(topics, Date.now());
      return {topics, unavailable_nodes: [...silent.values()]};
    },
  });
  const topicList = memoized((/** @type {Backlog | undefined} */ data) =>
    (data ? data.topics.map(t => `${t.name} ${t.id} ${t.partitions} ${t.paused}`).join() : ''));
  // A topic's view needs the layout only to tell which partitions of a dead member were never used.
  const needsLayout = () => showing('cluster') || (showing('topics') && backlog.data !== undefined &&
    backlog.data.topics.some(t => t.name === currentRoute().name && t.partitions_unavailable > 0));

  // Members and moves are cheap to read. A change in them triggers the reads that cost more.
  /** @type {Sources['moves']} */
  const moves = cluster('moves?detail=1', 1000);
  const running = () => (moves.data ? moves.data.moves.map(move => move.id).join() : '');
  /** @type {Sources['members']} */
  const members = cluster('members', 2000, running, () => true);
  const memberList = () => (members.data ? members.data.members : []);
  const hasLeader = () => Boolean(members.data && members.data.leader);
  const statuses = () => [hasLeader(), memberList().map(m => `${m.id} ${m.status} ${m.draining}`)].join();
  /** @type {Sources['disks']} */
  const disks = cluster('disks', 5000, statuses);
  // A member that stops responding is marked dead only later, and without a leader not at all.
  const liveness = () => [statuses(), disks.data ? disks.data.unanswered.map(m => m.node) : []].join();
  const placement = () => [memberList().map(m => `${m.id} ${m.owned_partitions}`), running()].join();
  const replicas = () => memberList().map(m => `${m.zone} ${m.followed_partitions} ${m.out_of_sync_partitions}`).join();
  const pausedTopics = () => (backlog.data ? backlog.data.topics.filter(t => t.paused).length : 0);
  // The findings cost the most, so they wait for the first responses that would trigger another read.
  const needsFindings = () => showing('queues', 'cluster') && [members, backlog].every(source => source.data || source.error);

  return {
    user: whoami,
    members,
    moves,
    memberDetails: cluster('members?detail=1', 30000, liveness),
    disks,
    layout: cluster('layout?stale=1', 30000, () => `${placement()} ${replicas()} ${liveness()}`, needsLayout),
    plans: cluster('plans', 5000),
    history: cluster(`moves?history=1&limit=${HISTORY_LIMIT}`, 30000, placement),
    quarantine: cluster('quarantine', 30000, liveness),
    findings: cluster('findings', 30000, () => `${statuses()} ${pausedTopics()}`, needsFindings),
    backlog,
    topics: poller.add({
      everyMs: 30000,
      trigger: () => topicList(backlog.data),
      read: async get => (await allPages(get, '/v1/topics')).flatMap(page => page.topics),
    }),
  };
}

/**
 * Asks for new figures after a change to a topic.
 * @param {Sources} sources
 */
export function refreshTopics({topics, backlog, findings}) {
  for (const source of [topics, backlog, findings]) source.refresh();
}

/**
 * Starts reading one topic. Reading its details opens its logs on their owners, so the page does that only in the topic's view.
 * @param {import('./poller.js').Poller} poller
 * @param {Sources} sources
 * @param {string} name
 */
export function addTopicSources(poller, sources, name) {
  const path = topicPath(name);
  const user = () => /** @type {WhoAmI} */ (sources.user.data);
  /** @type {Source<TopicDetails>} */
  const details = poller.add({
    everyMs: 5000,
    read: async get => {
      const topic = await get(path);
      return {topic, children: topic.children ? (await get(`${path}/children`)).children : []};
    },
  });
  /** @type {Source<Consumers>} */
  const consumers = poller.add({
    everyMs: 5000,
    enabled: () => !currentRoute().tab && details.data !== undefined && mayManage(user(), details.data.topic),
    read: get => get(`${path}/consumers`),
  });
  /** @type {Source<Keys>} */
  const keys = poller.add({
    everyMs: 5000,
    enabled: () => !currentRoute().tab && details.data !== undefined && Boolean(details.data.topic.fair) && mayBrowse(user(), name),
    read: get => readKeys(get, path),
  });
  const queue = () => queuesOf(sources.topics.data, sources.backlog.data).get(name);
  const hasSources = () => {
    const listed = queue();
    return listed !== undefined && listed.deadLettersOf.length > 0;
  };
  /** @type {Source<boolean>} A source may be deleted, or hidden from the user. */
  const startsWithDeadLetter = poller.add({
    everyMs: Infinity,
    enabled: () => {
      const {stats} = queue() || {};
      return stats !== undefined && stats.backlog > 0 && !hasSources() && mayBrowse(user(), name);
    },
    read: async get => (await get(`${path}/messages?limit=1`)).messages.some((/** @type {PeekedMessage} */ m) => m.dead_letter),
  });
  const hasDeadLetters = () => hasSources() || startsWithDeadLetter.data === true;
  /** @type {Source<Causes>} */
  const causes = poller.add({
    everyMs: Infinity,
    enabled: () => currentRoute().tab !== 'settings' && hasDeadLetters() && mayBrowse(user(), name),
    // A count reads every message, so a large backlog must change by a few percent first.
    trigger: () => {
      const {stats} = queue() || {};
      return stats ? stats.backlog.toPrecision(2) : '';
    },
    read: get => readCauses(get, path),
  });
  /** @type {Source<Redrive[]>} */
  const redrives = poller.add({
    everyMs: 5000,
    enabled: () => (currentRoute().tab === 'messages' || hasDeadLetters()) && mayBrowse(user(), name),
    // A running redrive is read every second.
    trigger: () => (!redrives.error && (redrives.data || []).some(r => r.state === 'running') ? String(Math.floor(Date.now() / 1000)) : ''),
    read: async get => (await get(`${path}/redrives`)).redrives,
  });
  return {details, consumers, keys, startsWithDeadLetter, causes, redrives};
}

/**
 * Starts reading the users, and the access keys of the user `name` unless that is empty.
 * @param {import('./poller.js').Poller} poller
 * @param {Sources} sources
 * @param {string} name
 */
export function addUserSources(poller, sources, name) {
  const user = () => /** @type {WhoAmI} */ (sources.user.data);
  /** @type {Source<Account[]>} */
  const accounts = poller.add({everyMs: 5000, enabled: () => user().admin, read: get => get('/v1/users')});
  /** @type {Source<AccessKey[]>} */
  const keys = poller.add({
    everyMs: 5000,
    enabled: () => name === user().username || (accounts.data || []).some(a => a.username === name),
    read: get => get(`${userPath(name)}/keys`),
  });
  return {accounts, keys};
}
