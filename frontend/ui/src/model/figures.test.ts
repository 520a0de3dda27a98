import assert from 'node:assert/strict';
import { test } from 'node:test';
import { busiestOf, changeValues, clockRange, formatCalls, formatCallsBefore, formatCallsIn } from './figures';

test('the end of a range names its day if that is not the day of the start', () => {
  const at = (day: number, hour: number, second = 0) => new Date(2026, 11, day, hour, 0, second).getTime();
  const now = at(31, 22);
  assert.equal(clockRange(at(17, 21), at(31, 22), false, now), '17 Dec 21:00 to today 22:00');
  assert.equal(clockRange(at(17, 21), at(18, 22), false, now), '17 Dec 21:00 to 18 Dec 22:00');
  assert.equal(clockRange(at(17, 21), at(17, 22), false, now), '17 Dec 21:00 to 22:00');
  assert.equal(clockRange(at(31, 21), at(32, 0), false, now), '21:00 to 1 Jan 00:00');
  assert.equal(clockRange(at(31, 20, 5), at(31, 21, 30), true, now), '20:00:05 to 21:00:30');
});

test('below one call a second, calls are counted, and the previous period has the same unit', () => {
  const within = (seconds: number, calls: number) => ({ calls, rate: calls / seconds });
  assert.deepEqual([1, 99, 250].map((calls) => formatCalls(within(100, calls))), ['1 call', '99 calls', '2.5/s']);
  assert.equal(formatCallsBefore(within(100, 150), within(100, 50)), '150 calls');
  assert.equal(formatCallsBefore(within(100, 150), within(100, 0)), '150 calls');
  assert.equal(formatCallsBefore(within(100, 50), within(100, 150)), '0.5/s');
  assert.equal(formatCallsBefore(within(30, 15), within(100, 50)), '≈50 calls');
});

test('a column has one unit', () => {
  const column = (...counts: number[]): string[] => {
    const rows = counts.map((calls) => ({ calls, rate: calls / 3600 }));
    return rows.map((row) => formatCallsIn(row, busiestOf(rows)));
  };
  assert.deepEqual(column(5760, 2107, 1, 0), ['1.6/s', '0.59/s', '0.00028/s', '0/s']);
  assert.deepEqual(column(900, 1, 0), ['900 calls', '1 call', '0 calls']);
  assert.equal(formatCallsBefore({ calls: 36, rate: 0.01 }, { calls: 72, rate: 0.02 }, 1.6), '0.01/s');
});

test('a percentile is marked as an estimate, and a mean is not', () => {
  assert.deepEqual(['p95', 'mean'].map((of) => changeValues({ of, before: 0.247, now: 2 })), ['≈247 ms → ≈2 s', '247 ms → 2 s']);
});
