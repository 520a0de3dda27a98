import { rangeParams } from '../model/time-range';
import type { Estimate } from './graph';
import { getJSON, type Answer } from './http';
import type { Review } from './incidents';

/** A value, a few values or a range of an attribute that the affected calls have in common. */
export interface Cause {
  /** In TraceQL syntax. */
  attribute: string;
  value: string;
  condition: string;
  /** The fraction of the affected calls that have the value. `others` is the fraction of the other calls. */
  affected: number;
  others: number;
  /** The attribute changed in all calls at once, and `others` is the fraction of the calls before. */
  changed?: boolean;
  /** The one operation that the fractions cover, if the finding has several. */
  operation?: string;
  /** How many minutes of the finding the fractions cover, if not all. */
  minutes?: number;
}

export interface SpanRef {
  traceId: string;
  spanId: string;
}

/** What users' requests have suffered. waited is the sum of the delays. */
export interface Harm {
  lost: number;
  delayed: number;
  waited: number;
  /** The same for messages and runs of jobs. */
  background?: Harm;
}

/** The figures of a harm that were counted in all traces. */
export interface Counts {
  lost?: number;
  delayed?: number;
  background?: Counts;
}

/** One incident. Times are Unix milliseconds, and durations are seconds. */
export interface Finding extends Estimate {
  id: string;
  kind: 'slow' | 'errors' | 'creep' | 'status' | 'silent' | 'traffic' | 'lag' | 'calls';
  severity?: 'critical' | 'major' | 'minor';
  /** Where time is lost or failures arise. For a wait, `wait` is the mean time between the two spans of a call. */
  origin?: 'own' | 'wait' | 'dependency';
  wait?: { before: number; now: number };
  /** The blamed service sends no spans at all. */
  down?: boolean;
  /** The queue of a lag, what the service calls more often, or the database of a pool that it waits for. */
  peer?: string;
  statusCode?: string;
  statement?: string;
  harm?: Harm;
  counted?: Counts;
  /** The condition for the one version, region or pod that the numbers cover. */
  only?: string;
  /** Absent if the request selects an environment, or if the spans name none. */
  environment?: string;
  /** Sentences about the origin, the harm and the other effects. */
  details?: string[];
  service: string;
  serviceNamespace?: string;
  operation?: string;
  dependency?: string;
  /** The stable ID of its incident. */
  incidentId?: string;
  since: number;
  /** Absent while the finding is ongoing. */
  until?: number;
  title: string;
  measure: string;
  before: number;
  now: number;
  calls: number;
  series: { start: number; step: number; values: (number | null)[] };
  causes?: Cause[];
  /** Only if this is set does an empty list of causes mean that no attribute distinguishes the affected calls. */
  attributesCompared?: boolean;
  message?: string;
  /** Upstream callers that are affected but are not the cause. */
  suffering?: string[];
  /** TraceQL for all relevant calls. The next field selects the affected calls. */
  query: string;
  selection: string;
  example?: SpanRef;
  normal?: SpanRef;
}

export interface Findings {
  findings: Finding[];
  /** By incidentId. */
  reviews?: Record<string, Review>;
  /** What the analysis has left out, in clauses that are separated by semicolons. */
  incomplete?: string;
}

/** Fetches the findings. Without causes, the server reads no spans and responds quickly. */
export const getFindings = (range: { from: number; to: number }, causes: boolean, signal?: AbortSignal): Promise<Answer<Findings>> =>
  getJSON<Findings>('api/clew/findings', { ...rangeParams(range), causes: String(causes) }, signal);
