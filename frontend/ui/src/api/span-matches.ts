// TraceQL searches through the Tempo API.
import { getJSON, type Answer } from './http';
import { getRequests } from './requests';
import { labelText } from './span-metrics';
import { tenantHeaders } from '../state/login';
import { apiURL } from '../state/router';
import { sum } from '../model/heatmap';
import type { Label } from '../model/series';
import { rangeParams } from '../model/time-range';
import { spanset } from '../model/traceql';
import { narrow } from '../model/traceql-query';
import { readSyntaxError, type QuerySyntaxError } from '../model/traceql-tokens';

/** A trace, with the first of its spans that a query selects. */
export interface Match {
  traceId: string;
  spanId: string;
  service: string;
  name: string;
  /** Milliseconds since 1970. */
  start: number;
  /** Nanoseconds. */
  duration: number;
  failed: boolean;
  message: string;
  /** The service and the name by which the trace is known. Empty if the root span is missing. */
  root: string;
  /** The number of matching spans in the trace. `spans` is the total. */
  matched: number;
  spans: number;
}

interface Wire {
  traceID: string;
  rootServiceName?: string;
  rootTraceName?: string;
  spanSets?: { matched?: number; spans: { spanID: string; name?: string; startTimeUnixNano?: string; durationNanos?: string; attributes?: Label[] }[] }[];
  serviceStats?: Record<string, { spanCount?: number }>;
}

/** Fetches the newest traces with matching spans, unless tail specifies another order. */
export async function getMatches(spans: string, tail: string, time: { from: number; to: number }, limit: number, signal: AbortSignal): Promise<Answer<Match[]>> {
  if (time.from >= time.to) return { value: [], incomplete: null };
  const q = `${spans} | select(resource.service.name, span:outcome, statusMessage) ${tail}`;
  const a = await getJSON<{ traces?: Wire[] }>('tempo/api/search', { q, ...rangeParams(time), limit: String(limit), spss: '1' }, signal);
  return { ...a, value: (a.value.traces ?? []).flatMap(match) };
}

/** Marks the matches of a query as failed that meet a condition, instead of those whose own outcome says so. */
export async function withFailures(found: Answer<Match[]>, spans: string, tail: string, failures: string, signal: AbortSignal): Promise<Answer<Match[]>> {
  const starts = found.value.map((m) => m.start);
  const among = narrow(spans, spanset(`span:id =~ "${found.value.map((m) => m.spanId).join('|')}"`, failures));
  const failed = await getMatches(among, tail, { from: Math.min(...starts), to: Math.max(...starts) + 1 }, starts.length, signal);
  const value = found.value.map((m) => ({ ...m, failed: failed.value.some((f) => f.traceId === m.traceId && f.spanId === m.spanId) }));
  return { value, incomplete: found.incomplete ?? failed.incomplete };
}

/** Names the traces of some matches by their requests, instead of their roots. */
export async function withRequests(found: Answer<Match[]>, signal: AbortSignal): Promise<Answer<Match[]>> {
  const starts = found.value.map((m) => m.start);
  const requests = await getRequests(found.value.map((m) => m.traceId), { from: Math.min(...starts), to: Math.max(...starts) }, signal);
  const value = found.value.map((m) => {
    const request = requests.get(m.traceId);
    return request ? { ...m, root: `${request.service} ${request.operation}` } : m;
  });
  return { ...found, value };
}

function match(t: Wire): Match[] {
  const span = t.spanSets?.[0]?.spans[0];
  if (!span) return [];
  const has = (key: string): string => labelText(span.attributes ?? [], key);
  return [{
    traceId: t.traceID.padStart(32, '0'), spanId: span.spanID, service: has('service.name'), name: span.name ?? '',
    start: Number(BigInt(span.startTimeUnixNano ?? 0) / 1_000_000n), duration: Number(span.durationNanos ?? 0),
    failed: has('span:outcome') === 'failed', message: has('statusMessage'),
    root: t.rootTraceName === undefined ? '' : `${t.rootServiceName ?? ''} ${t.rootTraceName}`,
    matched: sum(t.spanSets!.map((s) => s.matched ?? 0)), spans: sum(Object.values(t.serviceStats ?? {}).map((s) => s.spanCount ?? 0)),
  }];
}

/** Validates the query as typed, by running it over a time range without spans. Errors from derived queries have
 * column numbers that do not match the user's text. Other failures are ignored here, because the derived queries
 * report them. */
export async function getSyntaxError(q: string, metrics: boolean, signal: AbortSignal): Promise<Answer<QuerySyntaxError | null>> {
  if (!q) return { value: null, incomplete: null };
  const url = apiURL(metrics ? 'tempo/api/metrics/query' : 'tempo/api/search');
  url.search = new URLSearchParams({ q, start: '1', end: '2' }).toString();
  const res = await fetch(url, { signal, headers: tenantHeaders });
  const body = await res.text();
  if (!res.ok && res.status !== 400) throw new Error(res.statusText);
  return { value: res.ok ? null : readSyntaxError(q, res.headers.get('Clew-Error-Position'), body), incomplete: null };
}
