import type { ErrorGroup, ErrorGroups } from './answers';
import { present } from './clock';
import { clockRange, clockTime } from './figures';
import { untilNow } from './time-range';
import { anyOf, ofOperation, ofService, spanset } from './traceql';

/** The placeholder for a variable or truncated part of a text. */
export const gap = '<*>';

const typeIsCode = ({ type, code }: ErrorGroup): boolean => type === code || code?.split(' ')[1] === type;

/** Returns a group's status code, unless that is its title. */
export const codeOf = (g: ErrorGroup): string => (typeIsCode(g) ? '' : g.code ?? '');

/** Returns a group's title, which is shown beside its message. */
export const titleOf = (g: ErrorGroup): string => (typeIsCode(g) && g.code) || g.type || (g.exception ? 'Exception' : g.message || (g.mixed && !g.peer) ? 'Failed' : `${g.operation || 'A span'} failed`);

/** Returns a group's message, or else what its example has logged. */
export const wordsOf = (g: ErrorGroup): string | undefined => g.message || g.example.message;

export const placeOf = ({ place }: ErrorGroup): string => [place?.function, place?.file].filter(Boolean).join(' in ');

/** Describes the root cause, or returns '' if there is none. */
export function causeOf({ cause }: ErrorGroup): string {
  const text = [cause?.type, cause?.message].filter(Boolean).join(': ');
  return text && `Caused by ${text}${cause?.more ? ` and ${cause.more} more` : ''}`;
}

/** Reports whether every word of the filter occurs somewhere in the group. */
export function fits(g: ErrorGroup, filter: string): boolean {
  const shares = [...g.operations, ...g.versions].map((s) => `${s.service} ${s.name ?? ''}`);
  const text = [titleOf(g), g.code, g.peer, g.message, g.example.message, causeOf(g), placeOf(g), ...shares].join(' ').toLowerCase();
  return filter.toLowerCase().split(/[\s"“”]+/).every((word) => text.includes(word));
}

/** The maximum number of alternatives in a generated condition. */
const maxListed = 6;

/** Returns the baseline spanset for a group: the spans of its services and operations. A list that is too long is
 * left out. */
export function peersOf(g: ErrorGroup, sidecars: Record<string, string[]> = {}): string {
  const listed = (conditions: string[]): string => {
    const all = [...new Set(conditions)];
    if (all.length > maxListed || all.some((c) => c.includes(gap))) return '';
    return anyOf(all);
  };
  const names = g.services.flatMap(({ service }) => [service, ...(Object.hasOwn(sidecars, service) ? sidecars[service] : [])]);
  return spanset(listed(names.map(ofService)), listed(g.operations.map((o) => ofOperation(o.name ?? ''))));
}

/** Returns a group's points, with null where not all spans were counted, and in the future. */
export const countedPoints = (g: ErrorGroup, a: ErrorGroups): (number | null)[] =>
  untilNow(g.points, a.start, a.step * 1000).map((n, i) => (a.start + i * a.step * 1000 < (a.countedFrom ?? 0) ? null : n));

const calm = { least: 2 * 60e3, long: 10 * 60e3, missingErrors: 8 };

/** Reports whether a group's errors had stopped by the end of the time range. The server judges calls by the same rule. */
export function hasStopped(g: ErrorGroup, a: ErrorGroups): boolean {
  const since = Math.min(a.end, present()) - g.last;
  const missing = since * g.count / Math.max(g.last - g.first, calm.least);
  return since >= calm.long || (since >= calm.least && missing >= calm.missingErrors);
}

/** Describes when a group first appeared, and the evidence for that. */
export function historyOf(g: ErrorGroup, a: ErrorGroups): string {
  const since = clockTime(g.since);
  switch (g.state) {
    case 'new':
      if (a.countedFrom) return `New: not seen from ${clockRange(a.beforeStart, a.start)}, and present since at least ${since}.`;
      return a.nothingBefore ? `New since ${since}, well after the first errors of other groups.` : `New since ${since}: not seen from ${clockTime(a.beforeStart)} until then.`;
    case 'returned':
      return `Returned at ${since}. Before that it was last seen at ${clockTime(g.lastBefore ?? 0)}.`;
    case 'ongoing':
      return `Not new: it also occurred before this time range, last at ${clockTime(g.lastBefore ?? 0)}.`;
    default:
      return `First seen at ${since} in this time range. Clew cannot tell whether it is new.`;
  }
}
