import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';

export type Side = api.TracediffSide;
export type Calls = api.TracediffCalls;
export type DiffRow = api.TracediffRow;
export type DiffAttribute = api.TracediffAttribute;
export type Diff = api.CompareResponse;

/** Only a is required. Without b, the server picks a typical call from the previous hour, or from `ago` earlier. */
export type DiffRequest = Record<'a' | 'b' | 'span' | 'bSpan' | 'ago', string>;

/** Returns the request's non-empty fields as query parameters. */
export const diffQuery = (r: Partial<DiffRequest>): Record<string, string> => Object.fromEntries(Object.entries(r).filter(([, v]) => v));

export const getDiff = (r: DiffRequest, signal?: AbortSignal): Promise<Answer<Diff>> => getJSON<Diff>('api/clew/compare', diffQuery(r), signal);
