// Starts the page: asks for a login if the node needs one, then polls the node and draws the sections.
import {forgetLogin} from './api.js';
import {closeDialog} from './dialog.js';
import {h, redraw, show} from './dom.js';
import {drainsSection} from './drains.js';
import {time} from './format.js';
import {historySection} from './history.js';
import {LOGIN_ENDED, signIn} from './login.js';
import {mapSection} from './map.js';
import {membersSection} from './members.js';
import {movesSection} from './moves.js';
import {Poller} from './poller.js';
import {quarantineSection} from './quarantine.js';
import {addSources, maySeeCluster} from './sources.js';
import {notices, summary} from './summary.js';
import {topicsSection} from './topics.js';
import {Trends} from './trends.js';
import {badge, button, muted} from './widgets.js';

const LINKS = ['Members', 'Partitions', 'Moves', 'Drains', 'Topics', 'History', 'Quarantine'];

/** @param {Poller} poller */
function signOut(poller) {
  poller.stop();
  forgetLogin();
  location.reload();  // drops everything that was read with the login
}

/** @param {Page} page */
function header({poller, sources, user}) {
  const pulse = maySeeCluster(user) ? sources.members : sources.backlog;
  const links = maySeeCluster(user) ? LINKS : [];
  return h('header', {class: 'top'},
    h('h1', null, h('img', {src: 'icon.svg', alt: '', width: 16, height: 16}), 'Narad', muted(location.host)),
    h('nav', {'aria-label': 'Sections'}, links.map(name => h('a', {href: `#${name.toLowerCase()}`}, name))),
    h('div', {class: 'session'},
      pulse.updatedAt > 0 && badge(pulse.error ? 'bad' : 'good', `Updated ${time(pulse.updatedAt)}`),
      h('span', {id: 'user'}, user.security ? user.username : 'Security is off', !user.admin && muted(' (not an admin)')),
      user.security && button('Sign out', () => signOut(poller))));
}

/** @param {Page} page */
function screen(page) {
  const sections = maySeeCluster(page.user)
    ? [summary, membersSection, mapSection, movesSection, drainsSection, topicsSection, historySection, quarantineSection]
    : [topicsSection];
  return [header(page), h('main', {key: 'status'}, notices(page), sections.map(draw => draw(page)))];
}

/**
 * Shows the cluster until the node stops accepting the login.
 * @param {WhoAmI} first
 * @returns {Promise<void>}
 */
function watch(first) {
  return new Promise(resolve => {
    const poller = new Poller(redraw, resolve);
    const trends = new Trends();
    const sources = addSources(poller, trends, first);
    poller.tick();
    show(() => {
      const user = sources.user.data || first;
      // The cluster's timestamps are compared with the node's clock, which may differ from the browser's.
      const now = user.time_ms + Date.now() - sources.user.updatedAt;
      return screen({poller, sources, trends, user, now});
    });
  });
}

async function run() {
  document.title = `Narad · ${location.host}`;
  window.addEventListener('resize', redraw);
  for (let message = ''; ; message = LOGIN_ENDED) {
    await watch(await signIn(message));
    forgetLogin();
    closeDialog();
  }
}

run();
