// Drives the status page in a browser. The steps run in order, and each builds on the one before.
//   node page_test.js NARAD_BINARY SCREENSHOT_DIRECTORY [cluster|queue|console]
// The last argument runs only the steps of this file, of queue_steps.js or of console_steps.js.
'use strict';
const assert = require('assert').strict;
const {execFileSync} = require('child_process');
const fs = require('fs');
const path = require('path');
const {Browser, Key} = require('./browser.js');
const {Cluster, PASSWORD, call, ready, startNode} = require('./cluster.js');
const {addConsoleSteps} = require('./console_steps.js');
const {replicatedCluster, smallCluster, startMock} = require('./mock.js');
const {kill, scratch, until} = require('./processes.js');
const {addQueueSteps} = require('./queue_steps.js');

const [binary, screenshots, only] = process.argv.slice(2);
const MARKUP = '<img src=x onerror="alert(1)"><b>\'$(x)';
const WIDE = {width: 1280, height: 800};
const VIEWER = {username: 'viewer', password: 'viewer-password', grants: [{action: 'consume', patterns: ['orders']}]};

const cluster = new Cluster(binary, {
  NARAD_TESTING: '1',
  NARAD_TIMING_HEARTBEAT: '500ms',
  NARAD_TIMING_DEAD_AFTER: '6s',
  NARAD_TIMING_JOIN_RETRY: '500ms',
}, id => (id === 'n2' ? `n2 ${MARKUP}` : id));
const browser = new Browser();
let move;  // the move that the steps pause, resume and abort
let alone;  // a node outside the cluster

const steps = [];

/** Adds a step. Chromium logs every failed request; `provoked` matches those that the step causes on purpose. */
function step(name, run, provoked = null) {
  steps.push({name, run, provoked});
}

const row = (section, key) => `#${section} [data-row="${key}"]`;
const labelled = verb => `[aria-label="${verb} ${move.topic}/${move.partition}"]`;
const save = name => browser.screenshot(path.join(screenshots, `${name}.png`));
const moveInCluster = async () => (await cluster.moves()).find(m => m.id === move.id);
const dialogClosed = () => until('the dialog to close', async () => await browser.count('dialog[open]') === 0);

async function confirm(verb) {
  await browser.click('dialog[open] button', verb);
  await dialogClosed();
}

/** Sets fields of the dialog. */
function fill(values) {
  return browser.run(fields => {
    for (const [name, value] of Object.entries(fields)) document.querySelector('dialog form').elements[name].value = value;
  }, values);
}

async function switchUser(username, password) {
  await browser.click('button', 'Sign out');
  await browser.signIn(username, password);
  await browser.shows('#user', username);
}

async function assertNoMarkup() {
  assert.equal(await browser.count('main img, main b, dialog img, dialog b'), 0);
}

async function assertNoSidewaysScrolling() {
  const overflowing = await browser.run(() => Array.from(document.querySelectorAll('html, .table, .node, .tiles, dialog[open]'))
    .filter(e => e.scrollWidth > e.clientWidth).map(e => e.outerText.slice(0, 60)));
  assert.deepEqual(overflowing, []);
}

// ---- a real cluster

step('the page asks for a login, and refuses a wrong password', async () => {
  await cluster.start('n1', 'n2', 'n3');
  await cluster.call('POST', '/v1/users', VIEWER);
  await cluster.call('POST', '/v1/topics', {name: 'orders', partitions: 9});
  await cluster.fill('orders', 4500, 8000);
  await cluster.call('POST', '/v1/topics', {name: 'orders-later', parent: 'orders', partitions: 1, fanout_delay_ms: 60000});
  await browser.open(cluster.first.origin);
  await browser.signIn('admin', 'wrong');
  await browser.shows('[role=alert]', 'The user name or password is wrong.');
  await save('login');
}, /whoami .* 401/);

step('it shows the members, and stores the login only for its tab', async () => {
  const copy = path.join(cluster.nodes.get('n2').dataDir, 'topics', 'orders', 'p00000.quarantine');
  fs.mkdirSync(copy, {recursive: true});
  fs.writeFileSync(path.join(copy, 'data'), 'stranded');
  await browser.signIn('admin', PASSWORD);
  await browser.click('.top a', 'Cluster');
  await browser.shows('#summary', '3 of 3 alive');
  await browser.shows(row('members', 'n1'), /n1 alive (leader|voter) \d+\.\d+\.\d+.* 127\.0\.0\.1:\d+ \d+ .* free/);
  await browser.shows('#partitions', 'moving out');
  assert.doesNotMatch(await browser.text('#members thead, #partitions'), /Zone|Follows|sync|catching up/);
  assert.deepEqual(await browser.run(() => [document.cookie, window.localStorage.length, window.sessionStorage.length]), ['', 0, 1]);
});

