import type { OTLPKeyValue, OTLPResourceSpans } from '../otlp';
import { fields, id, kind, nanos, objects, text, Unreadable, type Fields } from './loose';
import { Batches, stringPair } from './tags';

export const isZipkin = (doc: Fields): boolean => 'traceId' in doc && 'id' in doc;

const service = (s: Fields): string => text(fields(s.localEndpoint).serviceName);
const address = (s: Fields): string => text(fields(s.localEndpoint).ipv4 ?? fields(s.localEndpoint).ipv6);
const process = (s: Fields): string => `${service(s)}\0${address(s)}`;
const key = (s: Fields, span: unknown): string => `${id(s.traceId, 16)} ${id(span, 8)}`;

/** Merges partial spans. A process may report more data for a span later, without a timestamp. */
function joined(spans: Fields[]): Fields[] {
  const place = (s: Fields): string => `${key(s, s.id)} ${process(s)}`;
  const whole = spans.filter((s) => s.timestamp).map((s) => ({ ...s }));
  const byPlace = new Map(whole.map((s) => [place(s), s]));
  for (const part of spans.filter((s) => !s.timestamp)) {
    const s = byPlace.get(place(part));
    if (!s) whole.push(part);
    else Object.assign(s, { ...part, ...s, tags: { ...fields(s.tags), ...fields(part.tags) }, annotations: [...objects(s.annotations), ...objects(part.annotations)] });
  }
  return whole;
}

/** Converts Zipkin v2 spans, where times are in microseconds. */
export function fromZipkin(reported: Fields[]): OTLPResourceSpans[] {
  if (reported.some((s) => 'binaryAnnotations' in s || objects(s.annotations).some((a) => 'endpoint' in a))) {
    throw new Unreadable('These are Zipkin v1 spans. Export them from /api/v2, or send them to Clew, which accepts both versions.');
  }
  const spans = joined(reported);

  // A server span may share its client span's ID. Each such span gets its own ID, and becomes a child of the
  // client span if that was reported. Spans in the server's process whose parent is the shared ID become children
  // of the server span.
  const uses = new Map<string, number>();
  for (const s of spans) uses.set(key(s, s.id), (uses.get(key(s, s.id)) ?? 0) + 1);
  const shares = (s: Fields): boolean => (s.shared === true || kind(s.kind) === 2) && kind(s.kind) !== 3 && uses.get(key(s, s.id))! > 1;
  const calls = new Set(spans.filter((s) => !shares(s)).map((s) => key(s, s.id)));
  const servers = new Map<string, string>();
  for (const s of spans.filter(shares)) {
    const own = id(s.id, 8);
    const place = `${key(s, own)} ${process(s)}`;
    if (own && !servers.has(place)) servers.set(place, (BigInt(`0x${own}`) ^ (0x5a5a5a5a00000000n + (BigInt(servers.size) << 32n))).toString(16).padStart(16, '0'));
  }
  const inServer = (s: Fields, span: string): string => servers.get(`${key(s, span)} ${process(s)}`) ?? span;

  const resources = new Map<string, OTLPKeyValue[]>();
  const batches = new Batches();
  for (const s of spans) {
    const remote = fields(s.remoteEndpoint);
    if (!resources.has(process(s))) resources.set(process(s), [stringPair('service.name', service(s)), ...(address(s) ? [stringPair('ip', address(s))] : [])]);
    const own = id(s.id, 8);
    const start = nanos(s.timestamp, 1000);
    const peer = { 'peer.service': remote.serviceName, 'network.peer.address': remote.ipv4 ?? remote.ipv6, 'network.peer.port': remote.port };
    const tags = { ...Object.fromEntries(Object.entries(peer).filter(([, v]) => v)), ...fields(s.tags) };
    batches.add(resources.get(process(s))!, {
      traceId: id(s.traceId, 16),
      spanId: shares(s) ? inServer(s, own) : own,
      parentSpanId: shares(s) && calls.has(key(s, own)) ? own : inServer(s, id(s.parentId, 8)),
      name: text(s.name),
      kind: kind(s.kind),
      startTimeUnixNano: String(start),
      endTimeUnixNano: String(start + nanos(s.duration, 1000)),
      attributes: Object.entries(tags).map(([k, v]) => stringPair(k, text(v))),
      events: objects(s.annotations).map((a) => ({ timeUnixNano: String(nanos(a.timestamp, 1000)), name: text(a.value) })),
    });
  }
  return batches.all;
}
