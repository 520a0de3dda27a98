import type { OTLPKeyValue, OTLPResourceSpans } from '../../api/otlp';
import { fields, id, kind, nanos, objects, text, Unreadable, type Fields } from './loose';
import { Batches, stringPair } from './tags';

export const isZipkin = (doc: Fields): boolean => 'traceId' in doc && 'id' in doc;

/** Spans of Zipkin's API v2. Times are microseconds there. */
export function fromZipkin(spans: Fields[]): OTLPResourceSpans[] {
  if (spans.some((s) => 'binaryAnnotations' in s || objects(s.annotations).some((a) => 'endpoint' in a))) {
    throw new Unreadable('These are spans of Zipkin v1: export them from /api/v2, or send them to Clew, which takes both.');
  }
  const service = (s: Fields): string => text(fields(s.localEndpoint).serviceName);
  const key = (s: Fields, span: unknown): string => `${id(s.traceId, 16)} ${id(span, 8)}`;

  // A server may share the ID of the call that it answers. It gets one of its own, below
  // the call; what names that ID as its parent is the server's work.
  const clients = new Set(spans.filter((s) => kind(s.kind) === 3).map((s) => key(s, s.id)));
  const shares = (s: Fields): boolean => (s.shared === true || kind(s.kind) === 2) && kind(s.kind) !== 3 && clients.has(key(s, s.id));
  const servers = new Set(spans.filter(shares).map((s) => `${key(s, s.id)} ${service(s)}`));
  const serverID = (span: string): string => span && (BigInt(`0x${span}`) ^ 0x5a5a5a5a5a5a5a5an).toString(16).padStart(16, '0');

  const resources = new Map<string, OTLPKeyValue[]>();
  const batches = new Batches();
  for (const s of spans) {
    const local = fields(s.localEndpoint);
    const remote = fields(s.remoteEndpoint);
    const ip = text(local.ipv4 ?? local.ipv6);
    const process = `${service(s)}\0${ip}`;
    if (!resources.has(process)) resources.set(process, [stringPair('service.name', service(s)), ...(ip ? [stringPair('ip', ip)] : [])]);
    const own = id(s.id, 8);
    const parent = id(s.parentId, 8);
    const start = nanos(s.timestamp, 1000);
    const peer = { 'peer.service': remote.serviceName, 'network.peer.address': remote.ipv4 ?? remote.ipv6, 'network.peer.port': remote.port };
    const tags = { ...Object.fromEntries(Object.entries(peer).filter(([, v]) => v)), ...fields(s.tags) };
    batches.add(resources.get(process)!, {
      traceId: id(s.traceId, 16),
      spanId: shares(s) ? serverID(own) : own,
      parentSpanId: shares(s) ? own : servers.has(`${key(s, parent)} ${service(s)}`) ? serverID(parent) : parent,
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
