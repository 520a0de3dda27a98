// The queries that the editor offers for a subject. origin.ts recognizes a stored rule by the text of its query, so
// a changed text needs its old form there.
import type { Subject } from '../../model/alert-subject';
import type { Unit } from '../../model/answers';
import { isApart } from '../../model/roles';
import type { Row } from '../../model/service-map';
import { inService, serviceLabel } from '../../model/services';
import { failedCondition, ofOperation, quote, spanset } from '../../model/traceql';
import { measureQuery } from '../../model/traceql-measure';

export interface Measure {
  key: string;
  title: string;
  unit: Unit;
  op: '>' | '<';
  /** A first threshold, in the query's unit. */
  threshold: number;
  /** Returns the query for a window such as "5m". TraceQL does not contain it. */
  query: (window: string) => string;
}

/** Returns PromQL matchers for the labels that have a value. PromQL reads the same escapes as TraceQL. */
const equal = (labels: Record<string, string | undefined>): string[] =>
  Object.entries(labels).flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${quote(value)}`]));

const rate = (metric: string, matchers: string[], window: string, fn = 'rate'): string => `sum(${fn}(${metric}{${matchers.join(', ')}}[${window}]))`;

const rounded = (v: number | undefined, otherwise: number): number => (v ? Number(v.toPrecision(1)) : otherwise);

interface Queries {
  calls: Measure['query'];
  errors: Measure['query'];
  quantile: (q: number, window: string) => string;
}

/** The measures of every set of calls. row has their current values, if known. */
function ofCalls(q: Queries, row?: Row, calls = 'Calls per second'): Measure[] {
  const duration = (p: 50 | 95 | 99, now?: number): Measure =>
    ({ key: `p${p}`, title: `Duration p${p}`, unit: 'seconds', op: '>', threshold: rounded(now && 2 * now, 1), query: (w) => q.quantile(p / 100, w) });
  return [
    { key: 'errors', title: 'Error ratio', unit: 'ratio', op: '>', threshold: 0.05, query: q.errors },
    duration(50, row?.now.p50), duration(95, row?.now.p95), duration(99, row && 2 * row.now.p95),
    { key: 'rate', title: calls, unit: 'rate', op: '<', threshold: rounded(row && row.now.rate / 4, 0.1), query: q.calls },
  ];
}

/** A series of errors exists only after an error, and a series of calls ends an hour after the last call. Both need a 0. */
const fromRollups = (all: (w: string) => string, failed: (w: string) => string, buckets: string, matchers: string[]): Queries => ({
  calls: (w) => `${all(w)} or vector(0)`,
  errors: (w) => `(${failed(w)} or vector(0)) / ${all(w)}`,
  quantile: (q, w) => `histogram_quantile(${q}, sum by (le) (rate(${buckets}{${matchers.join(', ')}}[${w}])))`,
});

const errorRatio = (spans: string, failed: string): string => measureQuery({ spans, measure: 'errors', failed });

export const spanKinds = ['server', 'consumer', 'client', 'producer', 'internal', 'unspecified'];

/** Reports whether a rule on a subject can leave it to the server which spans are requests. */
export const hasRequests = (s: Subject, row?: Row): boolean =>
  s.of === 'dependency' || (s.of === 'service' && (row?.role ?? s.role ?? (['client', 'producer', 'internal'].includes(s.kind ?? '') ? 'none' : 'request')) === 'request');

/** Returns the span kinds that a rule names, or undefined for all kinds. A rule on requests names them too:
 * after a day of outage, the service's background spans would otherwise become its requests. */
export function kindsOf(s: Subject & { of: 'service' }, row?: Row): string[] | undefined {
  if (s.operation === undefined) return row?.incoming === false ? undefined : ['server', 'consumer'];
  const kind = row?.kind ?? s.kind ?? '';
  return spanKinds.includes(kind) ? [kind] : undefined;
}

/** Returns the measures of the calls of some kinds. failed is the condition for errors, if some lack the error status. */
export function ofService(s: Subject & { of: 'service' }, kinds: string[] | undefined, failed: string | undefined, row?: Row): Measure[] {
  const matchers = equal({ service: s.service.name, service_namespace: s.service.serviceNamespace, operation: s.operation });
  if (kinds) matchers.push(`span_kind${kinds.length > 1 ? '=~' : '='}"${kinds.map((k) => `SPAN_KIND_${k.toUpperCase()}`).join('|')}"`);
  const calls = 'traces_spanmetrics_calls_total';
  const q = fromRollups((w) => rate(calls, matchers, w), (w) => rate(calls, [...matchers, 'status_code="STATUS_CODE_ERROR"'], w), 'traces_spanmetrics_latency_bucket', matchers);
  // The charts go by the outcome. PromQL knows only the span status.
  if (failed) {
    const spans = spanset(inService(s.service), s.operation === undefined ? '' : ofOperation(s.operation), kinds ? `(${kinds.map((k) => `kind = ${k}`).join(' || ')})` : '');
    q.errors = () => errorRatio(spans, failed);
  }
  return ofCalls(q, row);
}

/** It is TraceQL, because PromQL cannot tell the connections of one service to two databases apart. */
const failedConnections = (spans: string): Measure =>
  ({ key: 'connections', title: 'Failed connections', unit: '', op: '>', threshold: 0, query: () => `${spans} | { status = error } | count_over_time()` });

function ofDependency({ name, kind, connections }: Subject & { of: 'dependency' }): Measure[] {
  const [to, from] = [equal({ server: name }), equal({ client: name })];
  const metric = 'traces_service_graph_request';
  const sent = (w: string): string => rate(`${metric}_total`, to, w);
  const q = fromRollups(sent, (w) => rate(`${metric}_failed_total`, to, w), `${metric}_client_seconds_bucket`, to);
  const ofConnections = connections ? [failedConnections(connections)] : [];
  if (kind !== 'queue') return [...ofCalls(q), ...ofConnections];
  const consumed = (w: string): string => `${rate(`${metric}_total`, from, w)} or vector(0)`;
  return [
    ...ofCalls(q, undefined, 'Messages sent per second'),
    ...ofConnections,
    { key: 'consumed', title: 'Messages consumed per second', unit: 'rate', op: '<', threshold: 0.1, query: consumed },
    { key: 'backlog', title: 'Backlog growth (sent minus consumed)', unit: 'rate', op: '>', threshold: 1, query: (w) => `${sent(w)} - (${consumed(w)})` },
  ];
}

/** The Models page counts all spellings of a model together, but the label has the case of each span. Stored rules may
 * have oneSpelling. */
export function ofModels({ model, service }: Subject & { of: 'models' }, oneSpelling = false): Measure[] {
  const ofModel = !model || oneSpelling ? equal({ model }) : [`model=~${quote(`(?i)${model.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}`)}`];
  const sum = (name: string, w: string, fn?: string): string => rate(`traces_llm_${name}_total`, [...ofModel, ...equal({ service })], w, fn);
  return [
    { key: 'rate', title: 'Calls per second', unit: 'rate', op: '>', threshold: 10, query: (w) => sum('calls', w) },
    { key: 'errors', title: 'Error ratio', unit: 'ratio', op: '>', threshold: 0.05, query: (w) => `(${sum('calls_failed', w)} or vector(0)) / ${sum('calls', w)}` },
    { key: 'tokens', title: 'Tokens', unit: '', op: '>', threshold: 1e6, query: (w) => sum('tokens', w, 'increase') },
    { key: 'cost', title: 'Cost', unit: '', op: '>', threshold: 10, query: (w) => sum('cost', w, 'increase') },
  ];
}

const fromSpans = (spans: string, failed: string): Queries =>
  ({ calls: () => `${spans} | rate()`, errors: () => errorRatio(spans, failed), quantile: (q) => `${spans} | quantile_over_time(duration, ${q})` });

/** Returns the measures of a subject. row is the service or operation as its page shows it, with the service's
 * sidecars. requests says that the rule counts requests, and failed is its condition for failed spans. */
export function measuresOf(s: Subject, row?: Row, requests = false, failed = failedCondition(true)): Measure[] {
  switch (s.of) {
    case 'service': {
      // The labels of span metrics know neither roles nor sidecars.
      if (!requests && row?.condition && (isApart(row.role) || (row.role === 'none' && row.sidecars))) return ofCalls(fromSpans(spanset(row.condition), failed), row);
      const lacksStatus = !requests && Boolean(row?.now.httpErrors || row?.before?.httpErrors);
      return s.service.name ? ofService(s, kindsOf(s, row), lacksStatus ? failed : undefined, row) : [];
    }
    case 'dependency':
      return ofDependency(s);
    case 'models':
      return ofModels(s);
    case 'spans':
      return [
        { key: 'count', title: 'Number of spans', unit: '', op: '>', threshold: 10, query: () => `${s.q} | count_over_time()` },
        ...ofCalls(fromSpans(s.q, failed), undefined, 'Spans per second'),
      ];
    case 'query':
      return [];
  }
}

/** Names a subject in the name of a rule. */
export function subjectName(s: Subject): string {
  switch (s.of) {
    case 'service':
      return [serviceLabel(s.service), s.operation].filter(Boolean).join(' ');
    case 'dependency':
      return s.name;
    case 'models':
      return [s.service, s.model ?? 'language models'].filter(Boolean).join(' ');
    case 'spans':
      return s.name ?? '';
    case 'query':
      return '';
  }
}
