// The modal dialog that confirms a change and then makes it.
import {focusFirstOf, h, render} from './dom.js';
import {clearOutcome} from './outcome.js';
import {button, note} from './widgets.js';

const dialog = /** @type {HTMLDialogElement} */ (document.getElementById('dialog'));

export function closeDialog() {
  dialog.close();
}

/** @param {import('./api.js').ApiError} error @param {string} check */
function failureText(error, check) {
  if (error.hint) return `The change failed: ${error.message}; ${error.hint}.`;
  // A node that knows that it made no change says so, also with a 503.
  if ((error.reasons || []).includes('nothing_changed')) return `The change failed: ${error.message}.`;
  const refused = error.status >= 400 && error.status < 500;
  if (refused) return `Nothing was changed: ${error.message}.`;
  return `The change may or may not have been made: ${error.message}. Check ${check} before you try again.`;
}

/**
 * Asks for confirmation, and calls `change` if the user gives it. The dialog stays open until the
 * change has succeeded, and shows the error if it fails.
 * @param {Question} question
 * @param {(form: FormData) => Promise<void>} change
 * @returns {() => void} draws the dialog again, unless it has been closed
 */
export function confirm({title, verb, dismiss = 'Cancel', check = 'the moves', dangerous, wide, body, ready = () => true}, change) {
  const opener = document.activeElement;
  const section = opener && opener.closest('section');
  let busy = false;
  let closed = false;
  let failure = '';
  /** @type {(nowBusy: boolean, text: string) => void} */
  const setState = (nowBusy, text) => {
    busy = nowBusy;
    failure = text;
    draw();
  };
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    if (busy || !ready()) return;
    setState(true, '');
    clearOutcome();
    const finish = () => {
      busy = false;
      closeDialog();
    };
    change(new FormData(/** @type {HTMLFormElement} */ (event.target))).then(finish, error => {
      setState(false, failureText(error, check));
      if (!dialog.open) dialog.showModal();  // a browser lets a repeated Escape close any dialog
    });
  };
  function draw() {
    render(dialog, h('form', {onsubmit},
      h('h2', {id: 'dialog-title'}, title),
      h('div', {key: 'body'}, body()),
      h('div', {key: 'failure', role: 'alert'}, failure && note('bad', failure)),
      h('div', {key: 'buttons', class: 'buttons'},
        // Cancel comes first and so gets the focus, unless the body has a field.
        button(failure ? 'Close' : dismiss, () => busy || closeDialog(), {'aria-disabled': String(busy)}),
        h('button', {class: dangerous ? 'danger' : 'primary', 'aria-disabled': String(busy || !ready())}, busy ? 'Working…' : verb))));
  }
  // The body may depend on the cluster's state, which can change while the user decides.
  const timer = setInterval(() => dialog.open && draw(), 500);
  const stayWhileBusy = (/** @type {Event} */ event) => busy && event.preventDefault();
  dialog.addEventListener('cancel', stayWhileBusy);
  dialog.addEventListener('close', () => {
    dialog.removeEventListener('cancel', stayWhileBusy);
    closed = true;
    clearInterval(timer);
    if (!dialog.open && !busy) render(dialog, null);  // it may hold a password
    if (opener && !opener.isConnected) focusFirstOf(section);
  }, {once: true});
  render(dialog, null);
  dialog.classList.toggle('large', Boolean(wide));
  draw();
  dialog.showModal();
  return () => closed || draw();
}
