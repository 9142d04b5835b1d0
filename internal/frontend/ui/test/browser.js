// Drives headless Chromium through the WebDriver protocol of chromedriver. Both are found on PATH.
'use strict';
const fs = require('fs');
const path = require('path');
const {freePort, launch, scratch, until} = require('./processes.js');

// The WebDriver codes of keys.
const Key = {tab: '\uE004', enter: '\uE007', escape: '\uE00C', end: '\uE010', right: '\uE014'};

const FLAGS = [
  '--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
  '--disable-component-update', '--disable-sync', '--disable-dev-shm-usage', '--hide-scrollbars',
];

class Browser {
  async start() {
    const port = await freePort();
    launch('chromedriver', [`--port=${port}`], {...process.env, TMPDIR: scratch});
    this.url = `http://127.0.0.1:${port}`;
    await until('chromedriver', async () => (await this.send('GET', '/status')).ready);
    const args = [...FLAGS, `--user-data-dir=${path.join(scratch, 'chromium')}`];
    if (process.getuid() === 0) args.push('--no-sandbox');  // Chromium's sandbox refuses to run as root
    const session = await this.send('POST', '/session', {capabilities: {alwaysMatch: {
      'acceptInsecureCerts': true,  // the test makes its own certificate
      'goog:chromeOptions': {args, prefs: {credentials_enable_service: false}},
      'goog:loggingPrefs': {browser: 'WARNING'},
    }}});
    this.url += `/session/${session.sessionId}`;
  }

  async send(method, target, body) {
    const response = await fetch(this.url + target, {method, body: body && JSON.stringify(body)});
    const {value} = await response.json();
    if (!response.ok) throw new Error(value.message.split('\n')[0]);
    return value;
  }

  devtools(cmd, params) {
    return this.send('POST', '/goog/cdp/execute', {cmd, params});
  }

  open(url) {
    return this.send('POST', '/url', {url});
  }

  /** Goes to a view of the page that is open, such as "topics/orders", and waits until it is drawn. */
  async goTo(view) {
    await this.run(hash => new Promise(resolve => {
      if (location.hash === hash) return resolve();
      window.addEventListener('hashchange', () => resolve(), {once: true});
      location.hash = hash;
    }), `#/${view}`);
    await this.frames();
  }

  /** Sets the size of the window, and the colour scheme: "light" or "dark". */
  async emulate({width, height, scheme = 'light', scale = 1}) {
    await this.devtools('Emulation.setDeviceMetricsOverride', {width, height, deviceScaleFactor: scale, mobile: false});
    await this.devtools('Emulation.setEmulatedMedia', {features: [{name: 'prefers-color-scheme', value: scheme}]});
    await this.frames();
  }

  /** Calls `fn` in the page, and returns its result. */
  run(fn, ...args) {
    return this.send('POST', '/execute/sync', {script: `return (${fn})(...arguments);`, args});
  }

  /** Waits until a pending redraw has happened. */
  frames() {
    return this.run(() => new Promise(resolve => requestAnimationFrame(() => requestAnimationFrame(resolve))));
  }

  count(selector) {
    return this.run(s => document.querySelectorAll(s).length, selector);
  }

  /** Returns the text of the matching elements, with each run of white space as one space. */
  text(selector) {
    return this.run(s => Array.from(document.querySelectorAll(s), e => e.innerText).join(' ').replace(/\s+/g, ' ').trim(), selector);
  }

  /** Waits until the text of the matching elements contains a string, or matches a regular expression. */
  shows(selector, wanted) {
    return until(`${selector} to show ${wanted}`, async () => {
      const text = await this.text(selector);
      if (typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text)) return true;
      throw new Error(`it shows "${text}"`);
    });
  }

  /**
   * Clicks the element that matches `selector` and, if it is given, has the text `text`. The driver clicks at a
   * position, and a redraw can move the element meanwhile. Such a click is kept from the page, and is repeated.
   */
  click(selector, text = '') {
    return until(`a click on ${selector} ${text}`, async () => {
      const element = await this.run((s, t) => {
        const found = Array.from(document.querySelectorAll(s)).find(e => !t || e.textContent === t);
        if (!found) throw new Error('there is no such element');
        found.scrollIntoView({block: 'center'});
        if (!('clickTarget' in window)) {
          window.addEventListener('click', event => {
            if (!window.clickTarget || !event.isTrusted) return;
            if (window.clickTarget.contains(event.target)) {
              window.clickTarget = null;
            } else {
              event.preventDefault();
              event.stopImmediatePropagation();
            }
          }, {capture: true});
        }
        window.clickTarget = found;
        return found;
      }, selector, text);
      const failure = await this.send('POST', `/element/${Object.values(element)[0]}/click`, {}).then(() => null, error => error);
      const missed = await this.run(failed => {
        const target = window.clickTarget;  // a link may have loaded another page, which has none
        if (target) window.clickTarget = null;
        return Boolean(target) && (failed || !target.matches('option'));  // the driver chooses an option without a click
      }, Boolean(failure));
      if (missed) throw failure || new Error('the element has moved');
      return true;
    });
  }

  /** Types the characters of `keys` into whatever has the focus. */
  press(keys) {
    const actions = Array.from(keys).flatMap(value => [{type: 'keyDown', value}, {type: 'keyUp', value}]);
    return this.send('POST', '/actions', {actions: [{type: 'key', id: 'keyboard', actions}]});
  }

  hasFocus(selector) {
    return this.run(s => document.activeElement.matches(s), selector);
  }

  /** Presses Tab until an element that matches `selector` has the focus. */
  async tabTo(selector) {
    for (let presses = 0; !await this.hasFocus(selector); presses++) {
      if (presses === 200) throw new Error(`Tab does not reach ${selector}`);
      await this.press(Key.tab);
    }
  }

  /** Fills in the login form with the keyboard, and submits it. */
  async signIn(username, password) {
    await this.shows('.login', 'Sign in');
    await this.run(() => document.querySelector('.login form').reset());
    await this.tabTo('[name=username]');
    await this.press(`${username}${Key.tab}${password}${Key.enter}`);
  }

  /** Returns the errors and warnings that the console got since the last call. */
  async consoleMessages() {
    return (await this.send('POST', '/se/log', {type: 'browser'})).map(entry => entry.message);
  }

  /** Saves a PNG of the page, from its top to the end of the element `last`. */
  async screenshot(file, last = 'body') {
    const clip = await this.run(s => {
      window.scrollTo(0, 0);
      const bottom = Math.ceil(document.querySelector(s).getBoundingClientRect().bottom);
      return {x: 0, y: 0, width: window.innerWidth, height: Math.max(bottom + 16, s === 'body' ? window.innerHeight : 0), scale: 1};
    }, last);
    const {data} = await this.devtools('Page.captureScreenshot', {clip, captureBeyondViewport: true});
    fs.writeFileSync(file, Buffer.from(data, 'base64'));
  }
}

module.exports = {Browser, Key};
