// Turns numbers, times and untrusted strings into text. Pure.

// Control characters, and those that reverse the direction of the text around them.
// eslint-disable-next-line no-control-regex
const UNPRINTABLE = /[\u0000-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const integers = new Intl.NumberFormat('en-US');

/**
 * Makes unprintable characters visible as \uXXXX.
 * @param {string} text
 */
export function printable(text) {
  return text.replace(UNPRINTABLE, c => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * Returns `text` as one word of a shell command, quoted only if necessary.
 * @param {string} text
 */
function shellQuote(text) {
  if (/^[\w@%+:,./-]+$/.test(text)) return text;
  if (printable(text) === text) return `'${text.replace(/'/g, '\'\\\'\'')}'`;
  const escaped = Array.from(new TextEncoder().encode(text), byte => {
    const c = String.fromCharCode(byte);
    return /[\w./-]/.test(c) ? c : `\\x${byte.toString(16).padStart(2, '0')}`;
  });
  return `$'${escaped.join('')}'`;
}

/**
 * Returns a command line. If an operand would be taken for a flag, the operands come last, after "--".
 * @param {string} command @param {string[]} operands @param {string[]} flags
 */
export function shellCommand(command, operands, flags = []) {
  const words = operands.map(shellQuote);
  const likeAFlag = operands.some(operand => operand.startsWith('-'));
  return [command, ...(likeAFlag ? [...flags, '--', ...words] : [...words, ...flags])].join(' ');
}

/** @param {number} n */
export function count(n) {
  return integers.format(n);
}

/**
 * Returns a rate or a mean, with at least two significant digits.
 * @param {number} n
 */
export function rounded(n) {
  if (n >= 10) return count(Math.round(n));
  return String(Number(n.toPrecision(2)));
}

/**
 * Returns, for example, "1 move" or "2 moves".
 * @param {number} n
 * @param {string} one
 */
export function counted(n, one, many = `${one}s`) {
  return `${count(n)} ${n === 1 ? one : many}`;
}

/** @param {number} n */
export function bytes(n) {
  let unit = 0;
  for (; n >= 1024 && unit + 1 < BYTE_UNITS.length; unit++) n /= 1024;
  return `${unit === 0 ? n : n.toFixed(1)} ${BYTE_UNITS[unit]}`;
}

/** @param {number} bytesPerSecond */
export function rate(bytesPerSecond) {
  return `${bytes(bytesPerSecond)}/s`;
}

/**
 * Returns a duration in its one or two largest units, such as "3 min 20 s".
 * @param {number} total
 */
export function seconds(total) {
  const s = Math.max(0, Math.round(total));
  /** @type {(size: number, unit: string, partSize: number, partUnit: string) => string} */
  const two = (size, unit, partSize, partUnit) => {
    const part = Math.floor((s % size) / partSize);
    return `${Math.floor(s / size)} ${unit}${part ? ` ${part} ${partUnit}` : ''}`;
  };
  if (s < 60) return `${s} s`;
  if (s < 3600) return two(60, 'min', 1, 's');
  return s < 86400 ? two(3600, 'h', 60, 'min') : two(86400, 'd', 3600, 'h');
}

/** @param {number} ms */
export function millis(ms) {
  if (ms < 1000) return `${ms} ms`;
  return ms < 10000 ? `${(ms / 1000).toFixed(1)} s` : seconds(ms / 1000);
}

/**
 * Returns a time in the browser's time zone, with the date unless it is today.
 * @param {number} unixMs
 */
export function time(unixMs) {
  const at = new Date(unixMs);
  const pad = (/** @type {number} */ n) => String(n).padStart(2, '0');
  const clock = [at.getHours(), at.getMinutes(), at.getSeconds()].map(pad).join(':');
  if (at.toDateString() === new Date().toDateString()) return clock;
  return `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} ${clock}`;
}

/** @param {{topic: string, partition: number}} of */
export function partitionName(of) {
  return `${of.topic}/${of.partition}`;
}

/**
 * Adds up one number of each item.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} of
 */
export function sum(items, of) {
  return items.reduce((total, item) => total + of(item), 0);
}
