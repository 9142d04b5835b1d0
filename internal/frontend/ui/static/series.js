// A value over time, in bounded memory. Pure.

const SPANS_MAX = 120;

/** Spans of time in ascending order, each with the mean value during it. Between two spans, the value is unknown. */
export class Series {
  constructor() {
    // Arrays of numbers take a fraction of the memory of an array of objects.
    /** @type {number[]} */
    this.starts = [];
    /** @type {number[]} */
    this.ends = [];
    /** @type {number[]} */
    this.values = [];
    /** The highest value that was added. Merged spans no longer show it. */
    this.highest = 0;
  }

  /** @param {number} start @param {number} end @param {number} value */
  add(start, end, value) {
    const last = this.values.length - 1;
    if (end < start || (last >= 0 && start < this.ends[last])) return;  // the clock was set back
    this.highest = Math.max(this.highest, value);
    if (last >= 0 && this.ends[last] === start && this.values[last] === value) {
      this.ends[last] = end;
      return;
    }
    if (this.values.length === SPANS_MAX) this.mergeShortestPair();
    this.starts.push(start);
    this.ends.push(end);
    this.values.push(value);
  }

  mergeShortestPair() {
    const {starts, ends, values} = this;
    let at = 0;
    for (let i = 1; i + 1 < values.length; i++) {
      if (ends[i + 1] - starts[i] < ends[at + 1] - starts[at]) at = i;
    }
    values[at] = this.mean(at, at + 2);
    starts.splice(at + 1, 1);
    ends.splice(at, 1);
    values.splice(at + 1, 1);
  }

  /** Returns the mean over time of the spans from `first` to before `end`. There must be one. */
  mean(first = 0, end = this.values.length) {
    let area = 0;
    let length = 0;
    for (let i = first; i < end; i++) {
      area += this.values[i] * (this.ends[i] - this.starts[i]);
      length += this.ends[i] - this.starts[i];
    }
    return length > 0 ? area / length : this.values[end - 1];
  }
}
