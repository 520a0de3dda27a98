import assert from 'node:assert/strict';
import { test } from 'node:test';
import { costGaps, costWords, formatCost } from './llm';

test('small costs keep their digits', () => {
  assert.deepEqual([0, 0.00012345, 0.5, 0.105, 0.9999, 1234.5].map((c) => formatCost(c, 'USD')), ['$0.00', '$0.000123', '$0.50', '$0.105', '$1.00', '$1\u2009234.50']);
});

test('a cost says if tokens have no price', () => {
  const usage = { calls: 1, errors: 0, tokens: { input: 1, output: 1 } };
  assert.equal(costWords({ ...usage, cost: 2 }, 'EUR'), '2.00 EUR');
  assert.equal(costWords({ ...usage, cost: 2, unpricedTokens: 1 }, 'EUR'), '≥ 2.00 EUR');
  assert.equal(costWords({ ...usage, cost: 0, unpricedTokens: 2 }, 'EUR'), 'no price');
});

test('a cost says if tokens were not counted', () => {
  const usage = { calls: 3, errors: 0, tokens: { input: 0, output: 0 }, cost: 0 };
  assert.equal(costWords(usage, 'USD'), '$0.00');
  assert.equal(costWords({ ...usage, callsWithoutUsage: 3 }, 'USD'), 'unknown');
  assert.equal(costWords({ ...usage, cost: 2, callsWithZeroTokens: 1 }, 'USD'), '≥ $2.00');
  assert.equal(costWords({ ...usage, cost: 2, unexplainedTokens: 5 }, 'USD'), '≥ $2.00');
  assert.deepEqual(costGaps({ ...usage, callsWithUnknownUsage: 1 }, { 'usage.a': 1, 'usage.b': 1 }), ['1 call with usage that Clew does not know: usage.a, usage.b.']);
});
