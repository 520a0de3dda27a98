import { parseLookback } from './durations';
import { parseTraceID } from './ids';
import { emptyForm, sameSpanMatters, type SearchForm } from './search-form';
import type { Sort } from './summaries';
import { formatTags, parseTags, tagsFromAddress, type Tags } from './tags';
import { defaultLookback } from './time-range';

export type Scale = 'log' | 'linear';

/** The search page's URL state. Parameters have the same names as in the Jaeger UI, so that its links work here.
 * find, value, q, narrow, match, sort, scale and values are Clew's additions. Without match=trace, one span must meet all conditions,
 * as in Jaeger. */
export interface SearchAddress {
  form: SearchForm;
  /** Pasted text to look up instead of running a search. The form shows it in the tags field. */
  find: string;
  /** Traces to list instead of a search. */
  traceIDs: string[];
  /** The spans to highlight, by trace ID. */
  spans: Record<string, string>;
  sort: Sort;
  scale: Scale;
  /** What the panel of frequent values shows. Empty leaves that to the width of the window. */
  values: string;
}

/** usual is the lookback of a URL without a valid time range. */
export function readAddress(p: URLSearchParams, usual = defaultLookback): SearchAddress {
  const text = (name: string): string => p.get(name)?.trim() ?? '';
  // Older UIs of Jaeger wrote "-" for no service and "all" for any operation. Only their links have empty fields, so
  // in any other "all" is the name of an operation.
  const isOfJaeger = ['minDuration', 'maxDuration'].some((name) => p.get(name) === '');
  const unless = (none: string, v: string): string => (v === none ? '' : v);
  const start = micros(p.get('start'));
  const end = micros(p.get('end'));
  const lookback = text('lookback');
  const fixed = start !== null || end !== null;
  const form: SearchForm = {
    service: unless('-', text('service')),
    operation: isOfJaeger ? unless('all', text('operation')) : text('operation'),
    tags: readTags(p),
    minDuration: text('minDuration'),
    maxDuration: text('maxDuration'),
    q: text('q'),
    narrow: text('narrow'),
    sameSpan: false,
    // Jaeger writes both the lookback and the absolute times. The absolute times take precedence, so that a link
    // shows what its sender saw.
    lookback: fixed ? 'custom' : parseLookback(lookback) ? lookback : usual,
    start, end,
    limit: text('limit') || emptyForm.limit,
  };
  if (fixed && start === null && end !== null && lookback && lookback !== 'custom') {
    form.start = backFrom(end, lookback);
  }
  const find = text('find');
  if (find) Object.assign(form, { service: '', operation: '', minDuration: '', maxDuration: '', q: '', narrow: '', tags: pastedAsTags(find) });
  // Where the choice makes no difference yet, the conditions that the user adds may hold anywhere.
  form.sameSpan = text('match') === 'span' || (text('match') !== 'trace' && sameSpanMatters(form));
  const { ids, spans } = readTraces(p);
  return {
    form, find, traceIDs: ids, spans,
    sort: p.get('sort') === 'slowest' ? 'slowest' : 'newest',
    scale: p.get('scale') === 'linear' ? 'linear' : 'log',
    values: text('values'),
  };
}

const pastedAsTags = (text: string): string => (/^[\w.-]+=[^\s"=]+$/.test(text) ? text : formatTags({}, [text]));

function micros(s: string | null): number | null {
  if (!s || !/^\d{1,16}$/.test(s)) return null;
  const n = Number(s);
  return n < 9e15 ? n : null;
}

function backFrom(end: number, lookback: string): number | null {
  const back = parseLookback(lookback);
  return back ? end - back * 1000 : null;
}

/** tags={"k":"v"}, or the older tag=k:v any number of times; and value=v. */
function readTags(p: URLSearchParams): string {
  const old: Tags = {};
  for (const t of p.getAll('tag')) {
    const colon = t.indexOf(':');
    if (colon > 0) old[t.slice(0, colon)] = t.slice(colon + 1);
  }
  return [formatTags({}, p.getAll('value')), ...p.getAll('tags').map(tagsFromAddress), formatTags(old)].filter(Boolean).join(' ');
}

/** traceID=… any number of times, and span=<spans>@<trace>. */
function readTraces(p: URLSearchParams): { ids: string[]; spans: Record<string, string> } {
  const ids: string[] = [];
  const spans: Record<string, string> = {};
  const add = (text: string): string | null => {
    const id = parseTraceID(text);
    if (id && !ids.includes(id)) ids.push(id);
    return id;
  };
  p.getAll('traceID').forEach(add);
  for (const s of p.getAll('span')) {
    const at = s.lastIndexOf('@');
    const id = at < 0 ? null : add(s.slice(at + 1));
    if (id && at > 0) spans[id] = s.slice(0, at).trim();
  }
  return { ids, spans };
}

/** Returns the URL parameters of a search, omitting empty fields. A lone value is written as pasted text. So is the
 * view's pasted text, as long as the form has nothing else. */
export function writeAddress(form: SearchForm, view?: { sort: Sort; scale: Scale; find?: string; values?: string }): URLSearchParams {
  const p = new URLSearchParams();
  const put = (name: string, v: string): void => {
    if (v) p.set(name, v);
  };
  put('service', form.service.trim());
  put('operation', form.operation.trim());
  const tags = parseTags(form.tags);
  const alone = ![form.service, form.operation, form.minDuration, form.maxDuration, form.q, form.narrow].some((v) => v.trim());
  if (alone && view?.find && form.tags === pastedAsTags(view.find)) put('find', view.find);
  else if ('error' in tags) put('tags', form.tags);
  else if (Object.keys(tags.tags).length === 0 && tags.values.length === 1 && alone) put('find', tags.values[0]);
  else {
    for (const v of tags.values) p.append('value', v);
    if (Object.keys(tags.tags).length > 0) p.set('tags', JSON.stringify(tags.tags));
  }
  put('minDuration', form.minDuration.trim());
  put('maxDuration', form.maxDuration.trim());
  put('q', form.q.trim());
  put('narrow', form.narrow);
  if (form.sameSpan !== sameSpanMatters(form)) p.set('match', form.sameSpan ? 'span' : 'trace');
  p.set('lookback', form.lookback);
  if (form.lookback === 'custom') {
    if (form.start !== null) p.set('start', String(Math.round(form.start)));
    if (form.end !== null) p.set('end', String(Math.round(form.end)));
  }
  put('limit', form.limit.trim());
  if (view?.sort === 'slowest') p.set('sort', 'slowest');
  if (view?.scale === 'linear') p.set('scale', 'linear');
  put('values', view?.values ?? '');
  return p;
}
