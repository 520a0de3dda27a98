import assert from 'node:assert/strict';
import test from 'node:test';
import type { Finding, Mute } from './answers';
import { incidentConditions, isOwnMute, meets, scopeWords } from './mutes';

test('a condition ignores case, and only its * is special', () => {
  const met = ['CART', 'c*', '*rt', 'c*a*t', '*'];
  assert.deepEqual([...met, 'car', 'c.rt', 'car*art', 'c*x*t', 'a*'].filter((condition) => meets('Cart', condition)), met);
  assert.equal(meets(undefined, '*'), false);
});

test('a rule offers to end a narrower mute that holds its alerts back, but no wider one', () => {
  const name = 'cart is slow';
  const mutes = [{ id: 'same', name }, { id: 'cart', name, service: 'cart' }, { id: 'pay', name, service: 'pay' }, { id: 'wide', service: 'cart' }] as Mute[];
  assert.deepEqual(mutes.map((m) => isOwnMute(m, { name }, ['same', 'cart', 'wide'])), [true, true, false, false]);
  assert.equal(scopeWords(mutes[1]), 'All alerts named “cart is slow” of cart');
});

test('the mute of an incident names what it blames, in its namespace and the environment of its alert', () => {
  const all: Partial<Finding>[] = [
    { service: 'api', serviceNamespace: 'shop', environment: 'data', alertEnvironment: 'staging' },
    { service: 'api', ownNamespace: 'shop', environment: 'prod' },
    { service: 'web', ownNamespace: 'shop', dependency: 'api', dependencyNamespace: 'bank', environment: 'prod' },
    { service: 'api' },
  ];
  assert.deepEqual(all.map((f) => scopeWords(incidentConditions(f as Finding))), [
    'All incidents of api in staging (service namespace shop)',
    'All incidents of api in prod (service namespace shop)',
    'All incidents of api in prod (service namespace bank)',
    'All incidents of api without an environment (no service namespace)',
  ]);
});
