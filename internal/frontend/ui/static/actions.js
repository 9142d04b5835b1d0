// The changes that an admin can make, each with the question that confirms it. The node checks the
// user's rights and writes the audit log, as it does for any client.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h, redraw} from './dom.js';
import {count, partitionName, rate} from './format.js';
import {replicasBefore} from './replicas.js';
import {note} from './widgets.js';

const RESULT_SHOWN_MS = 8000;
const KIB = 1024;
const MIB = 1024 * KIB;

let result = {text: '', at: 0};

/** Returns the result of the last change, for a few seconds after it. */
export function lastResult() {
  return Date.now() - result.at < RESULT_SHOWN_MS ? result.text : '';
}

/** @param {Page} page @param {string} done @param {string} method @param {string} path @param {object} [body] */
async function send({sources}, done, method, path, body) {
  try {
    await request(method, `/v1/cluster/${path}`, body);
    result = {text: done, at: Date.now()};
  } finally {
    sources.moves.refresh();
    redraw();
  }
}

/** @param {Move} move */
function pathOf(move) {
  return `moves/${encodeURIComponent(move.topic)}/${move.partition}`;
}

/**
 * Returns the latest report on a move, or undefined once it has ended.
 * @param {Page} page
 * @param {Move} move
 */
function latest({sources}, move) {
  return sources.moves.data && sources.moves.data.moves.find(m => m.id === move.id);
}

/**
 * Describes a change to one move, with a warning if `risk` returns one.
 * @param {Page} page
 * @param {Move} move
 * @param {string} effect
 * @param {(move: Move) => string | false} risk
 */
function aboutMove(page, move, effect, risk) {
  const current = latest(page, move);
  const warning = current ? risk(current) : 'This move has ended in the meantime.';
  return [h('p', null, effect), warning && note('bad', warning)];
}

/** @param {Move} move */
function sourceIsLost(move) {
  return (move.blocked_details || []).some(b => b.rule === 'source_dead' || b.rule === 'source_data_missing');
}

/**
 * Names the pauses that apply to a move other than its own, or returns "".
 * @param {Move} move
 */
export function widerPauses(move) {
  /** @type {Record<string, string>} */
  const scopes = {source: `moves of ${move.from}`, target: `moves of ${move.to}`, cluster: 'all moves'};
  return (move.paused_by || []).filter(scope => scope !== 'move').map(scope => scopes[scope] || scope).join(' and ');
}

/** @param {Page} page @param {Move} move @param {boolean} pause false to resume */
export function pauseMove(page, move, pause) {
  const name = partitionName(move);
  const verb = pause ? 'Pause' : 'Resume';
  const wider = () => widerPauses(latest(page, move) || move);
  const effect = () => {
    if (pause) return `The move keeps what it has copied, and ${move.owner || move.from} goes on serving the partition.`;
    if (wider()) return `This ends only the move's own pause. It stays paused with ${wider()}.`;
    return move.to_replicas ? 'The move continues.' : `The copy to ${move.to} continues.`;
  };
  const done = () => (!pause && wider() ? `The move of ${name} stays paused with ${wider()}.` : `${verb}d the move of ${name}.`);
  const risk = (/** @type {Move} */ m) => pause && sourceIsLost(m) &&
    `${m.from} is dead or has lost the partition's files. A paused move does not take the partition over.`;
  confirm({title: `${verb} the move of ${name}?`, verb: `${verb} move`, body: () => aboutMove(page, move, effect(), risk)},
    () => send(page, done(), 'POST', `${pathOf(move)}/${verb.toLowerCase()}`));
}

/** @param {Page} page @param {Move} move */
export function abortMove(page, move) {
  const name = partitionName(move);
  const added = move.adding_nodes || [];
  const givenUp = added.length > 0 ? ` What was copied to ${added.join(', ')} is given up, unless the partition depends on it.` : '';
  const outcome = move.to_replicas
    ? `The replicas stay on ${replicasBefore(move).join(', ')}.${givenUp}`
    : `The partition stays on ${move.from}, and the copy to ${move.to} is given up.`;
  const effect = `${outcome} The planner then leaves the partition alone for five minutes.`;
  const risk = (/** @type {Move} */ m) => sourceIsLost(m) &&
    `${m.from} is dead or has lost the partition's files, so ${m.to} may hold the only copy of its messages. ` +
    'An abort quarantines that copy. Consider "narad cluster moves promote" instead.';
  // With `target`, the node refuses if the partition is by now moving somewhere else.
  confirm({title: `Abort the move of ${name}?`, verb: 'Abort move', dangerous: true, body: () => aboutMove(page, move, effect, risk)},
    () => send(page, `Aborted the move of ${name}.`, 'POST', `${pathOf(move)}/abort?target=${encodeURIComponent(move.to)}`));
}

