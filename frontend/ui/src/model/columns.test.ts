import assert from 'node:assert/strict';
import { test } from 'node:test';
import { columnsOf, edgeOf, partsOf, type Part } from './columns';

const nanos = (timestamp: string): bigint => {
  const [seconds, fraction] = timestamp.slice(0, -1).split('.');
  return BigInt(Date.parse(`${seconds}Z`)) * 1_000_000n + BigInt(fraction.padEnd(9, '0'));
};

/** Returns the first and the last start time that each value of a query counts, as the manual defines them. */
function countedBy({ start, end, count }: Part, step: bigint): [bigint, bigint][] {
  if (count === 1) return [[nanos(start) + 1n, nanos(end)]];
  const points: [bigint, bigint][] = [];
  for (let at = (nanos(start) / step) * step; at < nanos(end) + step; at += step) points.push([at - step + 1n, at]);
  return points;
}

test('the queries for the columns count each moment of a range once, and no other', () => {
  const midnight = 1_800_057_600_000;
  for (const to of [midnight, midnight + 1, midnight + 12_345, midnight - 1]) {
    for (const length of [100, 1500, 2500, 60e3, 22 * 60e3 + 7, 3600e3, 86400e3, 7 * 86400e3, 400 * 86400e3]) {
      const c = columnsOf({ from: to - length, to });
      const counted = partsOf(c).flatMap((part) => countedBy(part, BigInt(c.step) * 1_000_000n));
      assert.ok(counted.length === c.count && c.count <= 101 && (length < 3600e3 || c.step % 60e3 === 0), JSON.stringify(c));
      let next = BigInt(to - length) * 1_000_000n;
      counted.forEach(([first, last], column) => {
        assert.ok(first === next && last >= first && first / 1_000_000n === BigInt(edgeOf(c, column)), `column ${column} of ${JSON.stringify(c)}`);
        next = last + 1n;
      });
      assert.equal(next, BigInt(to) * 1_000_000n);
    }
  }
});
