// Works out the state of each replica of a partition, and puts it into words. Pure.

/**
 * Returns the copies of a partition in the layout. One without replicas has its owner's copy, and
 * during a move also the destination's.
 * @param {Place} place
 * @returns {Copy[]}
 */
export function copiesOf({owner = '', target, replicas, in_sync = [], goal, adding = []}) {
  if (!replicas) {
    /** @type {Copy} */
    const own = {node: owner, follows: false, inSync: true};
    return target ? [{...own, change: 'moving out'}, {...own, node: target, change: 'moving in'}] : [own];
  }
  return replicas.map(({node, disk}) => {
    /** @type {Copy} */
    const copy = {node, follows: node !== owner, inSync: in_sync.includes(node)};
    if (!goal) return copy;
    const wanted = goal.find(replica => replica.node === node);
    if (!wanted) copy.change = 'being removed';
    else if (adding.includes(node)) copy.change = 'being added';
    else if (wanted.disk && wanted.disk !== disk) copy.change = 'changing disks';
    return copy;
  });
}

/**
 * Returns the replicas of a running move, or nothing if the partition has one copy.
 * @param {Move} move
 */
export function copiesInMove({owner, replica_nodes: nodes = [], in_sync_nodes = [], adding_nodes = [], removing_nodes = []}) {
  return nodes.map(node => {
    /** @type {Copy} */
    const copy = {node, follows: node !== owner, inSync: in_sync_nodes.includes(node)};
    if (adding_nodes.includes(node)) copy.change = 'being added';
    if (removing_nodes.includes(node)) copy.change = 'being removed';
    return copy;
  });
}

/**
 * Returns the nodes that held a replica when the move started.
 * @param {Move | EndedMove} move
 */
export function replicasBefore(move) {
  if ('outcome' in move) return move.from_replicas || [];
  return copiesInMove(move).filter(copy => copy.change !== 'being added').map(copy => copy.node);
}

/**
 * Returns, for example, "n1 (owner), n2 (in sync), n3 (catching up, being added)".
 * @param {Copy[]} copies
 * @param {(node: string) => boolean} canCatchUp
 */
export function describeCopies(copies, canCatchUp) {
  return copies.map(({node, follows, inSync, change}) => {
    const behind = follows && canCatchUp(node) ? 'catching up' : 'out of sync';
    const state = inSync ? follows && 'in sync' : behind;
    return `${node} (${[!follows && 'owner', state, change].filter(Boolean).join(', ')})`;
  }).join(', ');
}
