// What a count stands for. Its link carries all of that, so that the Traces tab can show the same spans.
import type { Subject } from './subject';
import { countedParam, type Counted } from './time-range';

/** The spans behind a count. */
export interface CountedSpans {
  /** Whose page lists them. */
  subject?: Subject;
  /** A whole TraceQL spanset. The default is the calls of the subject. */
  q?: string;
  /** Describes q in the plural: "calls from cart to redis". */
  what?: string;
  /** Only those that have failed. */
  failed?: boolean;
  /** The time that was counted. */
  time: Counted;
}

/** A count, and the time that it covers. */
export interface Claim extends Counted {
  count: number;
}

/** Returns the parameters of the Traces tab for a count. */
export function countedParams(count: number, { q, what, failed, time }: CountedSpans): Record<string, string> {
  return {
    ...(q && { q }), ...(what && { what }), ...(failed && { failed: 'true' }),
    [countedParam]: [count, time.start, time.end].map(Math.round).join('-'),
  };
}

/** Reads the count that has led to this page. It ignores an invalid one. */
export function readClaim(query: URLSearchParams): Claim | undefined {
  const [count, start, end] = /^(\d{1,15})-(\d{1,13})-(\d{1,13})$/.exec(query.get(countedParam) ?? '')?.slice(1).map(Number) ?? [];
  return start < end ? { count, start, end } : undefined;
}
