// The dialogs that delete and reschedule chosen messages.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {dueFields, dueOf} from './form.js';
import {count, counted} from './format.js';
import {messagePath} from './sources.js';
import {note} from './widgets.js';

/** @param {PeekedMessage} message */
export function canReschedule({state}) {
  return state === 'ready' || state === 'delayed' || state === 'leased';
}

/** One change to each of several messages. After a failure, it continues with the message that failed. */
class Batch {
  /** @param {string} topic @param {PeekedMessage[]} messages @param {string} done the verb, such as "Deleted" @param {Report} report */
  constructor(topic, messages, done, report) {
    this.topic = topic;
    this.left = [...messages];
    this.done = done;
    this.report = report;
    this.changed = 0;
    this.gone = 0;
    this.held = 0;
  }

  summary() {
    return [
      `${this.done} ${counted(this.changed, 'message')}.`,
      this.gone > 0 && ` ${counted(this.gone, 'was', 'were')} already settled.`,
      this.held > 0 && ` ${counted(this.held, 'was', 'were')} leased or exhausted by then, and not changed.`,
    ];
  }

  progress() {
    return this.changed + this.gone + this.held > 0 && note('plain', [this.summary(), ` ${count(this.left.length)} left.`]);
  }

  /** @param {string} method @param {string} suffix @param {object} [body] */
  async send(method, suffix, body) {
    for (; this.left.length > 0; this.left.shift()) {
      const {id, partition, offset} = this.left[0];
      try {
        await request(method, `${messagePath(this.topic, id)}${suffix}?partition=${partition}&offset=${offset}`, body);
        this.changed++;
      } catch (thrown) {
        const error = /** @type {import('./api.js').ApiError} */ (thrown);
        if (error.status === 404 && !error.reasons.includes('topic_not_found')) {
          this.gone++;
        } else if (error.status === 409 && body) {
          this.held++;
        } else {
          if (this.changed === 0) throw error;
          this.report('warn', this.summary());
          error.hint = 'the messages before this one stay changed';
          throw error;
        }
      }
    }
    this.report(this.gone + this.held > 0 ? 'warn' : 'good', this.summary());
  }
}

/** @param {string} topic @param {PeekedMessage[]} messages @param {Report} report */
export function deleteMessages(topic, messages, report) {
  const batch = new Batch(topic, messages, 'Deleted', report);
  const leased = messages.filter(message => message.state === 'leased').length;
  const body = () => [
    h('p', null, `A deleted message is settled, and ${topic} does not deliver it again. This cannot be undone.`),
    leased > 0 && note('warn', `${counted(leased, 'is', 'are')} leased. Deleting a message does not stop its consumer.`),
    batch.progress(),
  ];
  confirm({title: `Delete ${counted(messages.length, 'message')}?`, verb: 'Delete', dangerous: true, check: 'the messages', body},
    () => batch.send('DELETE', ''));
}

/** @param {string} topic @param {PeekedMessage[]} chosen @param {Report} report */
export function rescheduleMessages(topic, chosen, report) {
  const messages = chosen.filter(canReschedule);
  const others = chosen.length - messages.length;
  const leased = messages.filter(message => message.state === 'leased').length;
  const batch = new Batch(topic, messages, 'Rescheduled', report);
  const fields = dueFields(true);
  const body = () => h('div', {class: 'stack'},
    fields,
    leased > 0 && note('warn',
      `${counted(leased, 'is', 'are')} leased. Ending a lease does not stop its consumer, so the job may run twice.`),
    leased > 0 && h('label', {class: 'choice'},
      h('input', {type: 'checkbox', name: 'force', required: leased === messages.length}), 'Force: end the leases'),
    others > 0 && note('warn', `${counted(others, 'other is', 'others are')} exhausted, and cannot be rescheduled.`),
    batch.progress());
  confirm({title: `Reschedule ${counted(messages.length, 'message')}`, verb: 'Reschedule', check: 'the messages', body},
    async form => batch.send('POST', '/reschedule', {...dueOf(form), force: form.has('force') || undefined}));
}
