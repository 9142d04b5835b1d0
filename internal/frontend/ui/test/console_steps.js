// The steps of page_test.js in which users run queues on a real cluster: addresses, single messages, settings, users and keys.
// They need none of the other steps.
'use strict';
const assert = require('assert').strict;
const {Key} = require('./browser.js');
const {Cluster, PASSWORD, produceTo} = require('./cluster.js');
const {until} = require('./processes.js');

const DAY_MS = 86400000;
const PHONE = {width: 360, height: 740};
const ANN = {username: 'ann', password: 'ann-pässword'};

/** Adds the steps. The argument has the helpers of page_test.js. */
function addConsoleSteps(helpers) {
  const {step, binary, browser, MARKUP, WIDE, row, save, fill, confirm, dialogClosed, switchUser} = helpers;
  const {assertNoMarkup, assertNoSidewaysScrolling} = helpers;
  const cluster = new Cluster(binary, {NARAD_TOPIC_DEFAULT_RETENTION_AGE_MS: String(7 * DAY_MS)}, id => `console-${id}`);
  let ids;
  const api = (method, target, ...rest) => cluster.call(method, `/v1/topics/${target}`, ...rest);
  const peek = async topic => (await api('GET', `${topic}/messages`)).messages;
  const stored = async id => (await peek('mail')).find(m => m.id === id);
  const hash = () => browser.run(() => location.hash);
  const act = text => browser.click('#topic-actions button', text);
  const actOnChosen = text => browser.click('#message-actions button[aria-disabled=false]', text);
  const choose = id => browser.click(`[aria-label="Choose ${id}"]`);
  const listed = n => until(`${n} messages in the list`, async () => await browser.count('#messages tbody') === n);
  const topicsAre = names => until(`the topics ${names}`, async () => await browser.text('#topics th a') === names);

  async function refused(verb, why) {
    await browser.click('dialog[open] button', verb);
    await browser.shows('dialog [role=alert]', why);
  }

  /** Presses Enter on the element that Tab reaches next. */
  async function enter(selector) {
    await until(selector, () => browser.count(selector));
    await browser.tabTo(selector);
    await browser.press(Key.enter);
  }

  async function loginStatus({username, password}) {
    const headers = {Authorization: `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`};
    return (await fetch(`${cluster.first.origin}/v1/whoami`, {headers})).status;
  }

  step('the address of a topic outlasts the login, and back and forward work', async () => {
    await cluster.start('n1', 'n2', 'n3');
    await cluster.call('POST', '/v1/topics', {name: 'mail-dead', partitions: 3, replication_factor: 3});
    await cluster.call('POST', '/v1/topics', {
      name: 'mail', partitions: 3, replication_factor: 3, retention_ms: -1, visibility_timeout_ms: 600000,
      max_deliveries: 5, dead_letter_topic: 'mail-dead',
    });
    ids = await produceTo(cluster.first, 'mail', Array.from({length: 10}, (_, i) => ({payload: {to: MARKUP, i}, partition: 0})));
    const rejected = await until('three messages', () => api('GET', 'mail/consume?partition=0&max=3'));
    for (const m of rejected.messages) await api('POST', `mail/ack?mode=reject&receipt_handle=${m.receipt_handle}`);
    await until('the dead letters to leave', async () => (await peek('mail')).length === 7);
    await api('GET', 'mail/consume?partition=0', undefined, {'X-Narad-Client': MARKUP});

    await browser.open(`${cluster.nodes.get('n2').page}#/topics/mail/settings`);
    await browser.signIn('admin', PASSWORD);
    await browser.shows('#settings', /Copies 3 .* Retention for ever .* Dead-letter topic mail-dead/);
    assert.match(await browser.run(() => document.title), /^mail · Narad/);
    await browser.click('#about a', 'mail-dead');
    await browser.shows('#heading', 'mail-dead dead letters');
    await browser.send('POST', '/back', {});
    await browser.shows('#settings', 'Dead-letter topic mail-dead');
    await browser.send('POST', '/forward', {});
    await browser.shows('#heading', 'mail-dead dead letters');
  });

  step('an address that names nothing says so, and stays text', async () => {
    await browser.goTo(`topics/${encodeURIComponent(MARKUP)}`);
    await browser.shows('main', `${MARKUP} This topic does not exist.`);
    await assertNoMarkup();
    for (const [view, text] of [
      ['topics/..', 'cannot be used as names'], ['users/%zz', '%zz This user does not exist.'], ['nothing', 'no view with this address'],
      [`topics/mail/messages/${encodeURIComponent(MARKUP)}`, 'the id of a message is a UUID'],
      ['queues?sort=constructor&show=constructor', 'dead letters of mail'],
    ]) {
      await browser.goTo(view);
      await browser.shows('main', text);
      await assertNoMarkup();
    }
  }, /%3Cimg.* 40[04] /);

  step('the queues show figures and marks, and their filter and order are in the address', async () => {
    await browser.goTo('queues');
    await browser.shows(row('topics', 'mail'), /^mail dead letters go to mail-dead \S+ \S+ \S+ 6 1 0 (\d+ \w+ )+2 3 .* 7$/);
    await browser.shows(row('topics', 'mail-dead'), /^mail-dead dead letters dead letters of mail \S+ 0 0 3 0 0 (\d+ \w+ )+0 3 /);
    await browser.click('#topics thead button', 'Topic');
    await topicsAre('mail-dead mail');
    await browser.click('#topics thead button', 'Ready');
    await topicsAre('mail mail-dead');
    await browser.click('#topics option', 'Dead-letter topics');
    await topicsAre('mail-dead');
    await browser.click('[aria-label="Filter topics"]');
    await browser.press('DEAD ma');
    assert.equal(await hash(), '#/queues?sort=-ready&show=dead-letters&filter=DEAD+ma');
    await browser.click('#topics a', 'mail-dead');
    await browser.shows('#heading', 'mail-dead');
    await browser.send('POST', '/back', {});
    await topicsAre('mail-dead');
    const filter = () => browser.run(() => ['filter', 'show'].map(name => document.querySelector(`#topics [name=${name}]`).value));
    assert.deepEqual(await filter(), ['DEAD ma', 'dead-letters']);
    await browser.click('.top a', 'Queues');
    await topicsAre('mail mail-dead');
    assert.deepEqual(await filter(), ['', '']);
  });

  step('a topic lists its consumers, and their names stay text', async () => {
    await browser.click('#topics a', 'mail');
    await browser.shows('#consumers', `${MARKUP} admin 127.0.0.1 native`);
    await assertNoMarkup();
    await save('overview');
  });

  step('the keyboard alone finds a topic and a message, and deletes the message', async () => {
    await enter('.top a[href="#/queues"]');
    await topicsAre('mail mail-dead');
    await browser.press(`/mail${Key.enter}`);
    await browser.shows('#heading h2', /^Queues \/ mail$/);
    assert.ok(await browser.hasFocus('main'));
    await enter('#topic-tabs a[href$=messages]');
    await listed(7);
    await browser.press(`/${ids[4]}${Key.enter}`);
    await browser.shows('.message pre', '"i": 4');
    assert.equal(await hash(), `#/topics/mail/messages/${ids[4]}`);
    await save('found');
    await enter('#message-actions button:last-child');
    await browser.shows('dialog[open]', 'Delete 1 message?');
    await browser.press(Key.tab + Key.enter);
    await browser.shows('#outcome', 'Deleted 1 message.');
    await browser.shows('#messages', 'No unsettled message has this id.');
    assert.equal(await stored(ids[4]), undefined);
    assert.ok(await browser.hasFocus('#message-actions button'));

    await enter('#messages header a');
    await listed(6);
    await browser.tabTo(`[aria-label="Choose ${ids[5]}"]`);
    await browser.press(' ');
    await enter('#message-actions button[aria-disabled=false]');
    await browser.shows('dialog[open]', 'Reschedule 1 message');
    await browser.press(`${Key.tab}90${Key.enter}`);
    await browser.shows(row('messages', '0:5'), 'delayed until');
    assert.ok(Math.abs((await stored(ids[5])).ready_at_ms - Date.now() - 90 * 60000) < 120000);
  }, /messages\/.* 404 /);

  step('chosen messages are rescheduled and deleted by their place, and those that changed meanwhile are counted', async () => {
    await browser.run(() => performance.clearResourceTimings());
    for (const i of [3, 5, 6, 7]) await choose(ids[i]);
    await browser.shows('#message-actions', '4 chosen');
    await save('chosen');
    assert.equal((await api('GET', 'mail/consume?partition=0')).id, ids[6]);
    await api('DELETE', `mail/messages/${ids[7]}`);
    await actOnChosen('Reschedule…');
    await browser.shows('dialog[open]', /Reschedule 4 messages .* 1 is leased/);
    await confirm('Reschedule');
    await browser.shows('#outcome', 'Rescheduled 1 message. 1 was already settled. 2 were leased or exhausted by then');
    assert.equal((await stored(ids[5])).state, 'ready');
    await listed(5);

    for (const i of [3, 8]) await choose(ids[i]);
    await actOnChosen('Delete…');
    await browser.shows('dialog[open]', /Delete 2 messages\? .* 1 is leased/);
    await confirm('Delete');
    await listed(3);
    assert.deepEqual((await peek('mail')).map(m => m.id), [5, 6, 9].map(i => ids[i]));
    const urls = await browser.run(() => performance.getEntriesByType('resource').map(entry => entry.name));
    assert.ok(urls.some(url => url.endsWith(`/messages/${ids[8]}?partition=0&offset=8`)));
  }, /reschedule.* 40[49] /);

  step('a leased message is rescheduled with force', async () => {
    await choose(ids[6]);
    await actOnChosen('Reschedule…');
    await browser.shows('dialog[open]',
      '1 is leased. Ending a lease does not stop its consumer, so the job may run twice. Force: end the leases');
    assert.equal(await browser.count('dialog[open] [name=force]:required'), 1);
    await browser.click('dialog[open] [name=force]');
    await confirm('Reschedule');
    await browser.shows('#outcome', 'Rescheduled 1 message.');
    assert.equal((await stored(ids[6])).state, 'ready');
  });

  step('chosen dead letters are redriven, and one that is gone is named', async () => {
    await browser.goTo('topics/mail-dead/messages');
    await browser.shows('#heading', 'mail-dead');  // the previous view also lists three messages
    await listed(3);
    await browser.click('#message-actions [name=all]');
    await browser.shows('#message-actions', '3 chosen');
    await choose(ids[2]);
    await browser.shows('#message-actions', '2 chosen');
    await api('DELETE', `mail-dead/messages/${ids[1]}`);
    await actOnChosen('Redrive…');
    await confirm('Start redrive');
    await browser.shows('#redrives', new RegExp(`done .* 1 of 1 moved .* 1 message was not found: ${ids[1]}`));
    await listed(1);
    assert.equal((await stored(ids[0])).state, 'ready');
    assert.equal(await stored(ids[2]), undefined);
  });

  step('a message is published for a time, or with a delay of up to 365 days', async () => {
    await browser.goTo('topics/mail');
    await browser.devtools('Emulation.setTimezoneOverride', {timezoneId: 'Asia/Kolkata'});
    const day = new Date(Date.now() + 30 * DAY_MS).toISOString().slice(0, 10);
    await act('Publish…');
    await fill({payload: 'at a time', due: 'time'});
    await refused('Publish', 'Nothing was changed: the time is missing.');
    await fill({time: `${day}T09:30`});
    await save('publish');
    await confirm('Publish');
    await browser.click('#outcome a');
    await browser.shows('.message', `Ready at ${day} 09:`);
    const timed = (await peek('mail')).find(m => m.payload === 'at a time');
    assert.ok(Math.abs(timed.ready_at_ms - Date.parse(`${day}T04:00:00Z`)) < 60000);
    await browser.devtools('Emulation.setTimezoneOverride', {timezoneId: ''});

    await act('Publish…');
    await fill({payload: 'in a year', due: 'delay', delay: '366', delay_unit: String(DAY_MS)});
    await refused('Publish', 'at most 365 days');
    await fill({delay: '365'});
    await confirm('Publish');
    const late = await until('the message', async () => (await peek('mail')).find(m => m.payload === 'in a year'));
    assert.ok(Math.abs(late.ready_at_ms - late.timestamp * 1000 - 365 * DAY_MS) < 60000);
  });

  step('an edit sends only the changed settings, and shows the warnings', async () => {
    await browser.click('#topic-tabs a', 'Settings');
    await browser.click('#settings button', 'Edit settings…');
    await api('PATCH', 'mail', {max_deliveries: 9});
    await fill({dead_letter_topic: 'missing'});
    await refused('Save', /^Nothing was changed: .*missing/);
    await fill({dead_letter_topic: 'mail-dead', partitions: '4', redelivery_backoff_ms: '1.1'});
    await browser.click('dialog [name=retention_ms]');
    await browser.press('2');
    await refused('Save', /^Nothing was changed: confirm that unsettled messages may be given up/);
    await browser.shows('dialog[open]', '2 unsettled messages would expire under the shorter retention');
    assert.equal((await api('GET', 'mail')).retention_ms, 0);
    await browser.click('dialog [name=accept_loss]');
    await save('edit');
    await confirm('Save');
    await browser.shows('#outcome', /Saved the settings\. 2 unsettled messages will expire .* may need a retention of up to/);
    await browser.shows('#settings', /Partitions 4 .* Retention 2 d .* Delivery limit 9 .* Backoff 1\.1 s/);
    await save('settings');
    await browser.click('#settings button', 'Edit settings…');
    await confirm('Save');
    await browser.shows('#outcome', 'No setting was changed.');
    await browser.click('#settings button', 'Edit settings…');
    await fill({retention_ms: '', redelivery_backoff_ms: ''});
    await confirm('Save');
    await browser.shows('#settings', /Retention 7 d .* Visibility timeout 10 min .* Backoff none/);
  }, /topics\/mail .* 400 /);

  step('an emptied retention asks before messages expire', async () => {
    await api('PATCH', 'mail', {retention_ms: 20 * DAY_MS});
    await browser.shows('#settings', /Retention 20 d/);
    await browser.click('#settings button', 'Edit settings…');
    await fill({retention_ms: ''});
    await refused('Save', /confirm that unsettled messages may be given up/);
    await browser.click('dialog [name=accept_loss]');
    await confirm('Save');
    await browser.shows('#settings', /Retention 7 d/);
  });

  step('the time for settled messages and the limits are set and removed', async () => {
    const edit = async (values, shown) => {
      await browser.click('#settings button', 'Edit settings…');
      await fill(values);
      await browser.click('dialog [name=fanout_only]');
      if (!(await api('GET', 'mail')).fanout_only) {
        await refused('Save', /confirm that unsettled messages may be given up/);
        await browser.shows('dialog[open]', /with fanout_only, up to \d+ unsettled messages/);
        await browser.click('dialog [name=accept_loss]');
      }
      await confirm('Save');
      await browser.shows('#settings', shown);
    };
    await edit({keep_acked_ms_mode: 'time', keep_acked_ms: '0', max_backlog_messages: '500', max_size_bytes: '1.5'},
      /Keep settled messages 0 ms .* Backlog limit 500 .* Size limit 1\.5 GiB .* Fan-out only yes/);
    await edit({max_backlog_messages: ''}, /Keep settled messages 0 ms .* Backlog limit none .* Size limit 1\.5 GiB .* Fan-out only no/);
    await edit({keep_acked_ms_mode: 'retention', max_size_bytes: ''}, /Keep settled messages as the retention .* Size limit none/);
    await edit({keep_acked_ms_mode: ''}, /Keep settled messages off .* Fan-out only no/);
  }, /topics\/mail .* 409 /);

  step('a limit for each key makes a topic fair, which then shows its busiest keys', async () => {
    await cluster.call('POST', '/v1/topics', {name: 'tenants', partitions: 3, replication_factor: 3, visibility_timeout_ms: 600000});
    await produceTo(cluster.first, 'tenants', Array.from({length: 9}, (_, i) => ({payload: i, key: i < 7 ? MARKUP : 'quiet'})));
    const edit = async (values, shown) => {
      await browser.goTo('topics/tenants/settings');
      await browser.shows('#heading', 'tenants');
      await browser.click('#settings button', 'Edit settings…');
      await fill(values);
      await confirm('Save');
      await browser.shows('#settings', shown);
    };
    await edit({max_in_flight_per_key: '2', max_rate_per_key: '12.5'}, /Fair yes .* Leases per key 2 .* Rate per key 12\.5\/s/);
    await edit({max_rate_per_key: ''}, /Fair yes .* Rate per key no limit/);
    await until('four leases', async () => {
      await api('GET', 'tenants/consume?max=9');
      return (await peek('tenants')).filter(m => m.state === 'leased').length === 4;
    });
    await browser.goTo('topics/tenants');
    await browser.shows('#keys', /5 2 0 leases per key .*quiet \d 0 2 0/);
    await assertNoMarkup();
    await save('fair-keys');
    await edit({max_in_flight_per_key: ''}, /Fair yes .* Leases per key no limit/);
    await browser.goTo('topics/mail/settings');
    await browser.shows('#heading', 'mail');
    await api('DELETE', 'tenants');
  });

  step('a paused topic is marked and among the findings, and is resumed', async () => {
    await act('Pause…');
    await confirm('Pause');
    await browser.shows('#heading', 'mail paused');
    assert.equal(await api('GET', 'mail/consume'), null);
    await browser.goTo('queues?show=paused');
    await browser.shows('#topics tbody', /^mail paused /);
    await until('the finding', async () => {
      await browser.run(() => document.querySelectorAll('#findings .disclosure[aria-expanded=false]').forEach(more => more.click()));
      return browser.count('[data-check=topic_paused]');
    });
    await browser.click('[data-check=topic_paused] summary');
    await browser.shows('[data-check=topic_paused]', /warning Topics are paused.* Affected: mail What to do: Run narad topic resume/);
    await save('findings');
    await browser.click('[data-check=topic_paused] a', 'mail');
    await act('Resume…');
    await confirm('Resume');
    await browser.shows('#heading h2', /mail$/);
    await until('a delivery', () => api('GET', 'mail/consume'));
  });

  step('an admin creates a user and a key, whose secret is shown once', async () => {
    await browser.click('.top a', 'Users');
    await browser.click('#users button', 'New user…');
    await fill({...ANN, again: 'other', consume: 'mail, ann-*', create: 'ann-*'});
    await refused('Create user', 'the two passwords differ');
    await fill({again: ANN.password});
    await confirm('Create user');
    await browser.shows('#grants', /Produce none .* Consume mail, ann-\* .* Create ann-\*/);
    await until('the password to leave the document', async () => await browser.count('[type=password]') === 0);
    await browser.click('#keys button', 'New key…');
    await confirm('Create key');
    const [{access_key_id: id}] = await until('the key', async () => {
      const keys = await cluster.call('GET', '/v1/users/ann/keys');
      return keys.length > 0 && keys;
    });
    await browser.shows('#secret', new RegExp(`AWS_ACCESS_KEY_ID=${id} .*AWS_SECRET_ACCESS_KEY=\\S{30}`));
    await browser.shows(row('keys', id), id);
    await save('user');
    await browser.click('#heading a', 'Users');
    await browser.shows('#users', /admin root .* ann none mail, ann-\* ann-\*/);
    await save('users');
    await browser.click('#users a', 'ann');
    await browser.click(`[aria-label="Revoke ${id}"]`);
    assert.equal(await browser.count('#secret'), 0);
    await confirm('Revoke key');
    await browser.shows('#keys', 'There is no access key.');
    assert.deepEqual(await cluster.call('GET', '/v1/users/ann/keys'), []);
    await browser.goTo('users/admin');
    await browser.shows('#keys', 'New key…');
    assert.equal(await browser.count('#user-actions button'), 0);
  });

  step('every view and the large dialogs fit a phone', async () => {
    await browser.emulate(PHONE);
    for (const [name, view, ready, opener] of [
      ['queues', 'queues', '#topics tbody', '#topics .primary'],
      ['overview', 'topics/mail', '#consumers tbody', '#topic-actions button'],
      ['messages', 'topics/mail/messages', '#messages tbody'],
      ['found', `topics/mail/messages/${ids[9]}`, '.message'],
      ['settings', 'topics/mail/settings', '.settings', '#settings button'],
      ['users', 'users', '#users tbody', '#users .primary'],
      ['user', 'users/ann', '#keys .empty'],
    ]) {
      await browser.goTo(view);
      await until(ready, () => browser.count(ready));
      await assertNoSidewaysScrolling();
      await save(`phone-${name}`);
      if (!opener) continue;
      await browser.click(opener);
      await assertNoSidewaysScrolling();
      await save(`phone-${name}-dialog`);
      await browser.press(Key.escape);
      await dialogClosed();
    }
    await browser.goTo('queues?sort=-name');
    await browser.click('#topics option', 'By ready');
    await topicsAre('mail mail-dead');
    await browser.emulate(WIDE);
  });

  step('a user with few rights is offered only those, and runs its own topic', async () => {
    await browser.goTo('topics/mail/messages');
    await switchUser(ANN.username, ANN.password);
    await browser.shows('#message-actions', /^0 chosen Reschedule… Delete…$/);
    assert.equal(await browser.text('.top nav'), 'Queues Account');
    assert.equal(await browser.count('#topic-actions button'), 0);
    await browser.click('#topic-tabs a', 'Overview');
    await browser.shows('#topic-partitions', 'Owner');
    assert.equal(await browser.count('#consumers'), 0);
    await browser.click('#topic-tabs a', 'Settings');
    await browser.shows('#settings', 'Retention');
    assert.equal(await browser.count('#settings button'), 0);
    await browser.goTo('users/admin');
    await browser.shows('main', 'Only admins may see other users.');
    await browser.click('.top a', 'Account');
    await browser.click('#keys button', 'New key…');
    await confirm('Create key');
    await browser.shows('#secret', 'AWS_SECRET_ACCESS_KEY=');
    assert.equal(await browser.count('#user-actions button'), 0);

    await browser.goTo('queues');
    await browser.click('#topics button', 'New topic…');
    await browser.shows('dialog[open]', 'you may create ann-*');
    await browser.press('ann-jobs');
    await fill({replication_factor: '2', visibility_timeout_ms: '45'});
    await save('new-topic');
    await confirm('Create topic');
    await browser.shows('#heading', /ann-jobs Pause… Purge…$/);
    await browser.shows('#consumers', 'No consumer has polled this topic');
    const made = await api('GET', 'ann-jobs');
    assert.deepEqual([made.owner, made.replication_factor, made.visibility_timeout_ms], ['ann', 2, 45000]);
    await browser.click('#topic-tabs a', 'Settings');
    await browser.click('#settings button', 'Delete topic…');
    await browser.press('ann-job');
    await refused('Delete topic', 'Nothing was changed: the name is not ann-jobs.');
    await fill({name: 'ann-jobs'});
    await confirm('Delete topic');
    await browser.shows('#outcome', 'Deleted ann-jobs.');
    await topicsAre('mail');
  }, /ann-jobs.* 404 /);

  step('root changes the grants and the password of a user, and deletes it', async () => {
    await browser.goTo('users/ann');
    await switchUser('admin', PASSWORD);
    await browser.click('#user-actions button', 'Edit grants…');
    await fill({produce: 'mail', create: ''});
    await confirm('Save');
    await browser.shows('#grants', /Produce mail .* Consume mail, ann-\* .* Create none/);
    await browser.click('#user-actions button', 'Set password…');
    await fill({password: 'new', again: 'new'});
    await confirm('Set password');
    await until('the new password to work', async () => await loginStatus({...ANN, password: 'new'}) === 200);

    // An admin that is not root can neither make admins nor change root.
    await cluster.call('PUT', '/v1/users/ann/grants', {grants: [{action: 'admin'}]});
    await browser.goTo('users/admin');
    await switchUser(ANN.username, 'new');
    await browser.shows('#keys', 'There is no access key.');
    assert.equal(await browser.count('#user-actions button, #keys button'), 0);
    await browser.click('#heading a', 'Users');
    await browser.click('#users button', 'New user…');
    await browser.shows('dialog[open]', 'New user');
    assert.equal(await browser.count('dialog [name=admin]'), 0);
    await confirm('Cancel');
    await browser.goTo('users/ann');
    await switchUser('admin', PASSWORD);

    await browser.click('#user-actions button', 'Delete user…');
    await confirm('Delete user');
    await browser.shows('#outcome', 'Deleted the user ann.');
    await browser.shows('#users tbody th', /^admin root$/);
    await browser.open('about:blank');
    for (const id of cluster.nodes.keys()) cluster.kill(id);
  }, /ann\/keys .* 404 /);
}

module.exports = {addConsoleSteps};
