// The redrives of one topic, and the dialogs that start and cancel one.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {field, textInput, textOf} from './form.js';
import {count, counted, time} from './format.js';
import {topicPath} from './sources.js';
import {badge, bar, button, muted, note, section, table} from './widgets.js';

const IDS_NAMED_MAX = 5;
/** @type {Record<string, Tone>} */
const REDRIVE_TONES = {running: 'active', done: 'good', cancelled: 'plain', failed: 'bad'};

/** The redrive that was last started on this page, until its end has been reported. */
let followed = 0;

/** @param {string} topic @param {object} body @param {Report} report */
async function start(topic, body, report) {
  const {data} = await request('POST', `${topicPath(topic)}/redrives`, body);
  followed = data.id;
  report('good', `Started redrive ${data.id}.`, missingIds(data));
}

/**
 * Reports the end of the redrive that was started here, once.
 * @param {Redrive[]} redrives
 * @param {Report} report
 */
export function reportEnd(redrives, report) {
  const ended = redrives.find(r => r.id === followed && r.state !== 'running');
  if (!ended) return;
  followed = 0;
  const left = ended.refused + ended.skipped;
  const whole = ended.state === 'done' && left === 0 && ended.unavailable_partitions.length === 0;
  const text = `Redrive ${ended.id} moved ${counted(ended.moved, 'message')}${ended.state === 'done' ? '' : `, and is ${ended.state}`}.`;
  report(whole ? 'good' : 'warn', left > 0 ? `${text} ${counted(left, 'stays', 'stay')} here.` : text,
    [...ended.refusals.slice(0, 1), ...missingIds(ended)]);
}

/** @param {string} topic @param {Cause} cause @param {Report} report */
export function returnCause(topic, {id}, report) {
  start(topic, {filter: {cause: id}}, report).catch(error => report('bad', `The redrive may not have started: ${error.message}.`));
}

/**
 * @param {string} topic
 * @param {Report} report
 * @param {{chosen?: PeekedMessage[], conditions?: Record<string, string>}} [selection] by default, all ready messages are moved
 */
export function startRedrive(topic, report, selection = {}) {
  const {chosen, conditions} = selection;
  const needsTarget = chosen !== undefined && chosen.some(message => !message.dead_letter);
  const waiting = chosen ? chosen.filter(message => message.state !== 'ready').length : 0;
  const hint = needsTarget ? 'needed, because not all are dead letters' : 'optional; by default each dead letter returns to its source';
  let found = conditions && 'Counting the messages…';
  const body = () => h('div', {class: 'stack'},
    h('p', {key: 'about'},
      found || (!chosen && 'The cluster moves the ready messages that the topic holds now, even if you close this page.')),
    fields);
  const fields = [
    field('Target topic', hint, textInput('to', {autofocus: true, required: needsTarget})),
    waiting > 0 && note('warn', `${counted(waiting, 'is', 'are')} not ready, and will stay here.`),
    !chosen && [
      field('Number of messages', 'optional; by default all', h('input', {type: 'number', name: 'count', min: 1, max: 1e15})),
      field('Messages per second', 'optional; by default no limit', h('input', {type: 'number', name: 'rate', min: 1, max: 1e6})),
    ],
  ];
  const title = `Redrive ${chosen ? counted(chosen.length, 'message') : `the ${conditions ? 'matching ' : ''}messages`} of ${topic}?`;
  const draw = confirm({title, verb: 'Start redrive', check: 'the redrives', body}, form => start(topic, {
    to: textOf(form, 'to') || undefined,
    ids: chosen && [...new Set(chosen.map(message => message.id))],
    filter: conditions,
    count: Number(form.get('count')) || undefined,
    rate: Number(form.get('rate')) || undefined,
  }, report));
  if (!conditions) return;
  request('POST', `${topicPath(topic)}/redrives?dry_run=true`, {filter: conditions}).then(({data}) => {
    found = `${data.complete ? '' : 'At least '}${counted(data.total, 'message matches', 'messages match')}, ` +
      `and ${count(data.movable)} can return to ${data.movable === 1 ? 'its source' : 'their sources'}.`;
  }, error => { found = `Could not count the messages: ${error.message}.`; }).then(draw);
}

