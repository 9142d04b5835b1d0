// The table of running moves, and the cluster's throttle.
import {abortMove, changeThrottle, lastResult, pauseAllMoves, pauseMove, widerPauses} from './actions.js';
import {h} from './dom.js';
import {bytes, millis, partitionName, rate, seconds} from './format.js';
import {canCatchUp} from './members.js';
import {copiesInMove, describeCopies, replicasBefore} from './replicas.js';
import {badge, bar, button, empty, muted, note, ruleNote, section, table, unknown} from './widgets.js';

// In these phases the partition neither commits nor delivers messages.
const FROZEN_PHASES = ['freezing', 'draining', 'fencing', 'installing', 'flipping'];

/** @param {Move} move */
function isFrozen({report}) {
  return report !== undefined && FROZEN_PHASES.includes(report.phase);
}

/** @param {Move} move @returns {[Tone, string]} */
function phaseOf(move) {
  if (move.blocked_details) return ['bad', 'blocked'];
  if (move.paused_by && !isFrozen(move)) return ['warn', 'paused'];
  if (!move.report) return ['plain', 'no report'];
  const phase = move.report.phase.replace(/_/g, ' ');
  return [isFrozen(move) || move.report.stalled_seconds ? 'warn' : 'active', phase];
}

/** @param {Move} move */
function progress(move) {
  if (move.report && move.report.phase === 'caught_up' && move.report.bytes_total === 0) return muted('nothing to copy');
  if (!move.report || move.report.bytes_total === 0) return unknown();
  const {bytes_done: done, bytes_total: total} = move.report;
  return h('div', {class: 'progress'},
    bar(`Progress of ${partitionName(move)}`, done, total, phaseOf(move)[0]),
    h('span', {class: 'percent'}, `${Math.min(100, Math.floor(100 * done / total))}%`),
    muted(`${bytes(done)} of ${bytes(total)}`));
}

/** @param {Move} move */
function freeze(move) {
  if (move.to_replicas) return muted('–');
  if (!move.report) return unknown();
  const duration = millis(move.report.frozen_ms);
  if (isFrozen(move)) return h('strong', {class: 'warn'}, `frozen ${duration}`);
  return muted(move.report.frozen_ms > 0 ? `last ${duration}` : 'not yet');
}

/**
 * Names the rate limit that may be why a move receives no data at the moment.
 * @param {Move} move
 * @param {Moves} settings
 */
function limitNote({report, paused_by, blocked_details}, {gentle, max_bytes_per_second: limit}) {
  if (!report || report.phase !== 'copying' || report.bytes_per_second > 0 || paused_by || blocked_details) return null;
  if (limit) return note('plain', `The throttle is ${rate(limit)} for all moves of a node, so this one may be waiting for its turn.`);
  if (report.budget_bytes_per_second) return note('plain', `This move or its plan is limited to ${rate(report.budget_bytes_per_second)}.`);
  return gentle && note('plain', 'The throttle is gentle, so this move may be resting.');
}

/**
 * Explains what blocks or slows a move.
 * @param {Move} move
 * @param {Moves} settings
 */
function remarks(move, settings) {
  const found = (move.blocked_details || []).map(b => ruleNote('bad', b));
  const wider = widerPauses(move);
  if (wider) found.push(note('warn', `Paused ${(move.paused_by || []).includes('move') ? 'on its own, and ' : ''}with ${wider}.`));
  const {report} = move;
  if (!report) return [found, note('plain', `No progress report: ${move.report_error}.`)];
  const budget = report.budget_bytes_per_second;
  return [
    found,
    report.stalled_seconds !== undefined && note('warn', `No data has arrived for ${seconds(report.stalled_seconds)}.`),
    limitNote(move, settings),
    report.slowed_by && note('plain', `Slowed down to protect the commit latency on ${report.slowed_by}.`),
    budget !== undefined && report.phase !== 'caught_up' && report.write_bytes_per_second >= budget && note('warn',
      `Will not converge: the partition is written at ${rate(report.write_bytes_per_second)}, and the move may ` +
      `copy ${rate(budget)}. Raise the limit ${move.to_replicas ? 'so that the copy can catch up' : 'to avoid a long freeze'}.`),
    report.last_error && note('warn', `Last error: ${report.last_error}`),
  ];
}

