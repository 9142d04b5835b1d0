// The dialogs that publish a message, purge a topic, and start or cancel a redrive.
import {ApiError, request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {count, counted} from './format.js';
import {toBase64} from './payload.js';
import {topicPath} from './sources.js';
import {muted, note} from './widgets.js';

const OBSTACLES_NAMED_MAX = 5;
/** @type {[string, number][]} */
const DELAY_UNITS = [['seconds', 1000], ['minutes', 60000], ['hours', 3600000], ['days', 86400000]];

/** @typedef {(tone: Tone, content: Content) => void} Report shows the result of a change */

/** @param {string} name @param {string} hint @param {Content} control */
function field(name, hint, control) {
  return h('label', {class: 'field'}, h('span', null, name, hint && muted(` ${hint}`)), control);
}

/**
 * Parses lines of the form "name: value".
 * @param {string} text
 */
function parseHeaders(text) {
  const headers = new Map();
  text.split(/\r?\n/).forEach((line, i) => {
    if (line.trim() === '') return;
    const colon = line.indexOf(':');
    const name = line.slice(0, Math.max(0, colon)).trim();
    if (name === '') throw new ApiError(`line ${i + 1} of the headers must have the form "name: value"`, 400);
    if (headers.has(name)) throw new ApiError(`the header ${name} is given twice`, 400);
    headers.set(name, line.slice(colon + 1).trim());
  });
  return headers;
}

/** @param {FormData} form */
function messageOf(form) {
  const text = (/** @type {string} */ name) => String(form.get(name) || '');
  const headers = parseHeaders(text('headers'));
  const delayMs = Math.round(Number(text('delay')) * Number(text('unit')));
  return {
    // As base64, the payload arrives as it was typed. Older browsers turn the line breaks of a form into CRLF.
    payload: toBase64(text('payload').replace(/\r\n/g, '\n')),
    payload_encoding: 'base64',
    key: text('key') || undefined,
    headers: headers.size > 0 ? Object.fromEntries(headers) : undefined,
    delay_ms: delayMs || undefined,
  };
}

/** @param {string} topic @param {boolean} withAttributes whether the cluster stores headers and delays @param {Report} report */
export function publish(topic, withAttributes, report) {
  const fields = h('div', {class: 'stack'},
    field('Payload', '', h('textarea', {name: 'payload', rows: 6, required: true, autofocus: true, spellcheck: 'false'})),
    field('Key', '(optional)', h('input', {name: 'key', autocomplete: 'off', spellcheck: 'false'})),
    withAttributes && [
      field('Headers', '(optional; one "name: value" on each line)', h('textarea', {name: 'headers', rows: 2, spellcheck: 'false'})),
      field('Delay', '(optional; up to 7 days)', h('span', {class: 'tools'},
        h('input', {type: 'number', name: 'delay', min: 0, step: 'any'}),
        h('select', {name: 'unit', 'aria-label': 'Unit of the delay'}, DELAY_UNITS.map(([name, value]) => h('option', {value}, name))))),
    ]);
  confirm({title: `Publish a message to ${topic}`, verb: 'Publish', check: 'the messages', body: () => fields}, async form => {
    const {data} = await request('POST', `${topicPath(topic)}/produce/batch`, {messages: [messageOf(form)]});
    report('good', data.ids ? ['Published the message ', h('code', null, data.ids[0]), '.'] : 'Published the message.');
  });
}

/** @param {string[]} obstacles */
function obstacleList(obstacles) {
  const more = obstacles.length - OBSTACLES_NAMED_MAX;
  return `${obstacles.slice(0, OBSTACLES_NAMED_MAX).join('; ')}${more > 0 ? `; and ${count(more)} more` : ''}.`;
}

/** @param {string} topic @param {Report} report */
export function purge(topic, report) {
  const path = `${topicPath(topic)}/purge`;
  /** @type {Purge | undefined} */
  let dryRun;
  let failure = '';
  const body = () => {
    if (!dryRun) return failure ? note('bad', `Could not count the messages: ${failure}.`) : h('p', null, 'Counting the messages…');
    return h('div', {class: 'stack'},
      h('p', null, `The topic holds ${dryRun.complete ? '' : 'at least '}`, h('strong', null, counted(dryRun.messages, 'message')),
        ', including leased and delayed ones. A purge settles them, and any that arrive before you confirm. It cannot be undone.'),
      !dryRun.complete && [
        note('warn', `Not all messages can be reached: ${obstacleList(dryRun.obstacles)}`),
        h('label', {class: 'choice'},
          h('input', {type: 'checkbox', name: 'partial', required: true}), 'Purge what can be reached, and leave the rest'),
      ]);
  };
  const countMessages = async () => {
    dryRun = undefined;
    try {
      dryRun = (await request('POST', `${path}?dry_run=true`)).data;
    } catch (error) {
      failure = /** @type {Error} */ (error).message;
    }
  };
  const ready = () => dryRun !== undefined;
  const draw = confirm({title: `Purge ${topic}?`, verb: 'Purge', dangerous: true, check: 'the backlog', body, ready}, async form => {
    try {
      /** @type {Purge} */
      const done = (await request('POST', form.has('partial') ? `${path}?partial=true` : path)).data;
      const left = done.complete ? '' : ` Others may be left: ${obstacleList(done.obstacles)}`;
      report(done.complete ? 'good' : 'warn', `Purged ${counted(done.messages, 'message')}.${left}`);
    } catch (error) {
      // An obstacle may have come up since the count.
      if (/** @type {ApiError} */ (error).status === 503) countMessages().then(draw);
      throw error;
    }
  });
  countMessages().then(draw);
}

/** @param {string} topic @param {Report} report */
export function startRedrive(topic, report) {
  const fields = h('div', {class: 'stack'},
    h('p', null, 'The cluster moves the ready messages that the topic holds now, even if you close this page.'),
    field('Target topic', '(optional; by default each dead letter returns to its source)',
      h('input', {name: 'to', autocomplete: 'off', spellcheck: 'false', autofocus: true})),
    field('Number of messages', '(optional; by default all)', h('input', {type: 'number', name: 'count', min: 1, max: 1e15})),
    field('Messages per second', '(optional; by default no limit)', h('input', {type: 'number', name: 'rate', min: 1, max: 1e6})));
  confirm({title: `Redrive the messages of ${topic}?`, verb: 'Start redrive', check: 'the redrives', body: () => fields}, async form => {
    const {data} = await request('POST', `${topicPath(topic)}/redrives`, {
      to: String(form.get('to')).trim() || undefined,
      count: Number(form.get('count')) || undefined,
      rate: Number(form.get('rate')) || undefined,
    });
    report('good', `Started redrive ${data.id}.`);
  });
}

/** @param {Redrive} redrive @param {Report} report */
export function cancelRedrive({topic, id}, report) {
  const body = () => h('p', null, `Messages that were moved, or are on their way, stay moved. The others stay in ${topic}.`);
  confirm({title: `Cancel redrive ${id}?`, verb: 'Cancel redrive', dismiss: 'Let it run', check: 'the redrives', body}, async () => {
    const {data} = await request('DELETE', `${topicPath(topic)}/redrives/${id}`);
    report('good', data.state === 'cancelled' ? `Cancelled redrive ${id}.` : `Redrive ${id} had already ended.`);
  });
}
