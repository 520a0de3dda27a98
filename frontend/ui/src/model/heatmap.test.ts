import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countIn, heatOf, slowBound, type Heat } from './heatmap';
import { durationsOf, selectionOf, selectionWords } from './selection';

const heat = (byPower: Record<number, number>): Heat =>
  heatOf({ from: 0, to: 3000, step: 1000, count: 3 }, Object.entries(byPower).map(([p, n]) => ({ upTo: 2 ** Number(p) / 1e9, failed: false, counts: [0, n, 0] })));

test('a box asks for exactly its cells, and is open at the edges', () => {
  const h = heat({ 20: 5, 27: 3, 30: 1 });
  const box = { left: 1, right: 1, bottom: 1, top: 7 };
  assert.equal(countIn(h.spans, box), 3);
  assert.deepEqual(selectionOf(h, box), { spanset: `{ duration > ${2 ** 20}ns && duration <= ${2 ** 27}ns }`, from: 1000, to: 2000 });
  assert.deepEqual(selectionOf(h, { left: 0, right: 2, bottom: 0, top: h.spans.length - 1 }), { spanset: '{ }', from: null, to: null });
  const linked = { spanset: '{ duration >= 0.3s && status = error }', from: null, to: null };
  assert.deepEqual(durationsOf(linked), { above: 3e8, upTo: null, others: ['status = error'] });
  assert.equal(selectionWords(linked), 'failed, slower than 300 ms');
});

test('a box has the edges of the steps, wherever the range begins', () => {
  const h = heatOf({ from: 700, to: 2100, step: 1000, count: 3 }, [{ upTo: 1, failed: false, counts: [1, 1, 1] }]);
  assert.deepEqual(selectionOf(h, { left: 1, right: 1, bottom: 0, top: h.spans.length - 1 }), { spanset: '{ }', from: 1000, to: 2000 });
});

test('spans without a duration are in the lowest row', () => {
  const h = heatOf({ from: 0, to: 1000, step: 1000, count: 1 }, [{ upTo: 0, failed: true, counts: [2] }, { upTo: 4e-9, failed: false, counts: [1] }]);
  assert.deepEqual([h.spans[0], h.total, h.totalFailed], [[3], 3, 2]);
});

test('the slowest are a tenth at most, but not hardly any', () => {
  assert.equal(slowBound(heat({ 20: 80, 21: 15, 25: 5 })), 2 ** 21);
  assert.equal(slowBound(heat({ 20: 80, 25: 20 })), 2 ** 24);
  assert.equal(slowBound(heat({ 20: 800, 24: 199, 25: 1 })), 2 ** 23);
  assert.equal(slowBound(heat({ 20: 7 })), null);
  assert.equal(slowBound(heat({})), null);
});
