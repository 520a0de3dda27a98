import type { Occurrence, PathFigures, PathNode, Pattern, SideName } from '../../api/breakdown';

/** What sets the width of a box: time on the critical path, or all self time, in which parallel work adds up. */
export const measures = ['critical', 'own'] as const;
export type Measure = (typeof measures)[number];

export interface Path extends PathNode {
  /** Identifies the path in URLs. Unlike id, it stays the same in another response. */
  key: string;
  depth: number;
  caller?: Path;
  /** The client's side of a remote call, if this path shows both sides. Its self time is spent on the way. */
  client?: PathNode & { key: string };
  /** The caller that tells this path from others of the same name. */
  within?: Path;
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

const sideNames = ['selection', 'baseline'] as const;

/** Returns the server's side of a client's calls, if one path has served them. */
function serverOf(client: PathNode, children: PathNode[]): PathNode | undefined {
  const [server, ...more] = children.filter((c) => c.kind === 'server' || c.other);
  if (client.kind !== 'client' || server?.kind !== 'server' || more.length > 0) return undefined;
  // A client's path with another name, such as POST, may also have calls to hosts without spans.
  const servesAll = sideNames.every((side) => (server[side]?.calls ?? 0) >= 0.98 * (client[side]?.calls ?? 0));
  return server.operation === client.operation || servesAll ? server : undefined;
}

/** The figures of a remote call as its caller sees it. Its self time is that of both spans. */
function bothSides(client?: PathFigures, server?: PathFigures): PathFigures | undefined {
  if (!client || !server) return client;
  return {
    ...client, own: client.own + server.own, waiting: Math.max(client.waiting - server.own, 0),
    critical: client.critical + server.critical, errors: Math.max(client.errors ?? 0, server.errors ?? 0),
  };
}

/** Returns the tree of a response in preorder. The two spans of a remote call are one path. */
export function buildPaths(nodes: PathNode[]): Path[] {
  const children = new Map<number, PathNode[]>([[-1, []]]);
  const keys: string[] = [];
  for (const n of nodes) {
    children.set(n.id, []).get(n.parent)?.push(n);
    keys[n.id] = hash(JSON.stringify([keys[n.parent], n.service, n.serviceNamespace, n.operation, n.kind, ...(n.hasTwin ? [n.peers, n.system] : [])]));
  }
  const below = (n: PathNode): PathNode[] => children.get(n.id) ?? [];
  const paths: Path[] = [];
  const add = (n: PathNode, caller?: Path): Path => {
    const server = serverOf(n, below(n));
    const [selection, baseline] = sideNames.map((side) => bothSides(n[side], server?.[side]));
    const path: Path = {
      ...(server ?? n), selection, baseline, key: keys[(server ?? n).id], caller, client: server && { ...n, key: keys[n.id] },
      depth: caller ? caller.depth + 1 : 0, children: [], change: (selection?.critical ?? 0) - (baseline?.critical ?? 0),
      work: { selection: selection?.own ?? 0, baseline: baseline?.own ?? 0 },
    };
    paths.push(path);
    path.children = below(n).flatMap((c) => (c === server ? below(c) : c)).map((c) => add(c, path));
    for (const side of sideNames) path.work[side] += path.children.reduce((sum, c) => sum + c.work[side], 0);
    return path;
  };
  for (const root of children.get(-1) ?? []) add(root);
  tellApart(paths);
  return paths;
}

/** The callers of a path, the outermost first. */
export const callersOf = (p: Path): Path[] => (p.caller ? [...callersOf(p.caller), p.caller] : []);

/** Sets `within` of the paths that share a name, to the nearest caller that the fewest of them have. */
function tellApart(paths: Path[]): void {
  const nameOf = (p: Path): string => JSON.stringify([p.service, p.operation, p.peers, p.system]);
  const counts = new Map<string, number>();
  const count = (name: string): number => counts.get(name) ?? 0;
  for (const p of paths) {
    for (const caller of new Set(['', ...callersOf(p).map(nameOf)])) counts.set(nameOf(p) + caller, count(nameOf(p) + caller) + 1);
  }
  for (const p of paths.filter((path) => count(nameOf(path)) > 1)) {
    p.within = callersOf(p).reverse().sort((a, b) => count(nameOf(p) + nameOf(a)) - count(nameOf(p) + nameOf(b)))[0];
  }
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
/** The graph ends one row below its last box of this width. Zooming in shows the rest. */
const readableWidth = 0.03;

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
  const lastRow = Math.max(0, ...boxes.filter((b) => b.width >= readableWidth).map((b) => b.row + 1));
  return boxes.filter((b) => b.row <= lastRow);
}

/** Returns a name and as many facts as fit into some letters. A name loses its beginning first, which is a package or a
 * prefix that many share. Both are empty if there is no room for a word. */
export function fitLabel(name: string, facts: string[], letters: number): [name: string, facts: string] {
  const [operation, peers] = name.split(' → ');
  const names = peers ? [name, peers, operation] : [name, ...[...name.matchAll(/[./](?=[A-Za-z])/g)].map((m) => `…${name.slice(m.index + 1)}`)];
  const fitting = names.find((n) => n.length <= letters);
  if (!fitting) return [letters >= 6 ? names.at(-1)! : '', ''];
  const count = facts.findLastIndex((_, i) => `${fitting} ${facts.slice(0, i + 1).join(' · ')}`.length <= letters) + 1;
  return [fitting, facts.slice(0, count).join(' · ')];
}

/** Returns the box that an arrow key leads to. */
export function neighbour(boxes: Box[], from: Box, key: string): Box | undefined {
  const row = boxes.filter((b) => b.row === from.row);
  switch (key) {
    case 'ArrowLeft': return row[row.indexOf(from) - 1];
    case 'ArrowRight': return row[row.indexOf(from) + 1];
    case 'ArrowUp': return boxes.find((b) => b.path === from.path.caller);
    case 'ArrowDown': return boxes.find((b) => b.path.caller === from.path);
    default: return undefined;
  }
}

/** Changes below this share of a request are not coloured or named. */
const noticeable = 0.01;

export const isNoticeable = (p: Path, duration: number): boolean => Math.abs(p.change) > noticeable * duration;

/** Returns the paths that changed most, the largest change first. */
export const largestChanges = (paths: Path[], duration: number, most: number): Path[] =>
  paths.filter((p) => isNoticeable(p, duration)).sort((a, b) => Math.abs(b.change) - Math.abs(a.change)).slice(0, most);

/** Reports whether a pattern helps to decide. In a comparison, that is one of which the sides have different amounts.
 * Nearly every request has gaps and sequential calls, so those count only where they set some requests apart. */
export function isTelling(p: Pattern, compared: boolean, duration: number): boolean {
  const isWaste = p.kind === 'loop' || p.kind === 'retry';
  const share = (o?: Occurrence): number => o?.share ?? 0;
  if (!compared) return isWaste || share(p.selection ?? p.baseline) < 0.8;
  const [now, before] = [p.selection, p.baseline].map((o) => share(o) * (o?.time ?? 0));
  if (isWaste) return Math.abs(now - before) > Math.max(noticeable * duration, Math.max(now, before) / 3);
  return share(p.selection) > 1.5 * share(p.baseline) && now - before > 0.05 * duration;
}
