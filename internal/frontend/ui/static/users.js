// The list of users, and the view of one user with its grants and access keys.
import {accessKeysSection} from './access-keys.js';
import {h} from './dom.js';
import {time} from './format.js';
import {showOutcome} from './outcome.js';
import {isAdmin, isRoot, patternsOf, rightsOver} from './rights.js';
import {address} from './route.js';
import {addUserSources} from './sources.js';
import {ACTIONS, createUser, deleteUser, editGrants, setPassword} from './user-actions.js';
import {button, empty, heading, muted, note, panel, readFailure, searchBox, section, showFirstPage, table} from './widgets.js';

/** @param {Account} account @param {string} action */
function patterns(account, action) {
  if (isAdmin(account)) return muted('all topics');
  const list = patternsOf(account, action).join(', ');
  return list ? h('code', null, list) : muted('none');
}

/** @param {Account} account */
function roleTag(account) {
  return isAdmin(account) && [' ', h('span', {class: 'tag active'}, account.root ? 'root' : 'admin')];
}

/** @type {Column<Account>[]} */
const COLUMNS = [
  {title: 'User', cell: account => [h('a', {href: address('users', account.username)}, account.username), roleTag(account)]},
  ...ACTIONS.map(({action, title}) => ({title, cell: (/** @type {Account} */ account) => patterns(account, action)})),
  {title: 'Created', class: 'number', cell: account => (account.created_at_ms ? time(account.created_at_ms) : muted('–'))},
];

export class UsersView {
  /** @param {Page} page @param {string} name empty for the list */
  constructor({poller, sources}, name) {
    this.poller = poller;
    this.name = name;
    this.title = name || 'Users';
    this.own = addUserSources(poller, sources, name);
    this.filter = '';
    /** @type {{key?: AccessKey}} A key that was just made. Its secret is gone once the user leaves this view. */
    this.fresh = {};
    /** @type {Report} */
    this.report = (tone, content, warnings) => {
      showOutcome(tone, content, warnings);
      for (const source of Object.values(this.own)) source.refresh();
    };
  }

  close() {
    for (const source of Object.values(this.own)) this.poller.remove(source);
  }

  /** @param {WhoAmI} user */
  list(user) {
    const source = this.own.accounts;
    const tools = [
      searchBox('Filter users', text => {
        this.filter = text;
        showFirstPage('users');
      }),
      source.data && button('New user…', () => createUser(isRoot(user, source.data || [])), {class: 'primary'}),
    ];
    return section({id: 'users', title: 'Users', what: 'the users', source, tools}, accounts => {
      const rows = accounts.filter(account => account.username.toLowerCase().includes(this.filter));
      return [
        rows.length === 0
          ? empty(accounts.length === 0 ? 'There are no users.' : 'No user matches the filter.')
          : table({name: 'users', pageSize: 25, key: account => account.username, columns: COLUMNS}, rows),
        !user.security && note('warn', 'Security is off, so this node checks no login and no grant.'),
      ];
    });
  }

  /** @param {WhoAmI} user */
  one(user) {
    const {name, report} = this;
    const {data, error} = this.own.accounts;
    const accounts = user.admin ? data : [{username: name, grants: user.grants}];
    const account = accounts && accounts.find(a => a.username === name);
    /** @type {[string, string] | null} */
    const up = user.admin ? ['Users', address('users')] : null;
    if (!accounts || !account) {
      const why = error ? readFailure('the users', this.own.accounts) : empty(accounts ? 'This user does not exist.' : 'Loading…');
      return [heading(up, name), why];
    }
    const root = isRoot(user, accounts);
    const rights = rightsOver(user, root, account);
    return [
      heading(up, [name, roleTag(account)], h('div', {id: 'user-actions', class: 'tools'},
        rights.grants && button('Edit grants…', () => editGrants(account, root, report), {key: 'grants'}),
        rights.password && button('Set password…', () => setPassword(name, report), {key: 'password'}),
        rights.remove && button('Delete user…', () => deleteUser(name), {key: 'delete', class: 'risky'}))),
      readFailure('the users', this.own.accounts),
      panel({id: 'grants', title: 'Grants'}, h('dl', {class: 'settings'}, ACTIONS.map(({action, title, about}) =>
        h('div', null, h('dt', null, title), h('dd', {class: 'value'}, patterns(account, action)), h('dd', {class: 'muted'}, about))))),
      accessKeysSection({name, source: this.own.keys, fresh: this.fresh, mayChange: rights.keys, report}),
    ];
  }

  /** @param {Page} page */
  draw({user}) {
    if (!user.admin && this.name !== user.username) return empty('Only admins may see other users.');
    return this.name ? this.one(user) : this.list(user);
  }
}
