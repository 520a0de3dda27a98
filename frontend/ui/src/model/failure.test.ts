import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ending } from './otlp';
import { failureOrigin } from './failure';
import { testTraces, type Row } from './testing';
import { buildTrace, nameOf } from './trace';

const failed = () => ({ status: { code: 2 } });

function origin(...below: Row[]): string {
  const t = buildTrace(testTraces([['root', '', 0, 99, { kind: 2, [ending]: { outcome: 'failed' } }], ...below]));
  return nameOf(t, failureOrigin(t));
}

test('the server says where a failure arises, also in a span that has not failed', () => {
  assert.equal(origin(['call', 'root', 1, 9, failed()], ['b/get', 'call', 2, 20, { [ending]: { outcome: 'ok', isOrigin: true } }]), 'b/get');
});

test('a trace from a file opens on a failed span without a failed child', () => {
  assert.equal(origin(['filter', 'root', 1, 9], ['call', 'filter', 2, 8, failed()], ['b/get', 'call', 3, 7, failed()], ['send', 'root', 9, 10, failed()]), 'b/get');
});
