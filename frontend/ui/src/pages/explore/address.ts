// The URL holds all of Explore's state:
//   q                    the query
//   diff                 the selection: a spanset to compare with the other spans
//   diffStart, diffEnd   bounds on the selection's start time, in microseconds
//   by                   the field to group by
//   rows, all, live      the list length; whether all attributes are shown; live mode
import type { SavedView } from '../../api/saved-queries';
import { refresh, usualLookback } from '../../state/range';
import { currentLocation, href, navigate } from '../../state/router';
import type { Columns } from '../../model/columns';
import type { Selection } from '../../model/selection';
import type { TimeRange } from '../../model/time-range';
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

/** usual is the query of a URL without one. */
export function readView(p: URLSearchParams, usual = ''): View {
  const millis = (name: string): number | null => (/^\d{1,16}$/.test(p.get(name) ?? '') ? Math.floor(Number(p.get(name)) / 1000) : null);
  const [diff, from, to] = [tidy(p.get('diff') ?? ''), millis('diffStart'), millis('diffEnd')];
  return {
    query: tidy(p.get('q') ?? usual),
    selection: diff || from !== null || to !== null ? { spanset: diff || spanset(), from, to } : null,
    by: fieldOf(p.get('by') ?? ''),
    rows: Math.min(Math.max(Math.floor(Number(p.get('rows'))) || rowsAtOnce, 1), mostRows),
    all: p.has('all'),
    live: p.has('live'),
  };
}

/** Updates URL parameters with a new history entry, and keeps the scroll position. An empty value removes the
 * parameter. */
export function change(changes: Record<string, string>): void {
  const { path, query } = currentLocation();
  const next = new URLSearchParams(query);
  for (const [name, value] of Object.entries(changes)) {
    if (value) next.set(name, value);
    else next.delete(name);
  }
  if (next.toString() === query.toString()) return;
  if (next.get('q') !== query.get('q')) refresh(); // all panels load again anyway
  const y = window.scrollY;
  navigate(href(path, next));
  window.scrollTo(0, y);
}

const micros = (ms: number | null): string => (ms === null ? '' : String(ms * 1000));

/** Selects a box and freezes the time range, so that the URL shows the same data later. The lookback stays in the
 * URL so that it can be restored. */
export function selectBox(s: Selection, columns: Columns, range: TimeRange): void {
  const stop = range.lookback && !currentLocation().query.has('live');
  change({ ...selectionParams(s), ...(stop && { lookback: range.lookback, start: micros(columns.from), end: micros(columns.to) }) });
}

const selectionParams = (s: Selection | null): Record<string, string> =>
  ({ diff: s?.spanset ?? '', diffStart: micros(s?.from ?? null), diffEnd: micros(s?.to ?? null), rows: '', all: '' });

/** Returns what is saved of a view, besides its query. */
export const savedOf = ({ by, selection }: View): Omit<SavedView, 'query'> =>
  ({ groupBy: by || undefined, selection: selection && selection.spanset !== spanset() ? selection.spanset : undefined });

/** The inverse of savedOf, as changes of the URL. */
export const savedParams = ({ groupBy = '', selection = '' }: SavedView): Record<string, string> => ({ ...selectionParams(null), diff: selection, by: groupBy });

export const select = (s: Selection): void => change(selectionParams(s));

/** Returns the lookback that a box has frozen, or '' if the user chose a fixed range. */
function stopped(): string {
  const lookback = currentLocation().query.get('lookback') ?? '';
  return lookback === 'custom' ? '' : lookback;
}

const upToNow = (lookback: string): Record<string, string> => ({ lookback: lookback === usualLookback.get() ? '' : lookback, start: '', end: '' });

export function clearSelection(): void {
  change({ ...selectionParams(null), ...(stopped() && upToNow(stopped())) });
}

/** Turns on live mode, which needs a range that ends now. */
export function goLive(range: TimeRange): void {
  refresh();
  change({ live: '1', diffEnd: '', ...upToNow(range.lookback || stopped() || `${Math.ceil((range.to - range.from) / 60e3)}m`) });
}
