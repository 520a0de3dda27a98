// All that Explore shows is in its address:
//   q                    the query
//   diff                 a spanset that is set against the rest
//   diffStart, diffEnd   when its spans start, in microseconds
//   by                   the field to group by
//   rows, all, live      the length of the list; all attributes; whether it follows now
import { refresh } from '../../app/range';
import { currentLocation, href, navigate } from '../../app/router';
import type { Columns } from '../../model/heatmap';
import type { Selection } from '../../model/selection';
import { defaultLookback, type TimeRange } from '../../model/time-range';
import { spanset } from '../../model/traceql';
import { fieldOf, tidy } from '../../model/traceql-query';

export const rowsAtOnce = 25;
export const mostRows = 200;

export interface View {
  query: string;
  selection: Selection | null;
  by: string;
  rows: number;
  all: boolean;
  live: boolean;
}

export function readView(p: URLSearchParams): View {
  const millis = (name: string): number | null => (/^\d{1,16}$/.test(p.get(name) ?? '') ? Math.floor(Number(p.get(name)) / 1000) : null);
  const [diff, from, to] = [tidy(p.get('diff') ?? ''), millis('diffStart'), millis('diffEnd')];
  return {
    query: tidy(p.get('q') ?? ''),
    selection: diff || from !== null || to !== null ? { spanset: diff || spanset(), from, to } : null,
    by: fieldOf(p.get('by') ?? ''),
    rows: Math.min(Math.max(Math.floor(Number(p.get('rows'))) || rowsAtOnce, 1), mostRows),
    all: p.has('all'),
    live: p.has('live'),
  };
}

/** A step that the browser's back undoes; the page stays where it is scrolled to. An empty value removes a parameter. */
export function change(changes: Record<string, string>): void {
  const { path, query } = currentLocation();
  const next = new URLSearchParams(query);
  for (const [name, value] of Object.entries(changes)) {
    if (value) next.set(name, value);
    else next.delete(name);
  }
  if (next.toString() === query.toString()) return;
  const y = window.scrollY;
  navigate(href(path, next));
  window.scrollTo(0, y);
}

const micros = (ms: number | null): string => (ms === null ? '' : String(ms * 1000));

/** A box stops the time, so that its address shows the same tomorrow. The lookback stays there, to go on with. */
export function selectBox(s: Selection, columns: Columns, range: TimeRange): void {
  const stop = range.lookback && !currentLocation().query.has('live');
  change({ ...selectionParams(s), ...(stop && { lookback: range.lookback, start: micros(columns.from), end: micros(columns.to) }) });
}

const selectionParams = (s: Selection | null): Record<string, string> =>
  ({ diff: s?.spanset ?? '', diffStart: micros(s?.from ?? null), diffEnd: micros(s?.to ?? null), rows: '', all: '' });

export const select = (s: Selection): void => change(selectionParams(s));

/** The lookback that a box has stopped; empty if the time was chosen. */
function stopped(): string {
  const lookback = currentLocation().query.get('lookback') ?? '';
  return lookback === 'custom' ? '' : lookback;
}

const upToNow = (lookback: string): Record<string, string> => ({ lookback: lookback === defaultLookback ? '' : lookback, start: '', end: '' });

export function clearSelection(): void {
  change({ ...selectionParams(null), ...(stopped() && upToNow(stopped())) });
}

/** What arrives now needs a time that ends now. */
export function goLive(range: TimeRange): void {
  refresh();
  change({ live: '1', diffEnd: '', ...upToNow(range.lookback || stopped() || `${Math.ceil((range.to - range.from) / 60e3)}m`) });
}
