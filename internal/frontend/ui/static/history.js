// The moves that have ended, with their receipts.
import {h} from './dom.js';
import {bytes, count, millis, partitionName, time} from './format.js';
import {route} from './moves.js';
import {HISTORY_LIMIT} from './sources.js';
import {badge, disclosure, empty, facts, muted, note, searchBox, section, showFirstPage, table} from './widgets.js';

/** @type {Record<string, Tone>} */
const TONES = {moved: 'good', given: 'good', promoted: 'warn', reset: 'bad'};

/** @param {EndedMove} move */
const outcome = move => (move.outcome === 'cleared' ? 'aborted' : move.outcome);

let filter = '';
/** @type {Set<number>} The ids of the moves whose details are shown. */
const opened = new Set();

/** @param {EndedMove} move */
function why(move) {
  return [move.reason, move.why].filter(Boolean).join(': ');
}

/** @param {Receipt} r @returns {[string, Content][]} */
function receiptFacts(r) {
  return [
    ['Records', count(r.records)],
    ['Offsets', r.records > 0 ? `${r.first} to ${r.end - 1}` : 'none'],
    ['Bytes', count(r.bytes)],
    ['Digest', h('code', null, r.digest)],
    ['Passes', r.passes],
    ['Retries', r.retries],
    ['Damaged blocks', r.damaged_blocks],
    ['Copy', millis(r.copy_ms)],
    ['Drain', millis(r.drain_ms)],
    ['Verify', millis(r.verify_ms)],
    ['Install', millis(r.install_ms)],
    ['Flip', millis(r.flip_ms)],
  ];
}

/** @param {EndedMove} move */
function details(move) {
  const damaged = move.receipt ? move.receipt.damaged_blocks : 0;
  return [
    damaged > 0 && note('bad', `Blocks that were already damaged on the source: ${count(damaged)}.`),
    opened.has(move.id) && h('div', {class: 'details'},
      facts([['Move', move.id], ...(move.receipt ? receiptFacts(move.receipt) : [])]),
      !move.receipt && note('plain',
        move.to_replicas ? 'A move of replicas has no receipt.' : 'There is no receipt, because no copy was completed.')),
  ];
}

/** @type {Column<EndedMove>[]} */
const COLUMNS = [
  {
    title: 'Partition',
    cell: move => disclosure(partitionName(move), opened.has(move.id), () => opened.delete(move.id) || opened.add(move.id)),
  },
  {title: 'Route', cell: route},
  {title: 'Outcome', cell: move => badge(TONES[move.outcome] || 'plain', outcome(move))},
  {title: 'Why', class: 'wide', cell: why},
  {title: 'Copied', class: 'number', cell: move => (move.receipt ? bytes(move.receipt.bytes) : muted('–'))},
  {title: 'Took', class: 'number', cell: move => (move.took_ms === undefined ? muted('–') : millis(move.took_ms))},
  {title: 'Frozen', class: 'number', cell: move => (move.receipt ? millis(move.receipt.frozen_ms) : muted('–'))},
  {title: 'Ended', class: 'number', cell: move => (move.ended_at ? time(move.ended_at * 1000) : muted('–'))},
];

/** @param {Page} page */
export function historySection({sources}) {
  const tools = searchBox('Filter history', text => {
    filter = text;
    showFirstPage('history');
  });
  return section({id: 'history', title: 'History', what: 'the history', source: sources.history, tools}, ({history}) => {
    if (history.length === 0) return empty('No move has ended yet.');
    const rows = history.filter(m => `${partitionName(m)} ${route(m)} ${outcome(m)} ${why(m)}`.toLowerCase().includes(filter));
    return [
      rows.length === 0
        ? empty('No move matches the filter.')
        : table({name: 'history', key: move => move.id, below: details, columns: COLUMNS}, rows),
      history.length >= HISTORY_LIMIT && note('plain',
        [`These are the last ${HISTORY_LIMIT} moves. For more, run `, h('code', null, 'narad cluster moves --history'), '.']),
    ];
  });
}
