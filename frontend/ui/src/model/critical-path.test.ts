import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { criticalPath } from './critical-path';
import { selfTimes } from './self-time';
import { testTraces } from './testing';
import { buildTrace } from './trace';

interface Case {
  name: string;
  spans: { name: string; parent: string; begin: number; end: number; critical: number; own: number }[];
}

// The server's breakdown is tested with the same file, so that both follow one rule.
const cases = JSON.parse(readFileSync('../analysis/breakdown/testdata/critical_paths.json', 'utf8')) as Case[];

test('critical path and self times equal those of the breakdown', () => {
  assert.ok(cases.length > 0);
  for (const { name, spans } of cases) {
    const t = buildTrace(testTraces(spans.map((s) => [s.name, s.parent, s.begin, s.end])));
    const [critical, own] = [criticalPath(t).time, selfTimes(t)];
    const got = Object.fromEntries(t.spans.map((s, i) => [s.name, [critical[i], own[i]]]));
    assert.deepEqual(got, Object.fromEntries(spans.map((s) => [s.name, [s.critical, s.own]])), name);
  }
});