/**
 * Names the nodes of a move, or its disks if it stays on one node. A move of replicas has the nodes of
 * all replicas, before and after.
 * @param {Move | EndedMove} move
 */
export function route(move) {
  const changesDisks = move.from === move.to && move.from_disk !== move.to_disk;
  if (move.to_replicas && !changesDisks) return `${replicasBefore(move).join(', ')} → ${move.to_replicas.join(', ')}`;
  if (move.from !== move.to) return `${move.from} → ${move.to}`;
  return `${move.from}: ${move.from_disk_path || move.from_disk} → ${move.to_disk_path || move.to_disk}`;
}

/** @param {Page} page @param {Move} move */
function replicasNote({sources}, move) {
  return move.replica_nodes && note('plain', `Replicas: ${describeCopies(copiesInMove(move), id => canCatchUp(sources, id))}.`);
}

/** @param {Moves} moves */
function throttleText({gentle, max_bytes_per_second: limit}) {
  if (gentle) return 'gentle';
  if (limit === undefined) return 'default';
  return limit === 0 ? 'off' : `${rate(limit)} per node`;
}

/** @param {Page} page @param {Move} move */
function moveButtons(page, move) {
  const paused = (move.paused_by || []).includes('move');
  const verb = paused ? 'Resume' : 'Pause';
  const name = partitionName(move);
  return [
    button(verb, () => pauseMove(page, move, !paused), {'aria-label': `${verb} ${name}`}),
    button('Abort', () => abortMove(page, move), {'aria-label': `Abort ${name}`}),
  ];
}

/** @param {Page} page */
export function movesSection(page) {
  const source = page.sources.moves;
  const {data} = source;
  const tools = data && [
    h('span', {role: 'status', id: 'result', key: 'result'}, lastResult()),
    data.paused && badge('warn', 'all moves paused'),
    h('span', {id: 'throttle', key: 'throttle'}, muted('Throttle '), throttleText(data)),
    button('Set throttle', () => changeThrottle(page, data)),
    button(data.paused ? 'Resume all' : 'Pause all', () => pauseAllMoves(page, !data.paused)),
  ];
  /** @type {Column<Move>[]} */
  const columns = [
    {title: 'Partition', cell: partitionName},
    {title: 'Route', cell: route},
    {title: 'Reason', cell: move => move.reason || unknown()},
    {title: 'Phase', cell: move => badge(...phaseOf(move))},
    {title: 'Progress', class: 'wide', cell: progress},
    {title: 'Rate', class: 'number', cell: ({report}) => (report ? rate(report.bytes_per_second) : unknown())},
    {
      title: 'Time left', class: 'number',
      cell: ({report}) => (report && report.seconds_left !== undefined ? seconds(report.seconds_left) : unknown()),
    },
    {title: 'Freeze', class: 'number', cell: freeze},
    {title: 'Actions', class: 'actions', cell: move => moveButtons(page, move)},
  ];
  return section({id: 'moves', title: 'Moves', what: 'the moves', source, tools}, settings => {
    const {moves} = settings;
    if (moves.length === 0) return empty('No partition is moving.');
    // Blocked moves come first, so that they are on the first page. New moves go to the end.
    const rows = [...moves].sort((a, b) => Number(!a.blocked_details) - Number(!b.blocked_details) || a.id - b.id);
    const below = (/** @type {Move} */ move) => [replicasNote(page, move), remarks(move, settings)];
    return table({name: 'moves', pageSize: 16, key: move => move.id, below, columns}, rows);
  });
}
