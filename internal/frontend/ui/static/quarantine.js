// The quarantined copies, each with the command for its next step.
import {bytes, counted, shellCommand, time} from './format.js';
import {badge, copyable, empty, muted, note, section, table, unanswered, unknown} from './widgets.js';

/**
 * Returns the command that `narad cluster quarantine` also suggests.
 * @param {QuarantinedCopy} copy
 */
function nextCommand({node, path, salvage}) {
  if (salvage === 'complete') return shellCommand('narad cluster quarantine rm', [node, path]);
  if (salvage === 'partial') return shellCommand('narad cluster quarantine rm', [node, path], ['--dry-run']);
  return shellCommand('narad cluster quarantine salvage', [node, path]);
}

/** @param {QuarantinedCopy} copy */
function commandLine(copy) {
  return copyable(nextCommand(copy), `the command for ${copy.path}`);
}

/** @type {Column<QuarantinedCopy>[]} */
const COLUMNS = [
  {
    title: 'Copy of',
    cell: c => [c.partition === undefined ? c.topic : `${c.topic}/${c.partition}`, c.kind !== 'partition' && muted(` (${c.kind})`)],
  },
  {title: 'Member', cell: c => c.node},
  {title: 'Salvage', cell: c => badge(c.salvage === 'complete' ? 'good' : 'warn', c.salvage || 'not started')},
  {title: 'Why', class: 'wide', cell: c => c.why || unknown()},
  {title: 'Size', class: 'number', cell: c => bytes(c.bytes)},
  {title: 'Since', class: 'number', cell: c => (c.since ? time(c.since * 1000) : unknown())},
];

/** @param {Page} page */
export function quarantineSection({sources}) {
  return section({id: 'quarantine', title: 'Quarantine', what: 'the quarantine', source: sources.quarantine}, data => [
    unanswered('quarantined copies', data.unanswered),
    data.copies.length === 0
      ? empty(data.unanswered.length > 0 ? 'The members that responded have no quarantined copies.' : 'No member has a quarantined copy.')
      : table({name: 'quarantined copies', key: c => `${c.node} ${c.path}`, below: commandLine, columns: COLUMNS}, data.copies),
    data.left_out > 0 && note('warn', `${counted(data.left_out, 'more copy is', 'more copies are')} not listed.`),
  ]);
}
