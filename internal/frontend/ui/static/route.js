// The address of each view. It is the fragment of the URL, so it needs no route on the node and outlasts the login.
//
//   #/queues?filter=…&show=…&sort=…    #/topics/NAME[/messages[/ID] | /settings]    #/cluster    #/users[/NAME]
import {h, redraw} from './dom.js';

/** @param {string} segment */
function decoded(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;  // a stray percent sign
  }
}

/** @returns {Route} */
function parse() {
  const [path, query] = location.hash.replace(/^#\/?/, '').split('?');
  const [view, name = '', tab = '', id = ''] = path.split('/').map(decoded);
  return {view: view || 'queues', name, tab, id, query: new URLSearchParams(query)};
}

let route = parse();
window.addEventListener('hashchange', () => { route = parse(); });

export function currentRoute() {
  return route;
}

/** @param {string[]} segments */
export function address(...segments) {
  return `#/${segments.map(encodeURIComponent).join('/')}`;
}

/** Returns the address of the current view and its topic or user, without the tab. */
export function currentPlace() {
  return address(route.view, route.name);
}

/** @param {string[]} segments */
export function go(...segments) {
  location.hash = address(...segments);
  route = parse();
}

/**
 * Sets a parameter of the current address, or removes it if `value` is empty. This adds no step to the history.
 * @param {string} name
 * @param {string} value
 */
export function setParameter(name, value) {
  if (value) route.query.set(name, value);
  else route.query.delete(name);
  try {
    history.replaceState(null, '', `${address(route.view)}?${route.query}`.replace(/\?$/, ''));
  } catch {
    // Safari limits how often a page may do this. The view still changes.
  }
  redraw();
}

/** @param {string} name */
export function topicLink(name) {
  return h('a', {href: address('topics', name)}, name);
}

/**
 * A link in a row of tabs.
 * @param {string} text @param {string} href @param {boolean} current
 */
export function tabLink(text, href, current) {
  return h('a', {key: text, href, 'aria-current': current && 'page'}, text);
}
