// The list of a topic's unsettled messages. It is read on request, so that it holds still while the user reads it.
import {h, redraw} from './dom.js';
import {bytes, count, partitionName, time} from './format.js';
import {excerptOf, fromBase64, startOf} from './payload.js';
import {topicPath} from './sources.js';
import {badge, button, disclosure, empty, facts, muted, note, readFailure, table} from './widgets.js';

const PAGE_SIZE = 20;
// The node may return an empty page that has a successor. One read follows this many.
const EMPTY_PAGES_MAX = 10;
const PREVIEW_LENGTH = 80;
const UNAVAILABLE_NAMED_MAX = 5;
// The browser needs the address of a download only until the download has started.
const DOWNLOAD_MS = 10000;
/** @type {Record<string, Tone>} */
const STATE_TONES = {ready: 'good', leased: 'active', delayed: 'plain', exhausted: 'warn'};

/** @param {PeekedMessage} message */
const placeOf = message => `${message.partition}:${message.offset}`;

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

/** @param {ListedMessage} message */
function messageDetails(message) {
  const {excerpt, ready_at_ms: readyAt, lease_expires_at_ms: leasedUntil} = message;
  /** @type {[string, Content][]} */
  const about = [['Committed', time(message.timestamp * 1000)], ['Key', keyOf(message)]];
  if (readyAt) about.push(['Ready at', time(readyAt)]);
  if (leasedUntil) about.push(['Lease ends', time(leasedUntil)]);
  const headers = Object.entries(message.headers || {});
  const kind = `${bytes(excerpt.size)}${excerpt.binary ? ', binary, in hexadecimal' : ''}`;
  return h('div', {class: 'details message'},
    facts(about),
    message.dead_letter && deadLetterFacts(message.dead_letter),
    headers.length > 0 && h('ul', {class: 'headers', 'aria-label': 'Headers'}, headers.map(([name, value]) =>
      h('li', null, h('code', null, `${name}: `), typeof value === 'string' ? h('code', null, value) : binaryValue(value.base64)))),
    h('div', {class: 'tools'},
      muted(`Payload: ${kind}.${excerpt.cut ? ' Only its start is shown.' : ''}`), button('Download', () => download(message))),
    excerpt.size > 0 && h('pre', {tabindex: 0, role: 'group', 'aria-label': 'Payload'},
      excerpt.text.split('\n').map((line, i) => [i > 0 && h('br'), line])));
}

/** @param {Get} get @param {string} topic @param {Record<string, string>} filter @param {string} token @returns {Promise<MessagePage>} */
async function readPage(get, topic, filter, token) {
  /** @type {MessagePage} */
  const page = {messages: [], unavailable: [], next: token};
  for (let reads = 0; reads < EMPTY_PAGES_MAX; reads++) {
    // Without base64, a JSON payload would be part of the response, and JSON.parse() would round its numbers.
    const query = Object.entries({...filter, encoding: 'base64', limit: String(PAGE_SIZE), page_token: page.next});
    const found = await get(`${topicPath(topic)}/messages?${new URLSearchParams(query.filter(([, value]) => value))}`);
    page.messages = found.messages.map((/** @type {PeekedMessage} */ message) => ({...message, excerpt: excerptOf(message.payload)}));
    page.unavailable.push(...found.unavailable_partitions);
    page.next = found.next_page_token;
    if (page.messages.length > 0 || !page.next) break;
  }
  return page;
}

export class MessageList {
  /** @param {import('./poller.js').Poller} poller @param {string} topic */
  constructor(poller, topic) {
    this.poller = poller;
    this.topic = topic;
    this.filter = {state: '', partition: ''};
    /** The tokens of the pages up to the one that is shown. */
    this.tokens = [''];
    /** The place of the message whose details are shown. */
    this.opened = '';
    /** @type {Source<MessagePage> | undefined} */
    this.source = undefined;
    this.load();
  }