/** @param {Page} page @param {boolean} pause false to resume */
export function pauseAllMoves(page, pause) {
  const verb = pause ? 'Pause' : 'Resume';
  const effect = pause
    ? 'All current and future moves wait until you resume them. Drains and plans wait too, and no move takes over from a dead source.'
    : 'Moves continue, except those that were paused singly or with their node.';
  const done = () => {
    const moves = page.sources.moves.data ? page.sources.moves.data.moves : [];
    const still = pause ? 0 : moves.filter(m => (m.paused_by || []).some(scope => scope !== 'cluster')).length;
    return still ? `Resumed all moves but ${count(still)}, which another pause holds.` : `${verb}d all moves.`;
  };
  const {data} = page.sources.members;
  const exception = pause && data && data.members.some(m => m.followed_partitions) && ' Moves that replace a lost replica continue.';
  confirm({title: `${verb} all moves?`, verb: `${verb} all`, body: () => h('p', null, effect, exception)},
    () => send(page, done(), 'POST', `moves/${verb.toLowerCase()}`));
}

/** @param {Moves} current */
function throttleFields({gentle, max_bytes_per_second: limit}) {
  let mode = limit ? 'fixed' : 'off';
  if (limit === undefined) mode = 'default';
  if (gentle) mode = 'gentle';
  // The rate is shown exactly, so that confirming it unchanged keeps it.
  const unit = limit && limit % MIB !== 0 ? KIB : MIB;
  /** @type {(value: string, name: string, effect: string) => View} */
  const choice = (value, name, effect) => h('label', {class: 'choice'},
    h('input', {type: 'radio', name: 'mode', value, checked: value === mode, autofocus: value === mode}),
    h('span', null, h('strong', null, name), h('span', {class: 'muted'}, effect)));
  /**
   * Typing a rate chooses "fixed", and the rate is checked only while that is chosen.
   * @param {Event} event
   */
  const oninput = event => {
    const field = /** @type {HTMLInputElement} */ (event.target);
    const fields = /** @type {any} */ (field.form).elements;
    if (field.name !== 'mode') fields.mode.value = 'fixed';
    fields.rate.required = fields.mode.value === 'fixed';
  };
  return h('fieldset', {oninput},
    h('legend', null, 'The throttle applies to all nodes within a second, also to running moves.'),
    choice('default', 'Default', 'Each node\'s own setting. Without one, moves slow down only while they delay clients.'),
    choice('gentle', 'Gentle', 'The lowest latency for clients. Large moves take hours.'),
    choice('off', 'Off', 'Full speed, whatever the latency.'),
    choice('fixed', 'Fixed rate', 'For what each node sends, and separately for what it receives.'),
    h('div', {class: 'rate'},
      h('input', {
        type: 'number', name: 'rate', 'aria-label': 'Fixed rate', min: 0.001, max: 1000000, step: 'any',
        value: limit ? limit / unit : null, required: mode === 'fixed',
      }),
      h('select', {name: 'unit', 'aria-label': 'Unit of the fixed rate'},
        h('option', {value: KIB, selected: unit === KIB}, 'KiB/s'), h('option', {value: MIB, selected: unit === MIB}, 'MiB/s'))));
}

/** @param {Page} page @param {Moves} current */
export function changeThrottle(page, current) {
  const fields = throttleFields(current);
  confirm({title: 'Set the throttle for moves', verb: 'Set throttle', body: () => fields}, form => {
    const mode = form.get('mode');
    if (mode === 'default') return send(page, 'Cleared the throttle.', 'DELETE', 'throttle');
    if (mode === 'gentle') return send(page, 'Set the throttle to gentle.', 'PUT', 'throttle', {gentle: true});
    const limit = mode === 'off' ? 0 : Math.round(Number(form.get('rate')) * Number(form.get('unit')));
    return send(page, `Set the throttle to ${limit ? rate(limit) : 'off'}.`, 'PUT', 'throttle', {max_bytes_per_second: limit});
  });
}
