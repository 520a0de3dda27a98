// Reads the timestamps that people paste from logs, headers and other tools.
import { months } from './figures';
import { centred, fixedRange, type TimeRange } from './time-range';

/** Unix milliseconds, or a sentence that says why the text names no single moment. */
export type Moment = number | string;

const unknown = 'This is no timestamp. Write it like 2026-03-04 14:05:00, yesterday 2pm, or as Unix time.';
const day = 86400e3;

/** URLs hold microseconds in at most 16 digits, and the server holds nanoseconds in 63 bits. */
const latest = Date.UTC(2200, 0);

// A zone's name after its offset, as Go prints it, adds nothing.
const clock = /(?:^|[T\s_:,@]+)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?\s*([AP]M\b)?\s*(?:(?:UTC|GMT)?([+-])(\d\d?):?(\d\d)?(?: [A-Z]+| [+-]\d+)?|([A-Z]+))?(?=\s|$)/;

// A level is no zone. Any other word after the time might be one.
const restOfLogLine = /\s[\s|[-]*(?:LEVEL=)?(?:TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|SEVERE|CRITICAL|FATAL)\b[^]*/;

/** Writes the times that people type like those of logs: "2 P.M. YESTERDAY" becomes "YESTERDAY 2:00 PM". */
const asLogged = (text: string): string => text
  .replace(/([AP])\.M\b\.?/, '$1M')
  .replace(/\sAT\s/, ' ')
  .replace(/(?<![\d:.])(\d\d?)\s*([AP]M)\b/, '$1:00 $2')
  .replace(/^(.+?),?\s+(TODAY|YESTERDAY)$/, '$2 $1');

/** Reads a timestamp. One without a zone is local time. One without a year or a date is the most recent such time.
 * A date alone stands for a whole day, and edge says whether its start or its end is wanted. */
export function parseTimestamp(pasted: string, now: number, edge: 'start' | 'end' = 'start'): Moment {
  const text = pasted.slice(0, 200).toUpperCase().replace('−', '-').replace(restOfLogLine, '')
    .replace(/([+-]\d\d:?\d\d|Z)(?: \(.+\)|\[.+?\])/, '$1') // JavaScript and Java add the zone's name to its offset
    .replace(/\(([A-Z]+)\)/, '$1')
    .replace(/^[\s"'`“‘[(<{]+|[\s"'`”’\])>},;.]+$| M=[+-][\d.]+/g, '');
  if (!text) return 'Enter a date and a time.';
  if (text === 'NOW') return now;
  const at = /^\d+([.,]\d+)?(E\+?\d+)?$/.test(text) ? fromUnix(Number(text.replace(',', '.'))) : fromCalendar(asLogged(text), now, edge);
  return typeof at === 'number' && (at < 0 || at >= latest) ? 'The year must be from 1970 to 2199.' : at;
}

/** The length of the range around a timestamp, in milliseconds. */
const around = 30 * 60e3;

/** Returns the range to show for a text: the whole of a day, or the time around a moment. */
export function rangeOfText(text: string, now: number): TimeRange | string {
  const [from, to] = [parseTimestamp(text, now), parseTimestamp(text, now, 'end')];
  if (typeof from === 'string') return from;
  if (typeof to === 'string') return to;
  return from < to ? fixedRange(from, to) : centred(from, around);
}

function fromUnix(n: number): Moment {
  const ms = [n * 1e3, n, n / 1e3, n / 1e6].find((v) => v >= 1e12 && v < 1e13);
  return ms ? Math.round(ms) : 'The unit is unclear: Unix time has 10, 13, 16 or 19 digits.';
}

/** Returns the year, the month from 1 and the day. */
function readDate(text: string, now: number): number[] | string {
  if (text === 'TODAY' || text === 'YESTERDAY') {
    const d = new Date(now);
    if (text === 'YESTERDAY') d.setDate(d.getDate() - 1);
    return [d.getFullYear(), d.getMonth() + 1, d.getDate()];
  }
  const yearFirst = /^(\d{4})[-/.](\d\d?)[-/.](\d\d?)$/.exec(text);
  if (yearFirst) return yearFirst.slice(1).map(Number);
  if (/^\d\d?[-/.]\d\d?[-/.]\d+$/.test(text)) return 'The order of day and month is unclear. Write the date like 2026-03-04.';
  const words = text.replace(/^(MON|TUE|WED|THU|FRI|SAT|SUN)[A-Z]*,?\s+/, '').replace(/^(\d+)\W+([A-Z]+)/, '$2 $1');
  const [, name, date, year] = /^([A-Z]{3})[A-Z]*\W+(\d\d?)(?:\W+(\d{4}|\d\d))?$/.exec(words) ?? [];
  const month = months.findIndex((m) => m.toUpperCase() === name);
  if (month < 0) return unknown;
  const thisYear = new Date(now).getFullYear();
  const recentYear = Date.UTC(thisYear, month, Number(date)) > now + day ? thisYear - 1 : thisYear;
  return [year ? Number(year.padStart(4, '20')) : recentYear, month + 1, Number(date)];
}

/** The local zone's offset from UTC at a moment, in milliseconds. */
const offsetAt = (ms: number): number => -new Date(ms).getTimezoneOffset() * 60e3;

function fromCalendar(text: string, now: number, edge: 'start' | 'end'): Moment {
  const [time = '', h = 0, min = 0, s = 0, fraction = '0', half, sign, zoneHours = 0, zoneMinutes = 0, zone] = clock.exec(text) ?? [];
  if (zone && !/^(Z|UTC?|GMT)$/.test(zone)) return `The zone “${zone}” is unknown or ambiguous. Write its offset, such as +01:00.`;
  if (+zoneHours > 14 || +zoneMinutes > 59) return 'No time zone has this offset.';
  if (+h > (half ? 12 : 23) || +min > 59 || +s > 60) return 'No day has this time.';
  const hour = half ? (+h % 12) + (half === 'PM' ? 12 : 0) : +h;
  const ofDay = Date.UTC(1970, 0, 1, hour, +min, +s, +fraction.padEnd(3, '0').slice(0, 3));
  const offset = sign || zone ? (+zoneHours * 60 + +zoneMinutes) * (sign === '-' ? -60e3 : 60e3) : undefined;

  let midnight = Math.floor((now + (offset ?? offsetAt(now)) - ofDay) / day) * day;
  if (time !== text) {
    const date = readDate(text.replace(time, ' ').trim(), now);
    if (typeof date === 'string') return date;
    midnight = new Date(0).setUTCFullYear(date[0], date[1] - 1, date[2]);
    if (new Date(midnight).getUTCMonth() !== date[1] - 1) return 'The calendar has no such date.';
    // Date finds the start of a day even where the clocks skip midnight.
    if (!time) return new Date(2000, 0).setFullYear(date[0], date[1] - 1, date[2] + (edge === 'end' ? 1 : 0));
  }
  return offset === undefined ? fromLocal(midnight + ofDay) : midnight + ofDay - offset;
}

/** Returns the moment at which local clocks show what UTC clocks show at wall. */
function fromLocal(wall: number): Moment {
  const offsets = [...new Set([wall - day, wall + day].map(offsetAt))].filter((o) => offsetAt(wall - o) === o);
  if (offsets.length === 1) return wall - offsets[0];
  return `The clocks change that day, and ${offsets.length ? 'repeat' : 'skip'} this time. Add its offset, such as +01:00.`;
}
