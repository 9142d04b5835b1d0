// Takes the README's screenshot: the queues of a cluster of three, while producers and workers use them.
//   node screenshot.js NARAD_BINARY PNG_FILE
'use strict';
const {Browser} = require('./browser.js');
const {Cluster, PASSWORD} = require('./cluster.js');
const {until} = require('./processes.js');

const ROUND_MS = 1000;
// The small charts get a step every five seconds.
const RUN_MS = 60000;
const RETRIES = {max_deliveries: 5, dead_letter_topic: 'failed-jobs'};

// `start` is the backlog at the start. `produce` and `settle` are messages per round, and `hold` those that stay leased.
const QUEUES = [
  {name: 'failed-jobs'},
  {name: 'emails', settings: RETRIES, start: 900, produce: 120, settle: 126, workers: 6, hold: 48, reject: 14},
  {name: 'image-resize', start: 2400, produce: 85, settle: 40, workers: 4, hold: 16},
  {name: 'invoices', settings: {paused: true}, start: 310, produce: 6, settle: 2, workers: 2},
  {name: 'orders', settings: RETRIES, start: 300, produce: 420, settle: 420, workers: 12, hold: 96, reject: 9},
  {name: 'reminders', start: 5200, produce: 18, settle: 3, workers: 3, delayMs: 86400000},
  {name: 'search-index', start: 16000, produce: 60, settle: 260, workers: 8, hold: 200},
  {name: 'webhooks', start: 150, produce: 34, settle: 35, workers: 5, hold: 12},
];

const cluster = new Cluster(process.argv[2], {});
const about = n => Math.round(n * (0.6 + 0.8 * Math.random()));

async function produce({name, delayMs}, count) {
  for (let left = count; left > 0; left -= 1000) {
    const messages = Array.from({length: Math.min(left, 1000)}, () =>
      ({payload: {job: Math.random(), note: 'x'.repeat(300)}, delay_ms: delayMs}));
    await cluster.call('POST', `/v1/topics/${name}/produce/batch`, {messages});
  }
}

/** Leases up to `count` messages as one of the queue's workers, and settles them with `mode` unless that is absent. */
async function work({name, workers}, turn, count, mode) {
  const client = {'X-Narad-Client': `${name}-${turn % workers}`};
  const leased = await cluster.call('GET', `/v1/topics/${name}/consume?max=${count}`, undefined, client);
  const handles = leased ? leased.messages.map(message => message.receipt_handle) : [];
  if (mode && handles.length > 0) await cluster.call('POST', `/v1/topics/${name}/ack:batch`, {mode, handles});
  return handles.length;
}

async function prepare(queue) {
  const {name, settings, start = 0} = queue;
  await cluster.call('POST', '/v1/topics', {name, partitions: 3, replication_factor: 3, visibility_timeout_ms: 600000, ...settings});
  await produce(queue, start);
  if (queue.hold) await until(`leases of ${name}`, () => work(queue, 0, queue.hold));
  if (queue.reject) await until(`dead letters of ${name}`, () => work(queue, 0, queue.reject, 'reject'));
}

async function main(file) {
  await cluster.start('n1', 'n2', 'n3');
  for (const queue of QUEUES) await prepare(queue);

  const browser = new Browser();
  await browser.start();
  await browser.emulate({width: 1200, height: 900, scale: 1.5});
  await browser.open(cluster.first.page);
  await browser.signIn('admin', PASSWORD);
  for (let turn = 0, end = Date.now() + RUN_MS; Date.now() < end; turn++) {
    await Promise.all([
      new Promise(resolve => setTimeout(resolve, ROUND_MS)),
      ...QUEUES.filter(queue => queue.workers).map(async queue => {
        await produce(queue, about(queue.produce));
        await work(queue, turn, about(queue.settle), 'ack');
      }),
    ]);
  }
  await browser.screenshot(file, '#topics');
}

main(process.argv[3]).then(() => process.exit(0), error => {
  console.error(error);
  process.exit(1);
});
