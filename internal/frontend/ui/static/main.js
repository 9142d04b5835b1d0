// Starts the page: asks for a login if the node needs one, then polls the node and draws the view that the address names.
import {forgetLogin} from './api.js';
import {closeDialog} from './dialog.js';
import {h, redraw, show} from './dom.js';
import {time} from './format.js';
import {LOGIN_ENDED, signIn} from './login.js';
import {notices} from './notices.js';
import {clearOutcome, outcomeBar} from './outcome.js';
import {Poller} from './poller.js';
import {maySeeCluster} from './rights.js';
import {currentPlace, currentRoute} from './route.js';
import {addSources} from './sources.js';
import {Trends} from './trends.js';
import {navigation, openView} from './views.js';
import {badge, button, muted} from './widgets.js';

/** @param {Poller} poller */
function signOut(poller) {
  poller.stop();
  forgetLogin();
  location.reload();  // drops everything that was read with the login
}

/** @param {Page} page */
function header({poller, sources, user}) {
  const pulse = maySeeCluster(user) ? sources.members : sources.backlog;
  return h('header', {class: 'top'},
    h('h1', null, h('img', {src: 'icon.svg', alt: '', width: 16, height: 16}), 'Narad', muted(location.host)),
    navigation(user),
    h('div', {class: 'session'},
      pulse.updatedAt > 0 && badge(pulse.error ? 'bad' : 'good', `Updated ${time(pulse.updatedAt)}`),
      h('span', {id: 'user'}, user.security ? user.username : 'Security is off', !user.admin && muted(' (not an admin)')),
      user.security && button('Sign out', () => signOut(poller))));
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
    /** @type {{place: string, view: OpenView} | undefined} */
    let open;
    show(() => {
      const user = sources.user.data || first;
      // The cluster's timestamps are compared with the node's clock, which may differ from the browser's.
      const now = user.time_ms + Date.now() - sources.user.updatedAt;
      const page = {poller, sources, trends, user, now};
      const place = currentPlace();
      if (!open || open.place !== place) {
        if (open && open.view.close) open.view.close();
        open = {place, view: openView(page, currentRoute())};
        document.title = `${open.view.title} · Narad · ${location.host}`;
        window.scrollTo(0, 0);
        poller.tick();
        redraw();  // the map is laid out for the width that it gets now
      }
      return [header(page), h('main', {key: place, tabindex: -1}, notices(page), open.view.draw(page), outcomeBar())];
    });
  });
}

/**
 * The key "/" goes to the view's first search field.
 * @param {KeyboardEvent} event
 */
function focusSearch(event) {
  const typing = /** @type {Element} */ (event.target).closest('input:not([type=checkbox]), textarea, select, dialog');
  const search = /** @type {HTMLInputElement | null} */ (document.querySelector('main [type=search]'));
  if (event.key !== '/' || event.ctrlKey || event.metaKey || typing || !search) return;
  event.preventDefault();
  search.focus();
  search.select();
}

async function run() {
  document.title = `Narad · ${location.host}`;
  window.addEventListener('resize', redraw);
  window.addEventListener('keydown', focusSearch);
  window.addEventListener('hashchange', () => {
    closeDialog();
    redraw();
  });
  for (let message = ''; ; message = LOGIN_ENDED) {
    await watch(await signIn(message));
    forgetLogin();
    closeDialog();
    clearOutcome();
  }
}

run();
