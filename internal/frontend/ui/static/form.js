// The fields of the dialogs, and the functions that read them. A value that cannot be sent throws an ApiError, which the dialog shows.
import {ApiError} from './api.js';
import {h} from './dom.js';
import {muted} from './widgets.js';

const DAY_MS = 86400000;
const DELAY_DAYS_MAX = 365;
/** @type {[string, number][]} */
const UNITS = [['ms', 1], ['seconds', 1000], ['minutes', 60000], ['hours', 3600000], ['days', DAY_MS]];
/** @type {[string, number][]} */
const SIZE_UNITS = [['bytes', 1], ['KiB', 2 ** 10], ['MiB', 2 ** 20], ['GiB', 2 ** 30], ['TiB', 2 ** 40]];

/** @param {string} problem */
export function invalid(problem) {
  return new ApiError(problem, 400);
}

/** @param {string} title @param {string} hint @param {Content} control */
export function field(title, hint, control) {
  return h('label', {class: 'field'}, h('span', null, title, hint && muted(` (${hint})`)), control);
}

/** @param {string} name @param {Props} [props] */
export function textInput(name, props) {
  return h('input', {name, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', ...props});
}

/** @param {FormData} form @param {string} name */
export function textOf(form, name) {
  return String(form.get(name) || '').trim();
}

/**
 * A number and a unit. `amount` is shown exactly, in the largest unit that divides it, so that confirming it unchanged keeps it.
 * @param {string} name
 * @param {string} title
 * @param {[string, number][]} units
 * @param {{amount?: number, unit: number, placeholder?: string}} about
 */
function amountInput(name, title, units, {amount, unit, placeholder}) {
  const size = amount ? Math.max(...units.map(([, n]) => n).filter(n => amount % n === 0)) : unit;
  const shown = amount === undefined ? null : amount / size;
  return h('span', {class: 'duration'},
    h('input', {type: 'number', name, min: 0, step: 'any', value: shown, placeholder, 'aria-label': title}),
    h('select', {name: `${name}_unit`, 'aria-label': `Unit of the ${title.toLowerCase()}`},
      units.map(([text, value]) => h('option', {value, selected: value === size}, text))));
}

/**
 * @param {string} name
 * @param {string} title
 * @param {{ms?: number, unit?: number, placeholder?: string}} about
 */
export function durationInput(name, title, {ms, unit = 1000, placeholder}) {
  return amountInput(name, title, UNITS, {amount: ms, unit, placeholder});
}

/** @param {string} name @param {string} title @param {{bytes?: number, placeholder?: string}} about */
export function sizeInput(name, title, {bytes, placeholder}) {
  return amountInput(name, title, SIZE_UNITS, {amount: bytes, unit: 2 ** 30, placeholder});
}

/**
 * Returns the milliseconds of a duration or the bytes of a size, or undefined if the field is empty.
 * @param {FormData} form
 * @param {string} name
 */
export function amountOf(form, name) {
  const text = textOf(form, name);
  return text === '' ? undefined : Math.ceil(Number((Number(text) * Number(form.get(`${name}_unit`))).toFixed(3)));
}

/**
 * Asks when a message is due: now, after a delay or at a time.
 * @param {boolean} autofocus
 */
export function dueFields(autofocus = false) {
  // Typing a delay or a time chooses it.
  const oninput = (/** @type {Event} */ event) => {
    const {name, form} = /** @type {HTMLInputElement} */ (event.target);
    if (name !== 'due') /** @type {any} */ (form).elements.due.value = name === 'time' ? 'time' : 'delay';
  };
  /** @type {(value: string, text: string) => View} */
  const choice = (value, text) => h('label', {class: 'choice'},
    h('input', {type: 'radio', name: 'due', value, checked: value === 'now', autofocus: autofocus && value === 'now'}), text);
  return h('fieldset', {class: 'due', oninput},
    h('legend', null, 'Deliver', muted(` (within ${DELAY_DAYS_MAX} days and the topic's retention)`)),
    choice('now', 'Now'), h('span'),
    choice('delay', 'After'), durationInput('delay', 'Delay', {unit: 60000}),
    choice('time', 'At'), h('input', {type: 'datetime-local', name: 'time', 'aria-label': 'Time, in the time zone of this browser'}));
}

/** @param {FormData} form @returns {Due} */
export function dueOf(form) {
  const choice = form.get('due');
  if (choice !== 'delay' && choice !== 'time') return {delay_ms: 0};
  const at = new Date(textOf(form, 'time')).getTime();
  const ms = choice === 'time' ? at - Date.now() : amountOf(form, 'delay');
  if (ms === undefined || Number.isNaN(ms)) throw invalid(`the ${choice} is missing`);
  if (ms > DELAY_DAYS_MAX * DAY_MS) throw invalid(`a message can wait for at most ${DELAY_DAYS_MAX} days`);
  return choice === 'time' ? {deliver_at: new Date(at).toISOString()} : {delay_ms: ms};
}
