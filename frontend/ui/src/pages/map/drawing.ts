// Converts the layered layout to pixel positions for boxes, labels and edge paths.
import { isUnhealthy } from '../../model/trouble';
import type { Fleet, Line } from './fleet';
import { layers, nodeHeight, nodeWidth, type Layers } from './layers';
import { toneOf } from './words';

const margin = 16;

/** The minimum gap between columns, which fits a label. */
const leastGap = 48;
const mostGap = 170;

export interface Point {
  x: number;
  y: number;
}

export interface Drawing {
  width: number;
  height: number;
  /** The top left corner of each box. */
  boxes: Point[];
  /** The path of each line. */
  paths: string[];
  /** The two possible label positions of each line: before its target box, and after its source box. */
  labels: [Point, Point][];
  /** Points along each line, close enough to stand for its curves. */
  trails: Point[][];
}

export const layOut = (f: Fleet): Layers => layers(f.boxes.length, f.lines.map((l) => [l.from, l.to]));

/** Returns the gap that spreads the columns over the available width. */
export const gapFor = (l: Layers, room: number): number =>
  Math.floor(Math.max(leastGap, Math.min(mostGap, (room - 2 * margin - 2 - l.columns * nodeWidth) / Math.max(l.columns - 1, 1))));

const curveSteps = 8;

/** Returns points on the curve that draw makes between two columns. */
function pointsOfCurve(from: Point, to: Point): Point[] {
  return Array.from({ length: curveSteps + 1 }, (_, i) => {
    const t = i / curveSteps;
    return { x: from.x + (to.x - from.x) * (1.5 * t * (1 - t) + t ** 3), y: from.y + (to.y - from.y) * t * t * (3 - 2 * t) };
  });
}

export function draw(l: Layers, gap: number): Drawing {
  const left = (column: number): number => margin + column * (nodeWidth + gap);
  const arrow = (x: number, y: number, way: number): string => `M${x - 5 * way} ${y - 3}L${x} ${y}L${x - 5 * way} ${y + 3}`;
  const inset = Math.min(gap / 2, 38);
  const paths: string[] = [];
  const labels: Drawing['labels'] = [];
  const trails: Point[][] = [];
  for (const { back, column, ys } of l.routes) {
    // A back edge runs slightly lower, so that it does not cover the forward edge.
    const y = (i: number): number => margin + ys[i] + (back ? 4 : 0);
    const [start, last] = [left(column) + nodeWidth, ys.length - 1];
    const end = left(column + last);
    let d = `M${start} ${y(0)}`;
    const trail: Point[] = [];
    for (let i = 1; i <= last; i++) {
      const x = left(column + i);
      d += `C${x - gap / 2} ${y(i - 1)} ${x - gap / 2} ${y(i)} ${x - 6} ${y(i)}H${i < last ? x + nodeWidth : x}`;
      trail.push(...pointsOfCurve({ x: x - gap, y: y(i - 1) }, { x, y: y(i) }));
    }
    if (last === 0) d = `M${start} ${y(0) - 12}c26 -4 26 28 0 24${arrow(start, y(0) + 12, -1)}`;
    else d += back ? arrow(start, y(0), -1) : arrow(end, y(last), 1);
    paths.push(d);
    trails.push(trail);
    const behind = { x: start + inset, y: margin + ys[0] };
    const before = last === 0 ? behind : { x: end - inset, y: margin + ys[last] };
    labels.push(back ? [behind, before] : [before, behind]);
  }
  const loopAtEnd = l.routes.some((r) => r.ys.length === 1 && r.column === l.columns - 1);
  return {
    width: left(l.columns - 1) + nodeWidth + margin + (loopAtEnd ? leastGap : 0),
    height: l.height + 2 * margin,
    boxes: l.column.map((c, n) => ({ x: left(c), y: margin + l.y[n] - nodeHeight / 2 })),
    paths,
    labels,
    trails,
  };
}

/** More lines than this are drawn thinner. */
const crowded = 70;

/** Merges lines into one SVG path per style. Unhealthy lines are drawn on top. */
export function strokes(lines: Line[], d: Drawing, which: number[]): { look: string; d: string }[] {
  const busiest = lines[0]?.now.calls ?? 0;
  const looks = new Map<string, string>();
  for (const i of [...which].sort((a, b) => Number(isUnhealthy(lines[a])) - Number(isUnhealthy(lines[b])))) {
    const share = lines[i].now.calls / busiest;
    const look = `${toneOf(lines[i])} ${lines.length > crowded ? (share > 0.3 ? 'usual' : 'rare') : share > 0.3 ? 'busy' : share > 0.03 ? 'usual' : 'rare'}`;
    looks.set(look, (looks.get(look) ?? '') + d.paths[i]);
  }
  return [...looks].map(([look, path]) => ({ look, d: path }));
}

/** The maximum number of labels. The table has the metrics of the other edges. */
const mostLabels = 40;

/** Half the size of a label. */
const reach = { x: 22, y: 19 };

/** Reports whether a label at a point would hide a part of a line. */
function hides(label: Point, trail: Point[]): boolean {
  const meets = (a: Point, b: Point, axis: keyof Point): boolean =>
    Math.min(a[axis], b[axis]) < label[axis] + reach[axis] && Math.max(a[axis], b[axis]) > label[axis] - reach[axis];
  return trail.some((p, i) => i > 0 && meets(trail[i - 1], p, 'x') && meets(trail[i - 1], p, 'y'));
}

/** Positions line labels, and skips any that would overlap, or hide another line. The labels of one box's lines go at
 * their far ends, where each has its own row, and may hide the lines that are dimmed meanwhile. An unhealthy line must
 * not be the one without a label, so that may hide other lines, and stand anywhere on its own. */
export function placeLabels(lines: Line[], d: Drawing, which: number[], of = -1): (Point & { line: number })[] {
  const placed: (Point & { line: number })[] = [];
  for (const line of which.slice(0, mostLabels)) {
    const isClear = (p: Point): boolean => of >= 0 || d.trails.every((trail, other) => other === line || !hides(p, trail));
    const wishes = lines[line].to === of ? [...d.labels[line]].reverse() : d.labels[line];
    const hasRoom = (p: Point): boolean => placed.every((q) => Math.abs(p.x - q.x) >= leastGap - 8 || Math.abs(p.y - q.y) >= nodeHeight);
    const middles = d.trails[line].filter((_, i) => i % (curveSteps + 1) === curveSteps / 2);
    const free = wishes.find((p) => hasRoom(p) && isClear(p)) ?? (isUnhealthy(lines[line]) ? [...wishes, ...middles].find(hasRoom) : undefined);
    if (free) placed.push({ ...free, line });
  }
  return placed;
}
