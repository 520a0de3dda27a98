import assert from 'node:assert/strict';
import { test } from 'node:test';
import { costWords, formatCost } from './llm';

test('small costs keep their digits', () => {
  assert.deepEqual([0, 0.00012345, 0.5, 0.105, 0.9999, 1234.5].map((c) => formatCost(c, 'USD')), ['$0.00', '$0.000123', '$0.50', '$0.105', '$1.00', '$1\u2009234.50']);
});

test('a cost says if tokens have no price', () => {
  const usage = { calls: 1, errors: 0, tokens: { input: 1, output: 1 } };
  assert.equal(costWords({ ...usage, cost: 2 }, 'EUR'), '2.00 EUR');
  assert.equal(costWords({ ...usage, cost: 2, unpricedTokens: 1 }, 'EUR'), '≥ 2.00 EUR');
  assert.equal(costWords({ ...usage, cost: 0, unpricedTokens: 2 }, 'EUR'), 'no price');
});
