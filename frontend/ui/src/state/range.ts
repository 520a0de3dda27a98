import { useMemo } from 'preact/hooks';
import { currentLocation, href, navigate, useLocation } from './router';
import { createStore, useStore } from './store';
import { noteServerTime, present } from '../model/clock';
import { countedParam, defaultLookback, fixedRange, rangeNames, rangeQuery, readRange, type Counted, type TimeRange } from '../model/time-range';

// "Now" stays fixed while the user navigates, so that all pages show the same range and their responses can be
// cached.
const now = createStore(present());

/** The lookback of a URL without a time range. It is shorter while the tenant's spans are young: see tenant.ts. */
export const usualLookback = createStore(defaultLookback);

/** A page that opens more than this many milliseconds after "now" refreshes it. */
const stale = 30_000;

/** Advances relative time ranges to the current time. */
export const refresh = (): void => now.set(present());

let hasCaughtUp = false;

/** Takes the header Date of a response. It refreshes only once, because the servers of a cluster may disagree. */
export function catchUp(date: string | null): void {
  if (!noteServerTime(date) || hasCaughtUp) return;
  hasCaughtUp = true;
  refresh();
}

export function refreshIfStale(): void {
  if (present() - now.get() > stale) refresh();
}

export interface ShownRange extends TimeRange {
  /** A cache key for useCached. It stays the same when a relative range advances. */
  name: string;
  /** Changes whenever the page must fetch its data again. */
  version: string;
}

/** Returns the time range in the URL. */
export function useRange(): ShownRange {
  const { query } = useLocation();
  const at = useStore(now);
  const r = readRange(query, at, useStore(usualLookback));
  // biome-ignore lint/correctness/useExhaustiveDependencies: r is a new object each time, so its fields stand for it.
  return useMemo(() => ({ ...r, name: r.lookback || `${r.from}-${r.to}`, version: String(at) }), [r.from, r.to, r.lookback, at]);
}

/** Returns the time range in the URL, or undefined if it has none. */
export function useChosenRange(): ShownRange | undefined {
  const range = useRange();
  const { query } = useLocation();
  return rangeNames.some((name) => query.has(name)) ? range : undefined;
}

const currentRange = (): TimeRange => readRange(currentLocation().query, now.get(), usualLookback.get());

/** Returns an app URL with the current time range, or with the given one. */
export function rangeHref(path: string, query: Record<string, string> = {}, range?: TimeRange): string {
  const usual = usualLookback.get();
  // A short default grows with the tenant's spans, so it cannot stand for a lookback that the user has chosen.
  const implied = usual !== defaultLookback && currentLocation().query.has('lookback') ? '' : usual;
  return href(path, new URLSearchParams({ ...query, ...rangeQuery(range ?? currentRange(), implied) }));
}

/** Returns the URL of a search for spans that the current page has counted. A fixed range becomes the counted one, so
 * that the search finds them all. A relative range stays relative. */
export function countedHref(path: string, query: Record<string, string>, counted: Counted | undefined): string {
  const range = currentRange();
  return rangeHref(path, query, counted && !range.lookback ? fixedRange(counted.start, counted.end) : range);
}

/** Returns the URL of the current page with another time range, or none. It names even the default one, for useChosenRange. */
export function hrefWithRange(r: TimeRange | undefined): string {
  const { path, query } = currentLocation();
  const rest = [...query].filter(([name]) => ![...rangeNames, countedParam].includes(name));
  return href(path, new URLSearchParams([...rest, ...Object.entries(r ? { lookback: r.lookback, ...rangeQuery(r) } : {})]));
}

/** Sets or removes the time range of the current page. */
export function setRange(r: TimeRange | undefined): void {
  refresh();
  navigate(hrefWithRange(r));
}
