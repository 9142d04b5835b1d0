// Shows one message: the cells of its row, and its details.
import {causeText} from './causes.js';
import {h} from './dom.js';
import {bytes, count, partitionName, time} from './format.js';
import {fromBase64, startOf} from './payload.js';
import {badge, button, facts, muted} from './widgets.js';

const PREVIEW_LENGTH = 80;
// The browser needs the address of a download only until the download has started.
const DOWNLOAD_MS = 10000;
/** @type {Record<string, Tone>} */
export const STATE_TONES = {ready: 'good', leased: 'active', delayed: 'plain', exhausted: 'warn'};

/** @param {string} text */
function preview(text) {
  return text.length > PREVIEW_LENGTH ? `${startOf(text, PREVIEW_LENGTH)}…` : text;
}

/**
 * Shows a key or a header that is not text.
 * @param {string} base64
 */
function binaryValue(base64) {
  return [muted('base64 '), h('code', null, base64)];
}

/** @param {PeekedMessage} message @param {(text: string) => string} shorten */
function keyOf({key, key_encoding: encoding}, shorten = text => text) {
  if (key === undefined) return muted('–');
  return encoding ? binaryValue(shorten(key)) : h('code', null, shorten(key));
}

/** @param {Holder} holder */
const holderName = ({client, address}) => `${client || 'a client'}${address && ` at ${address}`}`;

/** @param {PeekedMessage} message */
function download(message) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([fromBase64(message.payload)], {type: 'application/octet-stream'}));
  link.download = `${message.id}.bin`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), DOWNLOAD_MS);
}

/** @param {DeadLetter} origin */
function deadLetterFacts(origin) {
  return facts([
    ['Dead letter from', `${partitionName(origin)}, offset ${origin.offset}`],
    ['Reason', [origin.reason, origin.detail && [': ', h('code', null, origin.detail)]]],
    ['Deliveries there', count(origin.deliveries)],
    ['First produced', time(origin.produced_at_ms)],
  ]);
}

/** @param {ListedMessage} message @param {string | false} href the message's own address */
export function messageDetails(message, href) {
  const {excerpt, ready_at_ms: readyAt, lease_expires_at_ms: leasedUntil} = message;
  /** @type {[string, Content][]} */
  const about = [
    ['Committed', time(message.timestamp * 1000)],
    ['Place', `partition ${message.partition}, offset ${message.offset}`],
    ['Key', keyOf(message)],
  ];
  if (readyAt) about.push(['Ready at', time(readyAt)]);
  if (leasedUntil) about.push(['Lease ends', time(leasedUntil)]);
  if (message.holder) about.push(['Held by', [holderName(message.holder), message.holder.user && `, user ${message.holder.user}`]]);
  if (message.reason) about.push(['Last failure', h('code', null, message.reason)]);
  const headers = Object.entries(message.headers || {});
  const kind = `${bytes(excerpt.size)}${excerpt.binary ? ', binary, in hexadecimal' : ''}`;
  return h('div', {class: 'details message'},
    facts(about),
    message.dead_letter && deadLetterFacts(message.dead_letter),
    headers.length > 0 && h('ul', {class: 'headers', 'aria-label': 'Headers'}, headers.map(([name, value]) =>
      h('li', null, h('code', null, `${name}: `), typeof value === 'string' ? h('code', null, value) : binaryValue(value.base64)))),
    h('div', {class: 'tools'},
      muted(`Payload: ${kind}.${excerpt.cut ? ' Only its start is shown.' : ''}`), button('Download', () => download(message)),
      href && h('a', {href}, 'Link to this message')),
    excerpt.size > 0 && h('pre', {tabindex: 0, role: 'group', 'aria-label': 'Payload'},
      (excerpt.indented || excerpt.text).split('\n').map((line, i) => [i > 0 && h('br'), line])));
}

/** @type {Column<ListedMessage>} */
const STATE_COLUMN = {
  title: 'State', class: 'state',
  cell: m => [
    m.behind_key ? badge('plain', 'behind its key') : badge(STATE_TONES[m.state] || 'plain', m.state),
    m.ready_at_ms && muted(` until ${time(m.ready_at_ms)}`),
    m.holder && h('p', {class: 'part'}, preview(holderName(m.holder))),
    m.reason && h('p', {class: 'part'}, preview(m.reason)),
  ],
};
/** @type {Column<ListedMessage>[]} */
const PLACE_COLUMNS = [
  {title: 'Partition', class: 'number', cell: m => m.partition},
  {title: 'Offset', class: 'number', cell: m => m.offset},
  {title: 'Deliveries', class: 'number', cell: m => count(m.delivery_count)},
];
/** @type {Column<ListedMessage>[]} */
const ORIGIN_COLUMNS = [
  {title: 'Source', class: 'source', cell: m => (m.dead_letter ? m.dead_letter.topic : muted('–'))},
  {title: 'Cause', class: 'cause', cell: m => (m.dead_letter ? preview(causeText(m.dead_letter)) : muted('–'))},
  {title: 'Time', class: 'time', cell: m => time(m.timestamp * 1000)},
];
/** @type {Column<ListedMessage>[]} */
const CONTENT_COLUMNS = [
  {title: 'Key', class: 'key', cell: m => keyOf(m, preview)},
  {
    title: 'Payload', class: 'payload',
    cell: ({excerpt}) => (excerpt.binary ? muted(`binary, ${bytes(excerpt.size)}`) : h('code', null, preview(excerpt.text))),
  },
];

/**
 * Returns the columns after the id.
 * @param {ListedMessage[]} messages
 */
export function messageColumns(messages) {
  return [STATE_COLUMN, ...(messages.some(m => m.dead_letter) ? ORIGIN_COLUMNS : PLACE_COLUMNS), ...CONTENT_COLUMNS];
}
