// Takes the README's screenshot: a fourth node joins a cluster of three, and partitions move to it.
//   node screenshot.js NARAD_BINARY PNG_FILE
'use strict';
const {Browser} = require('./browser.js');
const {Cluster, PASSWORD} = require('./cluster.js');
const {until} = require('./processes.js');

// The partitions differ in size between the topics, so that the moves differ in their progress.
const TOPICS = [
  {name: 'clicks', partitions: 16, messages: 9000},
  {name: 'invoices', partitions: 8, messages: 3100},
  {name: 'orders', partitions: 24, messages: 17500},
  {name: 'payments', partitions: 12, messages: 5200},
];
const MESSAGE_BYTES = 8000;

async function main(binary, file) {
  const cluster = new Cluster(binary, {NARAD_MOVES_MAX_IN_FLIGHT: '4'});
  await cluster.start('n1', 'n2', 'n3');
  for (const {name, partitions, messages} of TOPICS) {
    await cluster.call('POST', '/v1/topics', {name, partitions});
    await cluster.fill(name, messages, MESSAGE_BYTES);
  }
  await cluster.call('PUT', '/v1/cluster/throttle', {max_bytes_per_second: 2 * 1024 * 1024});

  const browser = new Browser();
  await browser.start();
  await browser.emulate({width: 1200, height: 900, scale: 1.5});
  await browser.open(cluster.first.page);
  await browser.signIn('admin', PASSWORD);
  await cluster.start('n4');
  await browser.shows('[data-node=n4] .owned', /[4-9]/);
  await until('four moves that are under way', () => browser.run(() => {
    const bars = Array.from(document.querySelectorAll('#moves progress'));
    return bars.length === 4 && bars.every(bar => bar.position > 0.05) && bars.some(bar => bar.position > 0.4);
  }));
  await browser.screenshot(file, '#moves');
}

main(...process.argv.slice(2)).then(() => process.exit(0), error => {
  console.error(error);
  process.exit(1);
});
