import { present } from './clock';

const units: [number, string][] = [
  [1e9, 's'],
  [1e6, 'ms'],
  [1e3, 'µs'],
  [1, 'ns'],
];

/** Formats nanoseconds with three significant digits: "1.24 s", "830 µs", "3 min 5 s". */
export function formatDuration(ns: number): string {
  if (ns < 0) return '−' + formatDuration(-ns);
  // Rounding comes first, because it can reach the next unit.
  const rounded = Number(ns.toPrecision(3));
  if (rounded >= 60e9) return longDuration(ns);
  const [size, unit] = units.find(([n]) => rounded >= n) ?? [1, 'ns'];
  return `${Number((rounded / size).toFixed(2))} ${unit}`;
}

function longDuration(ns: number): string {
  const s = Math.round(ns / 1e9);
  const parts: [number, string][] = [
    [Math.floor(s / 86400), 'd'],
    [Math.floor(s / 3600) % 24, 'h'],
    [Math.floor(s / 60) % 60, 'min'],
    [s % 60, 's'],
  ];
  const from = parts.findIndex(([n]) => n > 0);
  return parts.slice(from, from + 2).filter(([n]) => n > 0).map(([n, u]) => `${n} ${u}`).join(' ');
}

/** Nanoseconds to the last digit: "1 234 567 ns". */
export const formatExact = (ns: number): string => groupDigits(Math.round(ns)) + ' ns';

/** 12 345 with thin spaces. */
export const groupDigits = (n: number): string => String(n).replace(/\B(?=(\d{3})+$)/g, '\u2009');

/** Formats an estimated count with three significant digits. */
export const formatEstimate = (n: number): string => groupDigits(Math.round(Number(n.toPrecision(3))));

export const two = (n: number): string => String(n).padStart(2, '0');

/** Formats a timestamp in the local time zone, to the millisecond. */
export function formatTime(unixNano: bigint): string {
  const d = new Date(Number(unixNano / 1_000_000n));
  return `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} ${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}.${String(d.getMilliseconds()).padStart(3, '0')}`;
}

/** Formats a timestamp in UTC, to the nanosecond. */
export function formatTimeExact(unixNano: bigint): string {
  const iso = new Date(Number(unixNano / 1_000_000n)).toISOString();
  return iso.slice(0, -4) + String(unixNano % 1_000_000_000n).padStart(9, '0') + 'Z';
}

/** How long ago: "3 minutes ago". */
export function formatAgo(unixNano: bigint, now = present()): string {
  const s = (now - Number(unixNano / 1_000_000n)) / 1000;
  if (s < -5) return 'in the future';
  for (const [size, unit] of [[86400, 'day'], [3600, 'hour'], [60, 'minute']] as const) {
    const n = Math.floor(s / size);
    if (n >= 1) return `${n} ${unit}${n > 1 ? 's' : ''} ago`;
  }
  return s < 5 ? 'just now' : `${Math.floor(s)} seconds ago`;
}

/** Formats a fraction as a percentage. */
export const formatShare = (x: number): string => (x > 0 && x < 0.005 ? '<1 %' : `${Math.round(x * 100)} %`);

/** "1 span", "2 spans". */
export const plural = (n: number, one: string, many = one + 's'): string => `${groupDigits(n)} ${n === 1 ? one : many}`;

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Makes a sentence of a message from the server. One that begins with a name, such as `ruler.stored.enabled` or
 * `groupBy`, keeps the case of that. */
export const sentence = (text: string): string => text && `${text.replace(/^[a-z](?=[a-z'-]*[,:;]?(\s|$))/, capitalized)}.`;
