// Arranges incidents on a time line.
import type { Incident, Review } from '../api/incidents';

export const reviewWords: Record<Review['status'], string> = { acknowledged: 'Acknowledged', dismissed: 'Dismissed' };

/** Returns when the problem of an incident ended, which may be before the incident is resolved. */
export const endOf = (i: Incident): number | undefined => i.until ?? i.finding.until;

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
