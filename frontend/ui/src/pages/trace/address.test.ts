import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readFolds, writeFolds } from '../../model/folds';
import { foldBelow, visibleSpans } from '../../model/rows';
import { random, testTraces, type Row } from '../../model/testing';
import { fixedRange } from '../../model/time-range';
import { buildTrace, nameOf, type Trace } from '../../model/trace';
import { readShown, writeShown, type Shown } from './address';
import { exploreQuery } from './detail/explore-link';

function tree(n: number, seed: number): Row[] {
  const rnd = random(seed);
  return Array.from({ length: n }, (_, i) => [`s${i}`, i === 0 ? '' : `s${Math.floor(rnd() * i)}`, Math.floor(rnd() * 1000), 2000]);
}

const seen = (t: Trace, folded: Uint8Array): string[] => [...visibleSpans(t, folded)].map((i) => `${nameOf(t, i)} ${folded[i]}`);

test('random folds come back as they were seen', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const rnd = random(seed);
    const t = buildTrace(testTraces(tree(1 + seed * 2, seed)));
    const folded = foldBelow(t, seed % 6);
    for (let i = 0; i < t.count; i++) if (t.children[i] > 0 && rnd() < 0.2) folded[i] ^= 1;
    assert.deepEqual(seen(t, readFolds(t, writeFolds(t, folded))), seen(t, folded), `seed ${seed}`);
  }
});

test('the folds of a large trace are short, and hold when spans join it', () => {
  const t = buildTrace(testTraces(tree(30_000, 1)));
  const folded = foldBelow(t, 8);
  assert.equal(writeFolds(t, folded), '8');
  [...visibleSpans(t, folded)].filter((i) => folded[i]).slice(0, 100).forEach((i) => { folded[i] = 0; });
  const text = writeFolds(t, folded);
  assert.ok(text.length <= 404, text);
  const later = buildTrace(testTraces([...tree(30_000, 1), ['late', 's0', 0, 5000]]));
  assert.deepEqual(seen(later, readFolds(later, text)).filter((s) => s !== 'late 0'), seen(t, folded));
});

test('all that is shown goes through the address, and nothing else is in it', () => {
  const t = buildTrace(testTraces(tree(20, 1)));
  const plain = readShown(t, new URLSearchParams());
  assert.deepEqual(Object.values(writeShown(t, plain)).filter(Boolean), []);
  const s: Shown = {
    view: 'table', selected: 3, open: true, filter: 'a b', folded: foldBelow(t, 2), window: { from: 200, to: 900 }, top: 2,
    find: 'x="&"', only: true, warnings: true, by: 'span', sort: '-self', focus: 4, form: 'jaeger', reach: 'day',
    logFilter: 'card "x"', severity: 'warn', repeats: 'all',
  };
  assert.deepEqual(readShown(t, new URLSearchParams(writeShown(t, s))), s);
  assert.deepEqual(readShown(t, new URLSearchParams('view=x&span=zz&fold=1.0.a&zoom=a-b&by=__proto__&top=-1')), plain);
});

test('the filter of an attribute asks for its name, scope and type, around its time', () => {
  const q = (key: string, value: object): string | undefined => exploreQuery('span', { key, value }, 5, fixedRange(0, 6))?.q;
  assert.equal(q('user name', { stringValue: 'a "b"' }), '{ span."user name" = "a \\"b\\"" }');
  assert.equal(q('a=b', { intValue: '200' }), '{ span."a=b" = 200 }');
  assert.equal(q('r', { doubleValue: 2 }), '{ span.r = 2.0 }');
  assert.equal(q('r', { doubleValue: 'NaN' }), undefined);
  assert.deepEqual(exploreQuery('resource', { key: 'on', value: { boolValue: true } }, 7200e3, fixedRange(0, 6)),
    { q: '{ resource.on = true }', lookback: 'custom', start: '5400000000', end: '9000000000' });
});
