import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { alertOnFinding } from './alert-subject';
import { goodPercent, watches, withoutSlower } from './alerts';
import type { Finding, Rule } from './answers';
import { serviceSubject } from './subject';

test('the share of good calls is rounded down', () => {
  assert.deepEqual([goodPercent(1000, 1), goodPercent(1e6, 1001)], ['99.9 %', '99.899 %']);
});

test('an objective does not burn slowly while it burns fast', () => {
  const alert = (speed: string, since: number, resolvedAt?: number, objective = 'a') => ({ labels: { alertname: `ErrorBudgetBurning${speed}`, objective }, since, resolvedAt });
  const shown = [alert('Fast', 9), alert('Slowly', 9, undefined, 'b'), alert('Fast', 1, 3), alert('Slowly', 4, 6)];
  assert.deepEqual(withoutSlower([alert('Slowly', 8), alert('Slowly', 1, 3), ...shown], (a) => a.since), shown);
  const afterwards = [alert('Slowly', 1), alert('Fast', 1, 3)];
  assert.deepEqual(withoutSlower(afterwards, (a) => a.since), afterwards);
});

test('the alert of an incident watches its calls and its measure', () => {
  const query = '{ resource.service.name = "web" && span.peer.service = "stock" && span:environment = "prod" }';
  const of = (more: Partial<Finding>) => alertOnFinding({ kind: 'errors', measure: 'errors', service: 'web', since: 5, before: 0.02, now: 0.4, query, selection: query, ...more } as Finding, 'prod');
  const calls = 'resource.service.name = "web" && span.peer.service = "stock"';
  assert.deepEqual(of({ dependency: 'stock' }), { subject: { of: 'spans', q: `{ ${calls} }`, name: 'web to stock' }, measure: 'errors', fields: { 'set.op': '>', guess: '21', watched: '5-' } });
  assert.deepEqual(of({ operation: 'GET', only: '.region = "eu"' })?.subject, { of: 'spans', q: `{ ${calls} && .region = "eu" }`, name: 'web' });
  const slow = of({ kind: 'slow', measure: 'p99', operation: 'GET' });
  assert.deepEqual([slow?.subject.of, slow?.measure, slow?.fields.guess], ['service', 'p99', '210']);
  assert.deepEqual(of({ kind: 'traffic', measure: 'rate', before: 3, now: 1 })?.fields, { 'set.op': '<', guess: '2', watched: '5-' });
  assert.deepEqual(of({ kind: 'silent', measure: 'rate', before: 4, now: 0 })?.fields, { 'set.op': '<', guess: '0.001', watched: '5-' });
  const allSilent = of({ kind: 'silent', measure: 'rate', before: 4, now: 0, incident: createHash('sha256').digest('hex').slice(0, 16) });
  assert.deepEqual([allSilent?.subject, allSilent?.measure], [{ of: 'spans', q: '{ !(resource.service.name = "clew") }', name: 'All services' }, 'rate']);
  const served = of({ operation: 'GET', query: '{ resource.service.name = "web" && span:operation = "GET" && kind = server }' });
  assert.deepEqual(served?.subject, { of: 'service', service: { name: 'web', serviceNamespace: undefined }, operation: 'GET', kind: 'server' });
  assert.equal(of({ kind: 'lag' }), undefined);
});

test('a subject has the rules that name it', () => {
  const rules = [
    { name: 'operation', query: 'x{service="cart", operation="GET"}' }, { name: 'longer', query: 'x{service="cart-2"}' }, { name: 'staging', environment: 'staging', query: 'x{service="cart"}' },
    { name: 'objective', objective: { service: 'cart' } }, { name: 'database', query: '{ span.db.name = "pg" } | rate()' }, { name: 'firing', query: 'x', alerts: [{ services: ['cart'] }] },
  ].map((r) => ({ alerts: [], ...r }) as unknown as Rule);
  const names = (...args: [Parameters<typeof watches>[1], string]): string => rules.filter((r) => watches(r, ...args)).map((r) => r.name).join(' ');
  assert.equal(names(serviceSubject({ name: 'cart' }), 'prod'), 'operation objective firing');
  assert.equal(names(serviceSubject({ name: 'cart' }, 'GET'), ''), 'operation');
  assert.equal(names({ of: 'dependency', name: 'pg', kind: '' }, ''), 'database');
});

test('a rule of one service namespace does not watch a namesake', () => {
  const rule = { query: 'rate(calls{service="api", service_namespace="shop"}[5m]) > 1', alerts: [] } as unknown as Rule;
  assert.deepEqual(['shop', 'bank', undefined].map((serviceNamespace) => watches(rule, serviceSubject({ name: 'api', serviceNamespace }), '')), [true, false, true]);
});
