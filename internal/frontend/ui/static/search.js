// The conditions by which a list of messages is searched, and the line that says what it shows. They are in the address.
import {causeText} from './causes.js';
import {h} from './dom.js';
import {count, counted} from './format.js';
import {discard} from './queue-actions.js';
import {returnCause, startRedrive} from './redrives.js';
import {may, mayManage, mayRedrive} from './rights.js';
import {address, currentRoute} from './route.js';
import {button, muted} from './widgets.js';

/** @type {Record<string, string>} By the names of the API. */
const CONDITIONS = {contains: 'Payload contains', reason: 'Reason contains', key: 'Key is', source: 'Source is'};

/** @returns {Record<string, string>} */
export function currentConditions() {
  const {query} = currentRoute();
  return Object.fromEntries([...query].filter(([name, value]) => value && (name === 'cause' || Object.keys(CONDITIONS).includes(name))));
}

/**
 * Adds a condition to those of the address.
 * @param {string} topic
 */
export function conditionForm(topic) {
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const form = /** @type {HTMLFormElement} */ (event.target);
    const fields = new FormData(form);
    const conditions = {...currentConditions(), [String(fields.get('condition'))]: String(fields.get('text'))};
    form.reset();
    location.hash = `${address('topics', topic, 'messages')}?${new URLSearchParams(conditions)}`;
  };
  return h('form', {key: 'conditions', id: 'conditions', class: 'tools', onsubmit},
    h('select', {name: 'condition', 'aria-label': 'What to search'},
      Object.entries(CONDITIONS).map(([value, text]) => h('option', {value}, text))),
    h('input', {
      'type': 'search', 'name': 'text', 'required': true, 'aria-label': 'Text to search for',
      'spellcheck': 'false', 'autocapitalize': 'none', 'autocomplete': 'off',
    }),
    h('button', null, 'Search'));
}

/**
 * Names the conditions, and offers to send back or discard their messages, unless the list shows only one state or partition.
 * @param {{user: WhoAmI, topic: Topic, report: Report, causes: Cause[], messages: PeekedMessage[], isNarrowed: boolean}} about
 */
export function selectionLine({user, topic: settings, report, causes, messages, isNarrowed}) {
  const topic = settings.name;
  const conditions = currentConditions();
  const {cause: id, ...others} = conditions;
  const cause = causes.find(one => one.id === id);
  const isWholeCause = cause !== undefined && Object.keys(others).length === 0;
  const redrives = mayRedrive(user, topic) && !isNarrowed;
  if (Object.keys(conditions).length === 0) return null;
  return h('div', {key: 'selection', id: 'selection', class: 'bar'},
    h('p', null,
      cause
        ? [h('code', null, causeText(cause)), muted(`${cause.source && ` from ${cause.source}`}, ${counted(cause.messages, 'message')}. `)]
        : id && (messages.length > 0 ? 'One cause. ' : 'This cause has no messages now. '),
      Object.entries(others).map(([name, text]) => [`${CONDITIONS[name]} `, h('code', null, text), '. ']),
      h('a', {href: address('topics', topic, 'messages')}, 'All messages')),
    redrives && (isWholeCause && cause.returnable > 0 && may(user, 'produce', cause.source)
      ? button(`Send ${count(cause.returnable)} back to ${cause.source}`, () => returnCause(topic, cause, report), {class: 'primary'})
      : messages.some(m => m.state === 'ready' && m.dead_letter) &&
        button('Redrive these…', () => startRedrive(topic, report, {conditions}))),
    mayManage(user, settings) && !isNarrowed && messages.length > 0 &&
      button('Discard these…', () => discard(topic, conditions, report)));
}
