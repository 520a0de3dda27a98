import { two } from './format';

/** Returns the local UTC offset, such as "UTC+1". It avoids the zone's name because the first use of Intl blocks
 * the page for 50 ms. */
export function zoneName(at = new Date()): string {
  const min = -at.getTimezoneOffset();
  if (min === 0) return 'UTC';
  return `UTC${min < 0 ? '−' : '+'}${Math.floor(Math.abs(min) / 60)}${min % 60 ? ':' + two(Math.abs(min) % 60) : ''}`;
}
