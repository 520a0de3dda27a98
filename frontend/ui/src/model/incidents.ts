// Arranges incidents on a time line.
import type { Finding, Findings } from '../api/findings';
import type { Incident, Review } from '../api/incidents';

export const reviewWords: Record<Review['status'], string> = { acknowledged: 'Acknowledged', dismissed: 'Marked as no problem' };

export interface LineEntry {
  id: string;
  tenant?: string;
  since: number;
  until?: number;
  finding: Finding;
  review?: Review;
}

/** Returns when the problem of an incident ended, which may be before the incident is resolved. */
export const endOf = (i: Incident): number | undefined => i.until ?? i.finding.until;

export const entryOf = (i: Incident): LineEntry => ({ ...i, until: endOf(i) });

/** Returns the findings, the most harmful first and those that are no problem last, and then the other incidents. */
export function lineEntries({ findings, reviews }: Findings, incidents: Incident[]): LineEntry[] {
  const entries = findings.flatMap((f): LineEntry[] =>
    (f.incidentId ? [{ id: f.incidentId, since: f.since, until: f.until, finding: f, review: reviews?.[f.incidentId] }] : []));
  const known = new Set(entries.map((e) => e.id));
  const isDismissed = (e: LineEntry): number => Number(e.review?.status === 'dismissed');
  return [...entries, ...incidents.filter((i) => !known.has(i.id)).map(entryOf)].sort((a, b) => isDismissed(a) - isDismissed(b));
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
