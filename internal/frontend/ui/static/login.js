// The login form.
import {forgetLogin, request, restoreLogin, setLogin, storeLogin} from './api.js';
import {h, redraw, show} from './dom.js';
import {note} from './widgets.js';

const RETRY_MS = 2000;
export const LOGIN_ENDED = 'The node no longer accepts your login. Sign in again.';

/** @param {Content} content */
function card(content) {
  return h('main', {key: 'login', class: 'login'},
    h('h1', null, h('img', {src: 'icon.svg', alt: '', width: 20, height: 20}), 'Narad'), content);
}

/** @returns {Promise<WhoAmI>} */
async function whoAmI() {
  return (await request('GET', '/v1/whoami')).data;
}

/** @param {string} message @returns {Promise<WhoAmI>} */
function askForLogin(message) {
  return new Promise(resolve => {
    let busy = false;
    const report = (/** @type {string} */ text) => {
      message = text;
      redraw();
    };
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (busy) return;
      busy = true;
      report('');
      const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
      setLogin(String(form.get('username')), String(form.get('password')));
      whoAmI().then(user => {
        storeLogin();
        resolve(user);
      }, error => {
        forgetLogin();
        busy = false;
        report(error.status === 401 ? 'The user name or password is wrong.' : `Could not sign in: ${error.message}.`);
      });
    };
    show(() => card(h('form', {onsubmit},
      h('p', {class: 'muted'}, `Sign in to see the cluster of ${location.host}.`),
      h('label', null, 'User name',
        h('input', {name: 'username', autocomplete: 'username', autocapitalize: 'none', required: true, autofocus: true})),
      h('label', null, 'Password',
        h('input', {name: 'password', type: 'password', autocomplete: 'current-password', required: true})),
      h('div', {role: 'alert'}, message && note('bad', message)),
      h('button', {class: 'primary'}, 'Sign in'),
      !window.isSecureContext && note('warn', 'This connection has no TLS, so the password is sent unencrypted.'))));
  });
}

/** @param {string} message @returns {Promise<WhoAmI>} */
async function resumeOrAsk(message) {
  if (!restoreLogin()) return askForLogin(message);
  try {
    return await whoAmI();
  } catch (error) {
    if (/** @type {import('./api.js').ApiError} */ (error).status !== 401) throw error;
    return askForLogin(LOGIN_ENDED);
  }
}

/**
 * Returns the user, after asking for a login if the node requires one and the tab has none.
 * @param {string} message shown in the form
 * @returns {Promise<WhoAmI>}
 */
export async function signIn(message) {
  for (;;) {
    try {
      const settings = (await request('GET', '/ui/settings.json')).data;
      if (settings.login_required) return await resumeOrAsk(message);
      forgetLogin();
      return await whoAmI();
    } catch (error) {
      const why = /** @type {Error} */ (error).message;
      show(() => card(note('bad', `Could not reach ${location.host}: ${why}. The page keeps trying.`)));
      await new Promise(resolve => setTimeout(resolve, RETRY_MS));
    }
  }
}
