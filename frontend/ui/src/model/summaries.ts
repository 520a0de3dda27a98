// What a list of traces is asked with, and what it holds.
import type * as api from './schema';

export type Sort = 'newest' | 'slowest';

/** The time range, limit and order of a trace list. */
export interface ListQuery {
  /** Milliseconds since 1970, both included. */
  startMin: number;
  /** Undefined means no end, so that traces with future timestamps are included. */
  startMax?: number;
  limit: number;
  /** "slowest" considers all traces in the range, and "slowest-span" compares their matching spans. */
  sort?: Sort | 'slowest-span';
  /** Says that errors were asked for, so that even a successful request opens at its error. */
  ofErrors?: boolean;
}

export interface SummaryQuery extends ListQuery {
  /** Empty: any service. */
  service?: string;
  operation?: string;
  /** Go durations: "1.2s", "100ms". */
  durationMin?: string;
  durationMax?: string;
  /** Values match by their text; error=true matches the spans that have failed. */
  attributes?: Record<string, string>;
  /** Values to match under any key. */
  values?: string[];
  /** TraceQL that selects spans, as one more condition. */
  q?: string;
  /** Stages of TraceQL that follow all other conditions. */
  narrow?: string;
  /** Lets each condition hold in another span, and makes the durations those of the whole trace. */
  anywhere?: boolean;
}

/** With start in nanoseconds since 1970, and duration in nanoseconds. */
export type InNanos<T> = Omit<T, 'start'> & { start: bigint };
export type Converted<T> = Omit<T, 'traces'> & { traces: TraceSummary[] };

export type FoundValue = api.FoundValue;
export type Match = InNanos<api.ListedSpan>;
export type TraceSummary = InNanos<Omit<api.ListedTrace, 'match'>> & { rootService: string; rootOperation: string; match?: Match; opensAt?: string };
export type Listing = Converted<api.TraceList>;
export type Pasted = Converted<api.FindResponse>;
export type FrequentValues = NonNullable<api.SpansResponse['values']>;
