import type { ErrorGroup, ErrorGroups } from '../api/errors';
import { clockTime } from './figures';
import { ofService, quote, spanset } from './traceql';

/** Stands in a text for what varies, or was cut off. */
export const gap = '<*>';

/** What a group is called; its message stands beside that. */
export const titleOf = (g: ErrorGroup): string => g.type || (g.exception ? 'Exception' : g.message || g.mixed ? 'Failed' : `${g.operation || 'A span'} failed`);

export const placeOf = ({ place }: ErrorGroup): string => [place?.function, place?.file].filter(Boolean).join(' in ');

/** The root cause in words, or nothing. */
export function causeOf({ cause }: ErrorGroup): string {
  const text = [cause?.type, cause?.message].filter(Boolean).join(': ');
  return text && `Caused by ${text}${cause?.more ? ` and ${cause.more} more` : ''}`;
}

/** Whether each word of a filter is somewhere in the group. */
export function fits(g: ErrorGroup, filter: string): boolean {
  const shares = [...g.operations, ...g.versions].map((s) => `${s.service} ${s.name ?? ''}`);
  const text = [titleOf(g), g.message, g.example.message, causeOf(g), placeOf(g), ...shares].join(' ').toLowerCase();
  return filter.toLowerCase().split(/[\s"“”]+/).every((word) => text.includes(word));
}

/** A spanset has so many alternatives at most. */
const maxListed = 6;

/** The spans that a group is compared with: those of its services and operations, as far as these are few. */
export function peersOf(g: ErrorGroup): string {
  const anyOf = (conditions: string[]): string => {
    const all = [...new Set(conditions)];
    if (all.length > maxListed || all.some((c) => c.includes(gap))) return '';
    return all.length > 1 ? `(${all.join(' || ')})` : all.join('');
  };
  return spanset(anyOf(g.services.map((s) => ofService(s.service))), anyOf(g.operations.map((o) => `name = ${quote(o.name ?? '')}`)));
}

/** The points of a group; null where not all spans were counted. */
export const countedPoints = (g: ErrorGroup, a: ErrorGroups): (number | null)[] =>
  g.points.map((n, i) => (a.start + i * a.step * 1000 < (a.countedFrom ?? 0) ? null : n));

/** Says since when a group is there, and what that rests on. */
export function historyOf(g: ErrorGroup, a: ErrorGroups): string {
  const since = clockTime(g.since);
  switch (g.state) {
    case 'new':
      if (a.countedFrom) return `New: not seen from ${clockTime(a.beforeStart)} to ${clockTime(a.start)}, and there since ${since} or longer.`;
      return a.nothingBefore ? `New since ${since}, well after the first errors of others.` : `New since ${since}: not seen from ${clockTime(a.beforeStart)} until then.`;
    case 'returned':
      return `Back since ${since}, after it was last seen at ${clockTime(g.lastBefore ?? 0)}.`;
    case 'ongoing':
      return `It was there before this time, last at ${clockTime(g.lastBefore ?? 0)}.`;
    default:
      return `First seen at ${since} in this time. Whether it is new is not known.`;
  }
}
