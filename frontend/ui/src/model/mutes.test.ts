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
  const target = { name: [name], service: ['cart'], environment: [], severity: [] };
  const mutes = [{ name }, { name, service: 'cart' }, { name, service: 'pay' }, { service: 'cart' }];
  assert.deepEqual(mutes.map((m) => isOwnMute(m, { name }, [target])), [true, true, false, false]);
  assert.equal(scopeWords(mutes[1]), 'All alerts named “cart is slow” of cart');
});

test('a mute selects an incident by all sidecars of its service or its dependency', () => {
  const sidecars = { 'cart.shop': 'cart', 'cart.canary': 'cart', 'pay.shop': 'pay', 'web.shop': 'web' };
  const target = incidentTarget({ service: 'cart', dependency: 'pay' } as Finding, sidecars);
  assert.deepEqual(['cart.*', 'pay.shop', 'cart.shop', 'web.shop'].filter((service) => selects({ service }, target)), ['cart.*', 'pay.shop']);
});
