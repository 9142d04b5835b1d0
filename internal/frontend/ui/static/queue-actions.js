// The dialogs that publish a message, purge a topic and discard some of its messages.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {dueFields, dueOf, field, invalid, textInput} from './form.js';
import {count, counted} from './format.js';
import {toBase64} from './payload.js';
import {mayBrowse} from './rights.js';
import {address} from './route.js';
import {topicPath} from './sources.js';
import {note} from './widgets.js';

const OBSTACLES_NAMED_MAX = 5;
// A discard reads every unsettled message.
const DISCARD_TIMEOUT_MS = 3600000;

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
    if (name === '') throw invalid(`line ${i + 1} of the headers must have the form "name: value"`);
    if (headers.has(name)) throw invalid(`the header ${name} is given twice`);
    headers.set(name, line.slice(colon + 1).trim());
  });
  return headers;
}

/** @param {FormData} form */
function messageOf(form) {
  const text = (/** @type {string} */ name) => String(form.get(name) || '');
  const headers = parseHeaders(text('headers'));
  const due = dueOf(form);
  return {
    // As base64, the payload arrives as it was typed. Older browsers turn the line breaks of a form into CRLF.
    payload: toBase64(text('payload').replace(/\r\n/g, '\n')),
    payload_encoding: 'base64',
    key: text('key') || undefined,
    headers: headers.size > 0 ? Object.fromEntries(headers) : undefined,
    ...(due.delay_ms === 0 ? {} : due),
  };
}

/** @param {WhoAmI} user @param {string} topic @param {Report} report */
export function publish(user, topic, report) {
  const fields = h('div', {class: 'stack'},
    field('Payload', '', h('textarea', {name: 'payload', rows: 6, required: true, autofocus: true, spellcheck: 'false'})),
    field('Key', 'optional', textInput('key')),
    field('Headers', 'optional; one "name: value" on each line', h('textarea', {name: 'headers', rows: 2, spellcheck: 'false'})),
    dueFields());
  const linked = (/** @type {string} */ id) => (mayBrowse(user, topic) ? h('a', {href: address('topics', topic, 'messages', id)}, id) : id);
  confirm({title: `Publish a message to ${topic}`, verb: 'Publish', check: 'the messages', body: () => fields}, async form => {
    const {data} = await request('POST', `${topicPath(topic)}/produce/batch`, {messages: [messageOf(form)]});
    report('good', ['Published the message ', h('code', null, linked(data.ids[0])), '.']);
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
      if (/** @type {import('./api.js').ApiError} */ (error).status === 503) countMessages().then(draw);
      throw error;
    }
  });
  countMessages().then(draw);
}

/** @param {string} topic @param {Record<string, string>} conditions @param {Report} report */
export function discard(topic, conditions, report) {
  /** @type {(more: Record<string, string>) => Promise<Purge>} */
  const send = async more => {
    const query = new URLSearchParams({...conditions, ...more});
    return (await request('POST', `${topicPath(topic)}/discard?${query}`, undefined, DISCARD_TIMEOUT_MS)).data;
  };
  /** @type {Purge | undefined} */
  let dryRun;
  let failure = '';
  const body = () => {
    if (!dryRun) return failure ? note('bad', `Could not count the messages: ${failure}.`) : h('p', null, 'Counting the messages…');
    return h('div', {class: 'stack'},
      h('p', null, 'This settles ', dryRun.complete ? '' : 'at least ', h('strong', null, counted(dryRun.messages, 'message')),
        ', and any others that match before you confirm. No consumer gets them. It cannot be undone.'),
      !dryRun.complete && note('warn', `Not all messages can be reached: ${obstacleList(dryRun.obstacles)}`));
  };
  const ready = () => dryRun !== undefined;
  const title = `Discard the matching messages of ${topic}?`;
  const draw = confirm({title, verb: 'Discard', dangerous: true, check: 'the messages', body, ready}, async () => {
    const done = await send({});
    const left = done.complete ? '' : ` Others may be left: ${obstacleList(done.obstacles)}`;
    report(done.complete ? 'good' : 'warn', `Discarded ${counted(done.messages, 'message')}.${left}`);
  });
  send({dry_run: 'true'}).then(found => (dryRun = found), error => (failure = error.message)).then(draw);
}
