// Timestamps are Unix microseconds, as in Jaeger URLs. Users read and enter them in the local time zone.

const two = (n: number): string => String(n).padStart(2, '0');

/** The value of an <input type="datetime-local" step="1">. */
export function toLocalInput(micros: number): string {
  const d = new Date(micros / 1000);
  return `${String(d.getFullYear()).padStart(4, '0')}-${two(d.getMonth() + 1)}-${two(d.getDate())}T${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
}

/** Parses the value of such an input. Returns null if it is empty or incomplete. */
export function fromLocalInput(value: string): number | null {
  const ms = value ? new Date(value).getTime() : NaN;
  return Number.isFinite(ms) && ms >= 0 ? ms * 1000 : null;
}

/** Returns the local UTC offset, such as "UTC+1". It avoids the zone's name because the first use of Intl blocks
 * the page for 50 ms. */
export function zoneName(at = new Date()): string {
  const min = -at.getTimezoneOffset();
  if (min === 0) return 'UTC';
  return `UTC${min < 0 ? '−' : '+'}${Math.floor(Math.abs(min) / 60)}${min % 60 ? ':' + two(Math.abs(min) % 60) : ''}`;
}
