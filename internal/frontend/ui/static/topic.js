// The view of one topic: its heading with the actions, its figures, and the tabs below them.
import {causesSection} from './causes.js';
import {charts} from './charts.js';
import {consumersSection} from './consumers.js';
import {h} from './dom.js';
import {figureTiles} from './figures.js';
import {time} from './format.js';
import {keysSection} from './keys.js';
import {problems, queuesOf, relations, tags} from './marks.js';
import {MessageList} from './messages.js';
import {showOutcome} from './outcome.js';
import {partitionSections} from './partitions.js';
import {publish, purge} from './queue-actions.js';
import {redrivesSection, reportEnd, startRedrive} from './redrives.js';
import {may, mayBrowse, mayManage, mayRedrive} from './rights.js';
import {address, currentRoute, tabLink} from './route.js';
import {settingsList} from './settings.js';
import {addTopicSources, refreshTopics} from './sources.js';
import {deleteTopic, editSettings, pauseTopic} from './topic-actions.js';
import {button, empty, facts, heading, muted, note, panel, readFailure} from './widgets.js';

const FIGURES_SHOWN = ['produced', 'settled', 'failed', 'dead', 'ready', 'leased', 'delayed', 'oldest', 'consumers', 'size'];

/** @param {string} id @param {string} title @param {Record<string, string> | undefined} values */
function annotations(id, title, values) {
  return values && panel({id, title}, h('div', {class: 'details'},
    facts(Object.entries(values).map(([name, value]) => [name, h('code', null, value)]))));
}

export class TopicView {
  /** @param {Page} page @param {string} name */
  constructor({poller, sources}, name) {
    this.poller = poller;
    this.title = this.name = name;
    this.own = addTopicSources(poller, sources, name);
    /** @type {MessageList | null} */
    this.messages = null;
    /** @type {Report} */
    this.report = (tone, content, warnings) => {
      showOutcome(tone, content, warnings);
      refreshTopics(sources);
      for (const source of Object.values(this.own)) source.refresh();
      if (this.messages) this.messages.refresh();
    };
  }

  close() {
    for (const source of Object.values(this.own)) this.poller.remove(source);
    this.closeMessages();
  }

  closeMessages() {
    if (this.messages) this.messages.close();
    this.messages = null;
  }

  /** @param {Queue} queue */
  hasDeadLetters({deadLettersOf}) {
    return deadLettersOf.length > 0 || this.own.startsWithDeadLetter.data === true;
  }

  /** @param {WhoAmI} user @param {Queue} queue */
  actions(user, queue) {
    const {topic, stats} = queue;
    const {name, report} = this;
    const manages = mayManage(user, topic);
    return h('div', {id: 'topic-actions', class: 'tools'},
      may(user, 'produce', name) && button('Publish…', () => publish(user, name, report), {key: 'publish'}),
      manages && button(topic.paused ? 'Resume…' : 'Pause…', () => pauseTopic(name, !topic.paused, report), {key: 'pause'}),
      mayRedrive(user, name) && this.hasDeadLetters(queue) && !(stats && stats.ready === 0 && stats.partitions_unavailable === 0) &&
        button('Redrive all…', () => startRedrive(name, report), {key: 'redrive'}),
      manages && button('Purge…', () => purge(name, report), {key: 'purge'}),
      !may(user, 'produce', name) && !may(user, 'consume', name) &&
        muted('You have no grant to browse or publish the messages of this topic.'));
  }

  /** @param {Page} page @param {Queue} queue @param {TopicDetails} details */
  overviewTab(page, queue, details) {
    return [
      this.hasDeadLetters(queue) && mayBrowse(page.user, this.name) && [
        causesSection(this.name, this.own.causes),
        redrivesSection(this.own.redrives, this.report),
      ],
      charts(page.trends.of(queue.topic), !page.sources.backlog.error),
      queue.topic.fair && mayBrowse(page.user, this.name) && keysSection(this.own.keys),
      mayManage(page.user, queue.topic) && consumersSection(page, this.own.consumers),
      partitionSections(page.sources, queue, details),
    ];
  }

  /** @param {Page} page @param {Queue} queue */
  messagesTab({user}, {topic}) {
    this.messages = this.messages || new MessageList(this.poller, this.name, this.own.redrives, this.report);
    const causes = this.own.causes.data ? this.own.causes.data.causes : [];
    return [this.messages.view(user, topic, currentRoute().id, causes), redrivesSection(this.own.redrives, this.report)];
  }

  /** @param {Page} page @param {Queue} queue */
  settingsTab(page, queue) {
    const {topic} = queue;
    const tools = mayManage(page.user, topic) && [
      button('Edit settings…', () => editSettings(page.user, queue, this.report)),
      button('Delete topic…', () => deleteTopic(page, queue), {class: 'risky'}),
    ];
    return [
      panel({id: 'settings', title: 'Settings', tools},
        settingsList(topic),
        topic.created_at !== undefined && note('plain', `Created at ${time(topic.created_at * 1000)}, with the id ${topic.id}.`)),
      annotations('sqs-attributes', 'SQS attributes', topic.sqs_attributes),
      annotations('tags', 'Tags', topic.tags),
    ];
  }

  /** @param {Page} page */
  draw(page) {
    const {user, sources} = page;
    const {name} = this;
    const {data, error} = this.own.details;
    const browses = mayBrowse(user, name);
    const wanted = currentRoute().tab;
    const tab = wanted === 'settings' || (wanted === 'messages' && browses) ? wanted : '';
    const refused = error && [403, 404].includes(error.status);
    if (tab !== 'messages' || refused) this.closeMessages();
    if (refused || !data) {
      const why = error && (error.status === 404 ? 'This topic does not exist.' : `Could not read the topic: ${error.message}.`);
      return [heading(['Queues', address('queues')], name), empty(why || 'Loading…')];
    }
    const {topic} = data;
    const listed = queuesOf(sources.topics.data, sources.backlog.data).get(name);
    // The details are newer than the list of topics.
    const stats = listed && listed.stats && {...listed.stats, paused: topic.paused};
    const queue = {topic, stats, deadLettersOf: listed ? listed.deadLettersOf : []};
    const figures = FIGURES_SHOWN.filter(figure => figure !== 'dead' || topic.dead_letter_topic);
    reportEnd(this.own.redrives.data || [], this.report);
    return [
      heading(['Queues', address('queues')], [name, tags(queue)], this.actions(user, queue)),
      h('div', {key: 'about', id: 'about'},
        relations(queue), readFailure(name, this.own.details), !error && readFailure('the backlog', sources.backlog),
        problems(queue)),
      figureTiles(page, figures, stats && [stats]),
      h('nav', {key: 'tabs', id: 'topic-tabs', class: 'tabs', 'aria-label': 'Parts of the topic'},
        tabLink('Overview', address('topics', name), tab === ''),
        browses && tabLink('Messages', address('topics', name, 'messages'), tab === 'messages'),
        tabLink('Settings', address('topics', name, 'settings'), tab === 'settings')),
      tab === '' && this.overviewTab(page, queue, data),
      tab === 'messages' && this.messagesTab(page, queue),
      tab === 'settings' && this.settingsTab(page, queue),
    ];
  }
}
