import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRepeats, hiddenRepeats } from './repeats';
import { visibleSpans } from './rows';
import { testTraces, type Row } from './testing';
import { buildTrace, nameOf } from './trace';

/** The rows below a root whose calls take so many milliseconds. */
function rows(took: number[], ...more: Row[]): string {
  const t = buildTrace(testTraces([['root', '', 0, 1e9], ...took.map((ms, k): Row => [`get ${k}`, 'root', k, k + ms * 1e6]), ...more]));
  return [...visibleSpans(t, new Uint8Array(t.count), hiddenRepeats(t, findRepeats(t), '', []))].slice(1).map((i) => nameOf(t, i)).join();
}

test('five siblings fold, and four do not', () => {
  assert.equal(rows([5, 5, 5, 5, 5]), 'get 0');
  assert.equal(rows([5, 5, 5, 5]), 'get 0,get 1,get 2,get 3');
});

test('the five longest outliers keep their rows, and a usual span stands for the rest', () => {
  assert.equal(rows([5, 5, 11, 12, 5]), 'get 0,get 3');
  assert.equal(rows([20, 21, 22, 23, 24, 25, 5, 5, 5, 5, 5, 5, 5]), 'get 1,get 2,get 3,get 4,get 5,get 6');
});

test('a sibling keeps its row if a span below it fails, or goes on for long', () => {
  const below = [0, 1, 2, 3].map((k): Row => [`db ${k}`, `get ${k}`, 10, 20]);
  assert.equal(rows([5, 5, 5, 5, 5, 5], ...below, ['db 4', 'get 4', 10, 1e8], ['db 5', 'get 5', 10, 20, { status: { code: 2 } }]), 'get 0,db 0,get 4,db 4,get 5,db 5');
});