/** @param {Redrive} redrive */
function filterNote({filter}) {
  return filter && note('plain', `Only ${Object.entries(filter).map(([name, text]) => `${name} ${text}`).join(', ')}`);
}

/** @param {Redrive} redrive @param {Report} report */
function cancelRedrive({topic, id}, report) {
  const body = () => h('p', null, `Messages that were moved, or are on their way, stay moved. The others stay in ${topic}.`);
  confirm({title: `Cancel redrive ${id}?`, verb: 'Cancel redrive', dismiss: 'Let it run', check: 'the redrives', body}, async () => {
    const {data} = await request('DELETE', `${topicPath(topic)}/redrives/${id}`);
    report('good', data.state === 'cancelled' ? `Cancelled redrive ${id}.` : `Redrive ${id} had already ended.`);
  });
}

/** @param {Redrive} redrive */
function missingIds({missing_ids: ids = []}) {
  const more = ids.length > IDS_NAMED_MAX ? ` and ${count(ids.length - IDS_NAMED_MAX)} more` : '';
  if (ids.length === 0) return [];
  return [`${counted(ids.length, 'message was', 'messages were')} not found: ${ids.slice(0, IDS_NAMED_MAX).join(', ')}${more}.`];
}

/** @param {Redrive} redrive */
function progress({id, state, moved, refused, skipped, total, count: limit}) {
  const goal = Math.min(total, limit || total);
  // Only moved messages count towards a limit.
  const done = goal < total ? moved : moved + refused + skipped;
  return h('div', {class: 'progress'},
    state === 'running' && bar(`Progress of redrive ${id}`, done, goal, 'active'),
    `${count(moved)} of ${count(goal)} moved`);
}

/** @param {Redrive} redrive */
function redriveNotes({state, problem, refused, refusals, skipped, unavailable_partitions: missing}) {
  return [
    problem && note(state === 'failed' ? 'bad' : 'warn', problem),
    refused > 0 && note('warn', `${counted(refused, 'message was', 'messages were')} refused and left here.`),
    refusals.map(reason => note('plain', reason)),
    skipped > 0 && note('plain', `${counted(skipped, 'message was', 'messages were')} not ready, and left here.`),
    missing.length > 0 && note('warn', `${counted(missing.length, 'partition was', 'partitions were')} down at the start, and left out.`),
  ];
}

/** @param {Source<Redrive[]>} source @param {Report} report */
export function redrivesSection(source, report) {
  if (!source.error && !(source.data && source.data.length > 0)) return null;
  return section({id: 'redrives', title: 'Redrives', what: 'the redrives', source}, redrives => redrives.length > 0 && table({
    name: `redrives of ${redrives[0].topic}`,
    pageSize: 3,
    key: r => r.id,
    below: r => [filterNote(r), redriveNotes(r), missingIds(r).map(text => note('warn', text))],
    columns: [
      {title: 'Redrive', cell: r => r.id},
      {title: 'State', cell: r => badge(REDRIVE_TONES[r.state] || 'plain', r.state)},
      {title: 'Target', cell: r => [r.to || 'each message\'s source', r.rate && muted(` at ${count(r.rate)}/s`)]},
      {title: 'Progress', class: 'wide', cell: progress},
      {title: 'Started', cell: r => [time(r.started_at_ms), r.user && muted(` by ${r.user}`)]},
      {
        title: 'Actions', class: 'actions',
        cell: r => r.state === 'running' &&
          button('Cancel', () => cancelRedrive(r, report), {'aria-label': `Cancel redrive ${r.id}`}),
      },
    ],
  }, redrives));
}
