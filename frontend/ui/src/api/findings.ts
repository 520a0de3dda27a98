import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

/** What the affected calls share. */
export interface Cause {
  /** As TraceQL writes it. */
  attribute: string;
  value: string;
  condition: string;
  /** The share of the affected calls that have it, and of the others. */
  affected: number;
  others: number;
}

export interface SpanRef {
  traceId: string;
  spanId: string;
}

/** Something that is wrong. Times are milliseconds since 1970, durations seconds. */
export interface Finding {
  id: string;
  kind: 'slow' | 'errors';
  service: string;
  operation?: string;
  dependency?: string;
  since: number;
  /** Absent while it goes on. */
  until?: number;
  title: string;
  measure: string;
  before: number;
  now: number;
  calls: number;
  series: { start: number; step: number; values: (number | null)[] };
  causes?: Cause[];
  message?: string;
  /** Callers that only suffer from it. */
  suffering?: string[];
  /** All calls in question, and the affected ones. */
  query: string;
  selection: string;
  example?: SpanRef;
  normal?: SpanRef;
}

export interface Findings {
  findings: Finding[];
}

/** Without causes no spans are read, and the answer is there at once. */
export const getFindings = (range: { from: number; to: number }, causes: boolean, signal?: AbortSignal): Promise<Answer<Findings>> =>
  getJSON<Findings>('api/clew/findings', { ...rangeParams(range), causes: String(causes) }, signal);
