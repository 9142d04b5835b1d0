// Runs narad processes on the loopback interface, and calls their API as the admin.
'use strict';
const crypto = require('crypto');
const path = require('path');
const {freePort, kill, launch, scratch, until} = require('./processes.js');

// The password is not ASCII, to test how the page encodes it.
const PASSWORD = 'pässword-✓';
const LOGIN = `Basic ${Buffer.from(`admin:${PASSWORD}`).toString('base64')}`;
const JSON_TYPE = 'application/json';

/** Starts one node, and returns it once it has logged the address of its status page. */
async function startNode(binary, dataDir, env) {
  const addr = `127.0.0.1:${await freePort()}`;
  const child = launch(binary, ['serve', '--addr', addr, '--data-dir', dataDir], {
    PATH: process.env.PATH,
    NARAD_ADMIN_PASSWORD: PASSWORD,
    NARAD_STORAGE_RESERVE_BYTES: '0',
    NARAD_MOVES_MAX_DISK_PERCENT: '100',  // the disk of the test machine may be nearly full
    ...env,
  });
  const page = await until(`the node in ${dataDir} to listen`, () => {
    const logged = /"url":"(https?:[^"]+\/ui\/)"/.exec(child.output);
    if (!logged) throw new Error(child.output);
    return logged[1];
  });
  return {page, origin: new URL(page).origin, dataDir, child};
}

async function ready(node) {
  await until(`${node.origin} to be ready`, async () => (await fetch(`${node.origin}/readyz`)).ok);
}

/** Calls the API of `node`, and returns the decoded response. Throws unless the call succeeds. */
async function call(node, method, target, body, headers = {}) {
  const response = await fetch(node.origin + target, {
    method,
    headers: {'Authorization': LOGIN, 'Content-Type': JSON_TYPE, 'X-Narad-Client': 'test', ...headers},
    body: typeof body === 'object' ? JSON.stringify(body) : body,
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${target}: ${response.status} ${text}`);
  return text ? JSON.parse(text) : null;
}

/** Produces a JSON batch, waits until it is committed, and returns the ids. Nothing else may produce to the topic meanwhile. */
async function produceTo(node, topic, messages) {
  const target = `/v1/topics/${topic}`;
  const watermark = async () => (await call(node, 'GET', target)).partition_stats.reduce((total, p) => total + p.high_watermark, 0);
  const before = await watermark();
  const accepted = await call(node, 'POST', `${target}/produce/batch`, {messages});
  await until(`the messages of ${topic} to be committed`, async () => await watermark() === before + messages.length);
  return accepted.ids;
}

class Cluster {
  /** `dirOf` returns the name of a node's data directory, and `envOf` the settings that only it has. */
  constructor(binary, env, dirOf = id => id, envOf = () => ({})) {
    Object.assign(this, {binary, env, dirOf, envOf, peers: new Map(), nodes: new Map()});
  }

  /** Starts nodes that form the cluster or, in a later call, join it. */
  async start(...ids) {
    for (const id of ids) this.peers.set(id, `127.0.0.1:${await freePort()}`);
    const peers = [...this.peers].map(([id, addr]) => `${id}@${addr}`).join();
    for (const id of ids) {
      this.nodes.set(id, await startNode(this.binary, path.join(scratch, this.dirOf(id)), {
        NARAD_NODE_ID: id,
        NARAD_CLUSTER_ADDR: this.peers.get(id),
        NARAD_CLUSTER_PEERS: peers,
        NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR: '1',
        NARAD_ACCESS_KEY_SECRET: 'the master secret of the test cluster',
        NARAD_CLUSTER_SECRET: 'the secret of the test cluster, long enough',
        NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT: 'true',
        ...this.env,
        ...this.envOf(id),
      }));
    }
    for (const id of ids) await ready(this.nodes.get(id));
    await until('every member to be registered', async () =>
      (await this.call('GET', '/v1/cluster/members')).members.length === this.nodes.size);
  }

  /** The first node. The browser and call() use it. */
  get first() {
    return this.nodes.values().next().value;
  }

  call(...args) {
    return call(this.first, ...args);
  }

  async moves() {
    return (await this.call('GET', '/v1/cluster/moves')).moves;
  }

  /** Produces random messages, which do not compress, and waits until they are committed. */
  async fill(topic, messages, bytesEach) {
    const perBatch = Math.ceil(4e6 / bytesEach);
    for (let sent = 0; sent < messages; sent += perBatch) {
      const lines = Array.from({length: Math.min(perBatch, messages - sent)}, (_, i) =>
        JSON.stringify({key: `k${sent + i}`, value: crypto.randomBytes(bytesEach * 3 / 4).toString('base64')}));
      await this.call('POST', `/v1/topics/${topic}/produce:batch`, lines.join('\n'), {'Content-Type': 'application/x-ndjson'});
    }
    await until(`the messages of ${topic} to be committed`, async () => {
      const stats = (await this.call('GET', `/v1/topics/${topic}`)).partition_stats;
      return stats.reduce((total, p) => total + p.high_watermark, 0) >= messages;
    });
  }

  kill(id) {
    kill(this.nodes.get(id).child);
  }
}

module.exports = {Cluster, PASSWORD, call, produceTo, ready, startNode};