  /** Reads the last page of `tokens`. A response to an earlier read is ignored. */
  load(tokens = this.tokens) {
    this.close();
    this.tokens = tokens;
    const {topic, filter} = this;
    this.source = this.poller.add({everyMs: Infinity, read: get => readPage(get, topic, filter, tokens[tokens.length - 1])});
    this.poller.tick();
    redraw();
  }

  close() {
    if (this.source) this.poller.remove(this.source);
  }

  /** @param {number} partitions */
  tools(partitions) {
    const onchange = (/** @type {Event} */ event) => {
      const field = /** @type {HTMLInputElement} */ (event.target);
      if (!field.reportValidity()) return;
      this.filter = {...this.filter, [field.name]: field.name === 'partition' && field.value ? String(Number(field.value)) : field.value};
      this.load(['']);
    };
    const {state, partition} = this.filter;
    const page = this.source && this.source.data;
    /** @type {(text: string, tokens: string[] | false) => View} */
    const step = (text, tokens) => button(text, () => tokens && this.load(tokens),
      {'aria-disabled': String(!tokens), 'aria-label': `${text} page of messages`});
    return h('div', {key: 'tools', class: 'tools'},
      h('select', {name: 'state', 'aria-label': 'State of the messages', onchange},
        h('option', {value: ''}, 'All states'),
        Object.keys(STATE_TONES).map(value => h('option', {value, selected: value === state}, value))),
      h('input', {
        type: 'number', name: 'partition', min: 0, max: partitions - 1, value: partition, onchange,
        'aria-label': 'Partition of the messages', placeholder: 'All partitions',
      }),
      button('Refresh', () => this.load()),
      step('Previous', this.tokens.length > 1 && this.tokens.slice(0, -1)),
      step('Next', page !== undefined && page.next !== '' && [...this.tokens, page.next]),
      h('span', {role: 'status', class: 'muted'},
        page && this.source && `Page ${this.tokens.length}, read at ${time(this.source.updatedAt)}`));
  }

  /** @param {MessagePage} page */
  rows({messages, unavailable, next}) {
    const toggle = (/** @type {string} */ place) => { this.opened = this.opened === place ? '' : place; };
    const more = unavailable.length - UNAVAILABLE_NAMED_MAX;
    const none = next ? 'No message was found so far. The next page searches further.' : 'No unsettled message was found.';
    return [
      unavailable.slice(0, UNAVAILABLE_NAMED_MAX).map(p => note('warn', `Partition ${p.partition} could not be read: ${p.error}`)),
      more > 0 && note('warn', `${count(more)} more could not be read.`),
      messages.length === 0 ? empty(none) : table({
        name: `messages of ${this.topic}`,
        pageSize: PAGE_SIZE,
        key: placeOf,
        below: m => this.opened === placeOf(m) && messageDetails(m),
        columns: [
          {title: 'Id', class: 'id', cell: m => disclosure(m.id, this.opened === placeOf(m), () => toggle(placeOf(m)))},
          {title: 'State', cell: m => badge(STATE_TONES[m.state] || 'plain', m.state)},
          {title: 'Partition', class: 'number', cell: m => m.partition},
          {title: 'Offset', class: 'number', cell: m => m.offset},
          {title: 'Deliveries', class: 'number', cell: m => count(m.delivery_count)},
          {title: 'Key', class: 'key', cell: m => keyOf(m, preview)},
          {
            title: 'Payload', class: 'payload',
            cell: ({excerpt}) => (excerpt.binary ? muted(`binary, ${bytes(excerpt.size)}`) : h('code', null, preview(excerpt.text))),
          },
        ],
      }, messages),
    ];
  }

  /** @param {number} partitions */
  view(partitions) {
    const {source} = this;
    return h('div', {key: 'messages', id: 'messages', class: 'stack'},
      this.tools(partitions),
      source && [readFailure('the messages', source), source.data ? this.rows(source.data) : !source.error && empty('Loading…')]);
  }
}
