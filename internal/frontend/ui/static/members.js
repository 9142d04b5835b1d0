// The table of members and their disks.
import {h} from './dom.js';
import {bytes, count, counted, seconds, time} from './format.js';
import {badge, bar, muted, note, readFailure, section, table, unknown} from './widgets.js';

// By default, a disk takes no more moves once it is this full.
const DISK_NEARLY_FULL = 0.9;

/**
 * Returns why a member did not report its disks, if it did not.
 * @param {Sources} sources
 * @param {string} id
 */
function silenceOf({disks}, id) {
  return disks.data && disks.data.unanswered.find(m => m.node === id);
}

/**
 * Returns what is known about whether a member runs. Only a leader marks members dead or alive, and
 * only after a delay, so this also goes by whether the member has just reported its disks.
 * @param {Sources} sources
 * @param {Member} member
 * @returns {'alive' | 'last known alive' | 'not responding' | 'dead'}
 */
export function livenessOf(sources, member) {
  const {members, disks} = sources;
  if (silenceOf(sources, member.id)) return member.status === 'dead' ? 'dead' : 'not responding';
  if (!members.data || members.data.leader) return member.status;
  if (disks.data && !disks.error && disks.data.disks.some(d => d.node === member.id && d.total_bytes)) return 'alive';
  return member.status === 'dead' ? 'dead' : 'last known alive';
}

/** @param {Sources} sources @param {Member} member */
export function isDown(sources, member) {
  return ['dead', 'not responding'].includes(livenessOf(sources, member));
}

/**
 * Whether the node can receive what its replicas lack: it is a member that is up and has a working disk.
 * @param {Sources} sources
 * @param {string} id
 */
export function canCatchUp(sources, id) {
  const member = sources.members.data && sources.members.data.members.find(m => m.id === id);
  return member !== undefined && !member.fault && !isDown(sources, member);
}

/** @param {Sources} sources @param {Member} member */
export function memberStatus(sources, member) {
  const liveness = livenessOf(sources, member);
  if (liveness === 'dead') return badge('bad', liveness);
  if (liveness !== 'alive') return badge(liveness === 'not responding' ? 'warn' : 'plain', liveness);
  if (member.draining) return badge('warn', member.drain && member.drain.leaving ? 'leaving' : 'draining');
  return member.held_until ? badge('warn', 'held') : badge('good', 'alive');
}

/** @param {Disk} disk */
function diskLine(disk) {
  const name = disk.path || disk.id;
  const total = disk.total_bytes || 0;
  const free = disk.available_bytes || 0;
  const tone = total - free >= DISK_NEARLY_FULL * total ? 'warn' : 'plain';
  return h('div', {class: 'disk', key: `${disk.id} ${disk.path}`},
    total > 0 && bar(`Space used on ${name}`, total - free, total, tone),
    total > 0 ? h('span', {class: 'space'}, `${bytes(free)} free`) : unknown(),
    h('code', {class: 'muted'}, name),
    disk.state !== 'active' && diskBadge(disk));
}

/** @param {Disk} disk */
function diskBadge({state, fault}) {
  if (state === 'faulty') return badge('bad', (fault || state).replace(/_/g, ' '));
  return badge(state === 'unavailable' ? 'bad' : 'warn', state);
}

/** @param {Page} page @param {Member} member @param {Disk[]} disks */
function problems({sources, now}, member, disks) {
  const details = sources.memberDetails.data && sources.memberDetails.data.members.find(m => m.id === member.id);
  const missing = (details && details.partitions_data_missing) || 0;
  const silence = silenceOf(sources, member.id);
  const lastSeen = member.last_seen_ms > 0 ? ` Last heartbeat ${seconds((now - member.last_seen_ms) / 1000)} ago.` : '';
  const unavailable = member.owned_partitions > 0 ? `${counted(member.owned_partitions, 'partition')} unavailable.` : '';
  return [
    livenessOf(sources, member) === 'dead' ? note('bad', `${unavailable}${lastSeen}`) : silence && note('warn', silence.error),
    missing > 0 && note('bad', `The files of ${counted(missing, 'partition')} are missing.`),
    member.fault && note('bad', `Receives no partitions: ${member.fault}.`),
    member.held_until !== undefined &&
      note('warn', `Held for a stop until ${time(member.held_until * 1000)}, or until it restarts.`),
    disks.map(disk => disk.problem && note('bad', `${disk.path || disk.id}: ${disk.problem}`)),
  ];
}

/** @type {Column<Member>} */
const ZONE_COLUMN = {title: 'Zone', cell: m => m.zone || muted('–')};

/** @type {Column<Member>[]} The API leaves both counts out for a member that has no replica. */
const REPLICA_COLUMNS = [
  {title: 'Follows', class: 'number', cell: m => count(m.followed_partitions || 0)},
  {title: 'Out of sync', class: 'number', cell: ({out_of_sync_partitions: n}) => (n ? h('strong', {class: 'warn'}, count(n)) : 0)},
];

/** @param {Page} page */
export function membersSection(page) {
  const {members, disks, moves} = page.sources;
  const disksOf = (/** @type {Member} */ m) => (disks.data ? disks.data.disks.filter(d => d.node === m.id) : []);
  const traffic = (/** @type {Member} */ m) => {
    const inbound = moves.data ? moves.data.moves.filter(move => (move.adding_nodes || [move.to]).includes(m.id)).length : 0;
    const parts = [inbound > 0 && `${count(inbound)} in`, m.outbound_moves > 0 && `${count(m.outbound_moves)} out`];
    return parts.filter(Boolean).join(', ') || muted('–');
  };
  return section({id: 'members', title: 'Members', what: 'the members', source: members}, data => [
    !members.error && readFailure('the disks', disks),
    table({
      name: 'members',
      pageSize: 25,
      key: m => m.id,
      below: m => problems(page, m, disksOf(m)),
      columns: [
        {title: 'Member', cell: m => m.id},
        {title: 'Status', cell: m => memberStatus(page.sources, m)},
        ...(data.members.some(m => m.zone) ? [ZONE_COLUMN] : []),
        {title: 'Role', cell: m => m.role},
        {title: 'Version', cell: m => m.version || unknown()},
        {title: 'Address', class: 'address', cell: m => h('code', null, m.addr)},
        {title: 'Partitions', class: 'number', cell: m => count(m.owned_partitions)},
        ...(data.members.some(m => m.followed_partitions !== undefined) ? REPLICA_COLUMNS : []),
        {title: 'Moves', cell: traffic},
        {title: 'Disks', class: 'wide', cell: m => (disksOf(m).length > 0 ? disksOf(m).map(diskLine) : unknown())},
      ],
    }, data.members),
  ]);
}
