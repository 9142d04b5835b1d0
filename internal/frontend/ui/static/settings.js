// A topic's settings: one list that says how each is shown, asked for and sent.
import {h} from './dom.js';
import {amountOf, durationInput, field, invalid, sizeInput, textInput, textOf} from './form.js';
import {bytes, count, millis} from './format.js';
import {muted} from './widgets.js';

/**
 * @typedef {object} Setting
 * @property {keyof Topic} name the field of the API
 * @property {string} title
 * @property {'count' | 'decimal' | 'rate' | 'duration' | 'size' | 'replay' | 'text' | 'switch'} kind
 * @property {string} about
 * @property {string} empty what an empty field means, in words
 * @property {number | string | boolean | null} [reset] what is sent if a field is emptied
 * @property {number} [unit] that of an empty duration
 * @property {boolean} [rare] whether the dialog for a new topic folds it away
 * @property {(topic: Topic) => boolean} [fixed] whether an existing topic cannot change it
 */

const HOUR_MS = 3600000;
const FOREVER = -1;
const AS_RETENTION = 'retention';

/** @param {Topic} topic */
const isOrdered = topic => Boolean(topic.ordered);

/** @type {Setting[]} */
const SETTINGS = [
  {
    name: 'partitions', title: 'Partitions', kind: 'count', empty: 'default', about: 'Their number can only grow.',
    fixed: topic => topic.deduplication_window_ms !== undefined,
  },
  {
    name: 'replication_factor', title: 'Copies', kind: 'count', empty: 'default', reset: 0,
    about: 'How many nodes store each partition.',
  },
  {
    name: 'retention_ms', title: 'Retention', kind: 'duration', empty: 'default', unit: 24 * HOUR_MS,
    about: 'Then a message is deleted, even if it is unsettled.',
  },
  {
    name: 'visibility_timeout_ms', title: 'Visibility timeout', kind: 'duration', empty: 'default', reset: 0,
    about: 'How long a lease lasts.',
  },
  {
    name: 'max_deliveries', title: 'Delivery limit', kind: 'count', empty: 'none', reset: 0,
    about: 'The failures that make a message a dead letter.',
  },
  {
    name: 'dead_letter_topic', title: 'Dead-letter topic', kind: 'text', empty: 'none', reset: '',
    about: 'An existing topic. It is set together with the limit.',
  },
  {
    name: 'fair', title: 'Fair', kind: 'switch', empty: 'no', reset: false, rare: true, fixed: isOrdered,
    about: 'Keys take turns, and priorities count.',
  },
  {
    name: 'max_in_flight_per_key', title: 'Leases per key', kind: 'count', empty: 'no limit', reset: 0, rare: true,
    fixed: isOrdered, about: 'It makes the topic fair.',
  },
  {
    name: 'max_rate_per_key', title: 'Rate per key', kind: 'rate', empty: 'no limit', reset: 0, rare: true,
    fixed: isOrdered, about: 'Deliveries per second, such as 20 or 0.5. It makes the topic fair.',
  },
  {
    name: 'ordered', title: 'Ordered', kind: 'switch', empty: 'no', rare: true, fixed: () => true,
    about: 'Each key goes in order, to one consumer at a time.',
  },
  {
    name: 'deduplication_window_ms', title: 'Deduplication window', kind: 'duration', empty: 'none', reset: 0,
    rare: true, unit: 60000, fixed: topic => topic.deduplication_window_ms === undefined,
    about: 'A repeat within this time is stored once. It fixes the partition count.',
  },
  {
    name: 'redelivery_backoff_ms', title: 'Backoff', kind: 'duration', empty: 'none', reset: 0, rare: true,
    about: 'The wait after a failed delivery.',
  },
  {
    name: 'redelivery_backoff_multiplier', title: 'Backoff multiplier', kind: 'decimal', empty: '1', reset: 1,
    rare: true, about: 'Each wait is this many times the one before.',
  },
  {
    name: 'redelivery_backoff_max_ms', title: 'Longest backoff', kind: 'duration', empty: '12 hours', reset: 0,
    rare: true, unit: 60000, about: 'The limit of a growing backoff.',
  },
  {
    name: 'min_in_sync', title: 'Copies in sync', kind: 'count', empty: 'default', reset: 0, rare: true,
    about: 'How many nodes must sync a message to accept it.',
  },
  {
    name: 'max_in_flight_per_partition', title: 'Leases per partition', kind: 'count', empty: 'default', reset: 0, rare: true,
    about: 'With 1, a partition delivers in order.',
  },
  {
    name: 'max_acked_ahead_per_partition', title: 'Acks ahead per partition', kind: 'count', empty: 'default', reset: 0, rare: true,
    about: 'The most acks behind the oldest unacked message.',
  },
  {
    name: 'local_retention_ms', title: 'Local retention', kind: 'duration', empty: 'off', reset: 0, rare: true,
    unit: HOUR_MS, about: 'Older messages are only in the object store.',
  },
  {
    name: 'keep_acked_ms', title: 'Keep settled messages', kind: 'replay', empty: 'off', reset: null, rare: true,
    unit: HOUR_MS, about: 'For replay. They go earlier if space is short, unless this is off or for ever.',
  },
  {
    name: 'max_backlog_messages', title: 'Backlog limit', kind: 'count', empty: 'none', reset: 0, rare: true,
    about: 'With this many unsettled messages, producers are refused.',
  },
  {
    name: 'max_size_bytes', title: 'Size limit', kind: 'size', empty: 'none', reset: 0, rare: true,
    about: 'At this size, producers are refused.',
  },
  {
    name: 'fanout_only', title: 'Fan-out only', kind: 'switch', empty: 'no', reset: false, rare: true,
    about: 'A message is settled as soon as all children have it, even if nobody has consumed it.',
  },
  {
    name: 'protected', title: 'Protected', kind: 'switch', empty: 'no', reset: false, rare: true,
    about: 'Nobody can delete or purge it, or shorten its retention, until an admin turns this off.',
  },
  {
    name: 'owner', title: 'Owner', kind: 'text', empty: 'none', reset: '',
    about: 'The user who may change, purge and delete the topic.',
  },
];

