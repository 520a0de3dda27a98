import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ErrorGroup, ErrorGroups } from './answers';
import { codeOf, hasStopped, titleOf, wordsOf } from './error-groups';

test('a group shows its code once', () => {
  const shown = (g: Partial<ErrorGroup>): string => `${titleOf(g as ErrorGroup)}|${codeOf(g as ErrorGroup)}`;
  assert.equal(shown({ type: '503', code: 'HTTP 503' }), 'HTTP 503|');
  assert.equal(shown({ type: 'gRPC INTERNAL', code: 'gRPC INTERNAL' }), 'gRPC INTERNAL|');
  assert.equal(shown({ type: 'RpcError', code: 'gRPC INTERNAL' }), 'RpcError|gRPC INTERNAL');
  assert.equal(shown({ exception: true, code: 'HTTP 502' }), 'Exception|HTTP 502');
  assert.equal(shown({ operation: 'GET' }), 'GET failed|');
});

test('a group without a message shows the logged line of its example', () => {
  const example = { trace: '1', span: '2', message: 'no stock for item 7' };
  assert.equal(wordsOf({ example } as ErrorGroup), 'no stock for item 7');
  assert.equal(wordsOf({ example, message: 'no stock for item <*>' } as ErrorGroup), 'no stock for item <*>');
});

test('frequent errors have stopped after two minutes, and rare ones after ten', () => {
  const minute = 60e3;
  const stopped = (count: number, ago: number) => hasStopped({ count, first: 0, last: 20 * minute } as ErrorGroup, { end: (20 + ago) * minute } as ErrorGroups);
  assert.deepEqual([stopped(1000, 1), stopped(1000, 2), stopped(5, 9), stopped(5, 10)], [false, true, false, true]);
});
