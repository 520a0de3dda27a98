import { present } from '../../../model/clock';
import type { OTLPKeyValue, OTLPValue } from '../../../model/otlp';
import { fixedRange, rangeQuery, type TimeRange } from '../../../model/time-range';
import { attribute, quote, spanset } from '../../../model/traceql';
import { textOf, typeOf } from '../../../model/values';

/** An attribute's TraceQL scope. */
export type Scope = 'span' | 'resource' | 'event' | 'link' | 'instrumentation';

/** Returns a value as a typed TraceQL literal, or null if TraceQL cannot express it. */
function literal(v: OTLPValue | undefined): string | null {
  const text = textOf(v);
  switch (typeOf(v)) {
    case 'string': return quote(text);
    case 'bool': return text;
    case 'int': return text === '-9223372036854775808' ? 'minInt' : text;
    case 'double': return /^-?\d+$/.test(text) ? `${text}.0` : /^-?[\d.]+(e[-+]\d+)?$/.test(text) ? text : null;
    default: return null;
  }
}

/** A longer value would make a URL that proxies reject. */
const longest = 2000;

const halfHour = 1800e3;

/** Returns the time range for a link from a span that starts at a time, in milliseconds: the current one, unless the
 * span is outside it. */
export const rangeWith = (at: number, current?: TimeRange): TimeRange =>
  (current && at >= current.from && (at < current.to || (current.lookback && at <= present())) ? current : fixedRange(Math.max(0, at - halfHour), at + halfHour));

/** Returns the Explore parameters for spans with this attribute, over a range that contains `at`. Returns null if the
 * attribute cannot be queried. */
export function exploreQuery(scope: Scope, a: OTLPKeyValue, at: number, current: TimeRange): Record<string, string> | null {
  const value = literal(a.value);
  if (value === null || value.length > longest || !a.key) return null;
  const q = spanset(`${attribute(scope, a.key)} = ${value}`);
  return { q, ...rangeQuery(rangeWith(at, current)) };
}
