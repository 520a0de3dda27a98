import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changeWords } from './figures';
import { isolatedPoints, linePath } from './line-path';

test('a line stops where values are missing, and a value without neighbours is a dot', () => {
  const line = [0, 1, null, 2, null, null, 1, 0, null, 2];
  assert.equal(linePath(line, 2, 9, 2), 'M0.0 2.0L1.0 1.0M3.0 0.0h0M6.0 1.0L7.0 2.0M9.0 0.0h0');
  assert.deepEqual(isolatedPoints(line), [3, 9]);
  assert.equal(linePath([null], 1, 9, 2), '');
});

test('a change by a huge factor is described in words', () => {
  for (const [of, before, now, want] of [
    ['p95', 1, 4.1, 'p95 4.1×'], ['errors', 0.3, 0.1, 'errors 30 % → 10 %'], ['p95', 4, 1, 'p95 −75 %'], ['p95', 30, 0.0004, 'p95 far lower'], ['mean', 0.00001, 2, 'mean far higher'], ['rate', 500, 0.1, 'calls far lower'],
    ['p95', 1, 0, 'p95 far lower'], ['p95', 0, 1, 'p95 far higher'], ['errors', 0, 0.1, 'errors 0 % → 10 %'], ['rate', 1, 0, 'no calls any more'],
  ] as const) assert.equal(changeWords({ of, before, now, worse: false }).replace(/\s/g, ' '), want);
});
