import { APIError, type Answer } from '../../api/http';
import { getPasted } from '../../api/summaries';
import { parseLookback } from '../../model/durations';
import { timeRange, type SearchForm } from '../../model/search-form';
import type { ListQuery, Pasted } from '../../model/summaries';

/** The successively longer ranges in which to look for pasted text. Tickets are often older than an hour. */
const steps = ['24h', '7d', '30d'];

export type Covered = Pick<SearchForm, 'lookback' | 'start' | 'end'>;

/** Returns the steps that reach further back than a range that has been searched. */
export function stepsBeyond(searched: SearchForm, now: number): string[] {
  const from = (timeRange(searched, now)?.from ?? 0) / 1000;
  return steps.filter((lookback) => now - parseLookback(lookback)! < from);
}

export interface LookedBack extends Pasted {
  /** The range that was searched, if it is longer than the requested range. */
  covered: Covered | null;
  /** Why the search was not extended further. */
  stopped: string;
}

/** Looks for pasted text in a range, and extends the range until there is a match. No interval is searched twice.
 * first is the answer for the range itself. It calls onStep before each extension. */
export async function lookBack(text: string, first: Answer<Pasted>, q: ListQuery, now: number, signal: AbortSignal, onStep: (to: Covered) => void): Promise<Answer<LookedBack>> {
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

  let { value, incomplete } = first;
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
      stopped = err.message; // such as a tenant limit; the ranges already searched still count
      break;
    }
  }
  return { value: { ...value, covered, stopped }, incomplete };
}
