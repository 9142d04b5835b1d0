// The map of partitions by node. Each partition is a square. All squares of one colour in a node
// are a single SVG path, so 10,000 partitions need only a few dozen elements.
import {h, memoized, redraw} from './dom.js';
import {count, counted, partitionName} from './format.js';
import {livenessOf, memberStatus} from './members.js';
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
 * @typedef {{topic: string, partition: number, colour: string, place: Place, incoming: boolean}} Cell
 * @typedef {{id: string, cells: Cell[], owned: number, moving: number[]}} MapNode
 *     `moving` has the indexes of the cells that are part of a move.
 * @typedef {{pitch: number, size: number, columns: number}} Grid
 */

let filter = '';
/** @type {{node: string, topic: string, partition: number} | null} */
let selected = null;

/** Groups the partitions by node. A moving one also gets a cell on its destination. */
const nodesOf = memoized((/** @type {Layout} */ layout) => {
  /** @type {Map<string, MapNode>} */
  const nodes = new Map();
  const nodeOf = (/** @type {string} */ id) => {
    const node = nodes.get(id) || {id, cells: [], owned: 0, moving: []};
    nodes.set(id, node);
    return node;
  };
  layout.members.forEach(member => nodeOf(member.id));
  layout.topics.forEach((topic, t) => topic.partitions.forEach((place, partition) => {
    const colour = layout.topics.length <= COLOURS ? `c${t}` : ['c0', 'shade'][t % 2];
    const add = (/** @type {MapNode} */ node, /** @type {boolean} */ incoming) => {
      if (place.target) node.moving.push(node.cells.length);
      if (!incoming) node.owned++;
      node.cells.push({topic: topic.name, partition, colour, place, incoming});
    };
    add(nodeOf(place.owner || ''), false);
    if (place.target) add(nodeOf(place.target), true);
  }));
  return [...nodes.values()];
});

