// The building blocks that all sections share.
import {h, redraw} from './dom.js';
import {count, time} from './format.js';

/** @param {Tone} tone @param {string} text */
export function badge(tone, text) {
  return h('span', {class: `badge ${tone}`}, text);
}

/** @param {Content} content */
export function muted(content) {
  return h('span', {class: 'muted'}, content);
}

/** Marks a value that the cluster did not report, as opposed to one that is zero or empty. */
export function unknown() {
  return h('span', {class: 'muted unknown'}, 'unknown');
}

/** @param {string} text */
export function empty(text) {
  return h('p', {class: 'empty'}, text);
}

/** @param {Tone} tone @param {Content} content */
export function note(tone, content) {
  return h('p', {class: `note ${tone}`}, content);
}

/**
 * A note that names a rule of the cluster and explains it.
 * @param {Tone} tone
 * @param {Reason} reason
 */
export function ruleNote(tone, {rule, detail}) {
  return note(tone, [h('code', {class: 'rule'}, rule), ` ${detail}`]);
}

/** @param {string} label @param {number} done @param {number} total @param {Tone} tone */
export function bar(label, done, total, tone) {
  return h('progress', {class: tone, 'aria-label': label, value: total ? done : 0, max: total || 1});
}

/** @param {string} text @param {() => void} onclick @param {Props} [props] */
export function button(text, onclick, props) {
  return h('button', {type: 'button', onclick, ...props}, text);
}

/**
 * A button that shows or hides details.
 * @param {string} text
 * @param {boolean} open
 * @param {() => void} toggle
 */
export function disclosure(text, open, toggle) {
  const onclick = () => {
    toggle();
    redraw();
  };
  return button(text, onclick, {class: 'disclosure', 'aria-expanded': String(open)});
}

/** @param {string} label @param {(text: string) => void} onChange */
export function searchBox(label, onChange) {
  const oninput = (/** @type {Event} */ event) => {
    onChange(/** @type {HTMLInputElement} */ (event.target).value.trim().toLowerCase());
    redraw();
  };
  return h('input', {type: 'search', 'aria-label': label, placeholder: label, spellcheck: 'false', oninput});
}

/** @param {[string, Content][]} pairs names and values */
export function facts(pairs) {
  return h('dl', {class: 'facts'},
    pairs.map(([name, value]) => h('div', {key: name}, h('dt', null, name), h('dd', null, value))));
}

/**
 * Names the members that did not report `what`.
 * @param {string} what
 * @param {Unanswered[]} members
 */
export function unanswered(what, members) {
  return members.map(m => note('warn', `The ${what} on ${m.node} could not be read: ${m.error}`));
}

/**
 * Says that a source could not be read, and how old its data is.
 * @param {string} what
 * @param {Source<unknown>} source
 */
export function readFailure(what, source) {
  if (!source.error) return null;
  const age = source.data ? ` Showing the data of ${time(source.updatedAt)}.` : '';
  return note('warn', `Could not read ${what}: ${source.error.message}.${age}`);
}

/**
 * Text that the user will want to copy.
 * @param {string} text
 * @param {string} what names it for screen readers
 */
export function copyable(text, what) {
  // Browsers offer the clipboard only over TLS and on localhost. Elsewhere a click selects the text.
  const copyButton = navigator.clipboard &&
    button('Copy', () => navigator.clipboard.writeText(text).catch(() => {}), {'aria-label': `Copy ${what}`});
  return h('div', {class: 'command'}, h('code', null, text), copyButton);
}

/**
 * The heading of the view of one topic or user.
 * @param {[string, string] | null} up the title and the address of the list that it belongs to
 * @param {Content} title
 * @param {Content} [tools]
 */
export function heading(up, title, tools) {
  return h('div', {key: 'heading', id: 'heading'}, h('h2', null, up && [h('a', {href: up[1]}, up[0]), muted(' / ')], title), tools);
}

/** @param {{id: string, title: string, tools?: Content}} about @param {Content[]} content */
export function panel({id, title, tools}, ...content) {
  return h('section', {key: id, id, tabindex: -1, 'aria-labelledby': `${id}-title`},
    h('header', null, h('h2', {id: `${id}-title`}, title), h('div', {class: 'tools'}, tools)), content);
}

/**
 * A section of the page that shows one source. It keeps showing old data after a failed read, and
 * says so.
 * @template T
 * @param {{id: string, title: string, what: string, source: Source<T>, tools?: Content}} about
 * @param {(data: T) => Content} body
 */
export function section({id, title, what, source, tools}, body) {
  return panel({id, title, tools},
    readFailure(what, source),
    h('div', {class: source.error ? 'body stale' : 'body'},
      source.data ? body(source.data) : !source.error && empty('Loading…')));
}

/** @type {Map<string, number>} The page that each table shows, by the table's name. */
const pageOf = new Map();

/** @param {string} name */
export function showFirstPage(name) {
  pageOf.delete(name);
}

/** @param {string} name @param {number} page @param {number} size @param {number} total */
function pager(name, page, size, total) {
  /** @type {(text: string, to: number) => View} */
  const step = (text, to) => {
    // A disabled button would lose the focus, so the button is only marked as disabled.
    const possible = to >= 0 && to * size < total;
    const go = () => {
      if (possible) pageOf.set(name, to);
      redraw();
    };
    return button(text, go, {'aria-disabled': String(!possible), 'aria-label': `${text} page of ${name}`});
  };
  const last = Math.min(total, (page + 1) * size);
  return h('div', {class: 'pager', key: 'pager'},
    muted(`${count(page * size + 1)}–${count(last)} of ${count(total)}`),
    step('Previous', page - 1), step('Next', page + 1));
}

/**
 * A table that renders one page of its rows, so that its cost does not grow with the cluster.
 * @template T
 * @param {Table<T>} about
 * @param {T[]} rows
 */
export function table({name, columns, key, below, pageSize = 10}, rows) {
  const page = Math.max(0, Math.min(pageOf.get(name) || 0, Math.ceil(rows.length / pageSize) - 1));
  const body = rows.slice(page * pageSize, (page + 1) * pageSize).map(row => {
    const extra = h('td', {colspan: columns.length}, below && below(row));
    return h('tbody', {key: key(row), 'data-row': key(row)},
      h('tr', null, columns.map((column, i) => h(i === 0 ? 'th' : 'td',
        {scope: i === 0 && 'row', class: column.class, 'data-label': column.title}, column.cell(row)))),
      extra.children.length > 0 && h('tr', {class: 'below'}, extra));
  });
  return h('div', {key: name, class: 'table'},
    h('table', {'aria-label': name},
      h('thead', null, h('tr', null, columns.map(c =>
        h('th', {scope: 'col', class: c.class, 'aria-sort': c.order}, c.sort ? button(c.title, c.sort, {class: 'sort'}) : c.title)))),
      body),
    rows.length > pageSize && pager(name, page, pageSize, rows.length));
}
