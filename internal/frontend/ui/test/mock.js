// A mock of the API, for states that are slow or impossible to set up in a real cluster: 10,000
// partitions, markup in every string, a frozen move and a rate limit. The page's own files and
// their headers still come from a real node.
'use strict';
const http = require('http');

const NODES = 10;
const TOPICS = 2000;
const PARTITIONS_EACH = 5;
const MOVES = 256;

const range = (length, item) => Array.from({length}, (_, i) => item(i));

/**
 * Returns the responses by path. Every name and message ends with `suffix`. If `replicated`, the members
 * have zones, and each partition has three replicas, of which one is out of sync.
 */
function responses({suffix, replicated}, round) {
  const node = i => `n${i % NODES}${suffix}`;
  const topic = t => `topic-${String(t).padStart(4, '0')}${suffix}`;
  const text = words => words + suffix;
  const move = i => ({id: i, topic: topic(i), partition: 0, from: node(i), to: node(i + 1), reason: text('joined')});
  const report = {
    phase: 'copying', bytes_done: round * 1e6, bytes_total: 1e9, bytes_per_second: 1e6, write_bytes_per_second: 0, frozen_ms: 0,
  };
  const unusual = [
    {report: {...report, phase: 'draining', frozen_ms: 1500}},
    {blocked_details: [{rule: text('target_dead'), detail: text('the destination is dead')}], report_error: text('refused')},
    {report: {...report, last_error: text('reset'), slowed_by: node(0), stalled_seconds: 45}},
    {report: {...report, write_bytes_per_second: 4e6, budget_bytes_per_second: 1e6}},
  ];
  const members = range(NODES, i => ({
    id: node(i), addr: text('host:1'), status: 'alive', role: text('voter'), version: text('1.0'), last_seen_ms: 1,
    // The changing count makes the page read the layout as often as it ever does.
    owned_partitions: TOPICS * PARTITIONS_EACH / NODES + (i % 2 ? round : -round), outbound_moves: 0,
    ...(replicated && {zone: text('east'), followed_partitions: 2000, out_of_sync_partitions: 1000}),
    draining: i === 1, drain: {reasons: [{rule: text('owns_partitions'), detail: text('it owns partitions')}]},
  }));
  const place = (i, moving) => {
    const own = {owner: node(i), disk: '0123456789abcdef', used: true};
    if (!replicated) return {...own, target: moving ? node(i + 1) : ''};
    const replicas = range(3, r => ({node: node(i + r)}));
    return {...own, replicas, in_sync: [node(i), node(i + 1)], ...(moving && {goal: replicas.slice(1), adding: [node(i + 2)]})};
  };
  const silent = [{node: node(2), error: text('timeout')}];
  return {
    '/v1/whoami': () => ({security: false, admin: true, time_ms: Date.now()}),
    '/v1/cluster/members': () => ({leader: node(0), members}),
    '/v1/cluster/moves': () => ({
      moves: range(MOVES, i => ({...move(i), ...(unusual[i] || {report})})),
      history: range(200, i => ({...move(i), outcome: text('cleared'), why: text('aborted')})),
    }),
    '/v1/cluster/layout': () => ({
      members,
      topics: range(TOPICS, t => ({
        name: topic(t),
        partitions: range(PARTITIONS_EACH, p => place(t + p, t < MOVES && p === 0)),
      })),
    }),
    '/v1/cluster/disks': () => ({
      unanswered: silent,
      disks: range(NODES, i => ({
        node: node(i), id: 'd', path: text('/data'), state: i === 3 ? 'draining' : 'active', partitions: 7, moves_out: 0,
        problem: i === 4 ? text('read error') : undefined, total_bytes: 1e12, available_bytes: (i + 1) * 9e10,
      })),
    }),
    '/v1/cluster/plans': () => ({plans: [{
      id: 1, state: 'running', user: text('ann'), started_ms: 1, entries: 9, done: 3, moving: 1, queued: 4, dropped: 1,
      waiting_for: [text('a free slot')], why_dropped: [text('deleted')],
    }]}),
    '/v1/cluster/quarantine': () => ({
      left_out: 0, unanswered: silent,
      copies: range(2000, i => ({node: node(i), kind: text('topic'), topic: topic(i), path: text(`/q/${i}`), bytes: 1, why: text('old')})),
    }),
    '/v1/cluster/findings': () => ({findings: range(5, i => ({
      severity: i ? 'warning' : 'critical', check: text(`check${i}`), problem: text('Something is wrong.'), remedy: text('Repair it.'),
      affected: range(TOPICS, topic),
    }))}),
    '/v1/topics': () => ({
      topics: range(TOPICS, t => ({name: topic(t), partitions: PARTITIONS_EACH, parent: t % 2 ? topic(t - 1) : undefined})),
    }),
    '/v1/backlog': () => ({
      unavailable_nodes: silent,
      topics: range(TOPICS, t => ({
        name: topic(t), partitions: PARTITIONS_EACH, partitions_unavailable: t === 0 ? 1 : 0, backlog: t, in_flight: 0, size_bytes: t,
        ready: t, delayed: 0, oldest_age_seconds: t, oldest_ready_age_seconds: t, produced_per_second: t / 10, settled_per_second: 0,
        failed_per_second: 0, consumers: 1,
      })),
    }),
  };
}

