// Durations in Go syntax, as the API accepts them: "1.2s", "100ms", "1h30m".

const nanos: Record<string, number> = { ns: 1, us: 1e3, 'µs': 1e3, 'μs': 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3600e9 };

/** Parses a duration into nanoseconds, or returns null if it is invalid. Spaces are allowed between number and
 * unit. */
export function parseDuration(text: string): number | null {
  const s = text.replace(/\s+/g, '');
  if (s === '0') return 0;
  if (!/^(\d*\.?\d+\.?(ns|us|µs|μs|ms|s|m|h))+$/.test(s)) return null;
  let sum = 0;
  for (const [, n, unit] of s.matchAll(/([\d.]+)([a-zµμ]+)/g)) sum += Number(n) * nanos[unit];
  return Number.isFinite(sum) ? sum : null;
}

/** Normalizes a duration for the API: no spaces, and u instead of µ. */
export const apiDuration = (text: string): string => text.replace(/\s+/g, '').replace(/[µμ]/g, 'u');

/** Formats nanoseconds as a duration with three significant digits, rounded down (floor) or up (ceil), so that a
 * rounded range contains the original range. */
export function roundDuration(ns: number, round: 'floor' | 'ceil'): string {
  const unit = ns >= 1e9 ? 's' : ns >= 1e6 ? 'ms' : ns >= 1e3 ? 'us' : 'ns';
  const v = ns / nanos[unit];
  const digits = v >= 100 || unit === 'ns' ? 0 : v >= 10 ? 1 : 2;
  const f = 10 ** digits;
  return `${Math[round](Number((v * f).toPrecision(12))) / f}${unit}`;
}

const spans: [string, number, string][] = [
  ['w', 7 * 86400e3, 'week'],
  ['d', 86400e3, 'day'],
  ['h', 3600e3, 'hour'],
  ['m', 60e3, 'minute'],
  ['s', 1e3, 'second'],
];

/** Parses a lookback into milliseconds. Besides Go durations, it accepts the days and weeks that the Jaeger UI
 * uses. */
export function parseLookback(text: string): number | null {
  const m = /^(\d+)([wd])$/.exec(text.trim());
  const ms = m ? Number(m[1]) * spans.find(([u]) => u === m[2])![1] : (parseDuration(text) ?? 0) / 1e6;
  return ms > 0 && ms < 1e13 ? ms : null;
}

/** "last hour", "last 15 minutes", "last 7 days". */
export function lookbackWords(text: string): string {
  const m = /^(\d+)([wdhms])$/.exec(text.trim());
  if (!m) return `last ${text}`;
  const name = spans.find(([u]) => u === m[2])![2];
  return Number(m[1]) === 1 ? `last ${name}` : `last ${m[1]} ${name}s`;
}
