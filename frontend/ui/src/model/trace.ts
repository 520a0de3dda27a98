import { ending, request, type OTLPKeyValue, type OTLPScopeSpans, type OTLPSpan, type OTLPTraces } from './otlp';
import { order, type Problem } from './tree';
import { textOf } from './values';

export interface Resource {
  service: string;
  attributes: OTLPKeyValue[];
  dropped: number;
  schemaUrl: string;
}

export interface Scope {
  name: string;
  version: string;
  attributes: OTLPKeyValue[];
  dropped: number;
  schemaUrl: string;
}

/** A trace prepared for rendering. Spans are numbered in preorder, with children sorted by start time, so the
 * descendants of span i are i+1 … i+size[i]-1. Times are nanoseconds since the start of the trace. */
export interface Trace {
  id: string;
  count: number;
  /** Nanoseconds since 1970 of the earliest start. */
  start: bigint;
  /** From the earliest start to the latest end. */
  duration: number;
  spans: OTLPSpan[];
  /** -1 for roots. */
  parent: Int32Array;
  depth: Int32Array;
  /** Spans in the subtree, with its root. */
  size: Int32Array;
  children: Int32Array;
  begin: Float64Array;
  /** Never before begin. */
  end: Float64Array;
  /** Index into services. */
  service: Int32Array;
  services: string[];
  resource: Int32Array;
  resources: Resource[];
  scope: Int32Array;
  scopes: Scope[];
  /** 1 where the span has failed. */
  error: Uint8Array;
  errors: number;
  /** Levels of the tree. */
  levels: number;
  roots: number[];
  /** Structural problems of the tree, by span. */
  problems: Map<number, Problem[]>;
}

/** The name that the API also uses for spans without a service name. */
export const unknownService = 'unknown-service';

export const serviceIn = (resource: OTLPKeyValue[]): string => resource.find((a) => a.key === 'service.name')?.value?.stringValue || unknownService;

export function buildTrace(traces: OTLPTraces): Trace {
  const flat = flatten(traces);
  const n = flat.spans.length;
  const times = readTimes(flat.spans);
  const tree = order(flat.spans, times.begin, times.end);
  inherit(tree, times);

  const services = new Map<string, number>();
  const t: Trace = {
    id: flat.spans[0]?.traceId ?? '',
    count: n,
    start: times.start,
    duration: 0,
    spans: new Array<OTLPSpan>(n),
    parent: new Int32Array(n),
    depth: new Int32Array(n),
    size: new Int32Array(n).fill(1),
    children: new Int32Array(n),
    begin: new Float64Array(n),
    end: new Float64Array(n),
    service: new Int32Array(n),
    services: [],
    resource: new Int32Array(n),
    resources: flat.resources,
    scope: new Int32Array(n),
    scopes: flat.scopes,
    error: new Uint8Array(n),
    errors: 0,
    levels: 0,
    roots: [],
    problems: new Map(),
  };
  const at = new Int32Array(n); // maps input index to preorder index
  for (let i = 0; i < n; i++) at[tree.preorder[i]] = i;
  for (let i = 0; i < n; i++) {
    const o = tree.preorder[i];
    const s = flat.spans[o];
    const p = tree.parent[o] < 0 ? -1 : at[tree.parent[o]];
    t.spans[i] = s;
    t.parent[i] = p;
    if (p < 0) t.roots.push(i);
    else {
      t.depth[i] = t.depth[p] + 1;
      t.children[p]++;
    }
    t.levels = Math.max(t.levels, t.depth[i] + 1);
    t.begin[i] = times.begin[o];
    t.end[i] = Math.max(times.begin[o], times.end[o]);
    t.duration = Math.max(t.duration, t.end[i]);
    t.resource[i] = flat.resource[o];
    t.scope[i] = flat.scope[o];
    const name = flat.resources[flat.resource[o]].service;
    let service = services.get(name);
    if (service === undefined) services.set(name, (service = services.size));
    t.service[i] = service;
    if (hasFailed(s)) {
      t.error[i] = 1;
      t.errors++;
    }
    const problems = tree.problems.get(o);
    if (problems) t.problems.set(i, problems);
  }
  for (let i = n - 1; i >= 0; i--) if (t.parent[i] >= 0) t.size[t.parent[i]] += t.size[i];
  t.services = [...services.keys()];
  return t;
}

