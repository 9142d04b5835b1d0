// The running drains of members and disks, and the plans, each with what it waits for.
import {h} from './dom.js';
import {count, counted, rate, time} from './format.js';
import {badge, bar, empty, muted, note, readFailure, ruleNote, section, table} from './widgets.js';

/** @typedef {{name: string, state: View, progress: Content, remarks: Content}} Operation */

/** @param {Member} member @param {boolean} hasLeader @returns {Operation} */
function memberDrain({id, drain, owned_partitions: owned, followed_partitions: followed = 0}, hasLeader) {
  const reasons = drain ? drain.reasons : [];
  const stuck = reasons.some(reason => reason.hopeless);
  return {
    name: `Decommission of ${id}`,
    state: stuck ? badge('bad', 'blocked') : badge('active', drain && drain.leaving ? 'leaving' : 'draining'),
    progress: `${counted(owned + followed, 'partition')} left`,
    remarks: [
      reasons.map(r => ruleNote(r.hopeless ? 'bad' : 'plain', r)),
      !hasLeader && note('warn', 'The drain waits for a leader, and may have other obstacles that only a leader knows.'),
    ],
  };
}

/** @param {Disk} disk @returns {Operation} */
function diskDrain(disk) {
  const leftovers = (disk.stale_copies || 0) + (disk.staged_copies || 0);
  return {
    name: `Drain of ${disk.path || disk.id} on ${disk.node}`,
    state: badge('active', 'draining'),
    progress: `${counted(disk.partitions, 'partition')} left, ${count(disk.moves_out)} moving`,
    remarks: [
      disk.partitions > 0 && disk.moves_out === 0 && note('plain', 'Waiting for the planner to start its moves.'),
      leftovers > 0 && note('plain', `Waiting for ${counted(leftovers, 'old copy', 'old copies')} to be removed.`),
      Boolean(disk.quarantined_copies) && note('warn', 'The disk holds quarantined copies.'),
    ],
  };
}

/** @param {Plan} plan @returns {Operation} */
function planOperation(plan) {
  /** @type {Record<string, Tone>} */
  const tones = {running: 'active', done: 'good', incomplete: 'warn'};
  const tone = tones[plan.state] || 'plain';
  const others = /** @type {const} */ (['moving', 'queued', 'replaced', 'dropped'])
    .filter(state => plan[state] > 0).map(state => `${count(plan[state])} ${state}`);
  const details = [
    ...others,
    plan.max_bytes_per_second > 0 && `limited to ${rate(plan.max_bytes_per_second)}`,
    plan.ended_ms ? `ended ${time(plan.ended_ms)}` : `started ${time(plan.started_ms)}`,
    plan.user && `run by ${plan.user}`,
  ];
  const dropped = plan.why_dropped || [];
  return {
    name: `Plan ${plan.id}`,
    state: badge(tone, plan.state),
    progress: h('div', {class: 'progress'},
      bar(`Progress of plan ${plan.id}`, plan.done, plan.entries, tone),
      `${count(plan.done)} of ${count(plan.entries)} done`, muted(details.filter(Boolean).join(', '))),
    remarks: [
      (plan.waiting_for || []).map(text => note('warn', `Waiting: ${text}`)),
      dropped.length > 0 && h('details', null,
        h('summary', null, 'Why entries were dropped'), dropped.map(text => note('plain', text))),
    ],
  };
}

/** @param {Page} page */
export function drainsSection({sources}) {
  const {members, disks, plans} = sources;
  return section({id: 'drains', title: 'Drains and plans', what: 'the drains', source: members}, data => {
    const known = plans.data ? plans.data.plans : [];
    const operations = [
      ...data.members.filter(m => m.draining).map(m => memberDrain(m, data.leader !== '')),
      ...(disks.data ? disks.data.disks.filter(disk => disk.state === 'draining').map(diskDrain) : []),
      ...known.filter(plan => plan.state === 'running').map(planOperation),
      ...known.filter(plan => plan.state !== 'running').map(planOperation),
    ];
    return [
      !members.error && readFailure('the plans', plans),
      operations.length === 0 ? plans.data && disks.data && empty('No member or disk is draining, and there are no plans.') : table({
        name: 'drains and plans',
        pageSize: 6,
        key: o => o.name,
        below: o => o.remarks,
        columns: [
          {title: 'Operation', cell: o => o.name},
          {title: 'State', cell: o => o.state},
          {title: 'Progress', class: 'widest', cell: o => o.progress},
        ],
      }, operations),
    ];
  });
}
