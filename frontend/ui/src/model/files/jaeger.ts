import type { OTLPEvent, OTLPKeyValue, OTLPResourceSpans, OTLPValue } from '../otlp';
import { textOf } from '../values';
import { fields, id, isFields, nanos, objects, text, type Fields } from './loose';
import { Batches, stringPair } from './tags';

/** Converts one trace in Jaeger JSON, where times are in microseconds. Returns null for any other document. */
export function fromJaeger(doc: Fields): OTLPResourceSpans[] | null {
  const spans = objects(doc.spans);
  if (!spans.some((s) => 'spanID' in s && 'startTime' in s)) return null;
  const resources = new Map(Object.entries(fields(doc.processes)).map(([name, p]) => [name, resource(fields(p))]));
  const unknown: OTLPKeyValue[] = [];
  const batches = new Batches();
  for (const s of spans) {
    const traceId = id(s.traceID ?? doc.traceID, 16);
    const references = objects(s.references).map((r) => ({ type: r.refType, traceId: id(r.traceID, 16), spanId: id(r.spanID, 8) }));
    const within = references.filter((r) => r.traceId === traceId);
    const parent = within.find((r) => r.type === 'CHILD_OF') ?? within[0];
    const start = nanos(s.startTime, 1000);
    batches.add(isFields(s.process) ? resource(s.process) : (resources.get(text(s.processID)) ?? unknown), {
      traceId,
      spanId: id(s.spanID, 8),
      parentSpanId: parent?.spanId ?? id(s.parentSpanID, 8),
      name: text(s.operationName),
      startTimeUnixNano: String(start),
      endTimeUnixNano: String(start + nanos(s.duration, 1000)),
      attributes: tags(s.tags),
      events: objects(s.logs).map(event),
      links: references.filter((r) => r !== parent).map(({ traceId, spanId }) => ({ traceId, spanId })),
    });
  }
  return batches.all;
}

const resource = (process: Fields): OTLPKeyValue[] => [stringPair('service.name', text(process.serviceName)), ...tags(process.tags)];

function event(log: Fields): OTLPEvent {
  const all = tags(log.fields);
  const name = all.find((a) => a.key === 'event');
  return { timeUnixNano: String(nanos(log.timestamp, 1000)), name: textOf(name?.value), attributes: all.filter((a) => a !== name) };
}

const tags = (list: unknown): OTLPKeyValue[] => objects(list).map((t) => ({ key: text(t.key), value: value(text(t.type).toLowerCase(), text(t.value)) }));

function value(type: string, v: string): OTLPValue {
  if (type === 'bool') return { boolValue: v === 'true' };
  if (type === 'int64' && /^-?\d+$/.test(v)) return { intValue: v };
  if (type === 'float64' && Number.isFinite(Number(v))) return { doubleValue: Number(v) };
  return type === 'binary' ? { bytesValue: v } : { stringValue: v };
}
