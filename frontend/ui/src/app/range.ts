import { useMemo } from 'preact/hooks';
import { currentLocation, href, navigate, useLocation } from './router';
import { createStore, useStore } from './store';
import { rangeNames, rangeQuery, readRange, type TimeRange } from '../model/time-range';

// "Now" stands still while a person goes from page to page, so that all pages
// speak of the same time and their answers can be kept.
const now = createStore(Date.now());

/** A page that is opened later than this asks for a new now. */
const stale = 30_000;

/** Moves ranges that end now to this moment. */
export const refresh = (): void => now.set(Date.now());

export function refreshIfStale(): void {
  if (Date.now() - now.get() > stale) refresh();
}

export interface ShownRange extends TimeRange {
  /** The same for a range that has only moved with now: a key for useKept. */
  name: string;
  /** Changes whenever the page is to ask again. */
  version: string;
}

/** The time range of the address. */
export function useRange(): ShownRange {
  const { query } = useLocation();
  const at = useStore(now);
  const r = readRange(query, at);
  return useMemo(() => ({ ...r, name: r.lookback || `${r.from}-${r.to}`, version: String(at) }), [r.from, r.to, r.lookback, at]);
}

/** An address inside the app that keeps the time range of this one, or has another. */
export function rangeHref(path: string, query: Record<string, string> = {}, range?: TimeRange): string {
  return href(path, { ...query, ...rangeQuery(range ?? readRange(currentLocation().query, now.get())) });
}

/** Shows this page for another time. */
export function setRange(r: TimeRange): void {
  const { path, query } = currentLocation();
  const rest = [...query].filter(([name]) => !rangeNames.includes(name));
  refresh();
  navigate(href(path, new URLSearchParams([...rest, ...Object.entries(rangeQuery(r))])));
}
