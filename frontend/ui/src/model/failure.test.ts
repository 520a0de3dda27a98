import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ending } from '../api/otlp';
import { failureOrigin } from './failure';
import { testTraces, type Row } from './testing';
import { buildTrace, nameOf } from './trace';

const failed = (message = '') => ({ status: { code: 2, message } });

function origin(...below: Row[]): string {
  const t = buildTrace(testTraces([['root', '', 0, 99, { kind: 2, [ending]: { outcome: 'failed' } }], ...below]));
  return nameOf(t, failureOrigin(t));
}

test('a failure is followed through middleware, but not through a service that has succeeded', () => {
  assert.equal(origin(['filter', 'root', 1, 9], ['call', 'filter', 2, 8, failed()], ['b/get', 'call', 3, 7, failed()]), 'b/get');
  assert.equal(origin(['b/get', 'root', 1, 9], ['b/db', 'b/get', 2, 8, failed()]), 'root');
});

test('the last failure counts, unless it was cancelled', () => {
  assert.equal(origin(['cache', 'root', 1, 2, failed()], ['db', 'root', 3, 8, failed()], ['other', 'root', 3, 9, failed('context canceled')]), 'db');
});
