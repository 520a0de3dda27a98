import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { getJSON } from './http';

/** What the TraceQL queries of a time range need in order to count as the other pages do. */
export interface Counting {
  /** Some spans are sampled, so counts need weights. */
  sampled: boolean;
  /** The status of some spans does not say whether they have failed. */
  byOutcome: boolean;
}

/** Asks the rollups, which costs far less than always running the additional queries. If that fails, queries count
 * stored spans by their status. */
export async function getCounting(range: { from: number; to: number }): Promise<Counting> {
  try {
    const { value } = await getJSON<api.TotalsResponse>('api/clew/totals', rangeParams(range));
    return { sampled: value.sampledSpans > 0, byOutcome: Boolean(value.byOutcome) };
  } catch {
    return { sampled: false, byOutcome: false };
  }
}

/** Adds the hint that weighs sampled spans to a metrics query, if there are such spans. */
export const weighted = (query: string, c: Pick<Counting, 'sampled'>): string => (c.sampled ? `${query} with (extrapolate=true)` : query);

/** Returns the field to group by in order to tell failed spans from others, and the value that those have. */
export const failureLabel = (c: Pick<Counting, 'byOutcome'>): { key: string; value: string } =>
  (c.byOutcome ? { key: 'span:outcome', value: 'failed' } : { key: 'status', value: 'error' });
