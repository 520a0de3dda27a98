import type { Columns } from './columns';

/** Span counts by start time and duration. Weights can give the cells fractions. */
export interface Heat {
  columns: Columns;
  /** Row i, counted from the bottom, holds durations in (bounds[i], bounds[i + 1]], in nanoseconds. */
  bounds: number[];
  /** By row, then by column. */
  spans: number[][];
  failed: number[][];
  total: number;
  totalFailed: number;
}

/** The spans of one bucket of histogram_over_time, by column. */
export interface Bucket {
  /** The upper bound in seconds: a power of two in nanoseconds, or 0. */
  upTo: number;
  failed: boolean;
  counts: number[];
}

/** All durations below a microsecond share one row, so that zero-duration spans do not compress the scale. */
const lowestPower = 10;
const leastRows = 8;

export const sum = (list: number[]): number => list.reduce((a, b) => a + b, 0);

export function heatOf(columns: Columns, buckets: Bucket[]): Heat {
  const filled = buckets.filter((b) => sum(b.counts) > 0).map((b) => ({ ...b, power: Math.max(Math.round(Math.log2(b.upTo * 1e9)), lowestPower) }));
  const powers = filled.length > 0 ? filled.map((b) => b.power) : [24];
  const high = Math.max(...powers) + 1;
  const low = Math.max(Math.min(...powers, high - leastRows + 1), lowestPower);
  const rows = (): number[][] => Array.from({ length: high - low + 1 }, () => new Array<number>(columns.count).fill(0));
  const spans = rows();
  const failed = rows();
  for (const b of filled) {
    b.counts.forEach((n, column) => {
      spans[b.power - low][column] += n;
      if (b.failed) failed[b.power - low][column] += n;
    });
  }
  const bounds = Array.from({ length: spans.length + 1 }, (_, i) => 2 ** (low - 1 + i));
  return { columns, bounds, spans, failed, total: Math.round(sum(spans.map(sum))), totalFailed: Math.round(sum(failed.map(sum))) };
}

/** A rectangle of cells, with inclusive bounds. */
export interface Box {
  left: number;
  right: number;
  bottom: number;
  top: number;
}

export interface Cell {
  column: number;
  row: number;
}

export const boxBetween = (a: Cell, b: Cell): Box => ({
  left: Math.min(a.column, b.column), right: Math.max(a.column, b.column), bottom: Math.min(a.row, b.row), top: Math.max(a.row, b.row),
});

export const countIn = (cells: number[][], b: Box): number => Math.round(sum(cells.slice(b.bottom, b.top + 1).map((row) => sum(row.slice(b.left, b.right + 1)))));

/** Returns the duration threshold for "Slowest spans". It selects at most a tenth of the spans, or up to half if
 * that would leave very few. Returns null if all spans are in one row. */
export function slowBound(h: Heat): number | null {
  const above = (row: number): number => sum(h.spans.slice(row).map(sum)) / h.total;
  let row = h.spans.findIndex((_, i) => above(i) <= 0.1);
  if (row < 1) return null;
  if (above(row) === 0 || (above(row) < 0.01 && above(row - 1) <= 0.5)) row--;
  return Math.round(above(row) * h.total) < h.total ? h.bounds[row] : null;
}
