import type { Answer } from './http';
import { getSummaries, type TraceSummary } from './summaries';

export interface SlowestQuery {
  service: string;
  operation?: string;
  attributes?: Record<string, string>;
  /** Milliseconds since 1970. */
  from: number;
  to: number;
  limit: number;
}

/** Fetches the slowest traces that have a span of the service in the range, slowest first. Each trace's match is
 * the first such span. */
export async function getSlowest({ from, to, ...rest }: SlowestQuery, signal?: AbortSignal): Promise<Answer<TraceSummary[]>> {
  const a = await getSummaries({ ...rest, startMin: from, startMax: to, sort: 'slowest' }, signal);
  return { ...a, value: a.value.traces };
}
