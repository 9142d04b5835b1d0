// The part of a dialog that asks for the consent to a loss of unsettled messages.
import {request} from './api.js';
import {h} from './dom.js';
import {invalid} from './form.js';
import {note} from './widgets.js';

export class LossConsent {
  constructor() {
    /** The request that was refused. The consent holds only for that one. */
    this.refused = '';
    /** @type {string[]} */
    this.warnings = [];
  }

  /** Shows nothing until a request has been refused. */
  fields() {
    return this.warnings.length > 0 && h('div', {key: this.refused, class: 'stack'},
      this.warnings.map(warning => note('warn', `${warning[0].toUpperCase()}${warning.slice(1)}.`)),
      h('label', {class: 'choice'}, h('input', {type: 'checkbox', name: 'accept_loss'}), 'Give up these messages'));
  }

  /**
   * Sends the request, with accept_loss if the user has agreed to the loss that it causes.
   * @param {FormData} form
   * @param {string} method
   * @param {string} path without a query
   * @param {Record<string, unknown>} [body]
   */
  async request(form, method, path, body) {
    const wanted = JSON.stringify([method, path, body]);
    if (form.has('accept_loss') && wanted === this.refused) return request(method, `${path}?accept_loss=true`, body);
    this.refused = wanted;
    this.warnings = [];
    try {
      // A proxy may pass the request to a node of release 0.15.0. That refuses no loss, but its dry run counts this one.
      if (body && (body.reset_retention || Number(body.retention_ms) > 0)) {
        const {expiring, warnings} = (await request(method, `${path}?dry_run=true`, body)).data;
        if (expiring && (expiring.messages > 0 || !expiring.complete)) this.warnings = warnings;
      }
      if (this.warnings.length === 0) return await request(method, path, body);
    } catch (error) {
      const {reasons = [], message} = /** @type {import('./api.js').ApiError} */ (error);
      if (!reasons.some(reason => reason.split('=')[0] === 'loss_not_accepted')) throw error;
      this.warnings = [message];
    }
    throw invalid('confirm that unsettled messages may be given up, or close this dialog');
  }
}
