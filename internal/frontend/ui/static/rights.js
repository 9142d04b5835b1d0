// What the user may do. This only decides what the page offers: the node checks every request. Pure.

/**
 * Whether the user may read the routes under /v1/cluster.
 * @param {WhoAmI} user
 */
export function maySeeCluster(user) {
  return user.admin;
}

/** @param {{grants?: Grant[]}} user @param {string} action */
export function patternsOf(user, action) {
  return (user.grants || []).filter(grant => grant.action === action).flatMap(grant => grant.patterns || []);
}

/** @param {WhoAmI} user @param {'produce' | 'consume' | 'create'} action @param {string} topic */
export function may(user, action, topic) {
  const matches = (/** @type {string} */ pattern) => (pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : pattern === topic);
  return user.admin || patternsOf(user, action).some(matches);
}

/** @param {WhoAmI} user @param {'produce' | 'create'} action */
export function mayOnSomeTopic(user, action) {
  return user.admin || patternsOf(user, action).length > 0;
}

/** @param {WhoAmI} user @param {string} topic */
export function mayBrowse(user, topic) {
  return may(user, 'consume', topic);
}

/**
 * Whether the user may change, pause, purge and delete the topic, discard its messages, and see its consumers.
 * @param {WhoAmI} user
 * @param {Topic} topic
 */
export function mayManage(user, topic) {
  return user.admin || (topic.owner !== undefined && topic.owner === user.username && may(user, 'create', topic.name));
}

/**
 * A redrive also needs a produce grant for each target, which only the messages may name.
 * @param {WhoAmI} user
 * @param {string} topic
 */
export function mayRedrive(user, topic) {
  return mayBrowse(user, topic) && mayOnSomeTopic(user, 'produce');
}

/** @param {Account} account */
export function isAdmin({root, grants = []}) {
  return Boolean(root) || grants.some(grant => grant.action === 'admin');
}

/**
 * Without security, every visitor has the rights of root.
 * @param {WhoAmI} user
 * @param {Account[]} accounts
 */
export function isRoot(user, accounts) {
  return !user.security || accounts.some(account => account.root && account.username === user.username);
}

/** @param {WhoAmI} user @param {boolean} root whether the user is root @param {Account} account */
export function rightsOver(user, root, account) {
  const other = user.admin && account.username !== user.username;
  const open = root || !account.root;
  return {
    keys: open,
    // A change of the user's own password would end the page's login.
    password: other && open,
    grants: other && !account.root && (root || !isAdmin(account)),
    remove: other && !account.root,
  };
}
