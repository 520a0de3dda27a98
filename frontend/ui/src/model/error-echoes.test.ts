import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ErrorGroup, Finding } from './answers';
import { foldEchoes, originsOf } from './error-echoes';

const group = (id: string, count: number, origins: Record<string, number> = {}, state = 'ongoing'): ErrorGroup =>
  ({ id, count, state, echoOf: Object.entries(origins).map(([group, count]) => ({ group, count, service: 's' })) }) as ErrorGroup;

const folded = (...groups: ErrorGroup[]): string[] =>
  foldEchoes(groups).map((r) => [`${r.group.id} ${r.count}`, ...r.echoes.map((e) => `${e.group.id} ${e.count}`), ...r.elsewhere.map((o) => `from ${o.group}`)].join(', '));

test('an echo is listed under each of its origins, and keeps a row for its own errors', () => {
  assert.deepEqual(folded(group('web', 100, { bank: 60, db: 30 }), group('bank', 60), group('call', 60, { bank: 60 }), group('db', 30)),
    ['bank 60, web 60, call 60', 'db 30, web 30', 'web 10']);
});

test('no error is lost to an origin that is not listed, or to groups that echo each other', () => {
  assert.deepEqual(folded(group('a', 9, { gone: 9 })), ['a 9, from gone']);
  assert.deepEqual(folded(group('a', 9, { b: 9 }), group('b', 5, { a: 2 })), ['b 3, a 9', 'a 0, b 2']);
});

test('the errors of an incident come first, then the frequent ones, however new the others are', () => {
  const groups = [group('once', 1, {}, 'new'), group('loud', 99), group('no item <*>', 40)].map((g) => ({ ...g, message: g.id, last: 9, operations: [{ service: 'cart' }] }) as ErrorGroup);
  const order = (service: string) => foldEchoes(groups, [{ kind: 'errors', service, since: 5, message: 'no item 7' } as Finding]).map((r) => r.count);
  assert.deepEqual(order('cart'), [40, 99, 1]);
  assert.deepEqual(order('mail'), [99, 40, 1]);
});

test('an incident without a message gets the errors of its dependency, and none that ended before it', () => {
  const groups = [{ ...group('ended', 90), last: 1 }, group('echo', 90, { ended: 90 }), group('loud', 50), { ...group('query', 9), peer: 'db' }]
    .map((g) => ({ ...g, last: g.last ?? 9, operations: [{ service: 'api' }] }) as ErrorGroup);
  const first = (dependency: string) => foldEchoes(groups, [{ kind: 'errors', service: 'api', since: 5, dependency } as Finding])[0].group.id;
  assert.equal(first('db'), 'query');
  assert.equal(first(''), 'loud');
});

test('the page of a group leaves out origins that explain little of it', () => {
  const shown = (origins: Record<string, number>): string[] => originsOf(group('cart', 122, origins), [group('db', 50), group('cache', 50)]).map((o) => o.group);
  assert.deepEqual(shown({ unlisted: 1 }), []);
  assert.deepEqual(shown({ db: 1 }), []);
  assert.deepEqual(shown({ unlisted: 60 }), ['unlisted']);
  assert.deepEqual(shown({ db: 40, cache: 2, unlisted: 1 }), ['db', 'cache']);
});
