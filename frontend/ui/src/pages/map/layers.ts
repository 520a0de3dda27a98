// A layered graph layout, with callers to the left of their callees. It breaks cycles, assigns nodes to columns,
// adds lanes (dummy nodes) for edges that span several columns, and sorts each column to reduce crossings.

export const nodeWidth = 132;
export const nodeHeight = 40;
const nodeGap = 14;
const laneHeight = 8;
const sweeps = 6;

export interface Route {
  /** True for a back edge, which runs from right to left because of a cycle. */
  back: boolean;
  /** The column of its left end, and its y in each column from there to its right end. */
  column: number;
  ys: number[];
}

export interface Layers {
  /** By node: its column, and the y of its middle. */
  column: number[];
  y: number[];
  /** One route per edge. A self-loop has a single y. */
  routes: Route[];
  columns: number;
  height: number;
}

/** Lays out count nodes. Edges name them by number. */
export function layers(count: number, edges: [number, number][]): Layers {
  const rank = flowOrder(count, edges);
  const forward = edges.map(([a, b]): [number, number] => (rank[a] <= rank[b] ? [a, b] : [b, a]));
  const column = columnsOf(rank, forward);

  // Lanes are nodes too. Edges to the same node share lanes, which bundles them.
  const left: number[][] = column.map(() => []);
  const right: number[][] = column.map(() => []);
  const lanes = new Map<number, number>();
  const chains = forward.map(([from, to]) => {
    const chain = [from];
    let known = false;
    for (let c = column[from] + 1; c <= column[to]; c++) {
      let next = c === column[to] ? to : lanes.get(c * count + to);
      const fresh = next === undefined;
      if (next === undefined) {
        lanes.set(c * count + to, (next = column.push(c) - 1));
        left.push([]);
        right.push([]);
      }
      if (!known) {
        right[chain.at(-1)!].push(next);
        left[next].push(chain.at(-1)!);
      }
      known = !fresh;
      chain.push(next);
    }
    return chain;
  });

  const columns: number[][] = [];
  column.forEach((c, n) => (columns[c] ??= []).push(n));
  const size = (n: number): number => (n < count ? nodeHeight + nodeGap : laneHeight);
  const y = column.map(() => 0);
  const wish = [...y];
  for (const list of columns) stack(list, wish, size, y);
  for (let sweep = 0; sweep < sweeps; sweep++) {
    const sides = sweep >= sweeps - 2 ? [left, right] : sweep % 2 ? [right] : [left];
    for (const list of sweep % 2 ? [...columns].reverse() : columns) {
      for (const n of list) {
        let sum = 0;
        let neighbours = 0;
        for (const side of sides) for (const other of side[n]) { sum += y[other]; neighbours++; }
        wish[n] = neighbours ? sum / neighbours : y[n];
      }
      stack(list.sort((a, b) => wish[a] - wish[b]), wish, size, y);
    }
  }

  const top = y.reduce((least, at, n) => Math.min(least, at - size(n) / 2), Infinity);
  const placed = y.map((at) => Math.round(at - top));
  return {
    column: column.slice(0, count),
    y: placed.slice(0, count),
    routes: chains.map((chain, i) => ({ back: forward[i][0] !== edges[i][0], column: column[chain[0]], ys: chain.map((n) => placed[n]) })),
    columns: columns.length,
    height: placed.reduce((most, at, n) => Math.max(most, at + size(n) / 2), 0),
  };
}

/** Orders the nodes so that there are few back edges, and none in an acyclic graph. Sinks go to the end and sources
 * to the front. When only cycles remain, the node whose out-degree most exceeds its in-degree comes next (Eades,
 * Lin and Smyth). */
function flowOrder(count: number, edges: [number, number][]): number[] {
  const callees: number[][] = Array.from({ length: count }, () => []);
  const callers: number[][] = Array.from({ length: count }, () => []);
  for (const [a, b] of edges) if (a !== b) { callees[a].push(b); callers[b].push(a); }
  const [calls, called] = [callees, callers].map((lists) => lists.map((list) => list.length));
  const rank = new Array<number>(count).fill(-1);
  const ready = [...rank.keys()].filter((n) => calls[n] === 0 || called[n] === 0);
  for (let front = 0, end = count; front < end;) {
    const n = ready.pop() ?? rank.reduce((best, r, i) => (r < 0 && (best < 0 || calls[i] - called[i] > calls[best] - called[best]) ? i : best), -1);
    if (rank[n] >= 0) continue;
    rank[n] = calls[n] === 0 ? --end : front++;
    for (const other of callees[n]) if (--called[other] === 0) ready.push(other);
    for (const other of callers[n]) if (--calls[other] === 0) ready.push(other);
  }
  return rank;
}

function columnsOf(rank: number[], forward: [number, number][]): number[] {
  const column = rank.map(() => 0);
  const proper = forward.filter(([a, b]) => a !== b);
  for (const [a, b] of proper.sort((p, q) => rank[p[0]] - rank[q[0]])) column[b] = Math.max(column[b], column[a] + 1);
  // Move each source node right, next to its first callee.
  const first = new Map<number, number>();
  for (const [a, b] of proper) if (column[a] === 0) first.set(a, Math.min(first.get(a) ?? Infinity, column[b] - 1));
  for (const [n, c] of first) column[n] = c;
  return column;
}

/** Stacks a column's nodes as close to their preferred positions as possible. Nodes that would overlap form a block
 * around the mean of their preferred positions. */
function stack(list: number[], wish: number[], size: (n: number) => number, y: number[]): void {
  const blocks: { end: number; count: number; sum: number }[] = [];
  let offset = 0;
  list.forEach((n, i) => {
    y[n] = offset + size(n) / 2;
    offset += size(n);
    const block = { end: i + 1, count: 1, sum: wish[n] - y[n] };
    for (let last = blocks.at(-1); last && last.sum / last.count > block.sum / block.count; last = blocks.at(-1)) {
      block.count += last.count;
      block.sum += last.sum;
      blocks.pop();
    }
    blocks.push(block);
  });
  for (const b of blocks) for (let i = b.end - b.count; i < b.end; i++) y[list[i]] += b.sum / b.count;
}
