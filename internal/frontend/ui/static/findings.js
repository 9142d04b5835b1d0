// The doctor's findings, worst first. Each takes one line until it is opened.
import {h} from './dom.js';
import {count} from './format.js';
import {queuesOf} from './marks.js';
import {maySeeCluster} from './rights.js';
import {topicLink} from './route.js';
import {badge, disclosure, muted, readFailure} from './widgets.js';

const SHOWN_AT_FIRST = 3;
const AFFECTED_IN_LINE = 3;
const AFFECTED_MAX = 20;

let showAll = false;

/** @param {string[]} affected @param {number} limit @param {(text: string) => Content} show */
function some(affected, limit, show) {
  const more = affected.length - limit;
  return [affected.slice(0, limit).map((text, i) => [i > 0 && ', ', show(text)]), more > 0 && ` and ${count(more)} more`];
}

/** @param {Finding} finding @param {Map<string, Queue>} queues */
function findingLine({severity, check, problem, affected, remedy}, queues) {
  // An entry about a topic starts with its name, as in "orders/3: …".
  const linked = (/** @type {string} */ text) => {
    const [name] = text.split(/[:/]/);
    return queues.has(name) ? [topicLink(name), text.slice(name.length)] : text;
  };
  return h('details', {key: `${check} ${problem}`, 'data-check': check},
    h('summary', null,
      badge(severity === 'critical' ? 'bad' : 'warn', severity), ` ${problem} `,
      muted(some([...new Set(affected.map(text => text.split(': ')[0]))], AFFECTED_IN_LINE, String))),
    affected.length > 0 && h('p', null, muted('Affected: '), some(affected, AFFECTED_MAX, linked)),
    h('p', null, muted('What to do: '), remedy));
}

/** @param {Page} page */
export function findings({sources, user}) {
  const source = sources.findings;
  const all = source.data ? source.data.findings : [];
  if (!maySeeCluster(user) || (all.length === 0 && !source.error)) return null;
  const queues = queuesOf(sources.topics.data, sources.backlog.data);
  const worst = all.some(finding => finding.severity === 'critical') ? 'bad' : 'warn';
  return h('section', {key: 'findings', id: 'findings', class: worst, tabindex: -1, 'aria-label': 'Findings'},
    readFailure('the findings', source),
    (showAll ? all : all.slice(0, SHOWN_AT_FIRST)).map(finding => findingLine(finding, queues)),
    all.length > SHOWN_AT_FIRST && disclosure(`All ${count(all.length)} findings`, showAll, () => { showAll = !showAll; }));
}
