import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alignClocks, wrongClocks } from './clocks';
import { random, testStart, testTraces, type Row } from './testing';
import { buildTrace } from './trace';

const [server, client, producer, consumer] = [2, 3, 4, 5].map((kind) => ({ kind }));
const clocks = (rows: Row[]) => wrongClocks(buildTrace(testTraces(rows))).map((c) => [c.service, c.shift, c.basis, c.doubt]);

test('an answer is put into the middle of its call, with its events', () => {
  const traces = testTraces([['a/call', '', 5000, 5100, client], ['b/in', 'a/call', 0, 60, { ...server, events: [{ timeUnixNano: String(testStart + 10n) }] }]]);
  const found = wrongClocks(buildTrace(traces));
  assert.deepEqual(found.map((c) => [c.service, c.shift, c.basis, c.doubt]), [['b', 5020, 'middle', 20]]);
  const t = buildTrace(alignClocks(traces, found));
  assert.deepEqual([...t.begin, ...t.end], [0, 20, 100, 80]);
  assert.equal(t.spans[1].events![0].timeUnixNano, String(testStart + 5030n));
  assert.equal(buildTrace(traces).duration, 5100, 'what was sent stays');
});

test('what can be right is left alone', () => {
  assert.deepEqual(clocks([['a/call', '', 0, 100, client], ['b/in', 'a/call', 1, 60, server]]), []);
  assert.deepEqual(clocks([['a/send', '', 0, 100, producer], ['b/get', 'a/send', 900, 950, consumer]]), []);
  assert.deepEqual(clocks([['a/call', '', 0, 100, { ...client, status: { code: 2 } }], ['b/in', 'a/call', 80, 150, server]]), []);
});

test('what cannot be known exactly is said so', () => {
  assert.deepEqual(clocks([['a/send', '', 500, 600, producer], ['b/get', 'a/send', 0, 50, consumer]]), [['b', 500, 'start', 0]]);
  const answered = (...at: number[]): Row[] => [['a/r', '', 0, 900], ...at.flatMap((from, k): Row[] => [
    [`a/${k}`, 'a/r', k * 200, k * 200 + 100, client], [`b/${k}`, `a/${k}`, k * 200 + from, k * 200 + from + 90, server],
  ])];
  assert.deepEqual(clocks(answered(-50, -50, 5)), [['b', 55, 'conflict', 5]]);
  assert.deepEqual(clocks(answered(5, -300, 5)), [], 'one odd call does not move the others out of place');
});

test('random calls with random clocks: every answer comes to lie in its call', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const rnd = random(seed);
    const rows: Row[] = [];
    let services = 0;
    const serve = (service: number, off: number, parent: string, from: number, to: number, depth: number): void => {
      const name = `${service}/${rows.length}`;
      rows.push([name, parent, from + off, to + off, server]);
      if (depth === 0) return;
      const [callee, itsOff, third] = [++services, Math.floor((rnd() - 0.5) * 1e9), Math.floor((to - from) / 3)];
      for (let k = 0; k < 2; k++) {
        const call = `${service}/${rows.length}`;
        const at = from + k * third + 5;
        rows.push([call, name, at + off, at + third + off, client]);
        serve(callee, itsOff, call, at + Math.floor((rnd() * third) / 4), at + third - Math.floor((rnd() * third) / 4), k === 0 ? depth - 1 : 0);
      }
    };
    serve(0, 0, '', 0, 1e7, 4);
    const traces = testTraces(rows);
    const t = buildTrace(alignClocks(traces, wrongClocks(buildTrace(traces))));
    for (let i = 1; i < t.count; i++) assert.ok(t.begin[i] >= t.begin[t.parent[i]] && t.end[i] <= t.end[t.parent[i]], `seed ${seed}, span ${i}`);
  }
});
