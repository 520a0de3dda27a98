import { isolated } from './search-form';
import type { Match, Sort, TraceSummary } from './summaries';

/** An area of the plot: times in nanoseconds since 1970, durations in nanoseconds. */
export interface Area {
  from: bigint;
  to: bigint;
  shortest: number;
  longest: number;
}

export const inArea = (s: TraceSummary, a: Area): boolean =>
  s.start >= a.from && s.start <= a.to && s.duration >= a.shortest && s.duration <= a.longest;

/** Returns the traces in an area (null means all), sorted. Ties are broken by time and ID, so that the order is
 * stable across refreshes. */
export function arrange(list: TraceSummary[], sort: Sort, area: Area | null): TraceSummary[] {
  const newest = (a: TraceSummary, b: TraceSummary): number =>
    a.start !== b.start ? (a.start < b.start ? 1 : -1) : a.traceId < b.traceId ? -1 : 1;
  const shown = area ? list.filter((s) => inArea(s, area)) : [...list];
  return shown.sort(sort === 'slowest' ? (a, b) => b.duration - a.duration || newest(a, b) : newest);
}

/** Finds traces that start after now (in milliseconds). Returns their count, the largest offset in nanoseconds, and
 * their root service if they share one, or null if there are none. It tolerates a minute of skew in the browser's
 * clock. */
export function ahead(list: TraceSummary[], now: number): { traces: number; most: number; service: string } | null {
  const limit = BigInt(now + 60_000) * 1_000_000n;
  const early = list.filter((s) => s.start > limit);
  if (early.length === 0) return null;
  const last = early.reduce((a, s) => (s.start > a ? s.start : a), 0n);
  const service = early[0].rootService;
  return {
    traces: early.length,
    most: Math.round(Number(last - BigInt(now) * 1_000_000n) / 1e9) * 1e9,
    service: early.every((s) => s.rootService === service) ? service : '',
  };
}

/** Returns the service and the operation by which a trace is known. Both are empty if the root span is missing. */
export const headingOf = (s: TraceSummary): { service: string; operation: string } => s.request ?? { service: s.rootService, operation: s.rootOperation };

/** Returns the services in display order: the root service first, then by span count. */
export function servicesOf(s: TraceSummary): TraceSummary['services'] {
  return [...s.services].sort((a, b) =>
    Number(b.name === s.rootService) - Number(a.name === s.rootService) || b.spans - a.spans || (a.name < b.name ? -1 : 1));
}

/** Returns a title such as "checkout: POST /order", or a placeholder if the root span is missing. */
export function titleOf(s: TraceSummary): string {
  const { service, operation } = headingOf(s);
  return service ? `${isolated(service)}: ${isolated(operation || 'no name')}` : 'No root span';
}

/** Returns the span that matched the search, unless the trace is known by it. */
export function matchToShow(s: TraceSummary): Match | undefined {
  const m = s.match;
  if (s.request) return m?.spanId === s.request.spanId ? undefined : m;
  return m && (m.start !== s.start || m.service !== s.rootService || m.name !== s.rootOperation) ? m : undefined;
}