/** Cuts a list of topics into pages, as the API does. */
function pageOf(body, query) {
  if (!query.has('page_token')) return body;
  const first = Number(query.get('page_token'));
  const end = first + Number(query.get('limit'));
  return {...body, topics: body.topics.slice(first, end), next_page_token: end < body.topics.length ? String(end) : ''};
}

/**
 * Starts the mock. While its `failWith` is an HTTP status, every call of the API gets that. Its
 * `bodies` replace the responses of some paths, and may be functions of the query. A body with an
 * `error` is sent with a 503. Its `replicated` gives the partitions replicas.
 */
async function startMock(realNode, suffix) {
  const mock = {suffix, replicated: false, failWith: 0, bodies: {}, requests: new Map()};
  let round = 0;
  const server = http.createServer((request, response) => {
    const url = new URL(request.url, realNode.origin);
    mock.requests.set(url.pathname, (mock.requests.get(url.pathname) || 0) + 1);
    if (url.pathname === '/ui/settings.json') {
      response.end('{"login_required":false}');
    } else if (url.pathname.startsWith('/ui/')) {
      http.get(realNode.origin + url.pathname, real => real.pipe(response.writeHead(real.statusCode, real.headers)));
    } else if (mock.failWith) {
      response.writeHead(mock.failWith, {'Retry-After': '1'}).end(JSON.stringify({error: `refused${suffix}`}));
    } else if (url.pathname in mock.bodies) {
      const given = mock.bodies[url.pathname];
      const body = typeof given === 'function' ? given(url.searchParams) : given;
      response.writeHead(body.error ? 503 : 200, body.reason ? {'X-Narad-Reason': body.reason} : {}).end(JSON.stringify(body));
    } else {
      if (url.pathname === '/v1/cluster/members') round++;
      response.end(JSON.stringify(pageOf(responses(mock, round)[url.pathname](), url.searchParams)));
    }
  });
  await new Promise(resolve => server.listen(0, '127.0.0.1', resolve));
  mock.page = `http://127.0.0.1:${server.address().port}/ui/`;
  return mock;
}

/** Returns `bodies` for a cluster of four, in which n4 is dead. It owns a partition of each of the two topics. */
function smallCluster() {
  const ids = ['n1', 'n2', 'n3', 'n4'];
  const members = ids.map(id => ({
    id, addr: `${id}:1`, status: id === 'n4' ? 'dead' : 'alive', role: 'voter', owned_partitions: id === 'n4' ? 2 : 1, outbound_moves: 0,
  }));
  const move = partition => ({id: partition, topic: 'orders', partition, from: ids[partition], to: 'n3', reason: 'joined'});
  const report = {phase: 'copying', bytes_done: 1, bytes_total: 9, bytes_per_second: 0, write_bytes_per_second: 0, frozen_ms: 0};
  const dead = [{node: 'n4', error: 'the node is dead'}];
  const topics = [{name: 'orders', partitions: 4}, {name: 'unused', partitions: 1}];
  const details = (topic, stat) => ({...topic, retention_ms: 0, visibility_timeout_ms: 1000, partition_stats: [{index: 0, ...stat}]});
  const consumers = topic => ({topic, consumers: [], truncated: false, unavailable_nodes: dead});
  return {
    '/v1/cluster/members': {leader: 'n1', members},
    '/v1/cluster/disks': {
      unanswered: dead,
      disks: ids.slice(0, 3).map(node => ({node, id: 'd', path: '/data', state: 'active', total_bytes: 9, available_bytes: 5})),
    },
    '/v1/cluster/layout': {
      members,
      topics: [{name: 'orders', partitions: ids.map(owner => ({owner, used: true}))}, {name: 'unused', partitions: [{owner: 'n4'}]}],
    },
    '/v1/cluster/moves': {
      paused: true,
      max_bytes_per_second: 10000,
      moves: [
        {...move(0), report: {...report, stalled_seconds: 32, budget_bytes_per_second: 10000}},
        {...move(1), report: {...report, phase: 'paused'}, paused_by: ['move', 'cluster']},
      ],
      history: [{...move(0), outcome: 'cleared', why: 'aborted by ann'}, {...move(1), outcome: 'given'}],
    },
    '/v1/cluster/plans': {plans: []},
    '/v1/cluster/findings': {findings: []},
    '/v1/cluster/quarantine': {copies: [], left_out: 0, unanswered: dead},
    '/v1/topics': {topics},
    '/v1/topics/orders': details(topics[0], {owner_node: 'n1', owner_liveness: 'unreachable'}),
    '/v1/topics/unused': details(topics[1], {owner_node: 'n4', owner_liveness: 'dead'}),
    '/v1/topics/orders/consumers': consumers('orders'),
    '/v1/topics/unused/consumers': consumers('unused'),
    '/v1/topics/orders/messages': {messages: [], next_page_token: '', unavailable_partitions: []},
    '/v1/topics/orders/redrives': {redrives: []},
    '/v1/topics/unused/redrives': {redrives: []},
    '/v1/backlog': {
      unavailable_nodes: dead,
      topics: topics.map((topic, i) => ({
        ...topic, partitions_unavailable: 1 - i, backlog: i ? 0 : 7, in_flight: 0, size_bytes: 0, oldest_age_seconds: 0,
        ready: i ? 0 : 7, delayed: 0, oldest_ready_age_seconds: 0, produced_per_second: 0, settled_per_second: 0, consumers: 1,
        failed_per_second: 0,
      })),
    },
  };
}

