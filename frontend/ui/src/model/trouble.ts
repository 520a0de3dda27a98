// Tells the trouble that goes on from that which has ended. Only the former is red, and has the present tense.
import { clockTime } from './figures';
import type { Health, Row, Trouble } from './service-map';

const hasEnded = (h: Health, trouble: Trouble): boolean => Boolean(h.ended?.some((e) => e.trouble === trouble));

/** Leaves in trouble only what goes on. The server lists there all that the figures of the time range show. */
export function asOfNow<T extends Health>(h: T): T {
  if (!h.ended) return h;
  const trouble = h.trouble?.filter((t) => !hasEnded(h, t));
  return { ...h, trouble: trouble?.length ? trouble : undefined };
}

/** Also drops a change for the worse that is over. */
export function rowAsOfNow(row: Row): Row {
  const { change } = row;
  const isOver = change?.worse && change.of !== 'rate' && hasEnded(row, change.of === 'errors' ? 'failing' : 'slower');
  return asOfNow(isOver ? { ...row, change: undefined } : row);
}

/** Reports whether the time range has a trouble, now or earlier. */
export const hadTrouble = (h: Health, trouble: Trouble): boolean => hasEnded(h, trouble) || Boolean(h.trouble?.includes(trouble));

/** Reports whether a figure of the time range is red. Where an incident has its own figure, that is the only red one. */
export const marksFigure = (h: Health, trouble: Trouble): boolean => !h.problem?.isCause && Boolean(h.trouble?.includes(trouble));

export const isUnhealthy = (h: Health): boolean => Boolean(h.trouble ?? h.problem);

/** An end has its date only if that is not the day of the start. */
const timesOf = (e: { since: number; until: number }): string => `${clockTime(e.since)}–${clockTime(e.until, false, e.since)}`;

/** ["failed 12:59–13:02 and 13:10–13:12", "was slow 13:20–13:25"]. Slowness within a failure adds only words. */
export function endedWords({ ended: all = [] }: Health): string[] {
  const failures = all.filter((e) => e.trouble === 'failing');
  const ended = all.filter((e) => failures.includes(e) || !failures.some((f) => f.since <= e.since && e.until <= f.until));
  return [...new Set(ended.map((e) => e.trouble))].map((trouble) => {
    const times = ended.filter((e) => e.trouble === trouble).map(timesOf);
    return `${trouble === 'failing' ? 'failed' : 'was slow'} ${times.join(' and ')}`;
  });
}

/** The worst of what has ended, short enough for a node of the map. It is empty while anything else is wrong. */
export function endedBriefly(h: Health): string {
  const worst = h.ended?.[0];
  return worst && !isUnhealthy(h) ? `${worst.trouble === 'failing' ? 'failed' : 'slow'} ${timesOf(worst)}` : '';
}

/** The colour of a chart's errors. */
export const errorsColor = (h: Health): string => (hasEnded(h, 'failing') && !h.problem ? 'var(--ink-2)' : 'var(--error)');
