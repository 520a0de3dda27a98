import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStart, testTraces, type Row } from '../../../model/testing';
import { analyse } from '../analysis';
import { barOf } from './bar';
import { clampWindow, pan, zoom } from './window';

const bar = (rows: Row[], i: number, from: number, to: number, pixels = 1000) => barOf(analyse(testTraces(rows)), i, { from, to }, pixels);
const rows: Row[] = [['a', '', 0, 1000], ['b', 'a', 200, 400], ['c', 'a', 300, 600]];

test('a bar lies where its span does', () => {
  const b = bar(rows, 1, 0, 1000)!;
  assert.deepEqual([b.left, b.width, b.fill], [20, 20, '']);
});

test('time in children are paler', () => {
  assert.equal(bar(rows, 0, 0, 1000)!.fill, 'linear-gradient(90deg,var(--own) 0% 20%,var(--busy) 20% 60%,var(--own) 60% 100%)');
});

test('the critical path is marked', () => {
  assert.equal(bar(rows, 0, 0, 1000)!.critical, 'linear-gradient(90deg,var(--critical) 0% 30%,transparent 30% 60%,var(--critical) 60% 100%)');
  assert.equal(bar(rows, 1, 0, 1000)!.critical, '');
});

test('what is out of the window is not drawn, whatever the zoom', () => {
  assert.equal(bar(rows, 1, 500, 1000), null);
  const near = bar(rows, 0, 500, 500.001)!;
  assert.deepEqual([near.left, near.width], [-5, 110]);
});

test('stretches too short to see are joined', () => {
  const many: Row[] = [['a', '', 0, 100_000]];
  for (let i = 0; i < 1000; i++) many.push([`k${i}`, 'a', i * 100, i * 100 + 99]);
  assert.ok(bar(many, 0, 0, 100_000, 500)!.fill.split('var(--busy)').length < 5);
});

test('windows stay within the trace', () => {
  assert.deepEqual(clampWindow(-50, 150, 1000), { from: 0, to: 200 });
  assert.deepEqual(clampWindow(900, 1100, 1000), { from: 800, to: 1000 });
  assert.deepEqual(clampWindow(400, 400, 1000), { from: 400, to: 500 });
  assert.deepEqual(clampWindow(0, 0, 0), { from: 0, to: 0 });
  assert.deepEqual(zoom({ from: 0, to: 1000 }, 250, 0.5, 1000), { from: 125, to: 625 });
  assert.deepEqual(zoom({ from: 125, to: 625 }, 250, 4, 1000), { from: 0, to: 1000 });
  assert.deepEqual(pan({ from: 200, to: 400 }, 0.5, 1000), { from: 300, to: 500 });
  assert.deepEqual(pan({ from: 0, to: 400 }, -0.5, 1000), { from: 0, to: 400 });
});

/** How much of a gradient is in a colour, between two of its percentages. */
function inked(image: string, ink: string, from: number, to: number): number {
  let sum = 0;
  for (const [, mixed, part, plain, a, b] of image.matchAll(/(?:color-mix\(in srgb,(\S+) (\d+)%,\S+\)|(var\(--\w+\)|transparent)) ([\d.]+)% ([\d.]+)%/g)) {
    if ((mixed ?? plain) === ink) sum += Math.max(0, Math.min(to, Number(b)) - Math.max(from, Number(a))) * (mixed ? Number(part) / 100 : 1);
  }
  return sum / (to - from);
}

test('however many gaps a bar has, each part shows how busy it was, and the path goes to its end', () => {
  for (const calls of [100, 160, 161, 400, 20_000]) {
    const many: Row[] = [['a', '', 0, calls * 150]];
    for (let i = 0; i < calls; i++) many.push([`k${i}`, 'a', i * 150, i * 150 + 100]);
    const b = bar(many, 0, 0, calls * 150)!;
    for (const from of [0, 40, 80]) {
      assert.ok(Math.abs(inked(b.fill, 'var(--busy)', from, from + 20) - 2 / 3) < 0.04, `${calls} calls, busy from ${from} %`);
      assert.ok(Math.abs(inked(b.critical, 'var(--critical)', from, from + 20) - 1 / 3) < 0.04, `${calls} calls, path from ${from} %`);
    }
    assert.ok(b.fill.length < 16_000);
  }
});

test('the last of many events has its tick too', () => {
  const events = Array.from({ length: 1001 }, (_, k) => ({ timeUnixNano: String(testStart + BigInt(k)) }));
  const ticks = bar([['a', '', 0, 1000, { events }]], 0, 0, 1000)!.events;
  assert.match(ticks, / 100% 0\/2px/);
  assert.ok(ticks.split('no-repeat').length < 90);
});
