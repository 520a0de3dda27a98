import assert from 'node:assert/strict';
import test from 'node:test';
import type { History, Incident } from './answers';
import { axisOf, endOf, withOneStart, withRecent } from './incidents';

test('recent incidents join the stored ones, and each is listed once', () => {
  const stored = { incidents: [{ id: 'b', since: 2 }, { id: 'a', since: 1 }] } as History;
  const recent = { incidents: [{ id: 'c', since: 3 }, { id: 'b', since: 2, until: 4 }] } as History;
  assert.deepEqual(withRecent(stored, recent).incidents, [...recent.incidents, stored.incidents[1]]);
});

test('the axis fits its incidents', () => {
  const minutes = (...times: number[][]): number[] => {
    const list = times.map(([since, until]) => ({ since: since * 60e3, until: until && until * 60e3, finding: {} }) as Incident);
    return Object.values(axisOf(list, 900 * 60e3)).map((at) => Math.round(at / 60e3));
  };
  assert.deepEqual(minutes([780, 800], [700, 705]), [697, 803]);
  assert.deepEqual(minutes([800]), [797, 903]);
  assert.deepEqual(minutes([799, 800]), [790, 800]);
});

test('an incident has the start and the end that other pages take from its finding', () => {
  const i = withOneStart({ since: 1, until: 9, finding: { since: 2, until: 8 } } as Incident);
  assert.deepEqual([i.since, endOf(i)], [2, 8]);
});
