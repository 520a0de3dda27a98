// The ways from a count to its spans, from a span to its pages, and from a name to its page.
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';
import { getListing, type Converted, type ListQuery } from './summaries';

/** A count of spans, with the first of their traces. */
export type SpansOfCount = Converted<api.SpansResponse>;
export type Names = api.NamesResponse;

export const getSpans = (selection: Record<string, string>, list: ListQuery, signal: AbortSignal): Promise<Answer<SpansOfCount>> =>
  getListing<api.SpansResponse>('api/clew/spans', [], list, signal, selection);

export const getNames = (range: { from: number; to: number }): Promise<Answer<Names>> => getJSON('api/clew/names', rangeParams(range));

export const getNamesOfSpan = (trace: string, span: string, range: { from: number; to: number }, signal: AbortSignal): Promise<Answer<api.SpanResponse>> =>
  getJSON('api/clew/span', { trace, span, ...rangeParams(range) }, signal);
