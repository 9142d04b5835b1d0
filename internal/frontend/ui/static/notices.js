// The notices at the top of every view, about what affects everything below them.
import {h} from './dom.js';
import {isDown} from './members.js';
import {maySeeCluster} from './rights.js';

/** @param {string} id @param {Tone} tone @param {string} title @param {Content} content */
function notice(id, tone, title, content) {
  return h('p', {key: id, id, class: `notice ${tone}`}, h('strong', null, title), ' ', content);
}

/**
 * Links to the pages of the other members. Those that were down at the last read come last.
 * @param {Sources} sources
 * @param {Member[]} members
 */
function otherPages(sources, members) {
  const others = members.filter(m => m.addr !== location.host && /^[\w.:[\]-]+$/.test(m.addr));
  /** @type {(title: string, some: Member[]) => Content} */
  const links = (title, some) => some.length > 0 &&
    [title, some.slice(0, 8).map(m => [' ', h('a', {href: `${location.protocol}//${m.addr}/ui/${location.hash}`}, m.id)]), '.'];
  return [
    links(' Try another member:', others.filter(m => !isDown(sources, m))),
    links(' Already dead or not responding:', others.filter(m => isDown(sources, m))),
  ];
}

/** @param {Page} page */
export function notices({sources, user}) {
  const found = [];
  const {error} = maySeeCluster(user) ? sources.members : sources.backlog;
  const members = sources.members.data;
  if (error && (error.status === 0 || error.status >= 502)) {
    found.push(notice('unreachable', 'bad', `${location.host} does not respond.`,
      ['Everything below is old. The page keeps trying.', members && otherPages(sources, members.members)]));
  } else if (members && !members.leader) {
    found.push(notice('no-leader', 'bad', 'This node knows of no leader.',
      'It shows its own copy of the metadata, which may be out of date. Until a majority of the voters elects ' +
      'a leader, no member is marked dead, no move finishes, and changes fail.'));
  }
  if (Object.values(sources).some(source => source.enabled() && source.error && source.error.status === 429)) {
    found.push(notice('rate-limited', 'warn', 'Your user is over its rate limit.', 'The page refreshes less often.'));
  }
  return h('div', {key: 'notices', role: 'status'}, found);
}