step('a path with markup is shown as text, and quoted in the salvage command', async () => {
  const {dataDir} = cluster.nodes.get('n2');
  await browser.shows(row('members', 'n2'), dataDir);
  await browser.shows('#quarantine', 'narad cluster quarantine salvage n2');
  const command = await browser.text('#quarantine .command code');
  const words = execFileSync('bash', ['-c', `printf '%s\\n' ${command}`], {cwd: scratch, encoding: 'utf8'}).trim().split('\n');
  assert.deepEqual(words.slice(3), ['salvage', 'n2', `${dataDir}/topics/orders/p00000.quarantine`]);
  await assertNoMarkup();
});

step('the Content-Security-Policy refuses markup', async () => {
  await assert.rejects(browser.run(() => document.createRange().createContextualFragment('<b>')), /TrustedHTML/);
}, /TrustedHTML/);

step('topics show their backlog and children', async () => {
  await browser.click('.top a', 'Queues');
  await browser.shows(row('topics', 'orders'), /children: orders-later \S+ 0 0 4,500 0 0 .* MiB 4,500/);
  await browser.shows(row('topics', 'orders-later'), 'delay child (1 min) of orders');
  await browser.click('#topics a', 'orders');
  await browser.shows('[aria-label="children of orders"]', 'orders-later delay child (1 min) 0');
  await browser.shows('[aria-label="partitions of orders"] [data-row="8"]', /8 n\d [1-9]\d+ 0 0 0 [1-9]\d+ .* MiB/);
  await save('topic');
  await browser.goTo('cluster');
});

step('an admin sets the throttle', async () => {
  await browser.click('#moves button', 'Set throttle');
  await browser.click('dialog [name=rate]');
  await browser.press('0.0625');
  await save('throttle');
  await confirm('Set throttle');
  await browser.shows('#throttle', '64.0 KiB/s per node');
  assert.equal((await cluster.call('GET', '/v1/cluster/throttle')).max_bytes_per_second, 65536);
});

step('a node joins, and the bar of a move to it advances', async () => {
  await cluster.start('n4');
  await browser.shows(row('members', 'n4'), 'alive');
  move = await until('a move', async () => (await cluster.moves()).find(m => m.topic === 'orders'));
  const copied = () => browser.run(s => document.querySelector(s).value, `${row('moves', move.id)} progress`);
  const before = await until('the first bytes', copied);
  await until('the bar to advance', async () => await copied() > before);
  await browser.shows(row('moves', move.id), /→ n4 joined copying \d+% .* of .* MiB .*B\/s \d+ (s|min)/);
  await until('the move on the map', () => browser.count('[data-node=n4] .arriving'));
  await save('light');
});

step('the keyboard pauses and resumes a move, and refreshes keep focus and scroll position', async () => {
  await browser.tabTo(labelled('Pause'));
  await browser.press(Key.enter);
  await browser.shows('dialog[open]', 'Pause the move of orders/');
  await browser.press(Key.escape);
  await dialogClosed();
  assert.equal((await moveInCluster()).paused_by, undefined);

  await browser.press(Key.enter + Key.tab + Key.enter);
  await browser.shows(row('moves', move.id), 'paused');
  assert.deepEqual((await moveInCluster()).paused_by, ['move']);
  await dialogClosed();
  await browser.run(() => window.scrollTo(0, 40));
  const updated = await browser.text('.session');
  await until('a refresh', async () => await browser.text('.session') !== updated);
  assert.equal(await browser.run(() => window.scrollY), 40);
  assert.ok(await browser.hasFocus(labelled('Resume')));

  await browser.press(Key.enter + Key.tab + Key.enter);
  await browser.shows(row('moves', move.id), 'copying');
  await dialogClosed();
  // The move must not finish during the next steps, however slow the machine is.
  await cluster.call('PUT', '/v1/cluster/throttle', {max_bytes_per_second: 1024});
});

