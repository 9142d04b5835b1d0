// The list of a topic's unsettled messages, or the one with a given id. It is read on request, so that it holds still
// while the user reads it and chooses messages.
import {h, redraw} from './dom.js';
import {count, time} from './format.js';
import {canReschedule, deleteMessages, rescheduleMessages} from './message-actions.js';
import {STATE_TONES, messageColumns, messageDetails} from './message.js';
import {excerptOf} from './payload.js';
import {startRedrive} from './redrives.js';
import {mayRedrive} from './rights.js';
import {address, go} from './route.js';
import {conditionForm, currentConditions, selectionLine} from './search.js';
import {messagePath, topicPath} from './sources.js';
import {button, disclosure, empty, note, panel, readFailure, table} from './widgets.js';

const PAGE_SIZE = 20;
// The node may return an empty page that has a successor. One read follows this many.
const EMPTY_PAGES_MAX = 10;
const UNAVAILABLE_NAMED_MAX = 5;
// The node ends a search after 12 seconds, and then says why.
const SEARCH_TIMEOUT_MS = 20000;

/**
 * Copies with the same id differ in their place.
 * @param {PeekedMessage} message
 */
const placeOf = message => `${message.partition}:${message.offset}`;

/** @param {PeekedMessage} message @returns {ListedMessage} */
const withExcerpt = message => ({...message, excerpt: excerptOf(message.payload)});

/** @param {Get} get @param {string} topic @param {Record<string, string>} filter @param {string} token @returns {Promise<MessagePage>} */
async function readPage(get, topic, filter, token) {
  /** @type {MessagePage} */
  const page = {messages: [], unavailable: [], next: token, examined: 0};
  for (let reads = 0; reads < EMPTY_PAGES_MAX; reads++) {
    // Without base64, a JSON payload would be part of the response, and JSON.parse() would round its numbers.
    const query = Object.entries({...filter, encoding: 'base64', limit: String(PAGE_SIZE), page_token: page.next});
    const found = await get(`${topicPath(topic)}/messages?${new URLSearchParams(query.filter(([, value]) => value))}`, SEARCH_TIMEOUT_MS);
    page.examined = (page.examined || 0) + (found.examined || 0);
    page.messages = found.messages.map(withExcerpt);
    page.unavailable.push(...found.unavailable_partitions);
    page.next = found.next_page_token;
    if (page.messages.length > 0 || !page.next) break;
  }
  return page;
}

/** @param {Get} get @param {string} topic @param {string} id @returns {Promise<MessagePage>} */
async function find(get, topic, id) {
  try {
    return {messages: [withExcerpt(await get(`${messagePath(topic, id)}?encoding=base64`, SEARCH_TIMEOUT_MS))], unavailable: [], next: ''};
  } catch (thrown) {
    // A search may be costly, so a failure is a result, and only the user repeats it.
    const error = /** @type {import('./api.js').ApiError} */ (thrown);
    return {messages: [], unavailable: [], next: '', failure: error.status === 404 ? undefined : error.message};
  }
}

export class MessageList {
  /** @param {import('./poller.js').Poller} poller @param {string} topic @param {Source<Redrive[]>} redrives @param {Report} report */
  constructor(poller, topic, redrives, report) {
    this.poller = poller;
    this.topic = topic;
    this.redrives = redrives;
    this.report = report;
    /** The id that is searched for, or "" for the list. */
    this.id = '';
    this.filter = {state: '', partition: ''};
    /** Those of the address, as JSON. */
    this.conditions = '{}';
    /** The tokens of the pages up to the one that is shown. */
    this.tokens = [''];
    /** The place of the message whose details are shown. */
    this.opened = '';
    /** @type {Set<string>} The places of the chosen messages. */
    this.chosen = new Set();
    /** @type {Source<MessagePage> | undefined} */
    this.source = undefined;
  }

