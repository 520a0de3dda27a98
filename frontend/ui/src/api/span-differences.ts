import { getJSON, type Answer } from './http';
import type { Selection } from '../model/selection';
import { rangeParams } from '../model/time-range';

export interface DifferentValue {
  value: string;
  /** TraceQL that selects the spans with it. */
  condition: string;
  /** Shares of 1. */
  selected: number;
  rest: number;
}

export interface Difference {
  attribute: string;
  /** From 0, the same in the selection and the rest, to 1. */
  score: number;
  /** It only says again what was selected by. */
  restates: boolean;
  /** From the most typical of the selection to the most typical of the rest. */
  values: DifferentValue[];
}

export interface Differences {
  /** Spans. */
  selected: number;
  rest: number;
  /** The most different first. */
  attributes: Difference[];
  /** Attributes that differ less than all of these. */
  more?: number;
  /** What it lacks, in words. */
  incomplete?: string;
}

/** How a selection of some spans differs from the rest of them. */
export async function getDifferences(spans: string, s: Selection, time: { from: number; to: number }, signal: AbortSignal): Promise<Answer<Differences>> {
  if ((s.from ?? 0) >= time.to || (s.to ?? Infinity) <= (s.from ?? time.from)) return { value: { selected: 0, rest: 0, attributes: [] }, incomplete: null };
  const params: Record<string, string> = { q: spans, selection: s.spanset, ...rangeParams(time), limit: '50' };
  if (s.from !== null || s.to !== null) {
    const { start, end } = rangeParams({ from: s.from ?? time.from, to: s.to ?? time.to });
    Object.assign(params, { selectionStart: start, selectionEnd: end });
  }
  return getJSON<Differences>('api/clew/differences', params, signal);
}
