// Describes elements as plain objects, and updates the document to match them. An element that is
// still wanted is kept, so a refresh disturbs neither focus, scrolling, selected text nor typing.
// A string only ever becomes a text node or an attribute value, never markup.
import {printable} from './format.js';

const SVG_TAGS = new Set(['svg', 'g', 'path', 'rect', 'text']);

/** @type {WeakMap<Node, View>} The description that each element was last updated to. */
const shown = new WeakMap();

/**
 * Describes an element. A property whose name starts with "on" is an event handler, `key`
 * identifies the element among its siblings, one such as ".value" sets the state of a field whenever it
 * changes, and the others are attributes. Attributes and children that are false, null or undefined are left out.
 * @param {string} tag
 * @param {Props | null} [props]
 * @param {...Content} content
 * @returns {View}
 */
export function h(tag, props, ...content) {
  /** @type {(View | string)[]} */
  const children = [];
  const add = (/** @type {Content} */ item) => {
    if (Array.isArray(item)) item.forEach(add);
    else if (typeof item === 'object' && item !== null) children.push(item);
    else if (item || item === 0) children.push(printable(String(item)));
  };
  add(content);
  return {tag, props: props || {}, children};
}

/** @param {any} element @param {string} name @param {unknown} value */
function setProperty(element, name, value) {
  if (name.startsWith('on')) element[name] = value || null;
  else if (name.startsWith('.')) element[name.slice(1)] = value;
  else if (value === false || value === null || value === undefined) element.removeAttribute(name);
  else element.setAttribute(name, value === true ? '' : printable(String(value)));
}

/** @param {View | string} view @returns {Node} */
function create(view) {
  if (typeof view === 'string') return document.createTextNode(view);
  if (SVG_TAGS.has(view.tag)) return document.createElementNS('http://www.w3.org/2000/svg', view.tag);
  return document.createElement(view.tag);
}

/** @param {Node} node @param {View | string} view */
function update(node, view) {
  if (typeof view === 'string') {
    if (node.nodeValue !== view) node.nodeValue = view;
    return;
  }
  const old = shown.get(node);
  if (old === view) return;
  const before = old ? old.props : {};
  for (const name of Object.keys({...before, ...view.props})) {
    if (name !== 'key' && before[name] !== view.props[name]) setProperty(node, name, view.props[name]);
  }
  shown.set(node, view);
  updateChildren(node, view.children);
}

/** @param {View | string | undefined} view */
function identity(view) {
  return typeof view === 'object' ? `${view.tag}:${view.props.key}` : 'text';
}

/** @param {Node} parent @param {(View | string)[]} views */
function updateChildren(parent, views) {
  /** @type {Map<string, ChildNode[]>} */
  const spare = new Map();
  for (const node of parent.childNodes) {
    const id = identity(shown.get(node));
    const same = spare.get(id);
    if (same) same.push(node);
    else spare.set(id, [node]);
  }
  const nodes = views.map(view => (spare.get(identity(view)) || []).shift() || create(view));
  // Unwanted nodes go first, so that the others rarely have to move.
  for (const same of spare.values()) same.forEach(node => node.remove());
  let next = parent.firstChild;
  nodes.forEach((node, i) => {
    update(node, views[i]);
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  });
}

/**
 * Makes the children of `root` match `content`. If the focused element goes away, its section or else
 * the view gets the focus, so that a keyboard user does not start again at the top of the page.
 * @param {Element} root
 * @param {Content} content
 */
export function render(root, content) {
  const focused = document.activeElement;
  const section = focused && focused.closest('section');
  updateChildren(root, h('div', null, content).children);
  if (!focused || focused === document.activeElement) return;
  focusFirstOf(focused, section);
}

/**
 * Gives the focus to the first element that is still in the document, or else to the view.
 * @param {(Element | null)[]} elements
 */
export function focusFirstOf(...elements) {
  const successor = [...elements, document.querySelector('main')].find(element => element && element.isConnected);
  if (successor) /** @type {HTMLElement} */ (successor).focus({preventScroll: true});
}

/** @type {() => Content} */
let describe = () => null;
let scheduled = false;

/** Renders the current screen again before the next frame. */
export function redraw() {
  if (scheduled) return;
  scheduled = true;
  requestAnimationFrame(() => {
    scheduled = false;
    render(/** @type {Element} */ (document.getElementById('app')), describe());
  });
}

/**
 * Replaces the current screen.
 * @param {() => Content} screen
 */
export function show(screen) {
  describe = screen;
  redraw();
}

/**
 * Returns a function that calls `compute` only if an argument differs from the previous call's.
 * @template {unknown[]} A
 * @template R
 * @param {(...args: A) => R} compute
 * @returns {(...args: A) => R}
 */
export function memoized(compute) {
  /** @type {{args: A, result: R} | undefined} */
  let last;
  return (...args) => {
    if (!last || last.args.some((arg, i) => arg !== args[i])) last = {args, result: compute(...args)};
    return last.result;
  };
}
