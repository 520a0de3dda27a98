import { formatSize } from '../bytes';
import { plural } from '../format';
import type { OTLPResourceSpans, OTLPScopeSpans, OTLPSpan, OTLPTraces } from '../otlp';
import { buildTrace, mainRoot, nameOf, serviceOf } from '../trace';
import { identityOf, mergeCopies, type Copy } from './copies';
import { decode, documents } from './documents';
import { fromJaeger } from './jaeger';
import { maxBytes } from './limit';
import { isFields, objects, text as textIn, Unreadable, type Fields } from './loose';
import { fromOTLP } from './otlp';
import { withOutcomes, type Noted, type NotedOutcome } from './outcomes';
import { fromZipkin, isZipkin } from './zipkin';

/** A trace from files. */
export interface FileTrace {
  id: string;
  service: string;
  name: string;
  /** Nanoseconds since 1970. */
  start: bigint;
  duration: number;
  spans: number;
  errors: number;
  /** The span links to other traces: source span, target trace and target span. */
  links: { from: string; trace: string; span: string }[];
  /** OTLP as JSON. */
  text: string;
}

export interface Read {
  /** The newest first. */
  traces: FileTrace[];
  /** What was left out, and why. */
  problems: string[];
}

/** Reads OTLP, Jaeger and Zipkin JSON files, which may be gzipped. Spans of one trace are merged across files. */
export async function readFiles(files: (Blob & { name: string })[]): Promise<Read> {
  const problems: string[] = [];
  const traces = new Traces();
  let left = maxBytes;
  for (const file of files) {
    const before = traces.withoutID;
    try {
      const bytes = await unpack(file, left);
      left -= bytes.length;
      readText(decode(bytes), traces);
    } catch (err) {
      problems.push(`${file.name}: ${err instanceof Unreadable ? err.message : `It cannot be read (${String(err)}).`}`);
    }
    if (traces.withoutID > before) problems.push(`${file.name}: ${plural(traces.withoutID - before, 'span')} skipped because the trace ID or span ID is missing.`);
  }
  return { traces: traces.list(), problems };
}

async function unpack(file: Blob, most: number): Promise<Uint8Array> {
  const tooLarge = new Unreadable(`The limit is ${formatSize(maxBytes)} uncompressed. Choose fewer or smaller files, or send the spans to Clew.`);
  if (file.size > most) throw tooLarge;
  const bytes = new Uint8Array(await file.arrayBuffer());
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes;
  const reader = file.stream().pipeThrough(new DecompressionStream('gzip')).getReader();
  const chunks: BlobPart[] = [];
  for (let size = 0; ;) {
    const { value } = await reader.read().catch(() => { throw new Unreadable('The gzip data is corrupt or truncated.'); });
    if (!value) return new Uint8Array(await new Blob(chunks).arrayBuffer());
    if ((size += value.length) > most) throw tooLarge;
    chunks.push(value);
  }
}

/** Adds the spans in a text. Spans before a syntax error are kept, because the file may still be being written. */
function readText(text: string, traces: Traces): void {
  if (text.trim() === '') throw new Unreadable('It is empty.');
  const zipkin: Fields[] = []; // Zipkin spans must be converted together
  let found = 0;
  const take = (doc: unknown, depth: number): void => {
    if (depth > 4) return;
    if (Array.isArray(doc)) return doc.forEach((d) => take(d, depth + 1));
    if (!isFields(doc)) return;
    if (isZipkin(doc)) return void zipkin.push(doc);
    traces.note(doc.clewOutcomes);
    const otlp = fromOTLP(doc);
    const spans = otlp ?? fromJaeger(doc);
    if (spans) found += traces.add(spans, otlp !== null);
    else take(doc.data ?? doc.result ?? doc.trace, depth + 1); // the envelopes of Jaeger's and Tempo's APIs
  };
  let mistake: Unreadable | undefined;
  try {
    for (const doc of documents(text)) take(doc, 0);
  } catch (err) {
    if (!(err instanceof Unreadable)) throw err;
    mistake = err;
  }
  found += traces.add(fromZipkin(zipkin), false);
  if (mistake) throw found > 0 ? new Unreadable(`${mistake.message} The data before that point was loaded.`) : mistake;
  if (found > 0) return;
  throw new Unreadable(/"resource_?(logs|metrics)"/i.test(text)
    ? 'It has logs or metrics, but no spans.'
    : 'It is JSON, but has no spans in the format of OTLP (resourceSpans), Jaeger (data, spans) or Zipkin (traceId, id).');
}

/** Groups spans by trace, and merges the copies of a span. */
class Traces {
  withoutID = 0;
  private readonly copies = new Map<string, Copy>();
  private readonly noted: NotedOutcome[] = [];

  /** Returns how many spans it was given. See Copy for isExact. */
  add(all: OTLPResourceSpans[], isExact: boolean): number {
    const given = all.flatMap((resource) => (resource.scopeSpans ?? []).flatMap((scope) => (scope.spans ?? []).map((span) => ({ span, scope, resource, isExact }))));
    for (const copy of given) {
      if (!copy.span.traceId || !copy.span.spanId) {
        this.withoutID++;
        continue;
      }
      const key = identityOf(copy);
      const earlier = this.copies.get(key);
      this.copies.set(key, earlier ? mergeCopies(earlier, copy) : copy);
    }
    return given.length;
  }

  /** Takes the member of a document that Noted describes. */
  note(outcomes: unknown): void {
    for (const n of objects(outcomes)) this.noted.push({ traceId: textIn(n.traceId), spanId: textIn(n.spanId), outcome: textIn(n.outcome) });
  }

  private byTrace(): Map<string, Required<OTLPTraces> & Noted> {
    const traces = new Map<string, Required<OTLPTraces> & Noted>();
    const lists = new Map<OTLPScopeSpans, Map<string, OTLPSpan[]>>();
    for (const { span, scope, resource } of this.copies.values()) {
      const trace = entry(traces, span.traceId, () => ({ resourceSpans: [] }));
      const spans = entry(entry(lists, scope, () => new Map<string, OTLPSpan[]>()), span.traceId, () => []);
      if (spans.push(span) === 1) trace.resourceSpans.push({ ...resource, scopeSpans: [{ ...scope, spans }] });
    }
    for (const n of this.noted) {
      const trace = traces.get(n.traceId);
      if (trace) (trace.clewOutcomes ??= []).push(n);
    }
    return traces;
  }

  list(): FileTrace[] {
    return [...this.byTrace()].map(([id, traces]) => {
      const t = buildTrace(withOutcomes(traces));
      const root = mainRoot(t);
      const links = t.spans.flatMap((s) => (s.links ?? []).map((l) => ({ from: s.spanId, trace: l.traceId ?? '', span: l.spanId ?? '' })));
      return {
        id, service: serviceOf(t, root), name: nameOf(t, root), start: t.start, duration: t.duration, spans: t.count, errors: t.errors,
        links: links.filter((l) => l.trace !== id), text: JSON.stringify(traces),
      };
    }).sort((a, b) => Number(b.start - a.start));
  }
}

function entry<K, V>(map: Map<K, V>, key: K, initial: () => V): V {
  const value = map.get(key) ?? initial();
  map.set(key, value);
  return value;
}