/** Chooses the largest squares with which the fullest node is not too tall. */
const gridOf = memoized((/** @type {MapNode[]} */ nodes, /** @type {number} */ width) => {
  const perRow = Math.max(1, Math.min(nodes.length, Math.floor((width + NODE_GAP) / (NODE_WIDTH_MIN + NODE_GAP))));
  const inner = (width + NODE_GAP) / perRow - NODE_GAP - NODE_INSET;
  const most = Math.max(...nodes.map(node => node.cells.length));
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

/** Draws what changes only with the layout, for each node. */
const squaresOf = memoized((/** @type {MapNode[]} */ nodes, /** @type {Grid} */ grid, /** @type {string} */ text) =>
  nodes.map(node => {
    /** @type {Map<string, string>} */
    const paths = new Map();
    /** @type {View[]} */
    const numbers = [];
    const {size} = grid;
    node.cells.forEach((cell, i) => {
      const {x, y} = corner(grid, i);
      if (grid.pitch === PITCHES[0]) numbers.push(h('text', {x: x + size / 2, y: y + size / 2}, cell.partition));
      if (cell.incoming) return;
      const name = classOf(cell, text);
      paths.set(name, `${paths.get(name) || ''}M${x} ${y}h${size}v${size}h-${size}z`);
    });
    return {
      squares: h('g', {key: 'squares'}, [...paths].map(([name, d]) => h('path', {key: name, class: name, d}))),
      numbers: h('g', {key: 'numbers'}, numbers),
    };
  }));

/**
 * Outlines the moving partitions. The square on the destination fills as the copy proceeds.
 * @param {MapNode} node
 * @param {Grid} grid
 * @param {Map<string, number>} copied fractions, by partition
 */
function moveMarks(node, grid, copied) {
  const {size} = grid;
  return h('g', {key: 'moves'}, node.moving.map(i => {
    const cell = node.cells[i];
    const {x, y} = corner(grid, i);
    const height = Math.round(size * (copied.get(partitionName(cell)) || 0));
    return [
      cell.incoming && h('rect', {class: classOf(cell, filter), x, y: y + size - height, width: size, height}),
      h('rect', {class: cell.incoming ? 'arriving' : 'leaving', x: x + 0.5, y: y + 0.5, width: size - 1, height: size - 1}),
    ];
  }));
}

/** @param {MapNode} node @returns {number} the index of the selected cell, or -1 */
function selectedIn(node) {
  const at = selected;
  return at && at.node === node.id ? node.cells.findIndex(c => c.partition === at.partition && c.topic === at.topic) : -1;
}

/**
 * Returns the handlers that select a cell with the pointer or the keyboard.
 * @param {MapNode} node
 * @param {Grid} grid
 */
function selectionHandlers(node, grid) {
  const select = (/** @type {number} */ index) => {
    const cell = node.cells[index];
    if (cell) selected = {node: node.id, topic: cell.topic, partition: cell.partition};
    redraw();
  };
  const point = (/** @type {PointerEvent} */ event) => {
    const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
    const column = Math.min(grid.columns - 1, Math.floor((event.clientX - box.left) / grid.pitch));
    select(Math.floor((event.clientY - box.top) / grid.pitch) * grid.columns + column);
  };
  const deselect = () => {
    if (selected && selected.node === node.id) selected = null;
    redraw();
  };
  return {
    onpointermove: point,
    onpointerdown: point,
    onpointerleave: (/** @type {PointerEvent} */ event) => event.currentTarget !== document.activeElement && deselect(),
    onfocus: () => select(Math.max(0, selectedIn(node))),
    onblur: deselect,
    onkeydown: (/** @type {KeyboardEvent} */ event) => {
      const at = Math.max(0, selectedIn(node));
      /** @type {Record<string, number>} */
      const targets = {
        ArrowLeft: at - 1, ArrowRight: at + 1, ArrowUp: at - grid.columns, ArrowDown: at + grid.columns,
        Home: 0, End: node.cells.length - 1,
      };
      if (!(event.key in targets) || event.altKey || event.metaKey) return;
      event.preventDefault();
      select(targets[event.key]);
    },
  };
}

/** @param {MapNode[]} nodes */
function describeSelection(nodes) {
  const cell = nodes.map(node => node.cells[selectedIn(node)]).find(Boolean);
  if (!cell) return muted('Point at a partition, or use Tab and the arrow keys.');
  const {owner, target, pinned, used} = cell.place;
  const facts = [owner ? `on ${owner}` : 'not assigned', target && `moving to ${target}`, pinned && 'pinned', !used && 'never used'];
  return [h('strong', null, partitionName(cell)), ` ${facts.filter(Boolean).join(', ')}`];
}

/**
 * Names the topics only while each has a colour of its own.
 * @param {Layout} layout
 */
function legend({topics}) {
  /** @type {(name: string, text: string) => View} */
  const entry = (name, text) => h('li', null, h('span', {class: `swatch ${name}`}), text);
  return h('ul', {class: 'legend'},
    topics.length <= COLOURS ? topics.map((t, i) => entry(`c${i}`, t.name)) : h('li', null, counted(topics.length, 'topic')),
    entry('leaving', 'moving out'), entry('arriving', 'moving in'));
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
    const name = node.id || 'Not assigned';
    const at = selectedIn(node);
    const rows = Math.ceil(node.cells.length / grid.columns);
    const isMember = layout.members.some(m => m.id === node.id);
    const dead = member && livenessOf(sources, member) === 'dead';
    return h('div', {key: node.id, 'data-node': node.id, class: dead ? 'node dead' : 'node'},
      h('div', {class: 'name'}, h('strong', null, name),
        member ? memberStatus(sources, member) : node.id !== '' && !isMember && badge('bad', 'not a member'),
        h('span', {class: 'owned'}, count(node.owned))),
      node.cells.length > 0 && h('div', {
        key: 'cells', class: 'cells', tabindex: 0, role: 'application', 'aria-roledescription': 'partition map',
        'aria-label': `${name}: ${counted(node.owned, 'partition')}`, ...selectionHandlers(node, grid),
      }, h('svg', {'aria-hidden': 'true', width: grid.columns * grid.pitch, height: rows * grid.pitch},
        drawn[i].squares, moveMarks(node, grid, copied), drawn[i].numbers,
        at >= 0 && h('rect', {class: 'selected', ...corner(grid, at), width: grid.size, height: grid.size}))));
  });
  return [
    h('div', {key: 'nodes', class: 'nodes'}, cards),
    h('div', {key: 'footer', class: 'map-footer'},
      h('p', {id: 'selected-partition', 'aria-live': 'polite'}, describeSelection(nodes)), legend(layout)),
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
