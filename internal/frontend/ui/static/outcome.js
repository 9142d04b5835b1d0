// The outcome of the user's last change. It stays until the user dismisses it or leaves the view, so that an id can be copied.
import {h, redraw} from './dom.js';
import {currentPlace} from './route.js';
import {button, note} from './widgets.js';

/** @type {{place: string, notes: Content} | null} */
let outcome = null;

/** @param {Tone} tone @param {Content} content @param {string[]} warnings */
export function showOutcome(tone, content, warnings = []) {
  outcome = {place: currentPlace(), notes: [note(tone, content), warnings.map(warning => note('warn', warning))]};
  redraw();
}

export function clearOutcome() {
  outcome = null;
  redraw();
}

export function outcomeBar() {
  if (outcome && outcome.place !== currentPlace()) outcome = null;
  return h('div', {key: 'outcome', id: 'outcome', role: 'status'},
    outcome && [h('div', null, outcome.notes), button('Dismiss', clearOutcome)]);
}
