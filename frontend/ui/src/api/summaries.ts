import type * as api from '../model/schema';
import type { Converted, FrequentValues, InNanos, ListQuery, Listing, Pasted, SummaryQuery, TraceSummary } from '../model/summaries';
import { withoutErrorsOnly } from '../model/tags';
import { getJSON, getText, parseJSON, type Answer } from './http';

function conditionParams(q: SummaryQuery): (string | undefined)[][] {
  const { tags: attributes, failed } = withoutErrorsOnly(q.attributes ?? {});
  const tags = Object.keys(attributes).length > 0 ? JSON.stringify(attributes) : '';
  const asked = Object.entries({ service: q.service, operation: q.operation, minDuration: q.durationMin, maxDuration: q.durationMax, tags, q: q.q, narrow: q.narrow, match: q.anywhere ? 'trace' : '' });
  return [...asked, ['failed', failed ? 'true' : ''], ...(q.values ?? []).map((v) => ['value', v])];
}

const iso = (ms: number): string => new Date(Math.max(ms, 0)).toISOString();
export const timeParams = (q: Pick<ListQuery, 'startMin' | 'startMax'>): string[][] => [['start', iso(q.startMin)], ['end', q.startMax === undefined ? '' : iso(q.startMax + 1)]];
const hasValue = (param: (string | undefined)[]): param is string[] => Boolean(param[1]);

/** The traces that match. */
export const getSummaries = (q: SummaryQuery, signal?: AbortSignal): Promise<Answer<Listing>> =>
  getListing('api/clew/search', conditionParams(q), { ...q, ofErrors: q.attributes?.error === 'true' }, signal);

/** The most telling attributes of the spans that match. */
export const getFrequentValues = (q: SummaryQuery, signal: AbortSignal): Promise<Answer<FrequentValues>> =>
  getJSON('api/clew/frequent-values', [...conditionParams(q), ...timeParams(q)].filter(hasValue), signal);

/** Looks up pasted text as a trace ID, a span ID or an attribute value. */
export const getPasted = (text: string, q: ListQuery, signal?: AbortSignal): Promise<Answer<Pasted>> =>
  getListing<api.FindResponse>('api/clew/find', [['text', text]], q, signal);

/** Fetches a list of traces. Empty values of asked are left out, and those of always are not. */
export async function getListing<T extends api.TraceList>(route: string, asked: (string | undefined)[][], q: ListQuery, signal?: AbortSignal, always: Record<string, string> = {}): Promise<Answer<Converted<T>>> {
  const params = [...asked, ...timeParams(q), ['limit', String(q.limit)], ['sort', q.sort], ['outcomes', 'true']];
  const a = await getText(route, [...params.filter(hasValue), ...Object.entries(always)], signal);
  const wire = parseJSON<T>(a.value);
  const traces = wire.traces.map((t): TraceSummary => ({
    ...inNanos(t), rootService: t.rootService ?? '', rootOperation: t.rootOperation ?? '', match: t.match && inNanos(t.match),
    opensAt: q.sort === 'slowest-span' ? t.match?.spanId : q.ofErrors || t.outcome?.failed ? t.outcome?.origin?.spanId : undefined,
  }));
  return { ...a, value: { ...wire, traces } };
}

const inNanos = <T extends { start: number; duration: number }>(t: T): InNanos<T> =>
  ({ ...t, start: BigInt(Math.round(t.start * 1000)) * 1000n, duration: Math.round(t.duration * 1e9) });
