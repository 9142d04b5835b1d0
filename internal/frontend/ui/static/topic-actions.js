// The dialogs that create, change, pause and delete a topic.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {field, invalid, textInput, textOf} from './form.js';
import {counted} from './format.js';
import {LossConsent} from './loss.js';
import {relations} from './marks.js';
import {showOutcome} from './outcome.js';
import {patternsOf} from './rights.js';
import {go} from './route.js';
import {SettingsForm} from './settings.js';
import {refreshTopics, topicPath} from './sources.js';
import {note} from './widgets.js';

const HOUR_MS = 3600000;
const JOBS_ABOUT = 'A job queue: keep jobs until they are done, deliver each up to ten times with a growing backoff, and then move ' +
  'it to NAME-dead. The settings below override that.';

/** @param {string} name @returns {Promise<Record<string, any> | undefined>} */
function findTopic(name) {
  return request('GET', topicPath(name)).then(({data}) => data, () => undefined);
}

/**
 * Returns the first of a request's settings that the topic does not have.
 * @param {Record<string, any>} topic
 * @param {Record<string, any>} wanted
 */
function firstDifference(topic, wanted) {
  const {keep_acked_ms: kept = null} = topic;
  /** @type {Record<string, any>} */
  const has = {
    retention_ms: topic.retention_ms || -1,
    keep_acked_ms: topic.keep_acked_follows_retention ? 'retention' : kept,
    replication_factor: topic.replication_factor || 1,
    min_in_sync: topic.min_in_sync || 1,
  };
  return Object.keys(wanted).find(key => wanted[key] !== undefined && wanted[key] !== has[key]);
}

/**
 * Creates a job queue, and its dead-letter topic unless that exists with the same settings.
 * These are the choices of `narad topic add --jobs`.
 * @param {WhoAmI} user
 * @param {string} name
 * @param {Record<string, any>} given
 */
async function createJobQueue(user, name, given) {
  if (await findTopic(name)) throw invalid(`the topic ${name} exists`);
  const {redelivery_backoff_ms: first = 1000} = given;
  /** @type {Record<string, any>} */
  const settings = {
    retention_ms: -1, keep_acked_ms: HOUR_MS, redelivery_backoff_ms: first,
    ...(first > 0 && {redelivery_backoff_multiplier: 3, redelivery_backoff_max_ms: Math.max(first, HOUR_MS)}),
    ...(given.max_deliveries !== 0 && {max_deliveries: 10, dead_letter_topic: `${name}-dead`}),
    ...given,
  };
  const {dead_letter_topic: dead} = settings;
  const create = () => request('POST', '/v1/topics', {name, ...settings});
  if (!dead) return create();
  const shared = {
    retention_ms: settings.retention_ms, keep_acked_ms: settings.keep_acked_ms, min_in_sync: settings.min_in_sync || undefined,
    replication_factor: settings.replication_factor || user.default_replication_factor,
  };
  const existing = await findTopic(dead);
  if (existing) {
    const difference = firstDifference(existing, shared);
    if (difference) throw invalid(`the dead-letter topic ${dead} exists with another ${difference}: change it, or name another topic`);
    return create();
  }
  // The server checks nearly all settings before it looks for the dead-letter topic.
  return create().catch(async error => {
    if (error.status !== 400 || error.reasons.includes('invalid_settings')) throw error;
    await request('POST', '/v1/topics', {name: dead, partitions: 1, ...shared});
    return create();
  });
}

/** @param {Page} page */
export function createTopic({user, sources}) {
  const settings = new SettingsForm(user);
  const hint = user.admin ? 'letters, digits and . _ -' : `you may create ${patternsOf(user, 'create').join(', ')}`;
  const fields = h('div', {class: 'stack'},
    field('Name', hint, textInput('name', {required: true, autofocus: true})),
    h('label', {class: 'choice'}, h('input', {type: 'checkbox', name: 'jobs'}), JOBS_ABOUT),
    settings.fields());
  confirm({title: 'New topic', verb: 'Create topic', check: 'the queues', wide: true, body: () => fields}, async form => {
    const name = textOf(form, 'name');
    const given = settings.changes(form);
    const {data} = await (form.has('jobs') ? createJobQueue(user, name, given) : request('POST', '/v1/topics', {name, ...given}));
    refreshTopics(sources);
    go('topics', data.name);
    showOutcome('good', `Created ${data.name}.`, data.warnings);
  });
}

/** @param {WhoAmI} user @param {Queue} queue @param {Report} report */
export function editSettings(user, queue, report) {
  const {name} = queue.topic;
  const settings = new SettingsForm(user, queue);
  const fields = settings.fields();
  const loss = new LossConsent();
  const body = () => h('div', {class: 'stack'}, fields, loss.fields());
  confirm({title: `Settings of ${name}`, verb: 'Save', check: 'the settings', wide: true, body}, async form => {
    const changes = settings.changes(form);
    if (Object.keys(changes).length === 0) return report('plain', 'No setting was changed.');
    const {data} = await loss.request(form, 'PATCH', topicPath(name), changes);
    report('good', 'Saved the settings.', data.warnings);
  });
}

/** @param {string} name @param {boolean} paused false to resume @param {Report} report */
export function pauseTopic(name, paused, report) {
  const verb = paused ? 'Pause' : 'Resume';
  const effect = paused
    ? 'Consumers get no messages until you resume the topic. It still accepts messages and acks, and retention goes on.'
    : 'Consumers get messages again at once.';
  confirm({title: `${verb} ${name}?`, verb, check: 'the topic', body: () => h('p', null, effect)}, async () => {
    await request('PATCH', topicPath(name), {paused});
    report('good', `${verb}d ${name}.`);
  });
}

/** @param {Page} page @param {Queue} queue */
export function deleteTopic({sources}, queue) {
  const {topic: {name}, stats, deadLettersOf} = queue;
  const atLeast = stats && stats.partitions_unavailable > 0 ? 'at least ' : '';
  const unsettled = stats && stats.backlog > 0 &&
    [', of which ', h('strong', null, `${atLeast}${counted(stats.backlog, 'is', 'are')} unsettled`)];
  const fields = h('div', {class: 'stack'},
    h('p', null, 'This deletes the topic and all its messages', unsettled, '. It cannot be undone.'),
    relations(queue, String),
    Boolean(queue.topic.parent) && note('warn', 'The messages that its parent has not copied to it yet are given up too.'),
    deadLettersOf.length > 0 && note('warn', 'New dead letters will wait in their topics until those name another dead-letter topic.'),
    field('Type the name of the topic to confirm', '', textInput('name', {required: true, autofocus: true})));
  const loss = new LossConsent();
  const body = () => h('div', {class: 'stack'}, fields, loss.fields());
  confirm({title: `Delete ${name}?`, verb: 'Delete topic', dangerous: true, check: 'the queues', body}, async form => {
    if (textOf(form, 'name') !== name) throw invalid(`the name is not ${name}`);
    const {headers} = await loss.request(form, 'DELETE', topicPath(name));
    const unaware = headers.get('X-Narad-Unconfirmed-Nodes');
    refreshTopics(sources);
    go('queues');
    showOutcome('good', `Deleted ${name}.`, unaware
      ? ['These members did not confirm the deletion, and may accept and then discard messages for this name until they reach the ' +
        `leader: ${unaware}.`] : []);
  });
}
