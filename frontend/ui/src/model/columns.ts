/** A time range divided into columns, in milliseconds. The edges between them are multiples of the step, like the
 * points of a metrics query, so the first and the last column may be shorter than the others. */
export interface Columns {
  from: number;
  to: number;
  step: number;
  count: number;
}

const day = 86400e3;
const steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200].map((s) => s * 1000);

/** Returns the columns for a range. For an hour or more the step is whole minutes, so that rollups can answer the query. */
export function columnsOf({ from, to }: { from: number; to: number }): Columns {
  const length = to - from;
  const step = steps.find((s) => length / s <= 100) ?? Math.ceil(length / 100 / day) * day;
  return { from, to, step, count: Math.max(Math.ceil(to / step) - Math.floor(from / step), 1) };
}

/** Returns the time that a drawing spans. It gives short columns the full width, or the newest spans could be invisible. */
export function drawnTime({ from, step, count }: Columns): { from: number; to: number } {
  const first = Math.floor(from / step);
  return { from: first * step, to: (first + count) * step };
}

/** Returns the time at which a column begins. For c.count, that is the end of the last one. */
export const edgeOf = (c: Columns, column: number): number => Math.min(Math.max(drawnTime(c).from + column * c.step, c.from), c.to);

/** Returns the length of a column in steps, which is at most 1. */
export const lengthOf = (c: Columns, column: number): number => (edgeOf(c, column + 1) - edgeOf(c, column)) / c.step;

/** Some adjacent columns, with the times for a metrics query that counts exactly those. */
export interface Part {
  first: number;
  count: number;
  start: string;
  end: string;
}

const timestamp = (ms: number): string => new Date(ms).toISOString();

const nanosecondBefore = (ms: number): string => (ms > 0 ? timestamp(ms - 1).replace('Z', '999999Z') : timestamp(0));

/** Returns the times for an instant query. It excludes its start and includes its end, and a range does the opposite. */
export const instantParams = (r: { from: number; to: number }): { start: string; end: string } =>
  ({ start: nanosecondBefore(r.from), end: nanosecondBefore(r.to) });

/** Divides the columns among queries. A range query counts only whole steps, so the first and the last column are parts
 * of their own. A part of one column is for an instant query. Any other names the ends of its first and last step. */
export function partsOf(c: Columns): Part[] {
  const { start, end } = instantParams(c);
  if (c.count === 1) return [{ first: 0, count: 1, start, end }];
  const edge = (column: number): string => timestamp(edgeOf(c, column));
  const [last, between] = [c.count - 1, c.count - 2];
  return [
    { first: 0, count: 1, start, end: edge(1) },
    { first: 1, count: between, start: edge(between > 1 ? 2 : 1), end: edge(last) },
    { first: last, count: 1, start: edge(last), end },
  ].filter((part) => part.count > 0);
}