  /** Reads the last page of `tokens`. A response to an earlier read is ignored. */
  load(tokens = this.tokens) {
    this.close();
    this.tokens = tokens;
    this.chosen.clear();
    const {topic, id} = this;
    const filter = {...this.filter, ...JSON.parse(this.conditions)};
    this.source = this.poller.add({
      everyMs: Infinity,
      // The messages of a redrive are gone only when it ends.
      trigger: () => (this.redrives.data || []).filter(r => r.state !== 'running').map(r => r.id).join(),
      read: get => (id ? find(get, topic, id) : readPage(get, topic, filter, tokens[tokens.length - 1])),
    });
    this.poller.tick();
    redraw();
  }

  /** Reads the page again after a change, and shows the old one meanwhile. */
  refresh() {
    this.chosen.clear();
    if (this.source) this.source.refresh();
  }

  close() {
    if (this.source) this.poller.remove(this.source);
  }

  searchForm() {
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      const id = String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get('message')).trim();
      if (id === this.id) this.load();
      else go('topics', this.topic, 'messages', ...(id ? [id] : []));
    };
    return h('form', {key: 'search', class: 'tools', role: 'search', onsubmit},
      h('input', {
        'type': 'search', 'name': 'message', 'aria-label': 'Id of a message', 'aria-keyshortcuts': '/', 'placeholder': 'Id of a message',
        'spellcheck': 'false', 'autocapitalize': 'none', 'autocomplete': 'off', '.value': this.id,
      }),
      h('button', null, 'Find'));
  }

  /** @param {number} partitions */
  filters(partitions) {
    const onchange = (/** @type {Event} */ event) => {
      const field = /** @type {HTMLInputElement} */ (event.target);
      if (!field.reportValidity()) return;
      this.filter = {...this.filter, [field.name]: field.name === 'partition' && field.value ? String(Number(field.value)) : field.value};
      this.load(['']);
    };
    const {state, partition} = this.filter;
    return [
      h('select', {name: 'state', 'aria-label': 'State of the messages', onchange},
        h('option', {value: ''}, 'All states'),
        Object.keys(STATE_TONES).map(value => h('option', {value, selected: value === state}, value))),
      h('input', {
        type: 'number', name: 'partition', min: 0, max: partitions - 1, value: partition, onchange,
        'aria-label': 'Partition of the messages', placeholder: 'All partitions',
      }),
    ];
  }

  /** @param {Source<MessagePage>} source */
  pager({data: page, updatedAt}) {
    /** @type {(text: string, tokens: string[] | false) => View} */
    const step = (text, tokens) => button(text, () => tokens && this.load(tokens),
      {'aria-disabled': String(!tokens), 'aria-label': `${text} page of messages`});
    return h('div', {key: 'pager', class: 'tools'},
      h('span', {role: 'status', class: 'muted'}, page && `${this.id ? 'Read' : `Page ${this.tokens.length}, read`} at ${time(updatedAt)}`),
      button('Refresh', () => this.load()),
      !this.id && [
        step('Previous', this.tokens.length > 1 && this.tokens.slice(0, -1)),
        step('Next', page !== undefined && page.next !== '' && [...this.tokens, page.next]),
      ]);
  }

  /** @param {PeekedMessage[]} messages @param {Props} props */
  checkbox(messages, props) {
    const places = messages.map(placeOf);
    const some = places.some(place => this.chosen.has(place));
    const all = some && places.every(place => this.chosen.has(place));
    const onchange = (/** @type {Event} */ event) => {
      const {checked} = /** @type {HTMLInputElement} */ (event.target);
      for (const place of places) {
        if (checked) this.chosen.add(place);
        else this.chosen.delete(place);
      }
      redraw();
    };
    return h('input', {'type': 'checkbox', '.checked': all, '.indeterminate': some && !all, onchange, ...props});
  }

  /** @param {WhoAmI} user @param {PeekedMessage[]} messages */
  actions(user, messages) {
    const {topic, report} = this;
    const chosen = this.id ? messages : messages.filter(message => this.chosen.has(placeOf(message)));
    /** @type {(text: string, possible: boolean, act: () => void) => View} */
    const action = (text, possible, act) => button(text, () => possible && act(), {'aria-disabled': String(!possible)});
    return h('div', {key: 'actions', id: 'message-actions', class: 'tools'},
      !this.id && h('label', {class: 'choice'},
        this.checkbox(messages, {'name': 'all', 'aria-label': 'Choose all messages of this page', 'disabled': messages.length === 0}),
        `${count(chosen.length)} chosen`),
      action('Reschedule…', chosen.some(canReschedule), () => rescheduleMessages(topic, chosen, report)),
      mayRedrive(user, topic) && action('Redrive…', chosen.some(m => m.state === 'ready'), () => startRedrive(topic, report, {chosen})),
      action('Delete…', chosen.length > 0, () => deleteMessages(topic, chosen, report)));
  }

  /** @param {MessagePage} page */
  noMessages({next, failure, examined}) {
    if (failure) return note('warn', `Could not search for the message: ${failure}.`);
    if (this.id) return empty('No unsettled message has this id. It is unknown, settled or expired.');
    const among = examined ? ` among ${count(examined)}` : '';
    return empty(next ? `No message was found${among} so far. The next page searches further.` : `No unsettled message was found${among}.`);
  }

  /** @param {MessagePage} page */
  rows(page) {
    const {messages, unavailable} = page;
    const more = unavailable.length - UNAVAILABLE_NAMED_MAX;
    const idCell = (/** @type {ListedMessage} */ m) => {
      const open = this.opened === placeOf(m);
      return this.id ? h('code', null, m.id) : [
        this.checkbox([m], {'aria-label': `Choose ${m.id}`}),
        disclosure(m.id, open, () => { this.opened = open ? '' : placeOf(m); }),
      ];
    };
    return [
      unavailable.slice(0, UNAVAILABLE_NAMED_MAX).map(p => note('warn', `Partition ${p.partition} could not be read: ${p.error}`)),
      more > 0 && note('warn', `${count(more)} more could not be read.`),
      messages.length === 0 ? this.noMessages(page) : table({
        name: `messages of ${this.topic}`,
        pageSize: PAGE_SIZE,
        key: placeOf,
        below: m => (this.id !== '' || this.opened === placeOf(m)) &&
          messageDetails(m, !this.id && address('topics', this.topic, 'messages', m.id)),
        columns: [{title: 'Id', class: 'id', cell: idCell}, ...messageColumns(messages)],
      }, messages),
    ];
  }

  /** @param {WhoAmI} user @param {Topic} topic @param {string} id that of the address @param {Cause[]} causes */
  view(user, topic, id, causes) {
    const conditions = JSON.stringify(currentConditions());
    if (!this.source || id !== this.id || conditions !== this.conditions) {
      const tokens = conditions === this.conditions ? this.tokens : [''];
      if (conditions !== this.conditions) this.filter = {state: '', partition: ''};
      this.id = id;
      this.conditions = conditions;
      this.load(tokens);
    }
    const source = /** @type {Source<MessagePage>} */ (this.source);
    const tools = [
      id ? h('a', {href: address('topics', this.topic, 'messages')}, 'All messages') : this.filters(topic.partitions),
      this.searchForm(),
    ];
    const messages = source.data ? source.data.messages : [];
    const isNarrowed = Boolean(this.filter.state || this.filter.partition);
    return panel({id: 'messages', title: 'Unsettled messages', tools}, h('div', {class: 'stack'},
      !id && [conditionForm(this.topic), selectionLine({user, topic, report: this.report, causes, messages, isNarrowed})],
      h('div', {key: 'bar', class: 'bar'}, this.actions(user, messages), this.pager(source)),
      readFailure('the messages', source),
      source.data ? this.rows(source.data) : !source.error && empty('Loading…')));
  }
}