/** @param {Topic} topic @param {Setting} setting */
function valueOf(topic, {name}) {
  // The API leaves both out for a topic with one copy.
  if (name === 'replication_factor' || name === 'min_in_sync') return topic[name] || 1;
  if (name === 'retention_ms') return topic[name] || FOREVER;
  if (name === 'keep_acked_ms' && topic.keep_acked_follows_retention) return AS_RETENTION;
  return /** @type {number | string | boolean | undefined} */ (topic[name]);
}

/** @param {Topic} topic @param {Setting} setting */
function valueText(topic, setting) {
  const value = valueOf(topic, setting);
  if (value === undefined) return muted(setting.empty);
  if (value === FOREVER) return 'for ever';
  if (setting.kind === 'replay' && value === AS_RETENTION) return 'as the retention';
  if (typeof value === 'string') return value;
  if (typeof value === 'boolean') return 'yes';
  if (setting.kind === 'size') return bytes(value);
  if (setting.kind === 'rate') return `${value}/s`;
  return setting.kind === 'duration' || setting.kind === 'replay' ? millis(value) : count(value);
}

/**
 * A choice of how long settled messages are kept, and a field for a time. Only a new topic has a default.
 * @param {Setting} setting
 * @param {unknown} value
 * @param {boolean} isNew
 */
function replayInput({name, title, unit}, value, isNew) {
  const ms = typeof value === 'number' && value !== FOREVER ? value : undefined;
  const chosen = ms === undefined ? String(value || '') : 'time';
  const choices = [
    ...(isNew ? [['', 'Default'], ['off', 'Off']] : [['', 'Off']]),
    [AS_RETENTION, 'As long as the retention'], ['time', 'For this time'], [String(FOREVER), 'For ever'],
  ];
  return [
    h('select', {name: `${name}_mode`}, choices.map(([mode, text]) => h('option', {value: mode, selected: mode === chosen}, text))),
    durationInput(name, `Time to ${title.toLowerCase()}`, {ms, unit}),
  ];
}

/** @param {FormData} form @param {string} name */
function replayOf(form, name) {
  const mode = textOf(form, `${name}_mode`);
  if (mode === '') return undefined;
  if (mode === 'off') return null;
  if (mode !== 'time') return mode === AS_RETENTION ? mode : FOREVER;
  const ms = amountOf(form, name);
  if (ms === undefined) throw invalid('the time to keep settled messages is missing');
  return ms;
}

