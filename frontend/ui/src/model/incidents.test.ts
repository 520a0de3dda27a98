import assert from 'node:assert/strict';
import test from 'node:test';
import type { History } from '../api/incidents';
import { attributeWords, withRecent } from './incidents';

test('recent incidents join the stored ones, and each is listed once', () => {
  const stored = { incidents: [{ id: 'b', since: 2 }, { id: 'a', since: 1 }] } as History;
  const recent = { incidents: [{ id: 'c', since: 3 }, { id: 'b', since: 2, until: 4 }] } as History;
  assert.deepEqual(withRecent(stored, recent).incidents, [...recent.incidents, stored.incidents[1]]);
});

test('a cause is named without the terms of TraceQL', () => {
  assert.deepEqual(['rootName', 'span.rootName'].map(attributeWords), ['Requests to', 'rootName']);
});
