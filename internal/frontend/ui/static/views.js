// Says which view an address opens, and which views the header links to.
import {h} from './dom.js';
import {drainsSection} from './drains.js';
import {findings} from './findings.js';
import {historySection} from './history.js';
import {mapSection} from './map.js';
import {membersSection} from './members.js';
import {movesSection} from './moves.js';
import {quarantineSection} from './quarantine.js';
import {queuesView} from './queues.js';
import {maySeeCluster} from './rights.js';
import {address, currentRoute, tabLink} from './route.js';
import {summary} from './summary.js';
import {TopicView} from './topic.js';
import {UsersView} from './users.js';
import {empty} from './widgets.js';

const CLUSTER_PARTS = [findings, summary, membersSection, mapSection, movesSection, drainsSection, historySection, quarantineSection];

/** @param {Page} page */
function clusterView(page) {
  return maySeeCluster(page.user) ? CLUSTER_PARTS.map(draw => draw(page)) : empty('Only admins may see members and moves on this cluster.');
}

/** @param {Page} page @param {Route} route @returns {OpenView} */
export function openView(page, {view, name}) {
  if (view === 'queues') return {title: 'Queues', draw: queuesView};
  if (view === 'topics' && name) return new TopicView(page, name);
  if (view === 'cluster') return {title: 'Cluster', draw: clusterView};
  if (view === 'users') return new UsersView(page, name);
  return {title: 'Not found', draw: () => empty('The page has no view with this address.')};
}

/** @param {WhoAmI} user */
export function navigation(user) {
  const {view} = currentRoute();
  return h('nav', {class: 'tabs', 'aria-label': 'Views'},
    tabLink('Queues', address('queues'), view === 'queues' || view === 'topics'),
    maySeeCluster(user) && tabLink('Cluster', address('cluster'), view === 'cluster'),
    user.admin
      ? tabLink('Users', address('users'), view === 'users')
      : tabLink('Account', address('users', user.username || ''), view === 'users'));
}