step('the keyboard reads the map', async () => {
  await browser.tabTo('[data-node=n4] .cells');
  await browser.shows('#selected-partition', /^orders\/\d on n\d, moving to n4/);
  await browser.tabTo('[data-node=n1] .cells');
  await browser.shows('#selected-partition', 'on n1');
  const first = await browser.text('#selected-partition');
  await browser.press(Key.right);
  await until('the next partition', async () => await browser.text('#selected-partition') !== first);
});

step('it fits a narrow screen, and has a dark scheme', async () => {
  const brightness = () => browser.run(() => Number(getComputedStyle(document.body).backgroundColor.match(/\d+/)[0]));
  assert.ok(await brightness() > 200);
  await browser.emulate({...WIDE, scheme: 'dark'});
  assert.ok(await brightness() < 50);
  await save('dark');
  await browser.emulate({width: 360, height: 740});
  await assertNoSidewaysScrolling();
  await save('narrow');
  await browser.emulate(WIDE);
});

step('a user without admin rights neither sees the move nor can abort it', async () => {
  await switchUser(VIEWER.username, VIEWER.password);
  await browser.shows('#user', 'not an admin');
  await browser.shows('main', 'Only admins may see members and moves');
  assert.equal(await browser.count('#moves'), 0);
  const status = await browser.run(async (target, {username, password}) => {
    const headers = {'Authorization': `Basic ${btoa(`${username}:${password}`)}`, 'Content-Type': 'application/json'};
    return (await fetch(target, {method: 'POST', headers, credentials: 'omit'})).status;
  }, `/v1/cluster/moves/orders/${move.partition}/abort`, VIEWER);
  assert.equal(status, 403);
  assert.ok(await moveInCluster());
  await switchUser('admin', PASSWORD);
}, /abort .* 403/);

step('an admin aborts the move, after a confirmation', async () => {
  await browser.click(labelled('Abort'));
  await confirm('Cancel');
  assert.ok(await moveInCluster());
  await browser.click(labelled('Abort'));
  await save('abort');
  await confirm('Abort move');
  await browser.shows(row('history', move.id), 'aborted joined: aborted by admin');
  await until('the row to go', async () => await browser.count(row('moves', move.id)) === 0);
  assert.equal(await moveInCluster(), undefined);
  assert.ok(await browser.hasFocus('#moves'));
});

step('a finished move changes the map, and has a receipt', async () => {
  await browser.click('#moves button', 'Set throttle');
  await browser.click('dialog [value=default]');
  await confirm('Set throttle');
  const ended = await until('a finished move', async () =>
    (await cluster.call('GET', '/v1/cluster/moves?history=1')).history.find(m => m.outcome === 'moved'));
  await until('the map to show the new owner', async () => {
    const {members} = await cluster.call('GET', '/v1/cluster/members');
    return await browser.text('.node .owned') === members.map(m => m.owned_partitions).join(' ');
  });
  await browser.click(`${row('history', ended.id)} button`);
  await browser.shows(row('history', ended.id), new RegExp(`Records ${ended.receipt.records} .* Digest ${ended.receipt.digest}`));
});

step('a plan and a drain show what they wait for', async () => {
  await browser.click('#moves button', 'Pause all');
  await confirm('Pause all');
  const [{partitions}] = (await cluster.call('GET', '/v1/cluster/layout')).topics;
  move = {topic: 'orders', partition: partitions.findIndex(p => p.owner === 'n3' && !p.target)};
  await cluster.call('POST', '/v1/cluster/plans', {entries: [{...move, to: 'n1'}]});
  await browser.shows('#drains', /Plan \d+ running 0 of 1 done .* Waiting: .*paused/);
  await until('the decommission to be accepted', async () => await cluster.call('POST', '/v1/cluster/members/n4/decommission') === null);
  await browser.shows('#drains', /Decommission of n4 draining \d partitions? left .*owns_partitions/);
  await browser.shows('#moves', 'Paused with all moves.');
});

