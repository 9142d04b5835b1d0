// What is said about a topic besides its figures: its tags, its links to other topics and its problems.
import {h, memoized} from './dom.js';
import {count, counted, millis, time} from './format.js';
import {topicLink} from './route.js';
import {note} from './widgets.js';

const TOPICS_NAMED_MAX = 3;

/**
 * Joins the list of topics with their figures, and with the topics whose dead letters they get.
 * @type {(topics: Topic[] | undefined, backlog: Backlog | undefined) => Map<string, Queue>}
 */
export const queuesOf = memoized((topics, backlog) => {
  const stats = new Map(backlog ? backlog.topics.map(t => [t.name, t]) : []);
  /** @type {Map<string, Queue>} */
  const queues = new Map((topics || []).map(topic => [topic.name, {topic, stats: stats.get(topic.name), deadLettersOf: []}]));
  for (const topic of topics || []) {
    const target = topic.dead_letter_topic && !topic.dead_letter_topic_deleted && queues.get(topic.dead_letter_topic);
    if (target) target.deadLettersOf.push(topic.name);
  }
  return queues;
});

/**
 * The figures are read more often than the list of topics.
 * @param {Queue} queue
 */
export function isPaused({topic, stats}) {
  return Boolean((stats || topic).paused);
}

/**
 * Whether messages are ready and nobody polls, in a topic that is meant to have consumers.
 * @param {Queue} queue
 */
export function isUnattended(queue) {
  const {topic, stats, deadLettersOf} = queue;
  return stats !== undefined && stats.ready > 0 && stats.consumers === 0 &&
    !isPaused(queue) && !topic.children && !topic.replica && deadLettersOf.length === 0;
}

/**
 * Whether a tenth of the deliveries fail, or one message in a hundred ends as a dead letter.
 * @param {Queue} queue
 */
export function isFailing({stats}) {
  const {failed_per_second: failed = 0, dead_lettered_per_second: dead = 0, settled_per_second: settled = 0} = stats || {};
  return (failed > 0 && failed >= (failed + settled) / 10) || (dead > 0 && dead >= settled / 100);
}

/** @param {Queue} queue */
export function tags(queue) {
  /** @type {(tone: Tone, text: string) => Content} */
  const tag = (tone, text) => [' ', h('span', {class: `tag ${tone}`}, text)];
  const {topic, stats, deadLettersOf} = queue;
  return [
    isPaused(queue) && tag('warn', 'paused'),
    stats && stats.full && tag('bad', 'full'),
    isFailing(queue) && tag('bad', 'failing'),
    deadLettersOf.length > 0 && tag(stats && stats.backlog > 0 ? 'bad' : 'plain', 'dead letters'),
    isUnattended(queue) && tag('warn', 'no consumers'),
    topic.protected && tag('plain', 'protected'),
    topic.deduplication_window_ms !== undefined && tag('plain', topic.ordered ? 'ordered' : 'deduplicated'),
    topic.fair && tag('plain', 'fair'),
    topic.local_retention_ms !== undefined && tag('plain', 'tiered'),
  ];
}

/** @param {{replica?: boolean}} child @param {number | undefined} delayMs */
export function kindOfChild({replica}, delayMs) {
  if (replica) return 'replica topic';
  return delayMs ? `delay child (${millis(delayMs)})` : 'child';
}

/**
 * Says where the topic's messages come from and go to, or returns nothing.
 * @param {Queue} queue
 * @param {(name: string) => Content} show
 */
export function relations({topic, deadLettersOf}, show = topicLink) {
  const some = (/** @type {string[]} */ names) => [
    names.slice(0, TOPICS_NAMED_MAX).map((name, i) => [i > 0 && ', ', show(name)]),
    names.length > TOPICS_NAMED_MAX && ` and ${count(names.length - TOPICS_NAMED_MAX)} more`,
  ];
  const parts = [
    topic.parent && [`${kindOfChild(topic, topic.fanout_delay_ms)} of `, show(topic.parent)],
    topic.children && ['children: ', some(topic.children)],
    deadLettersOf.length > 0 && ['dead letters of ', some(deadLettersOf)],
    topic.dead_letter_topic && !topic.dead_letter_topic_deleted && ['dead letters go to ', show(topic.dead_letter_topic)],
  ].filter(Boolean);
  return parts.length > 0 && h('p', {class: 'relations'}, parts.map((part, i) => [i > 0 && '; ', part]));
}

/** @param {Queue} queue */
export function problems({topic, stats}) {
  const {partitions_unavailable: missing = 0, exhausted = 0, behind_key: behind = 0, expires_at: expiresAt = 0} = stats || {};
  const {in_parent: inParent = 0, in_parent_complete: parentKnown = true} = stats || {};
  return [
    missing > 0 &&
      note('warn', `${count(missing)} of ${counted(topic.partitions, 'partition')} did not report, so the backlog is incomplete.`),
    stats && stats.full && note('warn', `The topic has reached its ${stats.full}, so it refuses new messages.`),
    exhausted > 0 && note('warn', `${counted(exhausted, 'message waits', 'messages wait')} for the dead-letter topic.`),
    behind > 0 && note('plain', `${counted(behind, 'ready message waits', 'ready messages wait')} behind another of the same key.`),
    inParent > 0 && note('plain', `${counted(inParent, 'more message waits', 'more messages wait')} in the parent ${topic.parent}.`),
    !parentKnown && note('warn', `Some partitions of the parent ${topic.parent} did not report the messages that wait there.`),
    expiresAt > 0 && note('warn', `Retention deletes the oldest unsettled message at ${time(expiresAt * 1000)}.`),
    topic.dead_letter_topic_deleted && note('warn', `The dead-letter topic ${topic.dead_letter_topic} was deleted. Name another.`),
    (topic.warnings || []).map(warning => note('warn', warning)),
  ];
}
