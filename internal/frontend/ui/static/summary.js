// The headline figures of the cluster.
import {h} from './dom.js';
import {bytes, count, counted, rate, sum} from './format.js';
import {isDown, livenessOf} from './members.js';

/** @typedef {[Tone, string, string]} Tile the tone, the value and a remark */

/** @param {Members} data @param {Sources} sources @returns {Tile} */
function memberFigure({members, leader}, sources) {
  const [alive, unsure, dead, silent] = ['alive', 'last known alive', 'dead', 'not responding']
    .map(liveness => members.filter(m => livenessOf(sources, m) === liveness).length);
  const value = unsure ? count(members.length) : `${alive} of ${members.length} alive`;
  const problems = [!leader && 'no leader', dead && `${count(dead)} dead`, silent && `${count(silent)} not responding`].filter(Boolean);
  if (problems.length === 0) return ['plain', value, `${leader} is the leader`];
  return [dead || !leader ? 'bad' : 'warn', value, problems.join(', ')];
}

/** @param {Members} data @param {Sources} sources @returns {Tile} */
function partitionFigure({members, leader}, sources) {
  const total = count(sum(members, m => m.owned_partitions));
  const down = members.filter(m => m.owned_partitions > 0 && isDown(sources, m));
  if (down.length === 0) {
    const unsure = members.some(m => livenessOf(sources, m) === 'last known alive');
    return ['plain', total, unsure ? 'availability unknown' : 'none on a dead member'];
  }
  const states = [...new Set(down.map(m => livenessOf(sources, m)))].sort();
  const where = `${count(sum(down, m => m.owned_partitions))} on members that are ${states.join(' or ')}`;
  // Partitions that were never used are known to be empty, so the backlog does not miss them.
  const ids = new Set(down.map(m => m.id));
  const topics = sources.layout.data ? sources.layout.data.topics : [];
  const unused = sum(topics, t => t.partitions.filter(p => !p.used && ids.has(p.owner || '')).length);
  return [states.includes('dead') || !leader ? 'bad' : 'warn', total, unused ? `${where}, ${count(unused)} of them never used` : where];
}

/** @param {Moves} data @returns {Tile} */
function moveFigure({moves, paused, gentle, max_bytes_per_second: limit}) {
  const blocked = moves.filter(move => move.blocked_details).length;
  const value = count(moves.length);
  if (blocked) return ['warn', value, `${count(blocked)} blocked`];
  if (paused) return ['warn', value, 'all moves are paused'];
  if (moves.length === 0) return ['plain', value, 'nothing is moving'];
  const reports = moves.flatMap(move => move.report || []);
  if (reports.length === 0) return ['plain', value, 'no progress reported'];
  const left = sum(reports, r => Math.max(0, r.bytes_total - r.bytes_done));
  const atLeast = reports.length < moves.length ? 'at least ' : '';
  const throttled = gentle || limit ? ', throttled' : '';
  return ['plain', value, `${atLeast}${bytes(left)} left at ${rate(sum(reports, r => r.bytes_per_second))}${throttled}`];
}

/** @param {Backlog} data @returns {Tile} */
function backlogFigure({topics}) {
  const total = count(sum(topics, t => t.backlog));
  const missing = sum(topics, t => t.partitions_unavailable);
  if (missing) return ['warn', `≥ ${total}`, `${counted(missing, 'partition')} not counted`];
  return ['plain', total, `messages in ${counted(topics.length, 'topic')}`];
}

/** @param {Quarantine} data @returns {Tile} */
function quarantineFigure({copies, left_out, unanswered}) {
  const total = copies.length + left_out;
  const tone = total ? 'warn' : 'plain';
  if (unanswered.length) return [tone, `≥ ${count(total)}`, `${counted(unanswered.length, 'member')} not counted`];
  return [tone, count(total), total ? `${total === 1 ? 'copy needs' : 'copies need'} attention` : 'no copies'];
}

/** @template T @param {string} title @param {Source<T>} source @param {(data: T) => Tile} figure */
function tile(title, source, figure) {
  const [tone, value, remark] = source.data ? figure(source.data) : ['plain', '–', source.error ? 'unknown' : 'loading'];
  const stale = source.data && source.error;
  return h('div', {class: stale ? 'stale' : tone},
    h('dt', null, title), h('dd', {class: 'value'}, value), h('dd', null, stale ? 'out of date' : remark));
}

/** @param {Page} page */
export function summary({sources}) {
  return h('dl', {key: 'summary', id: 'summary', class: 'tiles'},
    tile('Members', sources.members, data => memberFigure(data, sources)),
    tile('Partitions', sources.members, data => partitionFigure(data, sources)),
    tile('Moves', sources.moves, moveFigure),
    tile('Backlog', sources.backlog, backlogFigure),
    tile('Quarantine', sources.quarantine, quarantineFigure));
}
