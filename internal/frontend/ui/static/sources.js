// Says which routes the page reads, and how often. docs/operate/status-page.md has the same list.

export const HISTORY_LIMIT = 200;

/**
 * Whether the user may read the routes under /v1/cluster.
 * @param {WhoAmI} user
 */
export function maySeeCluster(user) {
  return user.admin || user.contract < 3;
}

/** @param {string} name */
export function topicPath(name) {
  return `/v1/topics/${encodeURIComponent(name)}`;
}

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

  /** @type {(path: string, everyMs: number, trigger?: () => string) => Source<any>} */
  const cluster = (path, everyMs, trigger) => poller.add({
    everyMs, trigger,
    read: get => get(`/v1/cluster/${path}`),
    enabled: () => maySeeCluster(whoami.data || user),
  });

  // Members and moves are cheap to read. A change in them triggers the reads that cost more.
  /** @type {Sources['moves']} */
  const moves = cluster('moves?detail=1', 1000);
  const running = () => (moves.data ? moves.data.moves.map(move => move.id).join() : '');
  /** @type {Sources['members']} */
  const members = cluster('members', 2000, running);
  const memberList = () => (members.data ? members.data.members : []);
  const hasLeader = () => Boolean(members.data && members.data.leader);
  const statuses = () => [hasLeader(), memberList().map(m => `${m.id} ${m.status} ${m.draining}`)].join();
  /** @type {Sources['disks']} */
  const disks = cluster('disks', 5000, statuses);
  // A member that stops responding is marked dead only later, and without a leader not at all.
  const liveness = () => [statuses(), disks.data ? disks.data.unanswered.map(m => m.node) : []].join();
  const placement = () => [memberList().map(m => `${m.id} ${m.owned_partitions}`), running()].join();
  const replicas = () => memberList().map(m => `${m.zone} ${m.followed_partitions} ${m.out_of_sync_partitions}`).join();
  const partitionCount = () => String(memberList().reduce((n, m) => n + m.owned_partitions, 0));

  return {
    user: whoami,
    members,
    moves,
    memberDetails: cluster('members?detail=1', 30000, liveness),
    disks,
    layout: cluster('layout?stale=1', 30000, () => `${placement()} ${replicas()} ${liveness()}`),
    plans: cluster('plans', 5000),
    history: cluster(`moves?history=1&limit=${HISTORY_LIMIT}`, 30000, placement),
    quarantine: cluster('quarantine', 30000, liveness),
    topics: poller.add({
      everyMs: 30000,
      trigger: partitionCount,
      read: async get => (await allPages(get, '/v1/topics')).flatMap(page => page.topics),
    }),
    backlog: poller.add({
      everyMs: 5000,
      read: async get => {
        const pages = await allPages(get, '/v1/backlog');
        const silent = new Map(pages.flatMap(page => page.unavailable_nodes).map(n => [n.node, n]));
        const topics = pages.flatMap(page => page.topics);
        trends.addBacklog(topics, Date.now());
        return {topics, unavailable_nodes: [...silent.values()]};
      },
    }),
    rates: poller.add({
      everyMs: 5000,
      enabled: () => trends.followed.length > 0,
      read: async get => {
        for (const trend of trends.followed) {
          // A topic that cannot be read must not hold up the others. Opening it shows the error.
          const topic = await get(topicPath(trend.name)).catch(() => null);
          if (topic) trends.addPartitions(topic, Date.now());
        }
      },
    }),
  };
}

/**
 * Starts reading one topic's partitions and children. This opens the topic's logs on its owners, so
 * the page leaves idle topics alone unless the user opens them.
 * @param {import('./poller.js').Poller} poller
 * @param {Trends} trends
 * @param {string} name
 * @returns {Source<TopicDetails>}
 */
export function addTopicSource(poller, trends, name) {
  const path = topicPath(name);
  return poller.add({
    everyMs: 5000,
    read: async get => {
      const topic = await get(path);
      trends.addPartitions(topic, Date.now());
      return {topic, children: topic.children ? (await get(`${path}/children`)).children : []};
    },
  });
}

/**
 * Starts reading one topic's redrives: every second while one runs.
 * @param {import('./poller.js').Poller} poller
 * @param {string} name
 * @param {() => boolean} enabled
 */
export function addRedriveSource(poller, name, enabled) {
  /** @type {Source<Redrive[]>} */
  const source = poller.add({
    everyMs: 5000,
    enabled,
    trigger: () => (!source.error && (source.data || []).some(r => r.state === 'running') ? String(Math.floor(Date.now() / 1000)) : ''),
    read: async get => (await get(`${topicPath(name)}/redrives`)).redrives,
  });
  return source;
}