step('a killed node shows as dead, and its move as blocked', async () => {
  await until('the move of the plan', () => browser.count(labelled('Abort')));
  cluster.kill('n3');
  await browser.shows(row('members', 'n3'), /dead .* partitions? unavailable/);
  await browser.shows('#summary', /3 of 4 alive.* on members that are dead.* not counted/);
  await browser.shows('#moves', 'source_dead');
  await save('dead');
  await browser.goTo('queues');
  await browser.shows(row('topics', 'orders'), /≥ [\d,]+ .* of 9 partitions did not report/);
  await browser.shows('#findings', /critical .* n3/);
  await save('dead-queues');
  await browser.goTo('cluster');
  await browser.click(labelled('Abort'));
  await browser.shows('dialog[open]', 'may hold the only copy');
  await confirm('Cancel');
});

step('without a leader, a newly loaded page still shows the cluster', async () => {
  cluster.kill('n2');
  cluster.kill('n4');
  await browser.shows('#no-leader', 'no leader');
  await switchUser('admin', PASSWORD);
  await browser.shows('#no-leader', 'may be out of date');
  await browser.shows(row('members', 'n1'), 'n1 alive');
  await browser.shows('#summary', '1 of 4 alive no leader, 1 dead, 2 not responding');
  await browser.shows(row('members', 'n2'), 'not responding');
  await browser.shows('[data-node=n2] .owned', /[1-9]/);
  await browser.shows('#quarantine', 'The quarantined copies on n2 could not be read');
  await save('no-leader');
}, /topics\/orders.* 503/);

step('a change that fails says so', async () => {
  await browser.click('#moves button', 'Resume all');
  await browser.click('dialog[open] button', 'Resume all');
  await browser.shows('dialog [role=alert]', /^The change failed: .*nothing was changed/);
  await confirm('Close');
}, /resume .* 503/);

step('when its own node dies, the page keeps the old data and says so', async () => {
  cluster.kill('n1');
  await browser.shows('#unreachable', /does not respond.* keeps trying\. Already dead or not responding: n2 n3 n4/);
  await browser.shows('#members', /Showing the data of \d\d:.* n4/);
  await save('unreachable');
  await browser.open('about:blank');
}, /net::ERR_/);

step('the page follows a move of replicas between zones, from its start to its end', async () => {
  const zoned = new Cluster(binary, {}, id => `zoned-${id}`, id => ({NARAD_CLUSTER_ZONE: `zone-${id}`}));
  await zoned.start('n1', 'n2', 'n3', 'n4');
  await zoned.call('POST', '/v1/topics', {name: 't', partitions: 3, replication_factor: 3});
  await zoned.fill('t', 2400, 8000);  // far more than the first chunk, which the throttle lets through
  await zoned.call('PUT', '/v1/cluster/throttle', {max_bytes_per_second: 2048});
  const [{partitions: [{replicas}]}] = (await zoned.call('GET', '/v1/cluster/layout')).topics;
  const [owner, kept, removed] = replicas.map(replica => replica.node);
  const added = [...zoned.nodes.keys()].find(id => ![owner, kept, removed].includes(id));
  const {id} = await until('the move to start', () =>
    zoned.call('POST', '/v1/cluster/moves', {topic: 't', partition: 0, replicas: [owner, kept, added]}));
  await browser.open(`${zoned.first.page}#/cluster`);
  await browser.signIn('admin', PASSWORD);
  await browser.shows(row('members', added), new RegExp(`alive zone-${added} .* \\d \\d 1 1 in`));
  const route = `${owner}, ${kept}, ${removed} → ${owner}, ${kept}, ${added}`;
  await browser.shows(row('moves', id), new RegExp(`${route} operator copying \\d+% .* ${added} \\(catching up, being added\\)`));
  await until('the move on the map', () => browser.count(`[data-node=${removed}] .followers .leaving`));
  assert.equal(await browser.count(`[data-node=${added}] .followers .arriving`), 1);
  await browser.shows(`[data-node=${added}]`, `Zone zone-${added}`);
  await save('replica-move');
  await zoned.call('DELETE', '/v1/cluster/throttle');
  await browser.shows(row('history', id), `${route} moved`);
  await until('the marks to go', async () => await browser.count('.node .arriving, .node .leaving') === 0);
  await browser.open('about:blank');
  for (const node of zoned.nodes.keys()) zoned.kill(node);
});

// ---- single nodes with other settings

