import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fixedRange, newestPart } from './time-range';

test('a shorter range keeps the end, and stays relative or fixed', () => {
  const day = 86_400_000;
  const fixed = fixedRange(10 * day, 24 * day);
  assert.deepEqual(newestPart(fixed, '3d'), fixedRange(21 * day, 24 * day));
  assert.deepEqual(newestPart({ ...fixed, lookback: '14d' }, '1w'), { from: 17 * day, to: 24 * day, lookback: '7d' });
  assert.equal(newestPart({ ...fixed, lookback: '14d' }, '1d')?.lookback, '24h');
  for (const length of ['2w', '20d', '', 'soon']) assert.equal(newestPart(fixed, length), null);
});
