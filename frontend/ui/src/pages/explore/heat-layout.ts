import { drawnTime } from '../../model/columns';
import type { Box, Cell, Heat } from '../../model/heatmap';
import { durationsOf, type Selection } from '../../model/selection';

/** The layout in pixels. The cells lie between left, right, top and bottom. Below them are the failure lane and the
 * time axis. */
export const frame = { left: 52, right: 4, top: 20, bottom: 236, lane: 22, height: 284 };

export interface Rect {
  x: number;
  y: number;
  width: number;
  height: number;
}

export interface Layout {
  right: number;
  /** Map Unix milliseconds (x) and nanoseconds (y) to pixels, clamped to the cells. */
  x(ms: number): number;
  y(ns: number): number;
  rect(b: Box): Rect;
  /** The nearest cell. */
  cellAt(x: number, y: number): Cell;
  /** Returns null if the selection has no duration or time bounds, or lies outside the heatmap. */
  rectOf(s: Selection): Rect | null;
}

export const clamp = (v: number, low: number, high: number): number => Math.min(Math.max(v, low), high);

export function layOut(heat: Heat, width: number): Layout {
  const { step, count } = heat.columns;
  const { from, to } = drawnTime(heat.columns);
  const { left, top, bottom } = frame;
  const right = Math.max(width - frame.right, left + 1);
  const rows = heat.spans.length;
  const x = (ms: number): number => Math.round(left + clamp((ms - from) / (to - from), 0, 1) * (right - left));
  const y = (ns: number): number => Math.round(bottom - clamp(Math.log2(ns / heat.bounds[0]) / rows, 0, 1) * (bottom - top));
  const between = (start: number, end: number, low: number, high: number): Rect => ({ x: x(start), y: y(high), width: x(end) - x(start), height: y(low) - y(high) });
  return {
    right, x, y,
    rect: (b) => between(from + b.left * step, from + (b.right + 1) * step, heat.bounds[b.bottom], heat.bounds[b.top + 1]),
    cellAt: (px, py) => ({
      column: clamp(Math.floor(((px - left) / (right - left)) * count), 0, count - 1), row: clamp(Math.floor(((bottom - py) / (bottom - top)) * rows), 0, rows - 1),
    }),
    rectOf(s) {
      const { above, upTo, others } = durationsOf(s);
      const r = between(s.from ?? from, s.to ?? to, above ?? 0, upTo ?? Infinity);
      return (others.length === 0 || above !== null || upTo !== null || s.from !== null || s.to !== null) && r.width > 0 && r.height > 0 ? r : null;
    },
  };
}
