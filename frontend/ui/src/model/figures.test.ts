import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clockRange } from './figures';

test('the end of a range names its day if that is not the day of the start', () => {
  const at = (day: number, hour: number, second = 0) => new Date(2026, 11, day, hour, 0, second).getTime();
  const now = at(31, 22);
  assert.equal(clockRange(at(17, 21), at(31, 22), false, now), '17 Dec 21:00 to today 22:00');
  assert.equal(clockRange(at(17, 21), at(18, 22), false, now), '17 Dec 21:00 to 18 Dec 22:00');
  assert.equal(clockRange(at(31, 21), at(32, 0), false, now), '21:00 to 1 Jan 00:00');
  assert.equal(clockRange(at(31, 20, 5), at(31, 21, 30), true, now), '20:00:05 to 21:00:30');
});
