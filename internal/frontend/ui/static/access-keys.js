// The access keys of one user, and the dialogs that make and revoke them.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {time} from './format.js';
import {userPath} from './sources.js';
import {unconfirmed} from './user-actions.js';
import {badge, button, copyable, empty, section, table} from './widgets.js';

/** @type {Record<string, [Tone, string]>} By the API's `master_secret`. */
const PROTECTION = {
  current: ['good', 'protected by the master secret'],
  none: ['warn', 'made without a master secret'],
  other: ['bad', 'refused: made under another master secret'],
};

/** @typedef {{name: string, source: Source<AccessKey[]>, fresh: {key?: AccessKey}, mayChange: boolean, report: Report}} Keys */

/** @param {Keys} keys */
function createKey({name, fresh, report}) {
  const body = () => h('p', null, `The key signs requests to the SQS endpoint, with the grants of ${name}. Its secret is shown only once.`);
  confirm({title: `New access key for ${name}?`, verb: 'Create key', check: 'the keys', body}, async () => {
    const {data} = await request('POST', `${userPath(name)}/keys`);
    fresh.key = data;
    report('good', `Created the key ${data.access_key_id}.`);
  });
}

/** @param {Keys} keys @param {string} id */
function revokeKey({name, fresh, report}, id) {
  const body = () => h('p', null, 'Requests that are signed with it are refused from now on. This cannot be undone.');
  confirm({title: `Revoke ${id}?`, verb: 'Revoke key', dangerous: true, check: 'the keys', body}, async () => {
    const response = await request('DELETE', `${userPath(name)}/keys/${encodeURIComponent(id)}`);
    if (fresh.key && fresh.key.access_key_id === id) fresh.key = undefined;
    report('good', `Revoked the key ${id}.`, unconfirmed(response));
  });
}

/** @param {AccessKey} key */
function secretOf(key) {
  return h('div', {key: 'secret', id: 'secret', class: 'notice active stack'},
    h('p', null, h('strong', null, 'Copy the secret now.'), ' It cannot be shown again after you leave this view.'),
    copyable(`AWS_ACCESS_KEY_ID=${key.access_key_id}`, 'the id of the key'),
    copyable(`AWS_SECRET_ACCESS_KEY=${key.secret_access_key}`, 'the secret of the key'));
}

/** @param {Keys} keys */
export function accessKeysSection(keys) {
  const {name, source, fresh, mayChange} = keys;
  /** @type {Column<AccessKey>[]} */
  const columns = [
    {title: 'Key', cell: key => h('code', null, key.access_key_id)},
    {title: 'Secret', class: 'wide', cell: key => badge(...(PROTECTION[key.master_secret] || ['plain', key.master_secret]))},
    {title: 'Created', class: 'number', cell: key => time(key.created_at_ms)},
  ];
  if (mayChange) {
    columns.push({
      title: 'Actions', class: 'actions',
      cell: ({access_key_id: id}) => button('Revoke', () => revokeKey(keys, id), {'aria-label': `Revoke ${id}`}),
    });
  }
  const tools = mayChange && button('New key…', () => createKey(keys));
  return [
    section({id: 'keys', title: 'Access keys', what: 'the access keys', source, tools}, list => (list.length === 0
      ? empty('There is no access key. Clients of the SQS endpoint need one.')
      : table({name: `access keys of ${name}`, key: key => key.access_key_id, columns}, list))),
    fresh.key && secretOf(fresh.key),
  ];
}
