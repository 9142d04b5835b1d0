// Converts between base64, bytes and text. A payload is shown from its own text, so its numbers keep every digit. Pure.

const TEXT_SHOWN_MAX = 16384;
const LINES_SHOWN_MAX = 200;
const INDENT_DEPTH_MAX = 20;
const BINARY_SHOWN_MAX = 1024;

/**
 * Returns the base64 of the UTF-8 of `text`.
 * @param {string} text
 */
export function toBase64(text) {
  return btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(''));
}

/** @param {string} base64 */
export function fromBase64(base64) {
  const binary = atob(base64);
  const data = new Uint8Array(binary.length);
  for (let i = 0; i < data.length; i++) data[i] = binary.charCodeAt(i);
  return data;
}

/**
 * Returns the start of `text`, without splitting a character.
 * @param {string} text
 * @param {number} length
 */
export function startOf(text, length) {
  return text.length <= length ? text : text.slice(0, length).replace(/[\ud800-\udbff]$/, '');
}

/** @param {Uint8Array} data */
function hex(data) {
  return Array.from(data, byte => byte.toString(16).padStart(2, '0')).join(' ');
}

/**
 * Returns the start of a JSON object or array with one value on each line, or undefined for any other text.
 * @param {string} text
 */
function indentedJson(text) {
  try {
    if (!/^\s*[[{]/.test(text) || JSON.parse(text) === null) return undefined;
  } catch {
    return undefined;
  }
  let depth = 0;
  const lineBreak = (/** @type {number} */ step) => `\n${'  '.repeat(Math.min(depth += step, INDENT_DEPTH_MAX))}`;
  return startOf(text, TEXT_SHOWN_MAX).replace(/"(?:[^"\\]|\\.)*"?|\{\s*\}|\[\s*\]|[[\]{},:]|\s+/g, token => {
    if (token === '{' || token === '[') return token + lineBreak(1);
    if (token === '}' || token === ']') return lineBreak(-1) + token;
    if (token === ',') return token + lineBreak(0);
    return token === ':' ? ': ' : token.trim() && token;
  });
}

/**
 * Returns as much of a value as the page shows: its text if it is UTF-8, and otherwise its bytes in hexadecimal.
 * @param {string} base64
 * @returns {Excerpt}
 */
export function excerptOf(base64) {
  const data = fromBase64(base64);
  const size = data.length;
  try {
    const text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(data);
    const shown = startOf(text, TEXT_SHOWN_MAX).split('\n', LINES_SHOWN_MAX).join('\n');
    const lines = (indentedJson(text) || '').split('\n');
    const cut = lines.length > 1 ? lines.length > LINES_SHOWN_MAX || text.length > TEXT_SHOWN_MAX : shown.length < text.length;
    return {size, binary: false, text: shown, indented: lines.length > 1 ? lines.slice(0, LINES_SHOWN_MAX).join('\n') : undefined, cut};
  } catch {
    return {size, binary: true, text: hex(data.subarray(0, BINARY_SHOWN_MAX)), cut: size > BINARY_SHOWN_MAX};
  }
}
