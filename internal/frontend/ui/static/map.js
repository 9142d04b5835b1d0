// The map of partitions by node. Each copy of a partition is a square. A node has one block of squares
// for the partitions that it owns, and one for those that it follows. All squares of one colour in a
// block are a single SVG path, so 10,000 partitions need only a few dozen elements.
import {h, memoized, redraw} from './dom.js';
import {count, counted, partitionName} from './format.js';
import {canCatchUp, livenessOf, memberStatus} from './members.js';
import {copiesOf, describeCopies} from './replicas.js';
import {badge, empty, muted, searchBox, section} from './widgets.js';

// style.css defines .c0 to .c5. With more topics, neighbours alternate between two shades instead.
const COLOURS = 6;
const NODE_WIDTH_MIN = 200;
// These two match the gap of .nodes, and the padding and border of .node, in style.css.
const NODE_GAP = 12;
const NODE_INSET = 26;
// The distances between squares to choose from. Only the largest has room for a number.
const PITCHES = [26, 18, 12, 8, 6, 4];
const HEIGHT_WANTED = 220;

/**
 * @typedef {{topic: string, partition: number, colour: string, place: Place, copy: Copy}} Cell
 * @typedef {{node: string, cells: Cell[], count: number, moving: number[]}} Block
 *     `count` leaves out the destinations of partitions with one copy. `moving` has the indexes of
 *     the cells that a move changes.
 * @typedef {{id: string, owned: Block, followed: Block}} MapNode
 * @typedef {{pitch: number, size: number, columns: number}} Grid
 */

let filter = '';
/** @type {{node: string, topic: string, partition: number} | null} */
let selected = null;

/** Groups the copies of the partitions by node. */
const nodesOf = memoized((/** @type {Layout} */ layout) => {
  /** @type {Map<string, MapNode>} */
  const nodes = new Map();
  const nodeOf = (/** @type {string} */ id) => {
    const block = () => ({node: id, cells: [], count: 0, moving: []});
    const node = nodes.get(id) || {id, owned: block(), followed: block()};
    nodes.set(id, node);
    return node;
  };
  layout.members.forEach(member => nodeOf(member.id));
  layout.topics.forEach((topic, t) => topic.partitions.forEach((place, partition) => {
    const colour = layout.topics.length <= COLOURS ? `c${t}` : ['c0', 'shade'][t % 2];
    for (const copy of copiesOf(place)) {
      const block = nodeOf(copy.node)[copy.follows ? 'followed' : 'owned'];
      if (copy.change) block.moving.push(block.cells.length);
      if (copy.change !== 'moving in') block.count++;
      block.cells.push({topic: topic.name, partition, colour, place, copy});
    }
  }));
  return [...nodes.values()];
});

/** Chooses the largest squares with which the fullest node is not too tall. */
const gridOf = memoized((/** @type {MapNode[]} */ nodes, /** @type {number} */ width) => {
  const perRow = Math.max(1, Math.min(nodes.length, Math.floor((width + NODE_GAP) / (NODE_WIDTH_MIN + NODE_GAP))));
  const inner = (width + NODE_GAP) / perRow - NODE_GAP - NODE_INSET;
  const most = Math.max(...nodes.map(node => node.owned.cells.length + node.followed.cells.length));
  const columnsAt = (/** @type {number} */ pitch) => Math.max(1, Math.floor(inner / pitch));
  const pitch = PITCHES.find(p => Math.ceil(most / columnsAt(p)) * p <= HEIGHT_WANTED) || Math.min(...PITCHES);
  return {pitch, size: pitch - Math.ceil(pitch / 9), columns: columnsAt(pitch)};
});

/** @param {Grid} grid @param {number} index */
function corner({pitch, columns}, index) {
  return {x: (index % columns) * pitch, y: Math.floor(index / columns) * pitch};
}

/** @param {Cell} cell @param {string} text */
function classOf(cell, text) {
  return cell.topic.toLowerCase().includes(text) ? cell.colour : 'dimmed';
}

/** @param {Copy} copy */
function isArriving({change}) {
  return change === 'moving in' || change === 'being added';
}

/**
 * Draws the squares of a block, except the arriving ones. A replica that is out of sync is half a
 * square, inside a frame.
 * @param {Block} block @param {Grid} grid @param {string} text
 */
