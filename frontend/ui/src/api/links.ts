import { parseTraceID } from '../model/ids';
import type { LinkPatterns } from '../model/link-patterns';
import type { OTLPKeyValue } from '../model/otlp';
import { rangeParams } from '../model/time-range';
import { quote, spanset } from '../model/traceql';
import { getJSON, type Answer } from './http';
import { getRequests } from './requests';

/** The tenant's links to other tools. */
export const getLinkPatterns = (signal: AbortSignal): Promise<Answer<LinkPatterns>> => getJSON('api/clew/links', {}, signal);

/** A trace that is related to the current one by span links. */
export interface RelatedTrace {
  id: string;
  service: string;
  name: string;
  /** Nanoseconds since 1970. */
  start: bigint;
  /** Nanoseconds. */
  duration: number;
  /** The first of its spans that links to the current trace. */
  span?: string;
  /** The IDs of the spans that it links to, in any trace. */
  targets: string[];
}

/** The maximum number of related traces to fetch. */
export const mostRelated = 50;

type Range = { from: number; to: number };

/** Fetches the newest traces in the range that link to the given trace. */
export const getLinkingTraces = (id: string, range: Range, signal: AbortSignal): Promise<Answer<RelatedTrace[]>> =>
  search(`${spanset(`link:traceID = ${quote(id)}`, `trace:id != ${quote(id)}`)} | select(link:spanID)`, range, signal);

/** Fetches the traces with the given IDs that are stored in the range. */
export const getTracesOf = async (ids: string[], range: Range, signal: AbortSignal): Promise<Answer<RelatedTrace[]>> =>
  ids.length === 0 ? { value: [], incomplete: null } : search(spanset(ids.map((id) => `trace:id = ${quote(id)}`).join(' || ')), range, signal);

interface Found {
  traceID: string;
  rootServiceName?: string;
  rootTraceName?: string;
  startTimeUnixNano?: string;
  durationMs?: number;
  spanSet?: { spans?: { spanID: string; attributes?: OTLPKeyValue[] }[] };
}

/** Searches all environments, because a trace opens whichever is selected. */
async function search(q: string, range: Range, signal: AbortSignal): Promise<Answer<RelatedTrace[]>> {
  const params = { q, limit: String(mostRelated), environment: '', ...rangeParams(range) };
  const { value, incomplete } = await getJSON<{ traces?: Found[] }>('tempo/api/search', params, signal);
  const traces = (value.traces ?? []).map((f) => {
    const spans = f.spanSet?.spans ?? [];
    const links = spans.flatMap((s) => s.attributes ?? []).filter((a) => a.key === 'link:spanID');
    return {
      id: parseTraceID(f.traceID) ?? f.traceID,
      service: f.rootServiceName ?? '',
      name: f.rootTraceName ?? '',
      start: BigInt(f.startTimeUnixNano ?? 0),
      duration: (f.durationMs ?? 0) * 1e6,
      span: spans[0]?.spanID,
      targets: links.flatMap((a) => a.value?.arrayValue?.values ?? [a.value]).map((v) => v?.stringValue ?? ''),
    };
  });
  const requests = await getRequests(traces.map((t) => t.id), range, signal);
  const named = traces.map((t) => ({ ...t, service: requests.get(t.id)?.service ?? t.service, name: requests.get(t.id)?.operation ?? t.name }));
  return { value: named, incomplete };
}
