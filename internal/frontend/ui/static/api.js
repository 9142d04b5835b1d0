// Calls the HTTP API of the node that served the page. The login is kept in the tab's
// sessionStorage, so it outlasts a reload. Nothing else is stored.
import {toBase64} from './payload.js';

const READ_TIMEOUT_MS = 10000;
const WRITE_TIMEOUT_MS = 30000;
// A proxy may serve several clusters under one origin, each with a path of its own.
const LOGIN_KEY = `narad-login ${new URL('.', location.href).pathname}`;

let authorization = '';

export class ApiError extends Error {
  /**
   * @param {string} message
   * @param {number} status 0 if there was no complete response
   * @param {number} retryAfterMs 0 if the node named no time
   * @param {string[]} reasons those in the X-Narad-Reason header
   */
  constructor(message, status = 0, retryAfterMs = 0, reasons = []) {
    super(message);
    this.status = status;
    this.retryAfterMs = retryAfterMs;
    this.reasons = reasons;
    /** Says which part of the change was made all the same. */
    this.hint = '';
  }
}

/** @param {string} username @param {string} password */
export function setLogin(username, password) {
  authorization = `Basic ${toBase64(`${username}:${password}`)}`;
}

/** @template T @param {(storage: Storage) => T} use */
function withStorage(use) {
  try {
    return use(sessionStorage);  // eslint-disable-line no-restricted-globals
  } catch {
    return undefined;  // the browser forbids storage, so the login ends with the page
  }
}

/** Keeps the login for the next load of the page in this tab. */
export function storeLogin() {
  withStorage(storage => storage.setItem(LOGIN_KEY, authorization));
}

/** Uses the stored login, and returns whether there is one. */
export function restoreLogin() {
  authorization = withStorage(storage => storage.getItem(LOGIN_KEY)) || '';
  return authorization !== '';
}

export function forgetLogin() {
  authorization = '';
  withStorage(storage => storage.removeItem(LOGIN_KEY));
}

/** @param {Response} response @param {string} text */
function decode(response, text) {
  let body = null;
  try {
    body = JSON.parse(text);
  } catch {
    // A proxy, for example, may respond with something else. The status then describes it.
  }
  if (response.ok && (body || response.status === 204)) return body;
  const fallback = response.ok ? 'the response is not JSON' : `HTTP status ${response.status}`;
  const retryAfterMs = 1000 * Number(response.headers.get('Retry-After')) || 0;
  const reasons = (response.headers.get('X-Narad-Reason') || '').split(/, */);
  const error = new ApiError((body && body.error) || fallback, response.status, retryAfterMs, reasons);
  error.hint = (response.status !== 401 && body && body.hint) || '';
  throw error;
}

/**
 * Sends one request, and returns the decoded response, its length and its headers. Throws ApiError.
 * @param {string} method
 * @param {string} path such as "/v1/topics"
 * @param {object} [body]
 * @param {number} [timeoutMs]
 * @returns {Promise<{data: any, length: number, headers: Headers}>}
 */
export async function request(method, path, body, timeoutMs = method === 'GET' ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS) {
  // The browser would resolve such a name, and call another route.
  if (/\/\.\.?([/?]|$)/.test(path)) throw new ApiError('"." and ".." cannot be used as names', 400);
  const headers = new Headers({'X-Narad-Client': 'status-page'});
  if (authorization) headers.set('Authorization', authorization);
  if (method !== 'GET') headers.set('Content-Type', 'application/json');
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), timeoutMs);
  let response, text;
  try {
    // The URL is relative, so that a proxy may add a path prefix. With credentials "omit", the
    // browser neither opens its own login prompt on a 401 nor remembers the password.
    response = await fetch(`..${path}`, {
      method, headers, body: body && JSON.stringify(body),
      credentials: 'omit', cache: 'no-store', signal: abort.signal,
    });
    text = await response.text();
  } catch {
    throw new ApiError(abort.signal.aborted ? `no response within ${timeoutMs / 1000} s` : 'the connection failed');
  } finally {
    clearTimeout(timer);
  }
  if (response.status === 401 && headers.get('Authorization') === authorization) forgetLogin();
  return {data: decode(response, text), length: text.length, headers: response.headers};
}
