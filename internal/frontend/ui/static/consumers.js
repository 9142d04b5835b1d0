// The consumers of one topic.
import {h} from './dom.js';
import {count, rounded, seconds} from './format.js';
import {badge, empty, muted, note, section, table, unanswered} from './widgets.js';

/** @param {Page} page @param {Source<Consumers>} source */
export function consumersSection({now}, source) {
  /** @type {Column<Consumer>[]} */
  const columns = [
    {title: 'Client', class: 'wide', cell: c => c.client || muted('no name')},
    {title: 'User', cell: c => c.user || muted('–')},
    {title: 'Address', class: 'address', cell: c => h('code', null, c.address)},
    {title: 'API', cell: c => (c.api === 'sqs' ? 'SQS' : c.api)},
    {
      title: 'Last poll',
      cell: ({waiting_polls: waiting, last_poll_at_ms: at}) =>
        (waiting > 0 ? badge('good', 'now') : at ? `${seconds((now - at) / 1000)} ago` : muted('unknown')),
    },
    {title: 'Waiting polls', class: 'number', cell: c => count(c.waiting_polls)},
    {title: 'Deliveries', class: 'number', cell: c => count(c.deliveries)},
  ];
  /** @type {(rate: number | undefined) => Content} */
  const perSecond = rate => (rate ? rounded(rate) : muted('0'));
  /** @type {Column<Consumer>[]} */
  const leaseColumns = [
    {title: 'Holds', class: 'number', cell: c => count(c.in_flight || 0)},
    {title: 'Acks/s', class: 'number', cell: c => perSecond(c.acks_per_second)},
    {title: 'Nacks/s', class: 'number', cell: c => perSecond(c.nacks_per_second)},
    {title: 'Expiries/s', class: 'number', cell: c => perSecond(c.expiries_per_second)},
  ];
  if (source.data && source.data.consumers.some(c => c.in_flight !== undefined)) columns.push(...leaseColumns);
  return section({id: 'consumers', title: 'Consumers', what: 'the consumers', source}, data => [
    unanswered('consumers', data.unavailable_nodes),
    data.consumers.length === 0
      ? empty(`No consumer has polled ${data.unavailable_nodes.length > 0 ? 'the other nodes' : 'this topic'} in the last five minutes.`)
      : table({name: `consumers of ${data.topic}`, key: c => [c.user, c.client, c.address, c.api].join(' '), columns}, data.consumers),
    (data.partitions_unavailable || 0) > 0 &&
      note('warn', 'Some partitions have not reported their leases, so the consumers may hold more.'),
    data.truncated && note('warn', 'There are more consumers than the cluster lists.'),
  ]);
}
