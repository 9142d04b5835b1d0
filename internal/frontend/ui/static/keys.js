// The keys of one fair topic that have the most messages.
import {h} from './dom.js';
import {count} from './format.js';
import {badge, empty, muted, note, section, table} from './widgets.js';

/** @type {Record<string, string>} */
const LIMITS = {max_in_flight_per_key: 'leases per key', max_rate_per_key: 'rate per key'};
const KEY_LENGTH_SHOWN = 200;

/** @param {KeyLoad} load */
const placeOf = load => [load.partition, load.key_encoding, load.key].join(' ');

/** @param {KeyLoad} load */
function keyCell({key, key_encoding: encoding}) {
  if (key === undefined) return muted('no key');
  return [h('code', null, key.length > KEY_LENGTH_SHOWN ? `${key.slice(0, KEY_LENGTH_SHOWN)}…` : key), encoding && muted(' in base64')];
}

/**
 * Reads the keys with the most waiting messages, and adds those with the most leases.
 * @param {(path: string) => Promise<Keys>} get
 * @param {string} path of the topic
 * @returns {Promise<Keys>}
 */
export async function readKeys(get, path) {
  const waiting = await get(`${path}/keys?limit=10`);
  if (waiting.total_keys <= waiting.keys.length) return waiting;
  const listed = new Set(waiting.keys.map(placeOf));
  const leased = (await get(`${path}/keys?limit=10&sort=in_flight`)).keys.filter(k => k.in_flight > 0 && !listed.has(placeOf(k)));
  return {...waiting, keys: [...waiting.keys, ...leased]};
}

/** @param {Source<Keys>} source */
export function keysSection(source) {
  /** @type {Column<KeyLoad>[]} */
  const columns = [
    {title: 'Key', class: 'wide', cell: keyCell},
    {title: 'Partition', class: 'number', cell: k => String(k.partition)},
    {title: 'Waiting', class: 'number', cell: k => count(k.waiting)},
    {title: 'Leased', class: 'number', cell: k => count(k.in_flight)},
    {title: 'Delayed', class: 'number', cell: k => count(k.delayed)},
    {title: 'Held by', cell: k => (k.limits_reached.length > 0 ? k.limits_reached.map(l => badge('warn', LIMITS[l] || l)) : muted('–'))},
  ];
  return section({id: 'keys', title: 'Busiest keys', what: 'the keys', source}, data => [
    data.unavailable_partitions.length > 0 &&
      note('warn', `The keys of these partitions are missing: ${data.unavailable_partitions.map(p => p.partition).join(', ')}.`),
    data.keys.length === 0
      ? empty('No key is known to have unsettled messages.')
      : table({name: `keys of ${data.topic}`, key: placeOf, columns}, data.keys),
    data.total_keys > data.keys.length &&
      note('plain', `Of ${count(data.total_keys)} keys, these have the most waiting or leased messages.`),
    data.unscanned_messages > 0 && note('plain', `The keys of ${count(data.unscanned_messages)} messages are not known yet.`),
  ]);
}