step('over TLS and with security off, it needs no login and can act', async () => {
  const [cert, key] = ['cert.pem', 'key.pem'].map(name => path.join(scratch, name));
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes',
    '-subj', '/CN=localhost', '-out', cert, '-keyout', key], {stdio: 'pipe'});
  const node = await startNode(binary, path.join(scratch, 'tls'),
    {NARAD_SECURITY_ENABLED: 'false', NARAD_HTTP_TLS_CERT_FILE: cert, NARAD_HTTP_TLS_KEY_FILE: key});
  assert.match(node.page, /^https:/);
  await until('the node to be ready', () => node.child.output.includes('node ready'));
  await browser.open(`${node.page}#/cluster`);
  await browser.shows('#user', 'Security is off');
  await browser.shows('#summary', '1 of 1 alive');
  await browser.click('#moves button', 'Pause all');
  await confirm('Pause all');
  await browser.shows('#moves', 'all moves paused');
  await save('empty');
  await browser.open('about:blank');
  kill(node.child);
});

step('an admin can act and other users see only their topics', async () => {
  alone = await startNode(binary, path.join(scratch, 'alone'), {});
  await ready(alone);
  await call(alone, 'POST', '/v1/users', VIEWER);
  for (const name of ['orders', 'salaries']) await call(alone, 'POST', '/v1/topics', {name});
  await browser.open(`${alone.page}#/cluster`);
  await browser.signIn('admin', PASSWORD);
  await browser.click('#moves button', 'Pause all');
  await confirm('Pause all');
  await switchUser(VIEWER.username, VIEWER.password);
  await browser.shows('main', /^Only admins may see members and moves on this cluster\. ?$/);
  await browser.click('.top a', 'Queues');
  await browser.shows('#topics-only', 'Only admins');
  await browser.shows(row('topics', 'orders'), 'orders 0 0 0 0 0 0 –');
  assert.doesNotMatch(await browser.text('body'), /salaries|Quarantine|Cluster|Users/);
  assert.equal(await browser.count('#findings'), 0);
});

step('a user who is deleted returns to the login form', async () => {
  await call(alone, 'DELETE', `/v1/users/${VIEWER.username}`);
  await browser.shows('.login', 'no longer accepts your login');
  assert.doesNotMatch(await browser.text('body'), /orders/);
  assert.equal(await browser.run(() => window.sessionStorage.length), 0);
}, / 401 /);

// ---- the mock

step('markup and control characters in every name and message are shown as text', async () => {
  const mock = await startMock(alone, `${MARKUP}\u202e\u001b`);
  mock.replicated = true;
  await browser.open(mock.page);
  for (const section of ['topics', 'findings']) await browser.shows(`#${section}`, `${MARKUP}\\u202e\\u001b`);
  await browser.click('#findings summary');
  await browser.shows('#findings', `What to do: Repair it.${MARKUP}`);
  await assertNoMarkup();
  await browser.emulate({width: 360, height: 740});
  await assertNoSidewaysScrolling();
  await browser.emulate(WIDE);
  await browser.goTo('cluster');
  await browser.shows('#partitions', `Zone east${MARKUP}`);
  for (const section of ['members', 'partitions', 'moves', 'drains', 'history', 'quarantine']) {
    await browser.shows(`#${section}`, `${MARKUP}\\u202e\\u001b`);
  }
  await browser.click('#moves button', 'Abort');
  await browser.shows('dialog[open]', MARKUP);
  await assertNoMarkup();
  await confirm('Cancel');
  const words = execFileSync('bash', ['-c', `printf '%s\\n' ${await browser.text('#quarantine tbody:first-of-type code')}`],
    {cwd: scratch, encoding: 'utf8'}).split('\n');
  assert.equal(words[5], `/q/0${MARKUP}\u202e\u001b`);
  await browser.emulate({width: 360, height: 740});
  await assertNoSidewaysScrolling();
  await browser.emulate(WIDE);
});

let small;

step('a partition that was never used is empty everywhere, even if its owner is dead', async () => {
  small = await startMock(alone, '');
  small.bodies = smallCluster();
  await browser.open(`${small.page}#/cluster`);
  await browser.shows('#summary', /2 on members that are dead, 1 of them never used .* 1 partition not counted/);
  await browser.goTo('queues');
  await browser.shows(row('topics', 'unused'), 'unused 0 0 0 0 0 0 – ≥ 1 1 0 B 0');
  await browser.click('#topics a', 'unused');
  await browser.shows('[aria-label="partitions of unused"]', 'n4 dead never used 0 0 0 0 0 0 B');
  await browser.goTo('topics/orders');
  await browser.shows('[aria-label="partitions of orders"]', 'n1 not responding unknown unknown');
});

