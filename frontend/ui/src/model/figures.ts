// Formats rates, ratios and times for the metrics pages.
import { present } from './clock';
import { formatDuration, groupDigits, plural, two } from './format';
import type { Change } from './service-map';

export const formatSeconds = (s: number): string => formatDuration(s * 1e9);

/** Formats a percentile that comes from a histogram, and is therefore an estimate. */
export const formatPercentile = (s: number): string => `≈${formatSeconds(s)}`;

/** Formats with two significant digits, but keeps all integer digits: "0.0042", "3.1", "1 490". */
export const formatNumber = (n: number): string => (n >= 10 ? groupDigits(Math.round(n)) : String(Number(n.toPrecision(2))));

/** Formats a fraction as a percentage: "0.02 %", "6.1 %", "98 %". Only 1 is shown as 100 %. */
export function formatPercent(share: number): string {
  if (share > 0 && share < 0.0001) return '<0.01 %';
  if (share < 1 && share >= 0.995) return '>99 %';
  return `${share < 0.001 ? Number((share * 100).toFixed(2)) : formatNumber(share * 100)} %`;
}

type Calls = { calls: number; rate: number };

/** "3.1/s", or below one call a second the count: "1 call". */
export const formatCalls = ({ calls, rate }: Calls, unit = '/s'): string => (rate < 1 ? plural(calls, 'call') : formatNumber(rate) + unit);

/** Returns the highest rate of a column. It chooses the unit of all its rows, so that they can be compared. */
export const busiestOf = (column: readonly Calls[]): number => column.reduce((most, c) => Math.max(most, c.rate), 0);

/** Formats calls in the unit of their column. */
export const formatCallsIn = ({ calls, rate }: Calls, busiest: number): string => (busiest < 1 ? plural(calls, 'call') : `${formatNumber(rate)}/s`);

/** Formats the calls of the previous period in the unit of now, or of its column. If spans cover only a part of it, their count is scaled up. */
export function formatCallsBefore(before: Calls, now: Calls, busiest = now.rate): string {
  if (busiest >= 1) return formatCallsIn(before, busiest);
  const scaled = before.rate * now.calls / now.rate;
  return before.calls < 0.9 * scaled ? `≈${plural(Math.round(scaled), 'call')}` : plural(before.calls, 'call');
}

export const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

const isSameDay = (a: number, b: number): boolean => new Date(a).toDateString() === new Date(b).toDateString();

/** Formats as "14:31" in the local time zone, with the date if it is not today. */
export function clockTime(ms: number, seconds = false, now = present()): string {
  const d = new Date(ms);
  const time = `${two(d.getHours())}:${two(d.getMinutes())}${seconds && d.getSeconds() > 0 ? ':' + two(d.getSeconds()) : ''}`;
  return isSameDay(ms, now) ? time : `${d.getDate()} ${months[d.getMonth()]} ${time}`;
}

/** Formats as "14:31 to 15:00". An end without a date is on the day of the start, so another day may be "today". */
export function clockRange(start: number, end: number, seconds = false, now = present()): string {
  const isOneDay = isSameDay(start, end);
  return `${clockTime(start, seconds, now)} to ${!isOneDay && isSameDay(end, now) ? 'today ' : ''}${clockTime(end, seconds, isOneDay ? end : now)}`;
}

/** Formats a value of the named metric. largest chooses the unit of a rate, so that several values can share it. */
export function formatFigure(of: string, v: number, largest = v): string {
  if (of === 'errors' || of === 'status') return formatPercent(v);
  if (of === 'rate') return largest < 1 ? `${formatNumber(v * 60)}/min` : `${formatNumber(v)}/s`;
  if (/^p\d+$/.test(of)) return formatPercentile(v);
  return of === 'perRequest' ? formatNumber(v) : formatSeconds(v);
}

/** A larger factor says more about how small one value is than about the change. */
const largestFactor = 100;

/** "p95 4.1×", "calls −75 %", "p95 far lower", "errors 8.4 % → 0.14 %". */
export function changeWords(c: Change): string {
  if (c.of === 'errors') return `errors ${changeValues(c)}`;
  const name = c.of === 'rate' ? 'calls' : c.of;
  if (c.of === 'rate' && c.now === 0) return 'no calls any more';
  const factor = Math.max(c.now / c.before, c.before / c.now);
  if (factor > largestFactor) return `${name} far ${c.now > c.before ? 'higher' : 'lower'}`;
  return c.now > c.before ? `${name} ${formatNumber(factor)}×` : `${name} −${formatPercent(1 - 1 / factor)}`;
}

/** "84 ms → 347 ms". */
export const changeValues = (c: { of: string; before: number; now: number }): string =>
  [c.before, c.now].map((v) => formatFigure(c.of, v, Math.max(c.before, c.now))).join(' → ');