/** Returns the HTTP status of a span, or ''. */
export function httpStatus(s: OTLPSpan): string {
  const status = s.attributes?.find((a) => a.key === 'http.response.status_code') ?? s.attributes?.find((a) => a.key === 'http.status_code');
  return status ? textOf(status.value) : '';
}

/** A span whose outcome could not be read goes by its status. */
const hasFailed = (s: OTLPSpan): boolean => (s[ending] ? s[ending].outcome === 'failed' : s.status?.code === 2);

interface Flat {
  spans: OTLPSpan[];
  resource: number[];
  resources: Resource[];
  scope: number[];
  scopes: Scope[];
}

function flatten(traces: OTLPTraces): Flat {
  const f: Flat = { spans: [], resource: [], resources: [], scope: [], scopes: [] };
  for (const rs of traces.resourceSpans ?? []) {
    const attributes = rs.resource?.attributes ?? [];
    f.resources.push({
      service: serviceIn(attributes),
      attributes,
      dropped: rs.resource?.droppedAttributesCount ?? 0,
      schemaUrl: rs.schemaUrl ?? '',
    });
    for (const ss of rs.scopeSpans ?? []) {
      f.scopes.push(scopeOf(ss));
      for (const s of ss.spans ?? []) {
        f.spans.push(s);
        f.resource.push(f.resources.length - 1);
        f.scope.push(f.scopes.length - 1);
      }
    }
  }
  return f;
}

function scopeOf(ss: OTLPScopeSpans): Scope {
  return {
    name: ss.scope?.name ?? '',
    version: ss.scope?.version ?? '',
    attributes: ss.scope?.attributes ?? [],
    dropped: ss.scope?.droppedAttributesCount ?? 0,
    schemaUrl: ss.schemaUrl ?? '',
  };
}

export interface Times {
  start: bigint;
  /** NaN where a span has no start time. */
  begin: Float64Array;
  end: Float64Array;
}

/** Makes times relative, so that a double holds them with nanosecond precision. */
function readTimes(spans: OTLPSpan[]): Times {
  const starts = spans.map((s) => BigInt(s.startTimeUnixNano ?? 0));
  const known = starts.filter((s) => s > 0n);
  const start = known.length > 0 ? known.reduce((a, b) => (b < a ? b : a)) : 0n;
  const begin = new Float64Array(spans.length);
  const end = new Float64Array(spans.length);
  spans.forEach((s, i) => {
    begin[i] = starts[i] > 0n ? Number(starts[i] - start) : NaN;
    const e = BigInt(s.endTimeUnixNano ?? 0);
    end[i] = e > 0n ? Number(e - start) : NaN;
  });
  return { start, begin, end };
}

/** Gives each span without a start time its parent's start time, in preorder. */
function inherit(tree: { parent: Int32Array; preorder: Int32Array }, times: Times): void {
  for (const i of tree.preorder) {
    if (Number.isNaN(times.begin[i])) {
      const p = tree.parent[i];
      times.begin[i] = p >= 0 ? times.begin[p] : 0;
    }
    if (Number.isNaN(times.end[i])) times.end[i] = times.begin[i];
  }
}

/** Returns the span that represents the trace: the first true root, or else the first orphan. */
export const mainRoot = (t: Trace): number =>
  t.roots.find((r) => !t.problems.get(r)?.some((p) => p.kind === 'missing-parent')) ?? 0;

/** Returns the request of a trace whose root only carries it, as a proxy does. Only the server has the rule for that. */
export const requestBelowRoot = (t: Trace): OTLPSpan[typeof request] => t.spans.find((s) => s[request])?.[request];

/** Returns the service and the operation by which a trace is known. */
export const headingOf = (t: Trace): { service: string; operation: string } =>
  requestBelowRoot(t) ?? { service: serviceOf(t, mainRoot(t)), operation: nameOf(t, mainRoot(t)) };

export const durationOf = (t: Trace, i: number): number => t.end[i] - t.begin[i];

export const serviceOf = (t: Trace, i: number): string => t.services[t.service[i]];

export const nameOf = (t: Trace, i: number): string => t.spans[i].name || '(no name)';

const kinds = ['', 'internal', 'server', 'client', 'producer', 'consumer'];

/** "server", "client", …; empty if the span does not say. */
export const kindOf = (t: Trace, i: number): string => kinds[t.spans[i].kind ?? 0] ?? '';

/** The children of a span, the earliest first. */
export function* childrenOf(t: Trace, i: number): Generator<number> {
  for (let c = i + 1; c < i + t.size[i]; c += t.size[c]) yield c;
}
