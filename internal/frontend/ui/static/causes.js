// The causes of one topic's dead letters.
import {h} from './dom.js';
import {count, counted, time} from './format.js';
import {address} from './route.js';
import {button, empty, muted, note, section, table} from './widgets.js';

// A page takes up to two seconds, and longer if an owner hangs.
const PAGE_TIMEOUT_MS = 20000;

/**
 * Reads every page, and adds them up.
 * @param {Get} get
 * @param {string} path of the topic
 * @returns {Promise<Causes>}
 */
export async function readCauses(get, path) {
  /** @type {Map<string, Cause>} */
  const byId = new Map();
  /** @type {Causes} */
  const all = {causes: [], other_messages: 0, unavailable_partitions: [], next_page_token: ''};
  do {
    const token = all.next_page_token;
    /** @type {Causes} */
    const page = await get(`${path}/causes${token && `?page_token=${encodeURIComponent(token)}`}`, PAGE_TIMEOUT_MS);
    for (const cause of page.causes) {
      const known = byId.get(cause.id);
      byId.set(cause.id, !known ? cause : {
        ...cause,
        detail: known.detail === cause.detail ? cause.detail : cause.pattern,
        messages: known.messages + cause.messages,
        returnable: known.returnable + cause.returnable,
        last_at_ms: Math.max(known.last_at_ms, cause.last_at_ms),
      });
    }
    all.other_messages += page.other_messages;
    all.unavailable_partitions.push(...page.unavailable_partitions);
    all.next_page_token = page.next_page_token;
  } while (all.next_page_token);
  return {...all, causes: [...byId.values()].sort((a, b) => b.messages - a.messages)};
}

/**
 * Says why messages became dead letters.
 * @param {{reason: string, detail?: string}} cause
 */
export function causeText({reason, detail}) {
  if (!reason) return 'Not dead letters';
  return detail || (reason === 'rejected' ? 'Rejected without a reason' : 'Out of deliveries, without a reason');
}

/** @param {string} topic @param {Source<Causes>} source */
export function causesSection(topic, source) {
  /** @type {Column<Cause>[]} */
  const columns = [
    {
      title: 'Cause', class: 'widest cause',
      cell: c => h('a', {href: `${address('topics', topic, 'messages')}?cause=${encodeURIComponent(c.id)}`}, causeText(c)),
    },
    {title: 'Messages', class: 'number', cell: c => count(c.messages)},
    {title: 'Source', cell: c => c.source || muted('–')},
    {title: 'Ended by', cell: c => (c.reason ? c.reason.replace('_', ' ') : muted('–'))},
    {title: 'Last', cell: c => time(c.last_at_ms)},
  ];
  const tools = button('Count again', () => source.refresh());
  return section({id: 'causes', title: 'Causes', what: 'the causes', source, tools}, data => [
    data.unavailable_partitions.length > 0 &&
      note('warn', `These partitions are not counted: ${data.unavailable_partitions.map(p => p.partition).join(', ')}.`),
    data.causes.length === 0 ? empty('There are no dead letters.')
      : table({name: `causes of ${topic}`, key: c => c.id, columns}, data.causes),
    data.other_messages > 0 && note('plain', `${counted(data.other_messages, 'message has', 'messages have')} other causes.`),
  ]);
}
