// Arranges incidents on a time line.
import type { History, Incident, Review } from './answers';

export const reviewWords: Record<Review['status'], string> = { acknowledged: 'Acknowledged', dismissed: 'Dismissed' };

/** Returns when the problem of an incident ended, which may be before the incident is resolved. */
export const endOf = (i: Incident): number | undefined => i.finding.until ?? i.until;

/** Gives an incident the start of its finding, which is all that the start page, the map and the services have of it. */
export const withOneStart = (i: Incident): Incident => ({ ...i, since: i.finding.since });

/** Adds the result of examining a recent time to all stored incidents. It is the newer account of those that both have. */
export function withRecent(stored: History, recent?: History): History {
  if (!recent) return stored;
  const incidents = new Map([...stored.incidents, ...recent.incidents].map((i) => [`${i.tenant} ${i.id}`, i]));
  const lacks = new Map([...stored.lacks ?? [], ...recent.lacks ?? []].map((l) => [l.text, l]));
  return {
    ...stored,
    incidents: [...incidents.values()].sort((a, b) => b.since - a.since),
    lacks: stored.lacks || recent.lacks ? [...lacks.values()].filter((l) => l.kind !== 'only_stored') : undefined,
    hidden: Math.max(stored.hidden ?? 0, recent.hidden ?? 0) || undefined,
  };
}

/** The time that some incidents cover, with a margin. It has at least ten minutes, so that a short one does not look long. */
export function axisOf(list: Incident[], now: number): { from: number; to: number } {
  const first = Math.min(...list.map((i) => i.since));
  const last = Math.max(...list.map((i) => endOf(i) ?? now));
  const length = Math.max(last - first, 10 * 60e3);
  return { from: last - 1.03 * length, to: last + 0.03 * length };
}

const tickMinutes = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880];

/** Returns at most max round local times between from and to, and none so near an end that its label would be cut. */
export function clockTicks(from: number, to: number, max: number): number[] {
  const rough = (to - from) / max / 60e3;
  const step = 60e3 * (tickMinutes.find((m) => m >= rough) ?? Math.ceil(rough / 1440) * 1440);
  const offset = new Date(to).getTimezoneOffset() * 60e3;
  const margin = (to - from) / 12;
  const ticks: number[] = [];
  for (let at = Math.ceil((from + margin - offset) / step) * step + offset; at < to - margin; at += step) ticks.push(at);
  return ticks;
}