/**
 * Returns `bodies` for the same cluster with zones and replicas. orders/0 moves a replica from n1 to n3, orders/1 only
 * changes its owner, orders/2 has a follower that is behind and one that is dead, and orders/3 moves between two disks.
 */
function replicatedCluster() {
  const bodies = smallCluster();
  const {members} = bodies['/v1/cluster/members'];
  const report = {...bodies['/v1/cluster/moves'].moves[1].report, phase: 'copying'};
  [[1, 0], [2, 0], [3, 2], [1, 1]].forEach(([followed, behind], i) => Object.assign(members[i], {
    zone: ['east', 'west', 'north'][i], followed_partitions: followed, out_of_sync_partitions: behind,
  }));
  const on = (...nodes) => nodes.map(node => ({node, disk: 'd'}));
  const place = (nodes, more) => ({owner: nodes[0], used: true, replicas: on(...nodes), in_sync: nodes, ...more});
  bodies['/v1/cluster/layout'].topics = [{name: 'orders', partitions: [
    place(['n2', 'n1', 'n3'], {in_sync: ['n2', 'n1'], goal: on('n2', 'n3'), adding: ['n3']}),
    place(['n1', 'n2'], {goal: on('n2', 'n1')}),
    place(['n1', 'n3', 'n4'], {in_sync: ['n1']}),
    place(['n3', 'n2'], {goal: [...on('n3'), {node: 'n2', disk: 'e'}]}),
  ]}];
  const move = (partition, from, to, nodes, more) => ({
    id: partition, topic: 'orders', partition, from, to, from_disk: 'd', to_disk: 'd', reason: 'operator', owner: nodes[0],
    replica_nodes: nodes, in_sync_nodes: nodes, adding_nodes: [], removing_nodes: [], to_replicas: nodes, ...more,
  });
  bodies['/v1/cluster/moves'] = {
    moves: [
      move(0, 'n1', 'n3', ['n2', 'n1', 'n3'], {
        in_sync_nodes: ['n2', 'n1'], adding_nodes: ['n3'], removing_nodes: ['n1'], to_replicas: ['n2', 'n3'],
        report: {...report, write_bytes_per_second: 2048, budget_bytes_per_second: 1024},
      }),
      move(1, 'n1', 'n2', ['n1', 'n2'], {
        to_replicas: ['n2', 'n1'], report: {...report, phase: 'caught_up', bytes_done: 0, bytes_total: 0},
      }),
      move(3, 'n2', 'n2', ['n3', 'n2'], {to_disk: 'e', paused_by: ['move'], report: {...report, phase: 'paused'}}),
    ],
    history: [{
      id: 9, topic: 'orders', partition: 2, from: 'n1', to: 'n4', reason: 'replication_factor', outcome: 'moved',
      from_replicas: ['n1'], to_replicas: ['n1', 'n3', 'n4'],
    }],
  };
  return bodies;
}

module.exports = {replicatedCluster, smallCluster, startMock};
