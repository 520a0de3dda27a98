import { formatSize } from '../bytes';
import { plural } from '../format';
import type { OTLPResourceSpans, OTLPScopeSpans, OTLPTraces } from '../otlp';
import { buildTrace, mainRoot, nameOf, serviceOf } from '../trace';
import { decode, documents } from './documents';
import { fromJaeger } from './jaeger';
import { maxBytes } from './limit';
import { isFields, Unreadable, type Fields } from './loose';
import { fromOTLP } from './otlp';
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
    const spans = fromOTLP(doc) ?? fromJaeger(doc);
    if (spans) found += traces.add(spans);
    else take(doc.data ?? doc.result ?? doc.trace, depth + 1); // the envelopes of Jaeger's and Tempo's APIs
  };
  let mistake: Unreadable | undefined;
  try {
    for (const doc of documents(text)) take(doc, 0);
  } catch (err) {
    if (!(err instanceof Unreadable)) throw err;
    mistake = err;
  }
  found += traces.add(fromZipkin(zipkin));
  if (mistake) throw found > 0 ? new Unreadable(`${mistake.message} The data before that point was loaded.`) : mistake;
  if (found > 0) return;
  throw new Unreadable(/"resource_?(logs|metrics)"/i.test(text)
    ? 'It has logs or metrics, but no spans.'
    : 'It is JSON, but has no spans in the format of OTLP (resourceSpans), Jaeger (data, spans) or Zipkin (traceId, id).');
}

/** Groups spans by trace and removes duplicates. */
class Traces {
  withoutID = 0;
  private readonly byID = new Map<string, Required<OTLPTraces>>();
  private readonly seen = new Set<string>();

  /** Returns how many spans it was given. */
  add(all: OTLPResourceSpans[]): number {
    let count = 0;
    for (const rs of all) {
      for (const ss of rs.scopeSpans ?? []) {
        const parts = new Map<string, OTLPScopeSpans>();
        for (const s of ss.spans ?? []) {
          count++;
          const key = `${s.traceId}${s.spanId}${s.kind}${s.startTimeUnixNano}`;
          if (!s.traceId || !s.spanId) this.withoutID++;
          if (!s.traceId || !s.spanId || this.seen.has(key)) continue;
          this.seen.add(key);
          if (!parts.has(s.traceId)) {
            parts.set(s.traceId, { ...ss, spans: [] });
            if (!this.byID.has(s.traceId)) this.byID.set(s.traceId, { resourceSpans: [] });
            this.byID.get(s.traceId)!.resourceSpans.push({ ...rs, scopeSpans: [parts.get(s.traceId)!] });
          }
          parts.get(s.traceId)!.spans!.push(s);
        }
      }
    }
    return count;
  }

  list(): FileTrace[] {
    return [...this.byID].map(([id, traces]) => {
      const t = buildTrace(traces);
      const root = mainRoot(t);
      const links = t.spans.flatMap((s) => (s.links ?? []).map((l) => ({ from: s.spanId, trace: l.traceId ?? '', span: l.spanId ?? '' })));
      return {
        id, service: serviceOf(t, root), name: nameOf(t, root), start: t.start, duration: t.duration, spans: t.count, errors: t.errors,
        links: links.filter((l) => l.trace !== id), text: JSON.stringify(traces),
      };
    }).sort((a, b) => Number(b.start - a.start));
  }
}
