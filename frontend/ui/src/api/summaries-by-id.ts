import type * as api from '../model/schema';
import type { TraceSummary } from '../model/summaries';
import { getText, parseJSON, type Answer } from './http';
import { getOutcomes, withLacksOf, type Outcomes } from './trace';

// The v3 API cannot fetch several traces by ID, but the legacy API can. It returns whole traces, which this file
// summarizes as the server does for a search.

interface LegacySpan {
  spanID: string;
  startTime: number; // microseconds
  duration: number;
  operationName: string;
  processID: string;
  references?: { refType: string; traceID: string; spanID: string }[];
  tags?: { key: string; value: unknown }[];
}

export interface LegacyTrace {
  traceID: string;
  spans: LegacySpan[];
  processes: Record<string, { serviceName: string }>;
}

interface Envelope {
  data: LegacyTrace[] | null;
  errors: { msg: string; traceID?: string }[] | null;
}

export interface TracesByID {
  found: TraceSummary[];
  /** The requested IDs that have no stored spans. */
  missing: string[];
}

/** Each request for outcomes reads a whole trace. */
const atOnce = 6;

export async function getSummariesByID(ids: string[], signal?: AbortSignal): Promise<Answer<TracesByID>> {
  const { value, incomplete } = await getText('api/traces', ids.map((id) => ['traceID', id]), signal);
  const { data, errors } = parseJSON<Envelope>(value);
  const traces = data ?? [];
  const outcomes: Outcomes[] = [];
  while (outcomes.length < traces.length) {
    outcomes.push(...await Promise.all(traces.slice(outcomes.length, outcomes.length + atOnce).map((t) => getOutcomes(t.traceID, signal))));
  }
  const found = traces.map((t, i) => summarize(t, outcomes[i]?.value));
  const missing = (errors ?? []).map((e) => e.traceID?.padStart(32, '0') ?? '').filter(Boolean);
  return { value: { found, missing }, incomplete: outcomes.reduce((lacks, o) => withLacksOf(o, lacks), incomplete) };
}

function summarize(t: LegacyTrace, said?: api.OutcomesResponse): TraceSummary {
  const ended = new Map(said?.spans.map((s) => [s.spanId, s.outcome]));
  const outcomeOf = (s: LegacySpan) => ended.get(s.spanID) ?? (tagOf(s, 'error') === true && !said ? 'failed' : 'ok');
  const id = t.traceID.padStart(32, '0');
  const have = new Set(t.spans.map((s) => s.spanID));
  const services = new Map<string, TraceSummary['services'][0]>();
  let root: LegacySpan | null = null;
  let start = Infinity;
  let end = -Infinity;
  let errors = 0;
  let orphans = 0;
  for (const s of t.spans) {
    start = Math.min(start, s.startTime);
    end = Math.max(end, s.startTime + s.duration);
    const parent = s.references?.find((r) => r.refType === 'CHILD_OF' && r.traceID.padStart(32, '0') === id);
    if (!parent && (!root || s.startTime < root.startTime || (s.startTime === root.startTime && s.spanID < root.spanID))) root = s;
    if (parent && !have.has(parent.spanID)) orphans++;
    const name = serviceOf(t, s);
    const of = services.get(name) ?? { name, spans: 0, errors: 0 };
    services.set(name, of);
    of.spans++;
    if (outcomeOf(s) === 'failed') {
      of.errors++;
      errors++;
    }
  }
  const ending = said?.request ?? (root && { outcome: outcomeOf(root), status: statusOf(root) });
  return {
    traceId: id,
    rootService: root ? serviceOf(t, root) : '',
    rootOperation: root?.operationName ?? '',
    request: said?.request,
    start: BigInt(Number.isFinite(start) ? start : 0) * 1000n,
    duration: Math.max(0, end - start) * 1000,
    spans: t.spans.length,
    errors, orphans,
    outcome: ending ? { failed: ending.outcome === 'failed', outcome: ending.outcome, status: ending.status } : undefined,
    services: [...services.values()].sort((a, b) => (a.name < b.name ? -1 : 1)),
  };
}

const serviceOf = (t: LegacyTrace, s: LegacySpan): string => t.processes[s.processID]?.serviceName ?? 'unknown-service';

const tagOf = (s: LegacySpan, key: string): unknown => s.tags?.find((tag) => tag.key === key)?.value;

const statusOf = (s: LegacySpan): string => String(tagOf(s, 'http.response.status_code') ?? tagOf(s, 'http.status_code') ?? '');
