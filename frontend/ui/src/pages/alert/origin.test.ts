import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StoredAlert, StoredRule } from '../../api/alerts';
import type { Subject } from '../../model/alert-subject';
import type { Row } from '../../model/service-map';
import { blank, conditionOf, isTraceQL, keepUnchanged, readEdits } from './draft';
import { hasRequests, measuresOf } from './measures';
import { draftFor, originOf } from './origin';

const ruleOf = (alert: Partial<StoredAlert>): StoredRule => ({ name: 'n', alert: { query: '', op: '>', threshold: 1, ...alert } });

test('every alert of the form is recognized, with its subject, measure and window', () => {
  const name = 'a", server="x"}[9m]) | \\';
  const subjects: Subject[] = [
    { of: 'service', service: { name, serviceNamespace: undefined }, operation: undefined, kind: undefined },
    { of: 'service', service: { name, serviceNamespace: '' }, operation: name, kind: 'client' },
    { of: 'service', service: { name, serviceNamespace: 'shop' }, operation: 'GET', kind: 'server' },
    { of: 'dependency', name, kind: '' },
    { of: 'models', model: name, service: 'agent' },
    { of: 'models', model: undefined, service: undefined },
    { of: 'spans', q: '{ .a = 1 } && { status = error }' },
  ];
  const rows = [undefined, { incoming: false, now: {} }, { now: { httpErrors: 1 } }] as (Row | undefined)[];
  for (const subject of subjects) {
    for (const m of rows.flatMap((row) => [...measuresOf(subject, row), ...measuresOf(subject, row, true)])) {
      const query = m.query('15m');
      const got = originOf(ruleOf({ query, unit: m.unit, window: isTraceQL(query) ? '15m' : undefined }));
      assert.deepEqual([got.subject, got.draft.choice, got.draft.window, got.measure?.query('15m')], [subject, m.key, '15m', query], query);
    }
  }
});

test('a rule on requests names the span kinds of a server, and one on probes selects just those', () => {
  const cart: Subject = { of: 'service', service: { name: 'cart' } };
  const ruleOn = (s: Subject, row: Row) => conditionOf(blank, measuresOf(s, row, hasRequests(s, row))[0].query('5m'), { service: '' }, true).condition;
  const requests = ruleOn(cart, { incoming: true, now: { httpErrors: 1 } } as Row);
  assert.equal(requests.requests, true);
  assert.match(requests.alert?.query ?? '', /SPAN_KIND_SERVER\|SPAN_KIND_CONSUMER/);
  assert.doesNotMatch(ruleOn(cart, { incoming: false, now: {} } as Row).alert?.query ?? '', /kind/);
  const probes = ruleOn({ ...cart, operation: 'GET /' }, { role: 'probe', condition: '.probe', now: {} } as Row);
  assert.equal(probes.requests, undefined);
  assert.match(probes.alert?.query ?? '', /\{ \.probe \}/);
});

test('an alert on a model counts all its spellings, as the Models page does', () => {
  const [calls] = measuresOf({ of: 'models', model: 'gpt-4.1', service: 'agent' });
  assert.equal(calls.query('5m'), String.raw`sum(rate(traces_llm_calls_total{model=~"(?i)gpt-4\\.1", service="agent"}[5m]))`);
});

test('the alerts that 0.3.0 has stored are recognized', () => {
  const cart = 'service="cart", span_kind=~"SPAN_KIND_SERVER|SPAN_KIND_CONSUMER"';
  const stored: [StoredAlert['unit'], string, string][] = [
    ['ratio', `(sum(rate(traces_spanmetrics_calls_total{${cart}, status_code="STATUS_CODE_ERROR"}[5m])) or vector(0)) / sum(rate(traces_spanmetrics_calls_total{${cart}}[5m]))`, 'service errors'],
    ['seconds', `histogram_quantile(0.95, sum by (le) (rate(traces_spanmetrics_latency_bucket{${cart}}[5m])))`, 'service p95'],
    ['rate', 'sum(rate(traces_service_graph_request_total{server="q"}[5m])) - (sum(rate(traces_service_graph_request_total{client="q"}[5m])) or vector(0))', 'dependency backlog'],
    [undefined, 'sum(increase(traces_llm_cost_total{model="m"}[1h]))', 'models cost'],
    ['seconds', '{ name = "x" } | quantile_over_time(duration, 0.99)', 'spans p99'],
  ];
  for (const [unit, query, want] of stored) {
    const { subject, draft } = originOf(ruleOf({ unit, query }));
    assert.equal(`${subject.of} ${draft.choice}`, want);
  }
});

test('the error ratios of 0.5.0 are recognized', () => {
  const failed = '(status = error || (kind = server && status = unset && ((span.http.response.status_code >= 500 && span.http.response.status_code < 600) || span.http.response.status_code =~ "5[0-9][0-9]" || (span.http.response.status_code = nil && ((span.http.status_code >= 500 && span.http.status_code < 600) || span.http.status_code =~ "5[0-9][0-9]")))))';
  const stored = { service: 'resource.service.name = "cart" && (kind = server || kind = consumer)', spans: 'name = "x"' };
  for (const [want, spans] of Object.entries(stored)) {
    const query = `({ ${spans} && ${failed} } | rate()) / ({ ${spans} } | rate())`;
    const { subject, draft, measure } = originOf(ruleOf({ unit: 'ratio', query }));
    assert.deepEqual([subject.of, draft.choice, measure?.query('5m')], [want, 'errors', query]);
  }
});

test('a rule that the form cannot express is saved as it was', () => {
  const rules: StoredRule[] = [
    ruleOf({ query: 'sum(rate(traces_spanmetrics_calls_total{service="a", region="b"}[5m])) or vector(0)', unit: 'rate', threshold: 0.1 + 0.2 }),
    ruleOf({ query: '{ } | rate() by (name) // mine' }),
    { name: 'n', objective: { service: 's', spanName: 'x', kinds: ['client', 'producer'], target: 0.9990000000000001, fasterThan: '1m30s' } },
  ];
  const stored = (value: unknown): unknown => JSON.parse(JSON.stringify(value));
  for (const rule of rules) {
    const { draft, measure } = originOf(rule);
    assert.equal(measure, undefined);
    const saved = (edits: object) => keepUnchanged(conditionOf({ ...draft, ...edits }, draft.query, rule.objective ?? { service: '' }).condition, rule);
    assert.deepEqual(stored({ name: 'n', ...saved({}) }), rule);
    const changed = rule.alert ? { alert: { ...rule.alert, for: '1h' } } : { objective: { ...rule.objective, window: '7d' } };
    assert.deepEqual(stored(saved({ wait: '1h', period: '7d' })), changed);
  }
});

test('the label of the service follows the chosen service', () => {
  const of = (name: string): Subject => ({ of: 'service', service: { name } });
  const [errors] = measuresOf(of('cart'));
  const labelsFor = (name: string, service: string): string =>
    draftFor(originOf({ ...ruleOf({ query: errors.query('5m'), unit: errors.unit }), labels: { service, team: 'cart' } }), of(name)).labels;
  assert.equal(labelsFor('stock', 'cart'), 'service=stock\nteam=cart');
  assert.equal(labelsFor('cart', 'cart'), 'service=cart\nteam=cart');
  assert.equal(labelsFor('stock', 'shop'), 'service=shop\nteam=cart');
});

test('the fields in an address are checked', () => {
  const params = new URLSearchParams('unit=constructor&op=%3D&threshold=&ignoreErrors=false&name=a&other=b');
  assert.deepEqual(readEdits((name) => params.get(name)), { threshold: '', ignoreErrors: false, name: 'a' });
});