step('a size is divided into unfinished and finished work, and a full topic is marked', async () => {
  const {topics} = small.bodies['/v1/backlog'];
  const [, before] = topics;
  topics[1] = {...before, size_bytes: 900, finished_bytes: 700, full: 'max_size_bytes'};
  await browser.goTo('queues');
  await browser.shows(row('topics', 'unused'), /^unused full .* 900 B 700 B finished/);
  await browser.goTo('topics/unused');
  await browser.shows('#figures', 'Size 900 B 200 B unfinished 700 B finished');
  await browser.shows('main', 'The topic has reached its max_size_bytes');
  topics[1] = before;
  await browser.goTo('cluster');
});

step('a tiered topic shows its local and remote bytes, and its upload lag', async () => {
  const untiered = small.bodies['/v1/topics/unused'];
  const stats = {owner_node: 'n1', backlog: 0, in_flight: 0, oldest_offset: 0, high_watermark: 9, size_bytes: 100};
  small.bodies['/v1/topics/unused'] = {
    ...untiered,
    local_retention_ms: 5000,
    partition_stats: [
      {index: 0, ...stats, remote_bytes: 900, upload_lag_bytes: 70, upload_lag_ms: 12500},
      {index: 1, ...stats, remote_bytes: 0, upload_lag_bytes: 0, upload_lag_ms: 0},
    ],
  };
  await browser.goTo('topics/unused');
  await browser.shows('[aria-label="partitions of unused"]', /Local Remote Upload lag .* 100 B 900 B 70 B, 12 s .* 100 B 0 B none/i);
  await browser.shows('#topic-partitions', /Local retention 5.0 s/i);
  small.bodies['/v1/topics/unused'] = untiered;
  await browser.goTo('cluster');
});

step('a move that receives no data names the throttle, and the dialog shows the exact rate', async () => {
  await browser.shows(row('moves', 0), 'No data has arrived for 32 s. The throttle is 9.8 KiB/s');
  await browser.click('#moves button', 'Set throttle');
  const prefilled = await browser.run(() => ['rate', 'unit'].map(name => document.querySelector(`dialog [name=${name}]`).value));
  assert.deepEqual(prefilled, ['9.765625', '1024']);
  await confirm('Cancel');
  await browser.emulate({width: 390, height: 740});
  assert.equal(await browser.run(() => {
    const left = selector => document.querySelector(selector).getBoundingClientRect().left;
    return left('#moves .tools .badge') - left('#moves h2');
  }), 0);
  await browser.emulate(WIDE);
});

step('a move with two pauses names both, and stays paused after Resume', async () => {
  await browser.shows(row('moves', 1), 'Paused on its own, and with all moves.');
  small.bodies['/v1/cluster/moves/orders/1/resume'] = {error: 'the leader changed'};
  await browser.click('[aria-label="Resume orders/1"]');
  await browser.shows('dialog[open]', 'It stays paused with all moves.');
  await browser.click('dialog[open] button', 'Resume move');
  await browser.shows('dialog [role=alert]', 'may or may not have been made: the leader changed');
  small.bodies['/v1/cluster/moves/orders/1/resume'] = {};
  await confirm('Resume move');
  await browser.shows('#result', 'The move of orders/1 stays paused with all moves.');
  await save('small');
}, /resume .* 503/);

step('the filters find what is shown, and say when nothing matches', async () => {
  await browser.shows(row('history', 1), 'given');
  await browser.click('[aria-label="Filter history"]');
  await browser.press('aborted by ann');
  await browser.shows('#history tbody', /^orders\/0 n1 → n3 aborted joined: aborted by ann[ –]*$/);
  await browser.click('[aria-label="Highlight topics"]');
  await browser.press('zzz');
  await browser.shows('#partitions', 'No topic matches.');
});