function drawSquares(block, grid, text) {
  /** @type {Map<string, string>} */
  const paths = new Map();
  /** @type {View[]} */
  const numbers = [];
  let frames = '';
  const {size} = grid;
  block.cells.forEach((cell, i) => {
    const {x, y} = corner(grid, i);
    if (grid.pitch === PITCHES[0]) numbers.push(h('text', {x: x + size / 2, y: y + size / 2}, cell.partition));
    if (isArriving(cell.copy)) return;
    const name = classOf(cell, text);
    const shape = cell.copy.inSync ? `M${x} ${y}h${size}v${size}h-${size}z` : `M${x + size} ${y}v${size}h-${size}z`;
    paths.set(name, `${paths.get(name) || ''}${shape}`);
    if (!cell.copy.inSync) frames += `M${x + 0.5} ${y + 0.5}h${size - 1}v${size - 1}h-${size - 1}z`;
  });
  if (frames) paths.set('behind', frames);
  return {
    squares: h('g', {key: 'squares'}, [...paths].map(([name, d]) => h('path', {key: name, class: name, d}))),
    numbers: h('g', {key: 'numbers'}, numbers),
  };
}

/** Draws what changes only with the layout, for each node. */
const squaresOf = memoized((/** @type {MapNode[]} */ nodes, /** @type {Grid} */ grid, /** @type {string} */ text) =>
  nodes.map(node => ({owned: drawSquares(node.owned, grid, text), followed: drawSquares(node.followed, grid, text)})));

/**
 * Outlines the copies that a move changes. An arriving square fills as the copy proceeds.
 * @param {Block} block
 * @param {Grid} grid
 * @param {Map<string, number>} copied fractions, by partition
 */
function moveMarks(block, grid, copied) {
  const {size} = grid;
  return h('g', {key: 'moves'}, block.moving.map(i => {
    const cell = block.cells[i];
    const {x, y} = corner(grid, i);
    const arriving = isArriving(cell.copy);
    const complete = cell.copy.change === 'being added' && cell.copy.inSync;
    const height = complete ? size : Math.round(size * (copied.get(partitionName(cell)) || 0));
    return [
      arriving && h('rect', {class: classOf(cell, filter), x, y: y + size - height, width: size, height}),
      h('rect', {class: arriving ? 'arriving' : 'leaving', x: x + 0.5, y: y + 0.5, width: size - 1, height: size - 1}),
    ];
  }));
}

/** @param {Block} block @returns {number} the index of the selected cell, or -1 */
function selectedIn(block) {
  const at = selected;
  return at && at.node === block.node ? block.cells.findIndex(c => c.partition === at.partition && c.topic === at.topic) : -1;
}

/**
 * Returns the handlers that select a cell with the pointer or the keyboard.
 * @param {Block} block
 * @param {Grid} grid
 */
function selectionHandlers(block, grid) {
  const select = (/** @type {number} */ index) => {
    const cell = block.cells[index];
    if (cell) selected = {node: block.node, topic: cell.topic, partition: cell.partition};
    redraw();
  };
  const point = (/** @type {PointerEvent} */ event) => {
    const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
    const column = Math.min(grid.columns - 1, Math.floor((event.clientX - box.left) / grid.pitch));
    select(Math.floor((event.clientY - box.top) / grid.pitch) * grid.columns + column);
  };
  const deselect = () => {
    if (selected && selected.node === block.node) selected = null;
    redraw();
  };
  return {
    onpointermove: point,
    onpointerdown: point,
    onpointerleave: (/** @type {PointerEvent} */ event) => event.currentTarget !== document.activeElement && deselect(),
    onfocus: () => select(Math.max(0, selectedIn(block))),
    onblur: deselect,
    onkeydown: (/** @type {KeyboardEvent} */ event) => {
      const at = Math.max(0, selectedIn(block));
      /** @type {Record<string, number>} */
      const targets = {
        ArrowLeft: at - 1, ArrowRight: at + 1, ArrowUp: at - grid.columns, ArrowDown: at + grid.columns,
        Home: 0, End: block.cells.length - 1,
      };
      if (!(event.key in targets) || event.altKey || event.metaKey) return;
      event.preventDefault();
      select(targets[event.key]);
    },
  };
}

/** @param {Sources} sources @param {MapNode[]} nodes */
function describeSelection(sources, nodes) {
  const cell = nodes.flatMap(node => [node.owned, node.followed]).map(block => block.cells[selectedIn(block)]).find(Boolean);
  if (!cell) return muted('Point at a partition, or use Tab and the arrow keys.');
  const {owner, target, replicas, goal, pinned, used} = cell.place;
  const where = replicas ? describeCopies(copiesOf(cell.place), id => canCatchUp(sources, id)) : owner;
  const facts = [
    where ? `on ${where}` : 'not assigned', target && `moving to ${target}`,
    goal && goal[0].node !== owner && `to be owned by ${goal[0].node}`, pinned && 'pinned', !used && 'never used',
  ];
  return [h('strong', null, partitionName(cell)), ` ${facts.filter(Boolean).join(', ')}`];
}