/** @param {Topic} topic */
export function settingsList(topic) {
  return h('dl', {class: 'settings'}, SETTINGS.map(setting => h('div', {key: setting.name},
    h('dt', null, setting.title), h('dd', {class: 'value'}, valueText(topic, setting)), h('dd', {class: 'muted'}, setting.about))));
}

export class SettingsForm {
  /** @param {WhoAmI} user @param {Queue} [queue] absent for a new topic */
  constructor(user, queue) {
    this.isNew = !queue;
    this.settings = SETTINGS.filter(s => (s.name !== 'owner' || (queue && user.admin)) && !(queue && s.fixed && s.fixed(queue.topic)));
    this.before = new Map(this.settings.map(s => [s.name, queue && valueOf(queue.topic, s)]));
    // A broken link is restored by naming the topic again, so that has to count as a change.
    this.linkIsBroken = queue !== undefined &&
      Boolean(queue.topic.dead_letter_topic_deleted || (queue.stats && queue.stats.dead_letter_link));
    if (this.linkIsBroken) this.before.set('dead_letter_topic', undefined);
  }

  /** @param {Setting} setting */
  control(setting) {
    const {name, title, kind, unit, empty} = setting;
    const value = this.before.get(name);
    if (kind === 'switch') return h('input', {type: 'checkbox', name, checked: value === true});
    if (kind === 'replay') return replayInput(setting, value, this.isNew);
    const amount = typeof value === 'number' && value !== FOREVER ? value : undefined;
    if (kind === 'duration') return durationInput(name, title, {ms: amount, unit, placeholder: empty});
    if (kind === 'size') return sizeInput(name, title, {bytes: amount, placeholder: empty});
    if (kind === 'text') {
      const broken = name === 'dead_letter_topic' && this.linkIsBroken;
      return textInput(name, {value, placeholder: broken ? 'name it to restore the link' : empty});
    }
    if (kind === 'rate') return h('input', {type: 'number', name, value, placeholder: empty, min: 0.000001, step: 'any'});
    const grows = name === 'partitions' && !this.isNew;
    return h('input', {
      type: 'number', name, value, placeholder: empty, min: grows ? value : 1, required: grows, step: kind === 'decimal' ? 0.01 : 1,
    });
  }

  /** @param {Setting[]} settings */
  grid(settings) {
    // Typing a retention ends "for ever", and typing a time for settled messages chooses it.
    const oninput = (/** @type {Event} */ event) => {
      const {name, form} = /** @type {HTMLInputElement} */ (event.target);
      if (name === 'retention_ms') /** @type {any} */ (form).elements.forever.checked = false;
      if (name === 'keep_acked_ms') /** @type {any} */ (form).elements.keep_acked_ms_mode.value = 'time';
    };
    return h('div', {class: 'fields', oninput}, settings.map(setting => h('div', null,
      field(setting.title, '', this.control(setting)),
      setting.name === 'retention_ms'
        ? h('label', {class: 'choice hint'},
          h('input', {type: 'checkbox', name: 'forever', checked: this.before.get('retention_ms') === FOREVER}), 'Keep messages for ever')
        : h('p', {class: 'hint'}, setting.about))));
  }

  fields() {
    if (!this.isNew) return this.grid(this.settings);
    return [
      this.grid(this.settings.filter(s => !s.rare)),
      h('details', null, h('summary', null, 'More settings'), this.grid(this.settings.filter(s => s.rare))),
    ];
  }

  /**
   * Returns only the fields that the user has changed, so that another user's change to the others stays.
   * @param {FormData} form
   */
  changes(form) {
    /** @type {Record<string, unknown>} */
    const body = {};
    for (const {name, kind, reset} of this.settings) {
      const text = textOf(form, name);
      const amount = amountOf(form, name);
      const values = {text, count: Number(text), decimal: Number(text), rate: Number(text), duration: amount, size: amount, switch: true};
      let value;
      if (kind === 'replay') value = replayOf(form, name);
      else if (text !== '') value = values[kind];
      if (name === 'retention_ms' && form.has('forever')) value = FOREVER;
      if (value === this.before.get(name)) continue;
      if (value === undefined && name === 'retention_ms') body.reset_retention = true;
      else body[name] = value === undefined ? reset : value;
    }
    return body;
  }
}
