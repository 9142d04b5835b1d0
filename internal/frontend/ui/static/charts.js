// The charts of a topic's rates and backlog. Each has a caption that gives its figures as text.
import {h} from './dom.js';
import {count, time} from './format.js';
import {muted, unknown} from './widgets.js';

const WIDTH = 600;
const HEIGHT = 100;

/** @typedef {{name: string, series: import('./series.js').Series}} Line */

/** @param {number} n */
function rounded(n) {
  if (n >= 10) return count(Math.round(n));
  return String(Number(n.toPrecision(2)));
}

/**
 * Returns the lowest of 1, 2, 5, 10, 20 and so on that is at least `n`.
 * @param {number} n
 */
function scaleFor(n) {
  const power = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return power * ([1, 2, 5].find(step => step * power >= n) || 10);
}

/**
 * Draws each span as a step, and leaves a gap where the value is unknown.
 * @param {Line['series']} series @param {number} from @param {number} to @param {number} top
 */
function pathOf({starts, ends, values}, from, to, top) {
  const x = (/** @type {number} */ at) => (WIDTH * (at - from) / Math.max(1, to - from)).toFixed(1);
  return values.map((value, i) => {
    const y = (HEIGHT * (1 - value / top)).toFixed(1);
    return `${i > 0 && ends[i - 1] === starts[i] ? `V${y}` : `M${x(starts[i])} ${y}`}H${x(ends[i])}`;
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

/**
 * @param {import('./trends.js').Trend} trend
 * @param {{rates: boolean, backlog: boolean}} read whether the last read of each chart's source succeeded
 */
export function charts({backlog, rates, totals, offsets}, read) {
  const rateLines = rates ? [{name: 'Produced', series: rates.produced}, {name: 'Settled', series: rates.settled}] : [];
  const backlogLines = backlog.values.length > 0 ? [{name: 'Backlog', series: backlog}] : [];
  // Both charts have the same time axis.
  const times = [...rateLines, ...backlogLines].flatMap(({series}) => [series.starts[0], series.ends[series.ends.length - 1]]);
  if (times.length === 0 || !totals || !offsets) times.push(Date.now());
  const [from, to] = [Math.min(...times), Math.max(...times)];
  const ratesAreCurrent = Boolean(read.rates && rates && offsets && rates.produced.ends.includes(offsets.at));
  return h('div', {key: 'charts', class: 'charts'},
    chart('rates-chart', 'Messages per second', rateLines, ratesAreCurrent, from, to),
    chart('backlog-chart', 'Unsettled messages', backlogLines, read.backlog && totals !== undefined, from, to));
}
