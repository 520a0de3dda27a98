import { getText, parseJSON, type Answer } from './http';

export type Sort = 'newest' | 'slowest';

/** Which of the traces that match are wanted. */
export interface ListQuery {
  /** Milliseconds since 1970, both included. */
  startMin: number;
  /** Undefined: no end, so that traces which lie ahead of now are there too. */
  startMax?: number;
  limit: number;
  /** The slowest are those of all traces in the range. */
  sort?: Sort;
}

export interface SummaryQuery extends ListQuery {
  /** Empty: any service. */
  service?: string;
  operation?: string;
  /** Go durations: "1.2s", "100ms". */
  durationMin?: string;
  durationMax?: string;
  /** Values match by their text; error=true matches spans with an error. */
  attributes?: Record<string, string>;
  /** Values under any key. */
  values?: string[];
}

/** Where a value stands: span.user.id, event.order, span:id. */
export interface FoundValue {
  key: string;
  value: string;
}

/** The first span of a trace that fits what was asked. */
export interface Match {
  spanId: string;
  service: string;
  name: string;
  /** As those of the trace. */
  start: bigint;
  duration: number;
  /** How many spans fit. */
  of: number;
  found?: FoundValue[];
}

export interface TraceSummary {
  traceId: string;
  /** Empty when the root span is not stored. */
  rootService: string;
  rootOperation: string;
  /** Nanoseconds since 1970. */
  start: bigint;
  /** Nanoseconds. */
  duration: number;
  spans: number;
  errors: number;
  orphans: number;
  services: { name: string; spans: number; errors: number }[];
  match?: Match;
}

export interface Listing {
  traces: TraceSummary[];
  /** Where these traces have what was asked for, the most frequent first. */
  keys: (FoundValue & { traces: number })[];
  /** The limit is reached, and others may match. */
  more: boolean;
}

/** What a pasted text has found. */
export interface Pasted extends Listing {
  /** What was looked for, without quotes and the like. */
  value: string;
  /** The same in TraceQL. */
  query: string;
  /** The trace that the text names, if that is stored. */
  traceId?: string;
}

/** With times in milliseconds, and durations in seconds. */
type Timed<T> = Omit<T, 'start' | 'match'> & { start: number };
type Wire<T> = Omit<T, 'traces'> & { traces: (Timed<TraceSummary> & { match?: Timed<Match> })[] };

/** The traces that match. */
export function getSummaries(q: SummaryQuery, signal?: AbortSignal): Promise<Answer<Listing>> {
  const tags = q.attributes && Object.keys(q.attributes).length > 0 ? JSON.stringify(q.attributes) : '';
  const asked = Object.entries({ service: q.service, operation: q.operation, minDuration: q.durationMin, maxDuration: q.durationMax, tags });
  return getListing('api/clew/search', [...asked, ...(q.values ?? []).map((v) => ['value', v])], q, signal);
}

/** The traces that have what a text stands for: an ID of a trace or a span, or any value. */
export const getPasted = (text: string, q: ListQuery, signal?: AbortSignal): Promise<Answer<Pasted>> =>
  getListing('api/clew/find', [['text', text]], q, signal);

async function getListing<T extends Listing>(route: string, asked: (string | undefined)[][], q: ListQuery, signal?: AbortSignal): Promise<Answer<T>> {
  const iso = (ms: number): string => new Date(Math.max(ms, 0)).toISOString();
  const params = [...asked, ['start', iso(q.startMin)], ['end', q.startMax === undefined ? '' : iso(q.startMax + 1)], ['limit', String(q.limit)], ['sort', q.sort]];
  const a = await getText(route, params.filter((p): p is string[] => Boolean(p[1])), signal);
  const wire = parseJSON<Wire<T>>(a.value);
  const traces = wire.traces.map((t): TraceSummary => ({
    ...inNanos(t), rootService: t.rootService ?? '', rootOperation: t.rootOperation ?? '', match: t.match && inNanos(t.match),
  }));
  return { ...a, value: { ...wire, traces } as unknown as T };
}

const inNanos = <T extends { start: number; duration: number }>(t: T): Omit<T, 'start'> & { start: bigint } =>
  ({ ...t, start: BigInt(Math.round(t.start * 1000)) * 1000n, duration: Math.round(t.duration * 1e9) });
