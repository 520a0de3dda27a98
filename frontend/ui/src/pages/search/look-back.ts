import { APIError, type Answer } from '../../api/http';
import { getPasted, type ListQuery, type Pasted } from '../../api/summaries';
import { parseLookback } from '../../model/durations';
import type { SearchForm } from '../../model/search-form';

/** How far back a pasted text is looked for, step by step: tickets are older than an hour. */
const steps = ['24h', '7d', '30d'];

export type Covered = Pick<SearchForm, 'lookback' | 'start' | 'end'>;

export interface LookedBack extends Pasted {
  /** The time that was looked through, if that is more than was asked for. */
  covered: Covered | null;
  /** Why it was not looked further. */
  stopped: string;
}

/** Looks for a pasted text in a range and, until there is something, in more and more time around
 * it. No time is read twice. onStep is told before each further step. */
export async function lookBack(text: string, q: ListQuery, now: number, signal: AbortSignal, onStep: (to: Covered) => void): Promise<Answer<LookedBack>> {
  const further: [Covered, Pick<ListQuery, 'startMin' | 'startMax'>][] = [];
  if (q.startMax !== undefined && q.startMax + 1000 < now) {
    further.push([{ lookback: 'custom', start: q.startMin * 1000, end: null }, { startMin: q.startMax + 1, startMax: undefined }]);
  }
  let from = q.startMin;
  for (const lookback of steps) {
    const startMin = now - parseLookback(lookback)!;
    if (startMin >= from) continue;
    further.push([{ lookback, start: null, end: null }, { startMin, startMax: from - 1 }]);
    from = startMin;
  }

  let { value, incomplete } = await getPasted(text, q, signal);
  let covered: Covered | null = null;
  let stopped = '';
  for (const [to, time] of further) {
    if (value.traces.length > 0) break;
    onStep(to);
    try {
      const a = await getPasted(text, { ...q, ...time }, signal);
      [value, incomplete, covered] = [a.value, incomplete ?? a.incomplete, to];
    } catch (err) {
      if (!(err instanceof APIError)) throw err;
      stopped = err.message; // such as the limit of a tenant: what was looked through still counts
      break;
    }
  }
  return { value: { ...value, covered, stopped }, incomplete };
}
