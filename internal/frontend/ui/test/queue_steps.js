// The steps of page_test.js for a topic's messages, its charts and the stored login. They need none of the other steps.
'use strict';
const assert = require('assert').strict;
const fs = require('fs');
const path = require('path');
const {Key} = require('./browser.js');
const {PASSWORD, call, produceTo, ready, startNode} = require('./cluster.js');
const {smallCluster, startMock} = require('./mock.js');
const {kill, scratch, until} = require('./processes.js');

const BIG_NUMBERS = '{"id":12345678901234567890,"price":1.10}';
const LARGE = 'x'.repeat(300000);
const BINARY = Buffer.from([0xff, 0x00, 0x3c]);
const WORKER = {
  username: 'worker', password: 'worker-password',
  grants: [{action: 'consume', patterns: ['jobs*']}, {action: 'produce', patterns: ['busy']}, {action: 'create', patterns: ['slow']}],
};

const base64 = data => Buffer.from(data).toString('base64');
const message = (payload, more) => ({payload: base64(payload), payload_encoding: 'base64', partition: 0, ...more});

/** Adds the steps. The argument has the helpers of page_test.js. */
function addQueueSteps(helpers) {
  const {step, binary, browser, MARKUP, WIDE, row, save, fill, confirm, switchUser, assertNoMarkup, assertNoSidewaysScrolling} = helpers;
  let node, mock, ids;
  const api = (method, target, body) => call(node, method, `/v1/topics/${target}`, body);
  const peek = async topic => (await api('GET', `${topic}/messages?encoding=base64`)).messages;
  const stored = () => browser.run(() => window.sessionStorage.length);
  const reload = () => browser.send('POST', '/refresh', {});
  const act = text => browser.click('#topic-actions button', text);
  const openMessage = place => browser.click(`${row('messages', place)} .disclosure`);
  const listed = n => until(`${n} messages in the list`, async () => await browser.count('#messages tbody') === n);
  const browse = () => browser.click('#topic-tabs a', 'Messages');
  const produce = (topic, messages) => produceTo(node, topic, messages);

  async function open(topic) {
    await browser.click('.top a', 'Queues');
    await browser.click('#topics th a', topic);
    await browser.shows('#topic-partitions', 'High watermark');
  }

  step('a reload keeps the login, but only in its tab', async () => {
    node = await startNode(binary, path.join(scratch, 'queue'), {});
    await ready(node);
    await call(node, 'POST', '/v1/users', WORKER);
    for (const topic of [
      {name: 'busy'}, {name: 'jobs-dead'},
      {name: 'jobs', max_deliveries: 5, dead_letter_topic: 'jobs-dead', visibility_timeout_ms: 600000},
      {name: 'slow', retention_ms: 3600000, redelivery_backoff_ms: 7200000},
    ]) await call(node, 'POST', '/v1/topics', {partitions: 3, ...topic});
    await produce('jobs', [message('leased')]);
    await api('GET', 'jobs/consume?wait=5s');
    ids = await produce('jobs', [
      message(BIG_NUMBERS),
      message(`${MARKUP}\u001b\u202e\nsecond line`, {key: `${MARKUP}\u0007`, headers: {note: MARKUP, raw: {base64: base64(BINARY)}}}),
      message(BINARY, {key: base64(BINARY), key_encoding: 'base64'}),
      message(LARGE),
      message('later', {delay_ms: 600000}),
      ...Array.from({length: 20}, (_, i) => message(`filler ${i}`, {partition: 2})),
    ]);

    await browser.open(node.page);
    await browser.signIn('admin', PASSWORD);
    await browser.shows('#user', 'admin');
    await reload();
    await browser.shows('#user', 'admin');
    const first = await browser.send('GET', '/window');
    await browser.send('POST', '/window', {handle: (await browser.send('POST', '/window/new', {type: 'tab'})).handle});
    await browser.open(node.page);
    await browser.shows('.login', 'Sign in');
    await browser.send('DELETE', '/window');
    await browser.send('POST', '/window', {handle: first});
  });

  step('topics show their ready, leased and delayed messages, and their warnings', async () => {
    await browser.shows(row('topics', 'jobs'), /dead letters go to jobs-dead \S+ 0 0 24 1 1 .* 26$/);
    await browser.shows(row('topics', 'slow'), 'raise the retention, or shorten the backoff');
    await produce('busy', [message('for the step that checks the charts')]);
  });

  step('messages are listed in pages, and by state and partition', async () => {
    await open('jobs');
    await browse();
    await listed(20);
    await browser.shows(row('messages', '0:0'), /leased .* at 127.0.0.1 0 0 1 – leased/);
    await browser.click('[aria-label="Next page of messages"]');
    await listed(6);
    assert.ok(await browser.hasFocus('[aria-label="Next page of messages"][aria-disabled=true]'));
    await browser.click('#messages option', 'delayed');
    await browser.shows('#messages tbody', new RegExp(`^${ids[4]} delayed until [-\\d :]+ 0 5 0 – later$`));
    await browser.click('#messages option', 'All states');
    await browser.click('#messages [name=partition]');
    await browser.press(`0${Key.enter}`);
    await listed(6);
    assert.equal((await peek('jobs')).filter(m => m.state === 'leased').length, 1);
  });

  step('payloads, keys and headers stay text, and a download has the exact bytes', async () => {
    await browser.shows(row('messages', '0:1'), BIG_NUMBERS);
    await openMessage('0:2');
    await browser.shows('.message', `Key ${MARKUP}\\u0007 note: ${MARKUP} raw: base64 /wA8`);
    await browser.shows('.message pre', `${MARKUP}\\u001b\\u202e second line`);
    await assertNoMarkup();
    await save('messages');
    await openMessage('0:3');
    await browser.shows('.message', /Key base64 \/wA8 .*3 B, binary.* ff 00 3c$/);
    await openMessage('0:4');
    await browser.shows('.message', '293.0 KiB. Only its start is shown.');
    assert.equal((await browser.text('.message pre')).length, 16384);
    await browser.devtools('Browser.setDownloadBehavior', {behavior: 'allow', downloadPath: scratch});
    await browser.click('.message button', 'Download');
    await until('the download', () => fs.readFileSync(path.join(scratch, `${ids[3]}.bin`), 'utf8') === LARGE);
    await browser.emulate({width: 360, height: 740});
    await assertNoSidewaysScrolling();
    await browser.emulate(WIDE);
  });

  step('a message is published with a key, headers and a delay', async () => {
    const payload = `${BIG_NUMBERS}\n✓`;
    await act('Publish…');
    await fill({payload, key: 'ключ', headers: 'no colon', due: 'delay', delay: '5', delay_unit: '60000'});
    await browser.click('dialog[open] button', 'Publish');
    await browser.shows('dialog [role=alert]', 'Nothing was changed: line 1 of the headers');
    await fill({headers: 'trace: a:b ✓\n\nsource:page'});
    await confirm('Publish');
    const sent = await until('the message', async () => (await peek('jobs')).find(m => m.key === 'ключ'));
    await browser.shows('#outcome', `Published the message ${sent.id}.`);
    assert.deepEqual([sent.payload, sent.headers, sent.state], [base64(payload), {trace: 'a:b ✓', source: 'page'}, 'delayed']);
    assert.ok(Math.abs(sent.ready_at_ms - sent.timestamp * 1000 - 300000) < 30000);
  });

  step('a dead letter shows its origin, and a redrive returns it', async () => {
    const {messages} = await api('GET', 'jobs/consume?partition=2&max=20');
    const reason = encodeURIComponent(MARKUP);
    for (const m of messages) await api('POST', `jobs/ack?mode=reject&reason=${reason}&receipt_handle=${m.receipt_handle}`);
    await until('the dead letters', async () => (await peek('jobs-dead')).length === 20);
    await open('jobs-dead');
    await browse();
    await browser.click('#messages .disclosure');
    await browser.shows('.message', /Dead letter from jobs\/2, offset \d+ Reason rejected: <img.* Deliveries there 1/);
    await assertNoMarkup();
    await act('Redrive all…');
    await fill({count: '2'});
    await confirm('Start redrive');
    await browser.shows('[aria-label="redrives of jobs-dead"]', /done each message's source 2 of 2 moved .* by admin/);
    assert.equal((await peek('jobs')).filter(m => Buffer.from(m.payload, 'base64').includes('filler')).length, 2);
  });

  step('a slow redrive to another topic shows its progress, and is cancelled', async () => {
    await act('Redrive all…');
    await fill({to: 'missing', rate: '1'});
    await browser.click('dialog[open] button', 'Start redrive');
    await browser.shows('dialog [role=alert]', 'Nothing was changed: topic missing not found');
    await fill({to: 'slow'});
    await confirm('Start redrive');
    await browser.shows('[aria-label="redrives of jobs-dead"]', /running slow at 1\/s [1-9]\d? of 18 moved/);
    await browser.click('[aria-label^="Cancel redrive"]');
    await confirm('Cancel redrive');
    await browser.shows('[aria-label="redrives of jobs-dead"]', 'cancelled slow');
  }, /redrives .* 404/);

  step('a purge counts the messages, and settles them after a confirmation', async () => {
    await open('jobs');
    await act('Purge…');
    await browser.shows('dialog[open]', 'The topic holds 9 messages');
    await confirm('Cancel');
    assert.equal((await peek('jobs')).length, 9);
    await act('Purge…');
    await browser.shows('dialog[open]', 'The topic holds 9 messages');
    await confirm('Purge');
    await browser.shows('#outcome', 'Purged 9 messages.');
    await browser.shows('#figures', 'Ready 0 Leased 0 Delayed 0');
    assert.deepEqual(await peek('jobs'), []);
  });

  step('the charts cover the time before the topic was opened', async () => {
    await produce('busy', Array.from({length: 99}, () => message('more')));
    await open('busy');
    await browser.shows('#backlog-chart figcaption', /Backlog: 100 now, mean [\d.]+, highest 100/);
    // The line starts at the left edge and at zero.
    assert.match(await browser.run(() => document.querySelector('#backlog-chart [role=img] path').getAttribute('d')), /^M0\.0 100\.0H/);
    // The node's rates cover only the last seconds, so a slow page could miss a single burst.
    await until('a rate in the chart', async () => {
      await produce('busy', Array.from({length: 10}, () => message('more')));
      return /Produced: .* highest [1-9].* Settled: 0 now, mean 0, highest 0/.test(await browser.text('#rates-chart figcaption'));
    });
    await save('charts');
  });

  step('trends have gaps instead of false values, and their memory is bounded', async () => {
    await browser.run('async () => { window.Trends = (await import("./trends.js")).Trends; }');
    const found = await browser.run(() => {
      const trends = new window.Trends();
      const stats = (name, n, more) =>
        ({name, id: 'a', backlog: n, produced_per_second: n, settled_per_second: 2 * n, partitions_unavailable: 0, ...more});
      for (let i = 0; i < 2000; i++) {
        trends.add([
          stats('idle', 7), stats('busy', i % 2 ? 100 : 0),
          i === 9 ? stats('partial', 1, {partitions_unavailable: 1}) : stats('partial', 7),
          i < 1999 ? stats('recreated', 500) : stats('recreated', 1, {id: 'b'}), ...(i < 5 ? [stats('deleted', 1)] : []),
        ], 5000 * i);
      }
      const [idle, partial, busy] = ['idle', 'partial', 'busy'].map(name => trends.of({name, id: 'a'}));
      return {
        topics: trends.all.size, idle: idle.backlog.values, recreated: trends.of({name: 'recreated', id: 'b'}).produced.values,
        partial: [partial.backlog.values, partial.produced.values, partial.settled.values, partial.settled.starts],
        busy: [busy.backlog, busy.settled].map(line => [line.values.length, line.starts[0], Math.round(line.mean()), line.highest]),
      };
    });
    assert.deepEqual(found, {
      topics: 4, idle: [7], recreated: [1], partial: [[7, 7], [7, 7], [14, 14], [0, 50000]], busy: [[120, 0, 50, 100], [120, 0, 100, 200]],
    });
  });

  step('messages that wait behind their key are counted and marked', async () => {
    await call(node, 'POST', '/v1/topics', {name: 'accounts', partitions: 1, ordered: true, visibility_timeout_ms: 3600000});
    // The ids make it safe to repeat a request that a slow node has not confirmed in time.
    const send = (...events) => until('the messages to be stored', () =>
      api('POST', 'accounts/produce/batch', {messages: events.map(id => ({key: id.split('-')[0], payload: id, deduplication_id: id}))}));
    await send('ann-1', 'ann-2', 'bob-1');
    await until('a lease', async () => (await peek('accounts'))[0].state === 'leased' || api('GET', 'accounts/consume'));
    await browser.click('.top a', 'Queues');
    await browser.shows(row('topics', 'accounts'), '1 ready message waits behind another of the same key.');

    await send('ann-3');
    await open('accounts');
    await browser.shows('main', '2 ready messages wait behind another of the same key.');
    await browse();
    await browser.shows('#messages tbody .state', /^leased .* behind its key ready behind its key$/);
  });

  step('a failing queue is marked, and two clicks send one cause of its dead letters back', async () => {
    await call(node, 'POST', '/v1/topics', {name: 'pay-dead', partitions: 3});
    await call(node, 'POST', '/v1/topics',
      {name: 'pay', partitions: 1, max_deliveries: 1, dead_letter_topic: 'pay-dead', visibility_timeout_ms: 3600000});
    const fail = async (payload, reason) => {
      await produce('pay', [message(payload)]);
      const {receipt_handle: handle} = await api('GET', 'pay/consume?wait=10s');
      await api('POST', `pay/ack?mode=nack&reason=${encodeURIComponent(reason)}&receipt_handle=${handle}`);
    };
    await produce('pay', [message('held')]);
    await api('GET', 'pay/consume?wait=10s');
    for (let i = 0; i < 3; i++) await fail(BIG_NUMBERS, `no account ${70000 + i}`);
    await open('pay');
    await until('the mark', async () => {
      await fail('hostile', MARKUP);
      return /failing/.test(await browser.text('#heading'));
    });
    await browser.shows('#consumers', /Holds Acks\/s Nacks\/s Expiries\/s .* 1 0 [\d.]+ 0$/);
    await save('failing');
    assert.doesNotMatch(await browser.text('#topic-actions'), /Redrive/);

    await open('pay-dead');
    await browser.shows('#causes', 'no account * 3 pay max deliveries');
    await browser.shows('#causes', MARKUP);
    await assertNoMarkup();
    await save('causes');
    await browser.click('#causes a', 'no account *');
    await listed(3);
    await browser.shows('#messages', /Source Cause Time .* pay no account 7000/);
    await browser.click('#messages .disclosure');
    await browser.shows('.message pre', '{ "id": 12345678901234567890, "price": 1.10 }');
    await save('cause');
    await browser.click('#messages option', 'delayed');
    await until('a narrowed list without the button', async () => await browser.count('#selection button') === 0);
    await browser.click('#messages option', 'All states');
    await browser.click('#selection button', 'Send 3 back to pay');
    await browser.shows('#outcome', /Redrive \d+ moved 3 messages\./);
    assert.equal((await peek('pay')).length, 4);
  });

  step('a search is in the address, and a redrive of it counts first', async () => {
    await browser.click('#selection a', 'All messages');
    await browser.click('#conditions [name=text]');
    await browser.press(`hostile${Key.enter}`);
    await browser.shows('#selection', 'Payload contains hostile');
    await reload();
    await browser.click('#selection button', 'Redrive these…');
    await browser.shows('dialog[open]', /\d+ messages? match(es)?, and \d+ can return/);
    await confirm('Start redrive');
    await browser.shows('#messages', 'No unsettled message was found');
    assert.deepEqual(await peek('pay-dead'), []);
  });

  step('dead letters whose source is gone still show their causes', async () => {
    const {receipt_handle: handle} = await api('GET', 'pay/consume?wait=10s');
    await api('POST', `pay/ack?mode=reject&reason=orphaned&receipt_handle=${handle}`);
    await until('the dead letter', async () => (await peek('pay-dead')).length === 1);
    await browser.click('.top a', 'Queues');
    await api('DELETE', 'pay');
    await until('the list without it', async () => await browser.count(row('topics', 'pay')) === 0);
    await open('pay-dead');
    await browser.shows('#causes', 'orphaned 1 pay rejected');
  });

  step('a discard of a cause counts first, and leaves the other messages', async () => {
    await produce('pay-dead', [message('kept')]);
    await browser.click('#causes a', 'orphaned');
    await browser.click('#selection button', 'Discard these…');
    await browser.shows('dialog[open]', 'This settles 1 message,');
    await save('discard');
    await confirm('Discard');
    await browser.shows('#outcome', 'Discarded 1 message.');
    assert.equal((await peek('pay-dead')).length, 1);
  });

  step('a new job queue gets its dead-letter topic', async () => {
    await browser.click('.top a', 'Queues');
    await browser.click('#topics button', 'New topic…');
    await browser.press('print');
    await browser.click('dialog[open] [name=jobs]');
    await save('new-job-queue');
    const refused = async why => {
      await browser.click('dialog[open] button', 'Create topic');
      await browser.shows('dialog [role=alert]', why);
    };
    await call(node, 'POST', '/v1/topics', {name: 'print-dead', retention_ms: 7200000});
    await refused('print-dead exists with another retention_ms');
    await api('DELETE', 'print-dead');
    await fill({partitions: '5000'});
    await refused('partitions');
    await assert.rejects(api('GET', 'print-dead'), /404/);
    await fill({partitions: ''});
    await confirm('Create topic');
    await browser.shows('#outcome', 'Created print.');
    const [queue, dead] = [await api('GET', 'print'), await api('GET', 'print-dead')];
    assert.deepEqual([queue.dead_letter_topic, queue.max_deliveries, queue.redelivery_backoff_multiplier], ['print-dead', 10, 3]);
    for (const topic of [queue, dead]) assert.deepEqual([topic.retention_ms, topic.keep_acked_ms], [0, 3600000]);
    await browser.click('.top a', 'Queues');
    for (const name of ['print', 'print-dead']) await api('DELETE', name);
  }, /print.* 404 |topics .* 400 /);

  step('a user is offered only what its grants allow', async () => {
    await switchUser(WORKER.username, WORKER.password);
    for (const [topic, offered] of [
      ['jobs-dead', /^Redrive all… Overview Messages Settings$/],
      ['busy', /^Publish… Overview Settings$/],
      ['slow', /^You have no grant .*\. Overview Settings$/],
    ]) {
      await open(topic);
      await browser.shows('#topic-actions, #topic-tabs', offered);
    }
  });

  step('signing out forgets the login, and so does a 401', async () => {
    await browser.click('button', 'Sign out');
    await browser.shows('.login', 'Sign in');
    assert.equal(await stored(), 0);
    await browser.signIn(WORKER.username, WORKER.password);
    await browser.shows('#user', WORKER.username);
    await browser.open('about:blank');
    await call(node, 'DELETE', `/v1/users/${WORKER.username}`);
    await browser.open(node.page);
    await browser.shows('.login', 'no longer accepts your login');
    assert.equal(await stored(), 0);
  }, / 401 /);

  step('an incomplete backlog, partitions that cannot be listed and refused redrives are reported', async () => {
    mock = await startMock(node, '');
    mock.bodies = smallCluster();
    mock.bodies['/v1/topics/orders/messages'] =
      {messages: [], next_page_token: '', unavailable_partitions: [{partition: 3, error: MARKUP}]};
    mock.bodies['/v1/topics/orders/redrives'] = {redrives: [{
      id: 7, topic: 'orders', state: 'running', started_at_ms: 1, total: 9, moved: 1, refused: 2, skipped: 1,
      refusals: [`bad ${MARKUP}`], unavailable_partitions: [3], problem: 'node n4 is down', missing_ids: [MARKUP],
    }]};
    await browser.open(mock.page);
    await browser.shows(row('topics', 'orders'), /≥ 0 ≥ 0 ≥ 0 ≥ 7 ≥ 0 ≥ 0 .* ≥ 7 1 of 4 .* the backlog is incomplete/);
    await open('orders');
    await browser.shows('#rates-chart', 'No figures yet');
    await browser.shows('#consumers', /The consumers on n4 could not be read.* the other nodes/);
    await browse();
    await browser.shows('#messages', `Partition 3 could not be read: ${MARKUP}`);
    await browser.shows('[aria-label="redrives of orders"]',
      /1 of 9 moved .* n4 is down 2 messages were refused.* bad <img.* 1 message was not ready.* 1 partition was down/);
    await browser.shows('#redrives', `1 message was not found: ${MARKUP}`);
    await assertNoMarkup();
  });

  step('a purge with obstacles is partial only if the user chooses that', async () => {
    const target = '/v1/topics/orders/purge';
    const queries = [];
    let obstacles = [];
    mock.bodies[target] = query => {
      queries.push(String(query));
      if (String(query)) return {messages: 7, complete: obstacles.length === 0, obstacles};
      obstacles = [`partition 3: ${MARKUP}`];
      return {error: 'node n4 is down; nothing was purged', reason: 'nothing_changed, purge_incomplete'};
    };
    await act('Purge…');
    await browser.shows('dialog[open]', 'The topic holds 7 messages');
    await browser.click('dialog[open] button', 'Purge');
    await browser.shows('dialog[open]', /at least 7 messages.* partition 3: <img.* The change failed: node n4 is down/);
    await assertNoMarkup();
    await browser.click('dialog[open] button', 'Purge');
    await browser.click('dialog [name=partial]');
    await save('purge');
    await confirm('Purge');
    await browser.shows('#outcome', `Purged 7 messages. Others may be left: partition 3: ${MARKUP}`);
    assert.deepEqual(queries, ['dry_run=true', '', 'dry_run=true', 'partial=true']);
  }, /purge .* 503/);

  step('after a failure among chosen messages, the dialog says what was done, and continues', async () => {
    const asked = [];
    const messages = ['a', 'b', 'c'].map((id, offset) => ({id, partition: 1, offset, state: 'ready', delivery_count: 0, payload: 'eA=='}));
    mock.bodies['/v1/topics/orders/messages'] = {messages, next_page_token: '', unavailable_partitions: []};
    for (const {id} of messages) {
      mock.bodies[`/v1/topics/orders/messages/${id}`] = () => (asked.push(id) === 2 ? {error: 'node n4 is down'} : {});
    }
    await browser.click('#messages button', 'Refresh');
    await listed(3);
    await browser.click('#message-actions [name=all]');
    await browser.click('#message-actions button[aria-disabled=false]', 'Delete…');
    await browser.click('dialog[open] button', 'Delete');
    await browser.shows('dialog[open]', /Deleted 1 message\. 2 left\. .* n4 is down; the messages before this one stay changed/);
    await confirm('Delete');
    await browser.shows('#outcome', 'Deleted 3 messages.');
    assert.deepEqual(asked, ['a', 'b', 'b', 'c']);
    await browser.open('about:blank');
    kill(node.child);
  }, /messages\/b.* 503/);
}

module.exports = {addQueueSteps};
