// The topic that the user has opened, as a work queue: its actions, its redrives and its messages.
import {h, redraw} from './dom.js';
import {count, counted, time} from './format.js';
import {MessageList} from './messages.js';
import {cancelRedrive, publish, purge, startRedrive} from './queue-actions.js';
import {QUEUE_FEATURE_LEVEL, hasQueues, may, mayPurge, mayRedrive} from './rights.js';
import {addRedriveSource, addTopicSource} from './sources.js';
import {badge, bar, button, disclosure, muted, note, readFailure, table} from './widgets.js';

/** @type {Record<string, Tone>} */
const REDRIVE_TONES = {running: 'active', done: 'good', cancelled: 'plain', failed: 'bad'};

/** @param {WhoAmI} user @param {string} topic */
const mayBrowse = (user, topic) => hasQueues(user) && may(user, 'consume', topic);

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

export class OpenTopic {
  /** @param {Page} page @param {string} name */
  constructor({poller, sources, trends}, name) {
    this.poller = poller;
    this.backlog = sources.backlog;
    this.name = name;
    this.details = addTopicSource(poller, trends, name);
    this.redrives = addRedriveSource(poller, name, () => sources.user.data !== undefined && mayBrowse(sources.user.data, name));
    /** @type {MessageList | null} */
    this.messages = null;
    /** @type {Content} The result of the last change. It stays, so that an id can be copied. */
    this.result = null;
    /** @type {import('./queue-actions.js').Report} */
    this.report = (tone, content) => {
      this.result = note(tone, content);
      for (const source of [this.backlog, this.details, this.redrives]) source.refresh();
      if (this.messages) this.messages.load();
      redraw();
    };
  }

  close() {
    this.poller.remove(this.details);
    this.poller.remove(this.redrives);
    this.closeMessages();
  }

  closeMessages() {
    if (this.messages) this.messages.close();
    this.messages = null;
  }

  toggleMessages() {
    if (this.messages) this.closeMessages();
    else this.messages = new MessageList(this.poller, this.name);
  }

  /** @param {WhoAmI} user @param {Topic} topic */
  actions(user, topic) {
    const {name, report} = this;
    const queues = hasQueues(user);
    const offered = [
      mayBrowse(user, name) && disclosure('Browse messages', this.messages !== null, () => this.toggleMessages()),
      may(user, 'produce', name) && button('Publish…', () => publish(name, queues, report), {key: 'publish'}),
      queues && mayRedrive(user, name) && button('Redrive…', () => startRedrive(name, report), {key: 'redrive'}),
      queues && mayPurge(user, topic) && button('Purge…', () => purge(name, report), {key: 'purge'}),
    ].filter(Boolean);
    return h('div', {key: 'actions', id: 'topic-actions', class: 'stack'},
      offered.length > 0 && h('div', {key: 'buttons', class: 'tools'}, offered),
      queues && offered.length === 0 && muted('You have no grant to browse or publish the messages of this topic.'),
      !queues && note('plain', `Browsing, purging, redriving, headers and delays need feature level ${QUEUE_FEATURE_LEVEL}. ` +
        `The cluster is at level ${user.feature_level}.`),
      h('div', {key: 'result', id: 'topic-result', role: 'status'}, this.result));
  }

  redriveTable() {
    const redrives = this.redrives.data || [];
    return [
      !this.details.error && readFailure('the redrives', this.redrives),
      redrives.length > 0 && table({
        name: `redrives of ${this.name}`,
        pageSize: 3,
        key: r => r.id,
        below: redriveNotes,
        columns: [
          {title: 'Redrive', cell: r => r.id},
          {title: 'State', cell: r => badge(REDRIVE_TONES[r.state] || 'plain', r.state)},
          {title: 'Target', cell: r => [r.to || 'each message\'s source', r.rate && muted(` at ${count(r.rate)}/s`)]},
          {title: 'Progress', class: 'wide', cell: progress},
          {title: 'Started', cell: r => [time(r.started_at_ms), r.user && muted(` by ${r.user}`)]},
          {
            title: 'Actions', class: 'actions',
            cell: r => r.state === 'running' &&
              button('Cancel', () => cancelRedrive(r, this.report), {'aria-label': `Cancel redrive ${r.id}`}),
          },
        ],
      }, redrives),
    ];
  }

  /** @param {WhoAmI} user @param {Topic} topic */
  view(user, topic) {
    if (!mayBrowse(user, this.name)) this.closeMessages();
    return [
      this.actions(user, topic),
      mayBrowse(user, this.name) && this.redriveTable(),
      this.messages && this.messages.view(topic.partitions),
    ];
  }
}
