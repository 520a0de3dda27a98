import { present } from './clock';
import { lookbackWords, parseLookback } from './durations';
import { formatTime } from './format';

/** The time range that all pages share. The URL uses the Jaeger UI's parameters: lookback=1h, or start and end in
 * microseconds. */
export interface TimeRange {
  /** Milliseconds since 1970. */
  from: number;
  to: number;
  /** "1h" if it ends now; empty if it is fixed. */
  lookback: string;
}

export const defaultLookback = '1h';

/** Returns the shortest lookback that has all spans of the default one, which begin at since, with a minute to spare. */
export const suitedLookback = (since: number | undefined, now: number): string =>
  ['5m', '15m', '30m'].find((l) => since !== undefined && now - since + 60e3 <= (parseLookback(l) ?? 0)) ?? defaultLookback;

/** The URL parameters that hold the range. */
export const rangeNames = ['lookback', 'start', 'end'];

/** The URL parameter with the count that has led to a page, and its time. Choosing a range removes it. */
export const countedParam = 'counted';

const millis = (micros: string | null): number | null => (micros && /^\d{1,16}$/.test(micros) ? Math.floor(Number(micros) / 1000) : null);

/** Reads the range from URL parameters, and ignores invalid values. usual is the lookback if they have none. */
export function readRange(p: URLSearchParams, now: number, usual = defaultLookback): TimeRange {
  const start = millis(p.get('start'));
  const end = millis(p.get('end'));
  const text = p.get('lookback')?.trim() ?? '';
  const lookback = parseLookback(text) ? text : start === null && end === null ? usual : defaultLookback;
  const back = parseLookback(lookback)!;
  if (start === null && end === null) return { from: Math.max(now - back, 0), to: now, lookback };
  const to = end ?? now;
  return { from: start !== null && start < to ? start : Math.max(to - back, 0), to, lookback: '' };
}

/** Returns the range as parameters for an app URL. */
export function rangeQuery(r: TimeRange, usual = defaultLookback): Record<string, string> {
  if (r.lookback) return r.lookback === usual ? {} : { lookback: r.lookback };
  return { lookback: 'custom', start: String(Math.round(r.from) * 1000), end: String(Math.round(r.to) * 1000) };
}

/** The range for Clew's and Tempo's API. */
export const rangeParams = (r: { from: number; to: number }): { start: string; end: string } => ({
  start: new Date(r.from).toISOString(), end: new Date(r.to).toISOString(),
});

export const fixedRange = (from: number, to: number): TimeRange => ({ from, to, lookback: '' });

/** The time that the server has counted for a range, which it rounds outwards. Times are Unix milliseconds. */
export interface Counted {
  start: number;
  end: number;
}

/** Replaces the zeros of unfinished points with null. The counted time may end after now, and they would look like a
 * drop. */
export const untilNow = (values: number[], start: number, step: number): (number | null)[] =>
  values.map((n, i) => (n === 0 && start + (i + 1) * step > present() ? null : n));

/** Returns the previous period: the range of the same length that ends where r starts. */
export const rangeBefore = (r: TimeRange): TimeRange => fixedRange(Math.max(2 * r.from - r.to, 0), r.from);

/** "2026-03-04 14:00:05". */
export const localTime = (ms: number): string => formatTime(BigInt(Math.round(ms)) * 1_000_000n).slice(0, 19);

/** "last hour", "2026-03-04 14:00 to 14:30", "2026-03-04 14:00:07 to 14:22:07". */
export function rangeWords(r: TimeRange): string {
  if (r.lookback) return lookbackWords(r.lookback);
  const hasSeconds = r.to - r.from < 120e3 || [r.from, r.to].some((ms) => !localTime(ms).endsWith(':00'));
  const [from, to] = [r.from, r.to].map((ms) => localTime(ms).slice(0, hasSeconds ? 19 : 16));
  return `${from} to ${from.slice(0, 10) === to.slice(0, 10) ? to.slice(11) : to}`;
}

const minute = 60e3;

/** Returns the relative range of a length. */
function lastOf(length: number, now: number): TimeRange {
  const [size, unit] = ([[86400e3, 'd'], [3600e3, 'h'], [minute, 'm']] as const).find(([n]) => length % n === 0) ?? [1000, 's'];
  return { from: now - length, to: now, lookback: `${Math.ceil(length / size)}${unit}`.replace(/^1d$/, '24h') };
}

/** Returns the newest part of a range, of a length such as "3d". It is null unless that is shorter. */
export function newestPart(r: TimeRange, length: string): TimeRange | null {
  const ms = parseLookback(length);
  if (!ms || ms >= r.to - r.from) return null;
  return r.lookback ? lastOf(ms, r.to) : fixedRange(r.to - ms, r.to);
}

/** Returns the fixed range of a length around a moment, or from 1970 if that is too near. */
export function centred(at: number, length: number): TimeRange {
  const from = Math.max(Math.round(at - length / 2), 0);
  return fixedRange(from, from + length);
}

/** Makes a range relative if it has about reached the present, so that the page refreshes again. */
function upToNow(r: TimeRange, now: number): TimeRange {
  const length = Math.min(r.to - r.from, now);
  return r.to > now - length / 10 ? lastOf(length, now) : r;
}

/** Moves a range by half its length, so that what was at its edge is in the middle. */
export function shifted(r: TimeRange, direction: -1 | 1, now: number): TimeRange {
  return direction < 0 ? centred(r.from, r.to - r.from) : upToNow(centred(r.to, r.to - r.from), now);
}

/** Doubles a range. It reaches into the future only if it did before. */
export function zoomedOut(r: TimeRange, now: number): TimeRange {
  const wider = centred((r.from + r.to) / 2, Math.min(2 * (r.to - r.from), now));
  return r.to > now ? wider : upToNow(wider, now);
}

/** Returns a range about as long as like, which ends just after a moment. */
export function rangeUpTo(at: number, like: TimeRange, now: number): TimeRange {
  const length = Math.max(Math.round((like.to - like.from) / minute), 5) * minute;
  const r = centred((Math.floor(at / minute) + 1) * minute - length / 2, length);
  return at > now ? r : upToNow(r, now);
}

/** Shortens a relative range to the whole minutes since a moment. */
export const sinceStart = (since: number, r: TimeRange): TimeRange =>
  (since <= r.from ? r : lastOf(Math.max(Math.floor((r.to - since) / minute), 1) * minute, r.to));
