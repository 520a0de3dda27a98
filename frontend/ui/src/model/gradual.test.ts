import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withMore } from './gradual';

const list = (keys: string, age: string) => [...keys].map((key) => ({ key: key === '_' ? undefined : key, name: key + age }));
const names = (of: { name: string }[]): string => of.map((o) => o.name).join(' ');

test('a list takes the place of another in steps, and no key is there twice', () => {
  for (const [from, to, ...steps] of [
    ['', 'abc', 'a2 b2', 'a2 b2 c2'],
    ['abcd', 'xabcd', 'x2 a2 b1 c1 d1', 'x2 a2 b2 c2 d1', 'x2 a2 b2 c2 d2'],
    ['abcd', 'dcxa', 'd2 c2 a1', 'd2 c2 x2 a2'],
    ['abc', 'xyz', 'x2 y2 c1', 'x2 y2 z2'],
    ['____', '___', '_2 _2 _1', '_2 _2 _2'],
  ]) {
    const items = list(to, '2');
    let shown = list(from, '1');
    for (const want of steps) {
      assert.notEqual(shown, items);
      shown = withMore(shown, items, 2);
      assert.equal(names(shown), want, `${from} to ${to}`);
    }
    assert.equal(shown, items);
  }
});

test('what was drawn takes no turn', () => {
  const before = list('abc', '1');
  const items = [...before, ...list('de', '2')];
  assert.equal(withMore(before, items, 2), items);
});
