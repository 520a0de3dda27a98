import type { OTLPKeyValue, OTLPLink, OTLPResourceSpans, OTLPSpan, OTLPValue } from '../otlp';
import { fields, id, isFields, kind, nanos, objects, statusCode, text, type Fields } from './loose';

const snakeNames = new Map<string, string>();

/** Returns a field by its JSON name or its .proto name. */
function get(o: Fields, name: string): unknown {
  if (!snakeNames.has(name)) snakeNames.set(name, name.replace(/[A-Z]/g, (c) => `_${c.toLowerCase()}`));
  return o[name] ?? o[snakeNames.get(name)!] ?? undefined;
}

/** Converts OTLP JSON, including Tempo's "batches" variant. Returns null for any other document. */
export function fromOTLP(doc: Fields): OTLPResourceSpans[] | null {
  const all = get(doc, 'resourceSpans') ?? doc.batches;
  if (!Array.isArray(all)) return null;
  return objects(all).map((rs) => ({
    resource: attributed(fields(rs.resource)),
    schemaUrl: optional(get(rs, 'schemaUrl')),
    scopeSpans: objects(get(rs, 'scopeSpans') ?? get(rs, 'instrumentationLibrarySpans')).map((ss) => {
      const scope = fields(ss.scope ?? get(ss, 'instrumentationLibrary'));
      return {
        scope: { name: optional(scope.name), version: optional(scope.version), ...attributed(scope) },
        schemaUrl: optional(get(ss, 'schemaUrl')),
        spans: objects(ss.spans).map(span),
      };
    }),
  }));
}

const optional = (v: unknown): string | undefined => text(v) || undefined;
const count = (v: unknown): number | undefined => Number(text(v)) || undefined;
const time = (o: Fields, name: string): string => String(nanos(get(o, name), 1));
const some = <T>(list: T[]): T[] | undefined => (list.length > 0 ? list : undefined);
const attributed = (o: Fields) => ({ attributes: some(pairs(o.attributes, 0)), droppedAttributesCount: count(get(o, 'droppedAttributesCount')) });
const context = (o: Fields) => ({ traceId: id(get(o, 'traceId'), 16), spanId: id(get(o, 'spanId'), 8), traceState: optional(get(o, 'traceState')) });

const isChildOf = (l: OTLPLink): boolean => l.attributes?.find((a) => a.key === 'opentracing.ref_type')?.value?.stringValue === 'child_of';

/** Applies the server's rule (storage/trace/parent.go): without a parent ID, the first child_of link into the span's
 * own trace names the parent. */
const parentOf = (named: string, ownLinks: OTLPLink[]): string | undefined =>
  [named, ...ownLinks.filter(isChildOf).map((l) => l.spanId)].find(Boolean);

function span(s: Fields): OTLPSpan {
  const status = fields(s.status);
  const own = context(s);
  const links = objects(s.links).map((l) => ({ ...context(l), ...attributed(l) }));
  return {
    ...own,
    parentSpanId: parentOf(id(get(s, 'parentSpanId'), 8), links.filter((l) => l.traceId === own.traceId)),
    name: text(s.name),
    kind: kind(s.kind),
    startTimeUnixNano: time(s, 'startTimeUnixNano'),
    endTimeUnixNano: time(s, 'endTimeUnixNano'),
    ...attributed(s),
    events: some(objects(s.events).map((e) => ({ timeUnixNano: time(e, 'timeUnixNano'), name: text(e.name), ...attributed(e) }))),
    droppedEventsCount: count(get(s, 'droppedEventsCount')),
    links: some(links),
    droppedLinksCount: count(get(s, 'droppedLinksCount')),
    status: { code: statusCode(status.code), message: optional(status.message) },
    flags: count(s.flags),
  };
}

const pairs = (list: unknown, depth: number): OTLPKeyValue[] => objects(list).map((a) => ({ key: text(a.key), value: value(a.value, depth) }));

/** Values nested deeper than this are converted to strings. */
const deepest = 32;

function value(v: unknown, depth: number): OTLPValue {
  if (v === undefined || v === null) return {};
  if (!isFields(v) || depth > deepest) return { stringValue: text(v) };
  const has = (name: string): boolean => get(v, name) !== undefined;
  const scalar = (name: string): string => text(get(v, name));
  if (has('stringValue')) return { stringValue: scalar('stringValue') };
  if (has('intValue')) return /^-?\d+$/.test(scalar('intValue')) ? { intValue: scalar('intValue') } : { stringValue: scalar('intValue') };
  if (has('boolValue')) return { boolValue: scalar('boolValue') === 'true' };
  if (has('bytesValue')) return { bytesValue: scalar('bytesValue') };
  if (has('doubleValue')) {
    const n = Number(scalar('doubleValue'));
    return { doubleValue: Number.isFinite(n) ? n : String(n) };
  }
  if (has('arrayValue')) return { arrayValue: { values: objects(fields(get(v, 'arrayValue')).values).map((x) => value(x, depth + 1)) } };
  if (has('kvlistValue')) return { kvlistValue: { values: pairs(fields(get(v, 'kvlistValue')).values, depth + 1) } };
  return {};
}
