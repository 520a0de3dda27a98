import assert from 'node:assert/strict';
import test from 'node:test';
import type { Path } from '../breakdown/tree';
import { isPropagated } from './failures';

const path = (service: string, errors: number, ...children: Path[]) => ({ service, selection: { errors }, children }) as Path;

test('a failure propagates through middleware without a status, but not through a service that has succeeded', () => {
  assert.equal(isPropagated(path('web', 1, path('web', 0, path('orders', 1)))), true);
  assert.equal(isPropagated(path('web', 1, path('orders', 0, path('payment', 1)))), false);
});
