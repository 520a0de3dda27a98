import type { OTLPEvent, OTLPResourceSpans, OTLPScopeSpans, OTLPSpan } from '../otlp';
import { serviceIn } from '../trace';

/** A span as one file has it. */
export interface Copy {
  span: OTLPSpan;
  scope: OTLPScopeSpans;
  resource: OTLPResourceSpans;
  /** Whether the file is OTLP. The other formats round times, and lose the types of some values. */
  isExact: boolean;
}

const micros = (nanos: string | undefined): bigint => BigInt(nanos ?? 0) / 1000n;

/** Returns what the copies of a span have in common. Jaeger and Zipkin have its start only in microseconds. */
export const identityOf = ({ span: s, resource }: Copy): string =>
  [s.traceId, s.spanId, s.kind ?? 0, micros(s.startTimeUnixNano), serviceIn(resource.resource?.attributes ?? [])].join(' ');

/** Reports whether a counts rather than b, whichever was read first. */
function prevails(a: Copy, b: Copy): boolean {
  const later = BigInt(a.span.endTimeUnixNano ?? 0) - BigInt(b.span.endTimeUnixNano ?? 0);
  if (later !== 0n) return later > 0n;
  return a.isExact === b.isExact ? JSON.stringify(a.span) >= JSON.stringify(b.span) : a.isExact;
}

function union<T>(own: T[] | undefined, other: T[] | undefined, keyOf: (item: T) => string): T[] | undefined {
  const known = new Set(own?.map(keyOf));
  const more = other?.filter((item) => !known.has(keyOf(item))) ?? [];
  return more.length > 0 ? [...(own ?? []), ...more] : own;
}

const eventKey = (e: OTLPEvent): string => `${micros(e.timeUnixNano)} ${e.name ?? ''}`;

/** Returns the copy that ends last, with the name, attributes, events and links that only the other has. */
export function mergeCopies(a: Copy, b: Copy): Copy {
  const [kept, { span: other }] = prevails(a, b) ? [a, b] : [b, a];
  const own = kept.span;
  const span = {
    ...own,
    name: own.name || other.name,
    attributes: union(own.attributes, other.attributes, (pair) => pair.key),
    events: union(own.events, other.events, eventKey),
    links: union(own.links, other.links, (l) => `${l.traceId} ${l.spanId}`),
  };
  return { ...kept, span };
}
