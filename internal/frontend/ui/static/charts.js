// The charts of a topic's rates and backlog. Each has a caption that gives its figures as text.
import {h} from './dom.js';
import {count, rounded, time} from './format.js';
import {muted, unknown} from './widgets.js';

const WIDTH = 600;
const HEIGHT = 100;

/** @typedef {{name: string, series: import('./series.js').Series}} Line */

/**
 * Returns the lowest of 1, 2, 5, 10, 20 and so on that is at least `n`.
 * @param {number} n
 */
function scaleFor(n) {
  const power = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return power * ([1, 2, 5].find(step => step * power >= n) || 10);
}

/**
 * Draws each span as a step, and leaves a gap where the value is unknown. A first value fills the width.
 * @param {Line['series']} series @param {number} from @param {number} to @param {number} top
 */
function pathOf({starts, ends, values}, from, to, top) {
  const x = (/** @type {number} */ at) => (WIDTH * (at - from) / Math.max(1, to - from)).toFixed(1);
  return values.map((value, i) => {
    const y = (HEIGHT * (1 - value / top)).toFixed(1);
    return `${i > 0 && ends[i - 1] === starts[i] ? `V${y}` : `M${x(starts[i])} ${y}`}H${to > from ? x(ends[i]) : WIDTH}`;
  }).join('');
}

/** @param {Line} line @param {boolean} current whether the last read gave a value */
function figures({name, series}, current) {
  const latest = current ? rounded(series.values[series.values.length - 1]) : unknown();
  return [`${name}: `, h('strong', null, latest), muted(` now, mean ${rounded(series.mean())}, highest ${rounded(series.highest)}`)];
}

/** @param {string} id @param {string} title @param {Line[]} lines @param {boolean} current @param {number} from @param {number} to */
function chart(id, title, lines, current, from, to) {
  const top = scaleFor(Math.max(0, ...lines.flatMap(line => line.series.values)));
  const label = `${title}, from ${time(from)} to ${time(to)}. The caption gives the figures.`;
  return h('figure', {key: id, id, class: 'chart'},
    h('div', {class: 'axis'}, h('strong', null, title), lines.length > 0 && muted(`0 to ${count(top)}`)),
    h('svg', {role: 'img', 'aria-label': label, viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none'},
      lines.map((line, i) => h('path', {class: `line${i}`, d: pathOf(line.series, from, to, top)}))),
    h('div', {class: 'axis', 'aria-hidden': 'true'}, muted(time(from)), muted(time(to))),
    h('figcaption', null, lines.length === 0
      ? muted('No figures yet. They appear within seconds if all partitions report.')
      : lines.map((line, i) => h('p', null, h('span', {class: `sample line${i}`}), figures(line, current)))));
}

/** @param {import('./trends.js').Trend} trend @param {boolean} read whether the last read succeeded */
export function charts({backlog, produced, settled, at}, read) {
  const known = backlog.values.length > 0;
  const current = read && at !== undefined;
  const to = at === undefined ? Date.now() : at;
  const from = known ? backlog.starts[0] : to;
  const rates = [{name: 'Produced', series: produced}, {name: 'Settled', series: settled}];
  return h('div', {key: 'charts', class: 'charts'},
    chart('rates-chart', 'Messages per second', known ? rates : [], current, from, to),
    chart('backlog-chart', 'Unsettled messages', known ? [{name: 'Backlog', series: backlog}] : [], current, from, to));
}

/**
 * A chart that fits into a row of a table. It is faint while the value has not changed.
 * @param {Line['series']} series
 */
export function sparkline(series) {
  const {starts, ends, values} = series;
  const d = pathOf(series, starts[0], ends[ends.length - 1], Math.max(1, ...values));
  return h('svg', {class: 'sparkline', 'aria-hidden': 'true', viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none'},
    h('path', {class: values.length > 1 ? 'line0' : 'flat', d}));
}
