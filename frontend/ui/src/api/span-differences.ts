import { getJSON, type Answer } from './http';
import type { Selection } from '../model/selection';
import { rangeParams } from '../model/time-range';

export interface DifferentValue {
  value: string;
  /** TraceQL that selects the spans with this value. */
  condition: string;
  /** Fractions from 0 to 1. */
  selected: number;
  rest: number;
}

export interface Difference {
  attribute: string;
  /** From 0 (the same distribution in the selection and the other spans) to 1. */
  score: number;
  /** True if the attribute only repeats the selection's condition. */
  restates: boolean;
  /** True if the values are ranges of numbers. */
  ranges?: boolean;
  /** Sorted from the most typical of the selection to the most typical of the other spans. */
  values: DifferentValue[];
}

export interface Differences {
  /** Span counts. */
  selected: number;
  rest: number;
  /** The stored spans. Present only if the counts and fractions are estimates from sampled spans. */
  stored?: { selected: number; rest: number };
  /** The most different first. */
  attributes: Difference[];
  /** The attributes that have too many distinct values to be compared. */
  skipped?: string[];
  /** The number of omitted attributes, which all have lower scores. */
  more?: number;
  /** A description of the missing data. */
  incomplete?: string;
}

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