/**
 * Names the topics only while each has a colour of its own.
 * @param {Layout} layout
 * @param {boolean} hasFollowers
 */
function legend({topics}, hasFollowers) {
  /** @type {(name: string, text: string) => View} */
  const entry = (name, text) => h('li', null, h('span', {class: `swatch ${name}`}), text);
  return h('ul', {class: 'legend'},
    topics.length <= COLOURS ? topics.map((t, i) => entry(`c${i}`, t.name)) : h('li', null, counted(topics.length, 'topic')),
    hasFollowers && entry('behind', 'catching up or down'), entry('leaving', 'moving out'), entry('arriving', 'moving in'));
}

/**
 * @param {Block} block
 * @param {{key: string, label: string, grid: Grid, drawn: {squares: View, numbers: View}, copied: Map<string, number>}} about
 */
function drawBlock(block, {key, label, grid, drawn, copied}) {
  if (block.cells.length === 0) return null;
  const at = selectedIn(block);
  const rows = Math.ceil(block.cells.length / grid.columns);
  return h('div', {
    key, class: key, tabindex: 0, role: 'application', 'aria-roledescription': 'partition map', 'aria-label': label,
    ...selectionHandlers(block, grid),
  }, h('svg', {'aria-hidden': 'true', width: grid.columns * grid.pitch, height: rows * grid.pitch},
    drawn.squares, moveMarks(block, grid, copied), drawn.numbers,
    at >= 0 && h('rect', {class: 'selected', ...corner(grid, at), width: grid.size, height: grid.size})));
}

/** @param {Page} page @param {Layout} layout */
function drawMap({sources}, layout) {
  if (layout.topics.length === 0) return empty('There are no topics yet.');
  const container = document.querySelector('#partitions > .body');
  if (!container) redraw();  // the width is known once the section exists
  const nodes = nodesOf(layout);
  const grid = gridOf(nodes, container ? container.clientWidth : NODE_WIDTH_MIN);
  const drawn = squaresOf(nodes, grid, filter);
  /** @type {Map<string, number>} */
  const copied = new Map();
  for (const {report, ...move} of sources.moves.data ? sources.moves.data.moves : []) {
    if (report && report.bytes_total) copied.set(partitionName(move), Math.min(1, report.bytes_done / report.bytes_total));
  }
  const members = sources.members.data ? sources.members.data.members : [];
  const cards = nodes.map((node, i) => {
    const member = members.find(m => m.id === node.id);
    const {owned, followed} = node;
    const name = node.id || 'Not assigned';
    const listed = layout.members.find(m => m.id === node.id);
    const dead = member && livenessOf(sources, member) === 'dead';
    return h('div', {key: node.id, 'data-node': node.id, class: dead ? 'node dead' : 'node'},
      h('div', {class: 'name'}, h('strong', null, name),
        member ? memberStatus(sources, member) : node.id !== '' && !listed && badge('bad', 'not a member'),
        h('span', {class: 'owned'}, count(owned.count))),
      listed && listed.zone && h('p', {key: 'zone', class: 'zone'}, `Zone ${listed.zone}`),
      drawBlock(owned, {key: 'cells', label: `${name}: ${counted(owned.count, 'partition')}`, grid, drawn: drawn[i].owned, copied}),
      followed.count > 0 && h('p', {key: 'follows', class: 'follows'}, 'Follows', h('span', null, count(followed.count))),
      drawBlock(followed, {
        key: 'cells followers', label: `${name} follows ${counted(followed.count, 'partition')}`, grid, drawn: drawn[i].followed, copied,
      }));
  });
  return [
    h('div', {key: 'nodes', class: 'nodes'}, cards),
    h('div', {key: 'footer', class: 'map-footer'},
      h('p', {id: 'selected-partition', 'aria-live': 'polite'}, describeSelection(sources, nodes)),
      legend(layout, nodes.some(node => node.followed.count > 0))),
  ];
}

/** @param {Page} page */
export function mapSection(page) {
  const {data} = page.sources.layout;
  const noMatch = filter !== '' && data !== undefined && !data.topics.some(t => t.name.toLowerCase().includes(filter));
  const tools = [
    h('span', {key: 'matches', role: 'status', class: 'muted'}, noMatch && 'No topic matches.'),
    searchBox('Highlight topics', text => { filter = text; }),
  ];
  return section({id: 'partitions', title: 'Partitions', what: 'the layout', source: page.sources.layout, tools},
    layout => drawMap(page, layout));
}
