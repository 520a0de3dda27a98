import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type Cause = api.DifferencesCause;
export type SpanRef = api.FindingsExample;
export type Harm = api.FindingsHarm;
export type Findings = api.FindingsResponse;

/** Fetches the findings. Without causes, the server reads no spans and responds quickly. */
export const getFindings = (range: { from: number; to: number }, causes: boolean, signal?: AbortSignal, namespaces = ''): Promise<Answer<Findings>> =>
  getJSON<Findings>('api/clew/findings', { ...rangeParams(range), causes: String(causes), ...(namespaces && { namespaces }) }, signal);
