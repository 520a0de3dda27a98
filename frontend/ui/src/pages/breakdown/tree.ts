import type { PathNode, SideName } from '../../api/breakdown';

/** What sets the width of a box: time on the critical path, or all self time, in which parallel work adds up. */
export const measures = ['critical', 'own'] as const;
export type Measure = (typeof measures)[number];

export interface Path extends PathNode {
  /** Identifies the path in URLs. Unlike id, it stays the same in another response. */
  key: string;
  depth: number;
  children: Path[];
  /** How much more time the selection has on the critical path than the baseline, without descendants. */
  change: number;
  /** The self time of the path and its descendants. */
  work: Record<SideName, number>;
}

function hash(text: string): string {
  let [a, b] = [0x811c9dc5, 0x9e3779b9];
  for (let i = 0; i < text.length; i++) {
    a = Math.imul(a ^ text.charCodeAt(i), 0x01000193);
    b = Math.imul(b ^ text.charCodeAt(i), 0x5bd1e995) ^ (b >>> 15);
  }
  return (a >>> 0).toString(36) + (b >>> 0).toString(36);
}

/** Links the nodes of a response. The result has the same order. */
export function buildPaths(nodes: PathNode[]): Path[] {
  const paths: Path[] = [];
  for (const n of nodes) {
    const parent: Path | undefined = paths[n.parent];
    const path: Path = {
      ...n, key: hash(JSON.stringify([parent?.key, n.service, n.serviceNamespace, n.operation, n.kind])), depth: parent ? parent.depth + 1 : 0, children: [],
      change: (n.selection?.critical ?? 0) - (n.baseline?.critical ?? 0), work: { selection: n.selection?.own ?? 0, baseline: n.baseline?.own ?? 0 },
    };
    parent?.children.push(path);
    paths.push(path);
  }
  for (const { parent, work } of [...paths].reverse()) {
    if (parent < 0) continue;
    paths[parent].work.selection += work.selection;
    paths[parent].work.baseline += work.baseline;
  }
  return paths;
}

export const sizeOf = (p: Path, side: SideName, measure: Measure): number => (measure === 'own' ? p.work[side] : p[side]?.criticalTotal ?? 0);

/** A box of the flame graph. left and width are fractions of the graph's width. */
export interface Box {
  path: Path;
  row: number;
  left: number;
  width: number;
}

/** Narrower boxes are not drawn. The table has them. */
const minWidth = 0.003;

/** Places some paths side by side, with their descendants below. The boxes are in preorder. */
export function layOut(tops: Path[], side: SideName, measure: Measure): Box[] {
  const total = tops.reduce((sum, p) => sum + sizeOf(p, side, measure), 0);
  const boxes: Box[] = [];
  const place = (list: Path[], row: number, left: number): void => {
    for (const path of list) {
      const width = sizeOf(path, side, measure) / total;
      if (!(width >= minWidth)) continue;
      boxes.push({ path, row, left, width });
      place(path.children, row + 1, left);
      left += width;
    }
  };
  place(tops, 0, 0);
  return boxes;
}

/** Returns the box that an arrow key leads to. */
export function neighbour(boxes: Box[], from: Box, key: string): Box | undefined {
  const row = boxes.filter((b) => b.row === from.row);
  switch (key) {
    case 'ArrowLeft': return row[row.indexOf(from) - 1];
    case 'ArrowRight': return row[row.indexOf(from) + 1];
    case 'ArrowUp': return boxes.find((b) => b.path.id === from.path.parent);
    case 'ArrowDown': return boxes.find((b) => b.path.parent === from.path.id);
    default: return undefined;
  }
}

/** Changes below this share of a request are not coloured or named. */
const noticeable = 0.01;

export const isNoticeable = (p: Path, duration: number): boolean => Math.abs(p.change) > noticeable * duration;

/** Returns the paths that changed most, the largest change first. */
export const largestChanges = (paths: Path[], duration: number, most: number): Path[] =>
  paths.filter((p) => isNoticeable(p, duration)).sort((a, b) => Math.abs(b.change) - Math.abs(a.change)).slice(0, most);
