import { apiDuration, lookbackWords, parseDuration, parseLookback } from './durations';
import { formatTime } from './format';
import { usersPart } from './own-service';
import type { SummaryQuery } from './summaries';
import { parseTags } from './tags';
import { defaultLookback } from './time-range';

/** A search as it appears in the form and the URL. All fields except the timestamps are unvalidated text. */
export interface SearchForm {
  service: string;
  operation: string;
  /** In logfmt. */
  tags: string;
  minDuration: string;
  maxDuration: string;
  /** TraceQL that selects spans, for the conditions from Explore that the other fields cannot express. */
  q: string;
  /** The stages of TraceQL that follow all other conditions. Frequent values writes and shows them, and no field does. */
  narrow: string;
  /** Whether one span must meet all conditions. Otherwise each may hold anywhere, and the durations are the trace's. */
  sameSpan: boolean;
  /** "1h": relative to now; "custom": start and end. */
  lookback: string;
  /** Microseconds since 1970; null: open. */
  start: number | null;
  end: number | null;
  limit: string;
}

export const emptyForm: SearchForm = {
  service: '', operation: '', tags: '', minDuration: '', maxDuration: '', q: '', narrow: '', sameSpan: false,
  lookback: defaultLookback, start: null, end: null, limit: '100',
};

/** The fields that the app's time control sets. */
export type SearchTime = Pick<SearchForm, 'lookback' | 'start' | 'end'>;

export const timeOf = ({ lookback, start, end }: SearchTime): SearchTime => ({ lookback, start, end });

/** Reports whether sameSpan can change the result. A service and its operation are one condition. */
export function sameSpanMatters(f: SearchForm): boolean {
  const tags = parseTags(f.tags);
  const attributes = 'error' in tags ? 1 : Object.keys(tags.tags).length + tags.values.length;
  const others = [f.service + f.operation, f.q].filter((text) => text.trim()).length;
  return attributes + others > 1 || (f.minDuration + f.maxDuration).trim() !== '';
}

/** The longest list that the server returns by default. */
const mostTraces = 1500;

/** Returns the next limit to offer for a full list, or null if there is none. */
export const higherLimit = (limit: number): number | null => (limit < mostTraces ? Math.min(mostTraces, limit * 5) : null);

/** Validation errors by field. */
export type FormErrors = Partial<Record<keyof SearchForm, string>>;

export type Checked = { errors: FormErrors; query: null } | { errors: null; query: SummaryQuery };

/** Validates a form and returns the API query. now is in milliseconds. */
export function checkForm(f: SearchForm, now: number): Checked {
  const errors: FormErrors = {};
  const tags = parseTags(f.tags);
  if ('error' in tags) errors.tags = tags.error;

  const min = checkDuration(f.minDuration);
  const max = checkDuration(f.maxDuration);
  if (min === null) errors.minDuration = durationHelp(f.minDuration);
  if (max === null) errors.maxDuration = durationHelp(f.maxDuration);
  if (min && max && max < min) errors.maxDuration = 'This is less than the minimum.';

  const limit = Number(f.limit.trim());
  if (!/^\d{1,9}$/.test(f.limit.trim()) || limit < 1) errors.limit = 'Enter a whole number, 1 or more.';

  const range = timeRange(f, now);
  if (!range) errors.lookback = `“${f.lookback}” is not a time range: choose one from the list.`;
  else if (range.from > now * 1000 + 60e6) errors.start = 'The time range is in the future.';
  else if (range.from >= range.to) errors.end = 'The end of the time range must be after its start.';

  if ('error' in tags || !range || Object.keys(errors).length > 0) return { errors, query: null };
  const startMin = Math.floor(range.from / 1000);
  return {
    errors: null,
    query: {
      service: f.service.trim(),
      operation: f.operation.trim(),
      attributes: tags.tags,
      values: tags.values,
      startMin,
      // As on the other pages, the range is in whole milliseconds, and excludes its end.
      startMax: range.open ? undefined : Math.max(Math.floor(range.to / 1000) - 1, startMin),
      durationMin: min ? apiDuration(f.minDuration) : '',
      durationMax: max ? apiDuration(f.maxDuration) : '',
      q: f.q.trim(),
      ...(f.narrow && { narrow: f.narrow }),
      anywhere: !f.sameSpan,
      limit,
    },
  };
}

/** Returns nanoseconds, undefined for an empty field, or null for an invalid one. */
const checkDuration = (text: string): number | null | undefined => (text.trim() ? parseDuration(text) : undefined);

const durationHelp = (text: string): string =>
  /^[\d.\s]+$/.test(text) ? `Add a unit: ${text.trim()}ms or ${text.trim()}s.` : 'Enter a duration such as 1.2s, 100ms or 500us.';

/** Returns the form's time range in microseconds, or null if it is invalid. An open range extends past now, to
 * include traces with future timestamps. */
export function timeRange(f: SearchForm, now: number): { from: number; to: number; open: boolean } | null {
  if (f.lookback !== 'custom') {
    const back = parseLookback(f.lookback);
    return back === null ? null : { from: (now - back) * 1000, to: now * 1000, open: true };
  }
  const to = f.end ?? now * 1000;
  return { from: f.start ?? to - parseLookback(defaultLookback)! * 1000, to, open: f.end === null };
}

/** Isolates a right-to-left name, so that it does not reorder the surrounding sentence. */
export const isolated = (name: string): string => (/[\u0590-\u08ff\u200f\u202a-\u202e\ufb1d-\ufefc]/.test(name) ? `\u2068${name}\u2069` : name);

/** Describes the search: "service cart, error=true, last hour". */
export function formWords(f: SearchForm): string {
  const parts: string[] = [];
  parts.push(f.service ? `service ${isolated(f.service)}` : 'all services');
  if (f.operation) parts.push(`operation ${isolated(f.operation)}`);
  if (f.tags.trim()) parts.push(isolated(f.tags.trim()));
  if (f.minDuration) parts.push(`at least ${f.minDuration}`);
  if (f.maxDuration) parts.push(`at most ${f.maxDuration}`);
  if (f.q) parts.push(isolated(usersPart(f.q) || f.q));
  if (f.sameSpan && sameSpanMatters(f)) parts.push('in the same span');
  if (f.narrow) parts.push('narrowed by frequent values');
  parts.push(rangeWords(f));
  return parts.join(', ');
}

export function rangeWords(f: SearchForm): string {
  if (f.lookback !== 'custom') return lookbackWords(f.lookback);
  const at = (micros: number): string => formatTime(BigInt(Math.round(micros)) * 1000n).slice(0, 19);
  if (f.start === null) return f.end === null ? 'last hour' : `hour before ${at(f.end)}`;
  return `${at(f.start)} to ${f.end === null ? 'now' : at(f.end)}`;
}
