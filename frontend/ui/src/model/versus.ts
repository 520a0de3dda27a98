// What the charts of a service, an operation or a dependency are compared with.
import { changeWords, clockRange } from './figures';
import type * as api from './schema';
import type { Counted } from './time-range';

/** The URL parameter with the choice. Without it, the charts compare with the previous period. */
export const versusParam = 'versus';

const days = { yesterday: 1, 'last-week': 7 };

export type EarlierDay = keyof typeof days;
export type Versus = EarlierDay | '';
export type Earlier = api.EarlierResponse;

export const allVersus: Versus[] = ['', 'yesterday', 'last-week'];

export const readVersus = (query: URLSearchParams): Versus => allVersus.find((v) => v === query.get(versusParam)) ?? '';

/** Names a choice for a time range. Before another day than today, it would not be yesterday. */
export function versusWords(versus: Versus, { end }: Counted, now: number): string {
  if (!versus) return 'previous period';
  const isRecent = end >= new Date(now).setHours(0, 0, 0, 0);
  if (versus === 'yesterday') return isRecent ? 'yesterday' : 'day before';
  return isRecent ? 'last week' : 'week before';
}

/** Returns the milliseconds back to the same local time. Across a change of daylight saving time, they are no whole days. */
export function agoAt(at: number, versus: EarlierDay): number {
  const then = new Date(at);
  return at - then.setDate(then.getDate() - days[versus]);
}

/** Returns how far a range moves back. It keeps its length, so only its newest part is sure to have the same local times. */
export const agoOf = ({ start, end }: Counted, versus: EarlierDay, now: number): number => agoAt(Math.max(Math.min(end - 1, now), start), versus);

/** Says which time the dashed lines of the previous period cover. rate is absent if it had no calls. */
export function previousSentence({ start, end }: Counted, rate: readonly (number | null)[] | undefined, now: number): string {
  const time = clockRange(Math.max(2 * start - end, 0), start, false, now);
  if (!rate) return `Too few calls are stored for ${time}, so nothing is compared.`;
  return `The dashed lines show ${time}${rate[0] === null ? ', of which only a part has data' : ''}.`;
}

/** Says which time the dashed lines of an earlier day cover, and what has changed since or why that cannot be said. */
export function earlierSentence(e: Earlier, range: Counted, versus: EarlierDay, now: number): string {
  const time = clockRange(e.start, e.end, false, now);
  if (e.coverage === 'unread') return 'Not all calls could be read, so nothing is compared.';
  if (e.coverage === 'none') return `${e.expired ? `${time} is beyond the retention` : `No calls are stored for ${time}`}, so nothing is compared.`;
  const changes = e.changes?.map(changeWords).join(', ');
  const verdict = {
    whole: changes ? `Since then: ${changes}.` : 'No large change since then.',
    overlap: 'That overlaps the time range, so no totals are compared. Choose a shorter range.',
    part: `A part of that time ${e.expired ? 'is beyond the retention' : 'has no calls'}, so no totals are compared.`,
  }[e.coverage];
  const hasMoved = agoAt(range.start, versus) !== agoOf(range, versus, now);
  return `The dashed lines show ${time}. ${hasMoved ? 'The clocks have changed, so the first hours are not the same local times. ' : ''}${verdict}`;
}
