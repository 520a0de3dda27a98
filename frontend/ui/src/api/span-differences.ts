import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';
import type { Selection } from '../model/selection';
import { rangeParams } from '../model/time-range';

export type DifferentValue = api.DifferencesValue;
export type Difference = api.DifferencesDifference;
export type Differences = api.DifferencesResponse;

/** Fetches how the selected spans differ from the other matching spans. */
export async function getDifferences(spans: string, s: Selection, time: { from: number; to: number }, signal: AbortSignal): Promise<Answer<Differences>> {
  if ((s.from ?? 0) >= time.to || (s.to ?? Infinity) <= (s.from ?? time.from)) return { value: { selected: 0, rest: 0, attributes: [] }, incomplete: null };
  const params: Record<string, string> = { q: spans, selection: s.spanset, ...rangeParams(time), limit: '50' };
  if (s.from !== null || s.to !== null) {
    const { start, end } = rangeParams({ from: s.from ?? time.from, to: s.to ?? time.to });
    Object.assign(params, { selectionStart: start, selectionEnd: end });
  }
  return getJSON<Differences>('api/clew/differences', params, signal);
}
