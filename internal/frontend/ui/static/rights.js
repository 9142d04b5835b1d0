// What the user may do with a topic. This only decides what the page offers: the node checks every request. Pure.

export const QUEUE_FEATURE_LEVEL = 10;

/**
 * Whether the cluster can list, purge and redrive messages, and stores headers and delays.
 * @param {WhoAmI} user
 */
export function hasQueues(user) {
  return user.feature_level >= QUEUE_FEATURE_LEVEL;
}

/** @param {WhoAmI} user @param {'produce' | 'consume'} action @param {string} topic */
export function may(user, action, topic) {
  const matches = (/** @type {string} */ pattern) => (pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : pattern === topic);
  return user.admin || (user.grants || []).some(grant => grant.action === action && (grant.patterns || []).some(matches));
}

/** @param {WhoAmI} user @param {Topic} topic */
export function mayPurge(user, topic) {
  return user.admin || (topic.owner !== undefined && topic.owner === user.username);
}

/**
 * A redrive also needs a produce grant for each target, which only the messages may name.
 * @param {WhoAmI} user
 * @param {string} topic
 */
export function mayRedrive(user, topic) {
  return may(user, 'consume', topic) && (user.admin || (user.grants || []).some(grant => grant.action === 'produce'));
}