step('a member that stops responding counts as down in the tiles, the quarantine and the links', async () => {
  const quarantine = small.bodies['/v1/cluster/quarantine'];
  const {unanswered} = quarantine;
  small.bodies['/v1/cluster/members'].leader = '';
  await browser.shows('#summary', '3 of 4 alive no leader, 1 dead');
  small.bodies['/v1/cluster/disks'].unanswered = quarantine.unanswered = [...unanswered, {node: 'n2', error: 'timeout'}];
  await browser.shows('#summary', /2 of 4 alive no leader, 1 dead, 1 not responding .* 3 on members that are dead or not responding/);
  const noticed = Date.now();
  await browser.shows('#quarantine', 'The quarantined copies on n2 could not be read');
  assert.ok(Date.now() - noticed < 15000, 'the page must not wait for its next regular read, after 30 s');
  small.failWith = 502;
  await browser.shows('#unreachable', 'Try another member: n1 n3. Already dead or not responding: n2 n4.');
  await browser.open('about:blank');
}, / 502 /);

let replicated;

step('members show their zone, and how many replicas they follow and lack', async () => {
  replicated = await startMock(alone, '');
  replicated.bodies = replicatedCluster();
  await browser.open(`${replicated.page}#/cluster`);
  await browser.shows(row('members', 'n3'), /alive north .* 1 3 2 1 in/);
  await browser.shows(row('members', 'n4'), /dead – .* 2 1 1 –/);
  replicated.bodies['/v1/cluster/members'].members[1].draining = true;
  await browser.shows('#drains', 'Decommission of n2 draining 3 partitions left');
  await browser.shows(row('members', 'n2'), /draining west .* 1 2 0 –/);  // a hand-over brings no replica
});

step('the map tells followers apart that are behind, added, removed or changing disks', async () => {
  await browser.shows('[data-node=n3]', /Zone north .*Follows 2/);
  const marks = () => browser.run(() => Array.from(document.querySelectorAll('.followers'), block =>
    Array.from(block.querySelectorAll('.behind, .leaving, .arriving'), mark => mark.getAttribute('class')).join()));
  assert.deepEqual(await marks(), ['leaving', 'leaving', 'behind,arriving', 'behind']);
  await browser.tabTo('[data-node=n2] .followers');
  await browser.shows('#selected-partition', 'orders/1 on n1 (owner), n2 (in sync), to be owned by n2');
  await browser.press(Key.right);
  await browser.shows('#selected-partition', 'orders/3 on n3 (owner), n2 (in sync, changing disks)');
  await browser.tabTo('[data-node=n3] .followers');
  await browser.shows('#selected-partition', 'orders/0 on n2 (owner), n1 (in sync, being removed), n3 (catching up, being added)');
  await browser.press(Key.right);
  await browser.shows('#selected-partition', 'orders/2 on n1 (owner), n3 (catching up), n4 (out of sync)');
  await save('replicas');
  for (const width of [360, 900]) {
    await browser.emulate({width, height: 740});
    await assertNoSidewaysScrolling();
  }
  await browser.emulate(WIDE);
});

step('moves of replicas show all replicas, in the list, the dialogs and the history', async () => {
  await browser.shows(row('moves', 0), /n2, n1 → n2, n3 operator copying 11% .* Replicas: n2 \(owner\), n1 \(in sync, being removed\)/);
  await browser.shows(row('moves', 0), 'Raise the limit so that the copy can catch up.');
  await browser.shows(row('moves', 1), 'n1, n2 → n2, n1 operator caught up nothing to copy');
  await browser.shows(row('moves', 3), 'n2: d → e operator paused');
  await browser.shows(row('history', 9), 'n1 → n1, n3, n4 moved');
  for (const [button, text] of [
    ['[aria-label="Pause orders/0"]', 'n2 goes on serving'],
    ['[aria-label="Abort orders/0"]', 'The replicas stay on n2, n1. What was copied to n3 is given up, unless'],
    ['#moves .tools button:last-child', 'Moves that replace a lost replica continue.'],
  ]) {
    await browser.click(button);
    await browser.shows('dialog[open]', text);
    await confirm('Cancel');
  }
});

let large;

async function reportLongestTask() {
  await browser.frames();
  // The time depends on the machine, so it is reported and not checked.
  const longest = await browser.run(() => window.longestTaskMs);
  console.log(`     the longest task of the browser took ${longest ? Math.round(longest) : 'under 50'} ms`);
}

