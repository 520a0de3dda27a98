// The ways from a count to its spans, from a span to its pages, and from a name to its page.
import type { Names } from '../model/answers';
import type * as api from '../model/schema';
import type { Converted, FrequentValues, ListQuery } from '../model/summaries';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import { getListing, timeParams } from './summaries';

/** A count of spans, with the first of their traces. */
export type SpansOfCount = Converted<api.SpansResponse>;

export const getSpans = (selection: Record<string, string>, list: ListQuery, signal: AbortSignal): Promise<Answer<SpansOfCount>> =>
  getListing<api.SpansResponse>('api/clew/spans', [], list, signal, selection);

export async function getValuesOfSpans(selection: Record<string, string>, time: { startMin: number; startMax: number }, signal: AbortSignal): Promise<Answer<FrequentValues | undefined>> {
  const got = await getJSON<api.SpansResponse>('api/clew/spans', [...timeParams(time), ...Object.entries(selection), ['values', 'true'], ['limit', '1']], signal);
  return { ...got, value: got.value.values };
}

export const getNames = (range: { from: number; to: number }): Promise<Answer<Names>> => getJSON('api/clew/names', rangeParams(range));

export const getNamesOfSpan = (trace: string, span: string, range: { from: number; to: number }, signal: AbortSignal): Promise<Answer<api.SpanResponse>> =>
  getJSON('api/clew/span', { trace, span, ...rangeParams(range) }, signal);
