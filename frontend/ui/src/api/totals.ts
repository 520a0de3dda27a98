import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { failedCondition } from '../model/traceql';
import { getJSON } from './http';

/** What the TraceQL queries of a time range need in order to count as the other pages do. */
export interface Counting {
  /** Some spans are sampled, so counts need weights. It is absent if that is not known. */
  sampled?: boolean;
  /** The status of some spans does not say whether they have failed. */
  byOutcome: boolean;
  /** The condition for failed spans, if the tenant's rules change the outcomes of some. No field tells them apart then. */
  overruled?: string;
}

/** Asks the rollups, which costs far less than always running the additional queries. If that fails, they are
 * run anyway. */
export async function getCounting(range: { from: number; to: number }): Promise<Counting> {
  try {
    const { value } = await getJSON<api.TotalsResponse>('api/clew/totals', rangeParams(range));
    return { sampled: value.sampledSpans > 0, byOutcome: Boolean(value.byOutcome), overruled: value.overruled };
  } catch {
    return { byOutcome: true };
  }
}

/** Adds the hint that weighs sampled spans to a metrics query, unless there are none. */
export const weighted = (query: string, c: Pick<Counting, 'sampled'>): string => (c.sampled === false ? query : `${query} with (extrapolate=true)`);

/** Returns the condition for the spans that count as failed. */
export const failuresIn = (c: Counting): string => c.overruled ?? failedCondition(c.byOutcome);