step('10,000 partitions with three replicas need few elements, and can be searched', async () => {
  large = await startMock(alone, '');
  large.replicated = true;
  await browser.open(`${large.page}#/cluster`);
  await browser.shows('#summary', /10,000 .* not counted/);
  await browser.shows('#moves', /target_dead .* frozen 1\.5 s.* No data has arrived for 45 s.* Will not converge/);
  await browser.shows('[data-node=n9] .owned', '1,000');
  await browser.shows('[data-node=n9] .follows', '2,000');
  await save('large');
  assert.ok(await browser.count('*') < 4000, 'the number of elements must not grow with the partitions');

  await browser.run(() => {
    window.longestTaskMs = 0;
    new PerformanceObserver(list => {
      window.longestTaskMs = Math.max(window.longestTaskMs, ...list.getEntries().map(task => task.duration));
    }).observe({type: 'longtask'});
  });
  const layouts = large.requests.get('/v1/cluster/layout');
  await browser.tabTo('[data-node=n0] .cells');
  await browser.press(Key.end);
  await browser.shows('#selected-partition', 'topic-1999/1 on n0');
  await browser.click('[aria-label="Highlight topics"]');
  await browser.press('topic-01');
  await until('the layout to be read again', () => large.requests.get('/v1/cluster/layout') > layouts);
  await reportLongestTask();
});

step('2,000 topics need few elements and requests, and can be sorted and searched', async () => {
  await browser.run(() => { window.longestTaskMs = 0; });
  await browser.goTo('queues');
  await browser.shows('#topics', '1–25 of 2,000');
  await browser.shows('#figures', 'Ready ≥ 1,999,000');
  await browser.click('#findings summary');
  await browser.shows('#findings', /topic-0019 and 1,980 more .* All 5 findings/);
  assert.ok(await browser.count('*') < 1500, 'the number of elements must not grow with the topics');
  await browser.click('[aria-label="Next page of topics"]');
  await browser.shows('#topics tbody', /^topic-0025 /);
  await browser.click('#topics thead button', 'Ready');
  await browser.shows('#topics tbody', /^topic-1999 .* topic-1975 /);
  await save('large-queues');
  for (const width of [360, 900, 1100, WIDE.width]) {
    await browser.emulate({...WIDE, width});
    await assertNoSidewaysScrolling();
  }
  await browser.click('#topics thead button', 'Ready');
  await browser.shows('#topics tbody', /^topic-0000 /);
  await browser.press('/1999');
  await browser.shows('#topics tbody', /^topic-1999 child of topic-1998 200 0 0 1,999 0 0 33 min 19 s ≥ 1 1 2.0 KiB 1,999$/);
  assert.ok(![...large.requests.keys()].some(target => target.startsWith('/v1/topics/')), 'a topic in the list must cost no request');
  await reportLongestTask();
});

step('it says when it is rate-limited, and recovers', async () => {
  large.failWith = 429;
  await browser.shows('#rate-limited', 'refreshes less often');
  large.failWith = 0;
  await until('the notice to go', async () => await browser.count('#rate-limited') === 0);
}, / 429 /);

// ---- the other files

const helpers = {
  step, binary, browser, MARKUP, WIDE, row, save, fill, confirm, dialogClosed, switchUser, assertNoMarkup, assertNoSidewaysScrolling,
};
if (only && only !== 'cluster') steps.length = 0;
if (!only || only === 'queue') addQueueSteps(helpers);
if (!only || only === 'console') addConsoleSteps(helpers);

async function main() {
  fs.mkdirSync(screenshots, {recursive: true});
  await browser.start();
  await browser.emulate(WIDE);
  let earlier = null;
  for (const {name, run, provoked} of steps) {
    const started = Date.now();
    try {
      await run();
      // Chromium may log a failed request only after the page has handled it, and so during the next step.
      const expected = [provoked, earlier].filter(Boolean);
      assert.deepEqual((await browser.consoleMessages()).filter(message => !expected.some(e => e.test(message))), []);
    } catch (error) {
      console.error(`FAIL ${name}\n${error.stack}\nconsole:`, await browser.consoleMessages());
      for (const [id, node] of cluster.nodes) console.error(`---- the end of the log of ${id}\n${node.child.output.slice(-1500)}`);
      await save('failure');
      console.error(`the screenshots are in ${screenshots}`);
      return 1;
    }
    earlier = provoked;
    console.log(`ok   ${name} (${((Date.now() - started) / 1000).toFixed(1)} s)`);
  }
  return 0;
}

main().then(process.exit, error => {
  console.error(error);
  process.exit(1);
});
