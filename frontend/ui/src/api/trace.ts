import { getJSON, getText, parseJSON, type Answer } from './http';
import { ending, request, spansOf, type OTLPTraces } from '../model/otlp';
import type * as api from '../model/schema';

export interface TraceAnswer {
  traces: OTLPTraces;
  /** The raw response body, which keeps numbers exact. */
  text: string;
  /** Whether the trace may have spans of language models. */
  models: boolean;
}

/** One trace as OTLP, with the outcomes of its spans. An unknown one is an APIError with status 404. */
export async function getTrace(id: string, signal?: AbortSignal): Promise<Answer<TraceAnswer>> {
  const [{ value: text, incomplete }, outcomes] = await Promise.all([
    getText(`api/v3/traces/${encodeURIComponent(id)}`, {}, signal),
    getOutcomes(id, signal),
  ]);
  const traces = parseJSON<{ result?: OTLPTraces }>(text).result ?? {};
  if (outcomes) addOutcomes(traces, outcomes.value);
  return { value: { traces, text, models: !outcomes || !!outcomes.value.models }, incomplete: withLacksOf(outcomes, incomplete) };
}

export type Outcomes = Answer<api.OutcomesResponse> | undefined;

/** It does not fail, because a trace is worth showing without them. */
export const getOutcomes = (trace: string, signal?: AbortSignal): Promise<Outcomes> =>
  getJSON<api.OutcomesResponse>('api/clew/outcomes', { trace }, signal).catch(() => undefined);

/** Adds what some outcomes lack to what an answer lacks. */
export function withLacksOf(outcomes: Outcomes, incomplete: Answer<unknown>['incomplete']): Answer<unknown>['incomplete'] {
  const lacks = outcomes ? outcomes.value.incomplete : 'the outcomes of the spans could not be read, so failures go by their status';
  return lacks ? { planned: 0, failed: 0, replaying: false, ...incomplete, truncated: lacks } : incomplete;
}

/** A span that has the error status and is not listed has arrived between the two requests. */
function addOutcomes(traces: OTLPTraces, said: api.OutcomesResponse): void {
  const byID = new Map(said.spans.map((s) => [s.spanId, s]));
  const spans = spansOf(traces);
  for (const s of spans) s[ending] = byID.get(s.spanId) ?? (s.status?.code === 2 ? undefined : succeeded);
  const requested = spans.find((s) => s.spanId === said.request?.spanId);
  if (requested) requested[request] = said.request;
  const origin = spans.find((s) => s.spanId === said.origin && (s.kind ?? 0) === (said.originKind ?? 0));
  if (origin?.[ending]) origin[ending] = { ...origin[ending], isOrigin: true };
}

const succeeded = { outcome: 'ok' };

/** The same trace in Jaeger's JSON, as text. */
export const getJaegerTrace = (id: string, signal?: AbortSignal): Promise<Answer<string>> =>
  getText(`api/traces/${encodeURIComponent(id)}`, {}, signal);
