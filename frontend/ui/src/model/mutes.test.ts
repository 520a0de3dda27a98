import assert from 'node:assert/strict';
import test from 'node:test';
import type { Episode } from '../api/alerts';
import type { Finding } from '../api/findings';
import { alertTarget, incidentConditions, incidentTarget, isOwnMute, meets, scopeWords, selects } from './mutes';

test('a condition ignores case, and only its * is special', () => {
  const met = ['CART', 'c*', '*rt', 'c*a*t', '*'];
  assert.deepEqual([...met, 'car', 'c.rt', 'car*art', 'c*x*t', 'a*'].filter((condition) => meets('Cart', condition)), met);
  assert.equal(meets(undefined, '*'), false);
});

test('the mute of an incident leaves other incidents and the alerts of rules alone', () => {
  const f = { service: 'cart', dependency: 'pg', environment: 'prod', severity: 'major' } as Finding;
  const mute = incidentConditions(f);
  const changes: Partial<Finding>[] = [{}, { severity: 'critical' }, { dependency: '' }, { environment: 'staging' }];
  assert.deepEqual(changes.map((change) => selects(mute, incidentTarget({ ...f, ...change }))), [true, true, false, false]);
  const alert: Episode = { rule: 'up', state: 'firing', since: 0, labels: { alertname: 'ErrorBudgetBurningFast', objective: 'up' }, services: ['pg'], environment: 'prod' };
  assert.deepEqual([mute, { name: 'up' }, { service: 'pg' }].map((m) => selects(m, alertTarget(alert))), [false, true, true]);
});

test('a rule offers to end a narrower mute that holds its alerts back, but no wider one', () => {
  const name = 'cart is slow';
  const target = { names: [name], services: [{ name: 'cart' }] };
  const mutes = [{ name }, { name, service: 'cart' }, { name, service: 'pay' }, { service: 'cart' }];
  assert.deepEqual(mutes.map((m) => isOwnMute(m, { name }, [target])), [true, true, false, false]);
  assert.equal(scopeWords(mutes[1]), 'All alerts named “cart is slow” of cart');
});

test('a mute selects an incident by all sidecars of its service or its dependency', () => {
  const sidecars = { 'cart.shop': 'cart', 'cart.canary': 'cart', 'pay.shop': 'pay', 'web.shop': 'web' };
  const target = incidentTarget({ service: 'cart', dependency: 'pay' } as Finding, sidecars);
  assert.deepEqual(['cart.*', 'pay.shop', 'cart.shop', 'web.shop'].filter((service) => selects({ service }, target)), ['cart.*', 'pay.shop']);
});

/** Returns the names of the findings that the mute of one selects. */
const mutedWith = (own: string, all: Record<string, Partial<Finding>>): string[] =>
  Object.keys(all).filter((name) => selects(incidentConditions(all[own] as Finding), incidentTarget(all[name] as Finding)));

test('the mute of an incident leaves the namesakes of its service alone', () => {
  const all = {
    shop: { service: 'api', serviceNamespace: 'shop' },
    unique: { service: 'api', ownNamespace: 'shop' },
    bank: { service: 'api', serviceNamespace: 'bank' },
    call: { service: 'web', ownNamespace: 'shop', dependency: 'api', dependencyNamespace: 'bank' },
    bare: { service: 'api' },
  };
  assert.deepEqual(['unique', 'call', 'bare'].map((own) => mutedWith(own, all)), [['shop', 'unique'], ['bank', 'call'], ['bare']]);
});

test('the mute of an incident covers no environment that the incident does not touch', () => {
  const all = {
    both: { service: 'api', environment: 'data', otherEnvironments: ['staging'], alertEnvironment: 'staging' },
    staging: { service: 'api', environment: 'staging' },
    production: { service: 'api', environment: 'production' },
    bare: { service: 'api' },
  };
  assert.deepEqual(['both', 'bare'].map((own) => mutedWith(own, all)), [['both', 'staging'], ['bare']]);
  assert.equal(scopeWords(incidentConditions(all.bare as Finding)), 'All incidents of api without an environment (no service namespace)');
});

test('a mute of a namespace leaves a rule alone that may count others', () => {
  const alerts: Partial<Episode>[] = [
    { labels: { service: 'api', service_namespace: 'shop' } },
    { labels: {}, services: ['api'], serviceNamespace: 'shop' },
    { labels: { service: 'api' } },
    { labels: { client: 'web', client_service_namespace: 'shop', server: 'api', server_service_namespace: 'bank' }, services: ['api', 'web'] },
  ];
  const muted = (serviceNamespace: string): boolean[] => alerts.map((a) => selects({ service: 'api', serviceNamespace }, alertTarget(a as Episode)));
  assert.deepEqual([muted('shop'), muted('')], [[true, true, false, false], [false, false, false, false]]);
});
