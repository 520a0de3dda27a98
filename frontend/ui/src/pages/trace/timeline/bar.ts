import { busyChildren } from '../../../model/self-time';
import type { Analysis } from '../analysis';
import type { Window } from './window';

export interface Bar {
  /** Percent of the window. */
  left: number;
  width: number;
  /** CSS images for self time and child time, the critical path, and events. Each is empty if there is nothing to
   * draw. */
  fill: string;
  critical: string;
  events: string;
}

/** How far a bar extends beyond the window, as a fraction of the window. This hides the bar's end and keeps its
 * pixel width small at any zoom. */
const margin = 0.05;

/** A bar cannot show more intervals than this distinctly. */
const maxStretches = 160;

/** The minimum width of a cell that aggregates several intervals. */
const cellPixels = 6;

/** If there are many events, those closer together than this fraction of the bar share a tick. */
const crowded = 1 / 80;

/** How span i is drawn, or null if it lies outside the window. pixels is the
 * width of the window on the screen. */
export function barOf({ t, path }: Analysis, i: number, w: Window, pixels: number): Bar | null {
  const length = w.to - w.from || 1;
  if (t.end[i] < w.from || t.begin[i] > w.to) return null;
  const from = Math.max(t.begin[i], w.from - margin * length);
  const to = Math.min(t.end[i], w.to + margin * length);
  const at = (x: number): number => round(((x - from) / (to - from)) * 100);
  const cells = Math.max(1, Math.min(maxStretches, Math.round((((to - from) / length) * pixels) / cellPixels)));
  const paint = (list: number[], ground: string, ink: string): string =>
    list.length > 2 * maxStretches ? shades(list.map((x) => ((x - from) / (to - from)) * cells), cells, ground, ink) : gradient(list, at, ground, ink);

  let fill = '';
  if (t.children[i] > 0 && to > from) {
    const busy: number[] = [];
    busyChildren(t, i, (b, e) => void (e > from && b < to && busy.push(b, e)));
    fill = paint(busy, 'var(--own)', 'var(--busy)');
  }
  const stretches = path.stretches.get(i);
  const critical = stretches && to > from
    ? paint(stretches.filter((_, k) => stretches[k | 1] > from && stretches[k & ~1] < to), 'transparent', 'var(--critical)')
    : '';
  return {
    left: round(((from - w.from) / length) * 100),
    width: round(((to - from) / length) * 100),
    fill,
    critical,
    events: eventTicks(t, i, from, to, at),
  };
}

const round = (x: number): number => Math.round(x * 1000) / 1000;

/** Draws intervals that are too many to show individually. Each cell's shade is the fraction that the intervals
 * cover. list is in units of cells. */
function shades(list: number[], cells: number, ground: string, ink: string): string {
  const covered = new Float64Array(cells);
  for (let k = 0; k < list.length; k += 2) {
    for (let c = Math.max(0, Math.floor(list[k])); c < Math.min(cells, list[k + 1]); c++) covered[c] += Math.min(c + 1, list[k + 1]) - Math.max(c, list[k]);
  }
  // Blend with the neighbouring cells, or regular calls would alias into stripes.
  const percent = (c: number): number => Math.round(((covered[c - 1] ?? covered[c]) + 2 * covered[c] + (covered[c + 1] ?? covered[c])) * 5) * 5;
  const stops: string[] = [];
  for (let c = 0, first = 0; c < cells; c++) {
    if (c + 1 < cells && percent(c + 1) === percent(c)) continue;
    stops.push(`color-mix(in srgb,${ink} ${percent(c)}%,${ground}) ${round((first / cells) * 100)}% ${round(((c + 1) / cells) * 100)}%`);
    first = c + 1;
  }
  return `linear-gradient(90deg,${stops.join(',')})`;
}

function gradient(list: number[], at: (x: number) => number, ground: string, ink: string): string {
  if (list.length === 0) return '';
  const stops: string[] = [];
  let last = 0;
  for (let k = 0; k < list.length; k += 2) {
    const a = Math.max(0, at(list[k]));
    const b = Math.min(100, at(list[k + 1]));
    if (a > last) stops.push(`${ground} ${last}% ${a}%`);
    stops.push(`${ink} ${a}% ${b}%`);
    last = b;
  }
  if (last < 100) stops.push(`${ground} ${last}% 100%`);
  return `linear-gradient(90deg,${stops.join(',')})`;
}

function eventTicks(t: Analysis['t'], i: number, from: number, to: number, at: (x: number) => number): string {
  const events = t.spans[i].events;
  if (!events || events.length === 0 || to <= from) return '';
  const seen = new Set<number>();
  const step = events.length * crowded > 1 ? 100 * crowded : 0.1;
  for (const e of events) {
    const x = Number(BigInt(e.timeUnixNano ?? 0) - t.start);
    if (x >= from && x <= to) seen.add(round(Math.round(at(x) / step) * step));
  }
  return [...seen].map((p) => `linear-gradient(var(--tick),var(--tick)) ${p}% 0/2px 100% no-repeat`).join(',');
}
