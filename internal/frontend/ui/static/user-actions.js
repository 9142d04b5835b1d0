// The dialogs that create and delete a user, and set its grants and password.
import {request} from './api.js';
import {confirm} from './dialog.js';
import {h} from './dom.js';
import {field, invalid, textInput, textOf} from './form.js';
import {showOutcome} from './outcome.js';
import {isAdmin, patternsOf} from './rights.js';
import {go} from './route.js';
import {userPath} from './sources.js';

const PASSWORD_BYTES_MAX = 72;

/** The actions that a grant allows on some topics. */
export const ACTIONS = [
  {action: 'produce', title: 'Produce', about: 'Publish messages.'},
  {action: 'consume', title: 'Consume', about: 'Consume, browse, delete, reschedule and redrive messages.'},
  {action: 'create', title: 'Create', about: 'Create topics, and then own them.'},
  {action: 'monitor', title: 'Monitor', about: 'Read metrics and backlogs, but no messages.'},
];

/**
 * Returns a warning if some members may still accept access keys that the change has ended.
 * @param {{headers: Headers}} response
 */
export function unconfirmed({headers}) {
  const nodes = headers.get('X-Narad-Unconfirmed-Nodes');
  return nodes ? [`These members did not confirm the change, and accept the old keys until they reach the leader: ${nodes}.`] : [];
}

/** @param {Account} account @param {boolean} root whether the user is root, who alone may make admins */
function grantFields(account, root) {
  return [
    h('p', {class: 'muted'}, 'Each grant lists topics, separated by commas. A name that ends with * is a prefix.'),
    ACTIONS.map(({action, title}) =>
      field(title, '', textInput(action, {value: patternsOf(account, action).join(', '), placeholder: 'none'}))),
    root && h('label', {class: 'choice'},
      h('input', {type: 'checkbox', name: 'admin', checked: isAdmin(account)}), 'Admin: may do everything, on all topics'),
  ];
}

/** @param {FormData} form @returns {Grant[]} */
function grantsOf(form) {
  const grants = ACTIONS.map(({action}) => ({action, patterns: textOf(form, action).split(/[\s,]+/).filter(Boolean)}));
  return [...grants.filter(grant => grant.patterns.length > 0), ...(form.has('admin') ? [{action: 'admin'}] : [])];
}

function passwordFields() {
  const input = (/** @type {string} */ name) => h('input', {type: 'password', name, autocomplete: 'new-password', required: true});
  return [field('Password', '', input('password')), field('Password again', '', input('again'))];
}

/** @param {FormData} form */
function passwordOf(form) {
  const password = String(form.get('password'));
  if (password !== form.get('again')) throw invalid('the two passwords differ');
  if (new TextEncoder().encode(password).length > PASSWORD_BYTES_MAX) throw invalid(`a password has at most ${PASSWORD_BYTES_MAX} bytes`);
  return password;
}

/** @param {boolean} root */
export function createUser(root) {
  const fields = h('div', {class: 'stack'},
    field('Name', 'letters, digits and . _ -', textInput('username', {required: true, autofocus: true, maxlength: 64})),
    passwordFields(), grantFields({username: ''}, root));
  confirm({title: 'New user', verb: 'Create user', check: 'the users', body: () => fields}, async form => {
    const username = textOf(form, 'username');
    await request('POST', '/v1/users', {username, password: passwordOf(form), grants: grantsOf(form)});
    go('users', username);
    showOutcome('good', `Created the user ${username}.`);
  });
}

/** @param {Account} account @param {boolean} root @param {Report} report */
export function editGrants(account, root, report) {
  const fields = h('div', {class: 'stack'}, grantFields(account, root));
  confirm({title: `Grants of ${account.username}`, verb: 'Save', check: 'the grants', body: () => fields}, async form => {
    const response = await request('PUT', `${userPath(account.username)}/grants`, {grants: grantsOf(form)});
    report('good', 'Saved the grants.', [...response.data.warnings || [], ...unconfirmed(response)]);
  });
}

/** @param {string} name @param {Report} report */
export function setPassword(name, report) {
  const fields = h('div', {class: 'stack'},
    h('p', null, 'The old password stops working at once. Access keys stay valid.'), passwordFields());
  confirm({title: `Set the password of ${name}`, verb: 'Set password', check: 'the login', body: () => fields}, async form => {
    await request('PUT', `${userPath(name)}/password`, {new_password: passwordOf(form)});
    report('good', `Set the password of ${name}.`);
  });
}

/** @param {string} name */
export function deleteUser(name) {
  const body = () => h('p', null, 'Its password and its access keys stop working at once. ' +
    'The topics that it owns remain, and its dead-letter links pass to you.');
  confirm({title: `Delete the user ${name}?`, verb: 'Delete user', dangerous: true, check: 'the users', body}, async () => {
    const response = await request('DELETE', userPath(name));
    go('users');
    /** @type {{topic: string}[]} */
    const links = (response.data && response.data.dead_letter_links) || [];
    const passed = links.length > 0 ? ` You have taken over the dead-letter links of ${links.map(link => link.topic).join(', ')}.` : '';
    showOutcome('good', `Deleted the user ${name}.${passed}`, unconfirmed(response));
  });
}
