import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Finding } from './answers';
import { earlierEnd, keptSince, releaseOf } from './release';
import { fixedRange } from './time-range';

test('an incident names the one version that it is confined to, or that is its cause', () => {
  const named = (more: object) => releaseOf({ service: 'cart', ...more } as Finding)?.version;
  const attribute = 'resource.service.version';
  assert.equal(named({ only: `${attribute} = "2 \\"b\\""` }), '2 "b"');
  assert.equal(named({ only: 'span.istio.canonical_revision = "v2"' }), 'v2');
  assert.equal(named({ only: 'resource.cloud.region = "eu"', causes: [{ attribute: 'span.x', value: '1' }, { attribute, value: '3' }] }), '3');
  assert.equal(named({ causes: [{ attribute, value: '1 or 2', values: ['1', '2'] }] }), undefined);
  assert.equal(named({ only: 'resource.k8s.pod.name = "a"' }), undefined);
});

test('a release is checked at the end of the range, unless it was over an hour before', () => {
  const range = fixedRange(0, 10 * 3600e3);
  const ends = [undefined, 9.5 * 3600e3, 3600e3].map((until) => earlierEnd({ service: { name: 'cart' }, version: '2', until }, range));
  assert.deepEqual(ends, [undefined, undefined, 3600e3]);
});

test('an old release is checked less often than a new one', () => {
  const hour = 3600e3;
  const checksInAnHour = (since?: number) =>
    new Set(Array.from({ length: 120 }, (_, i) => keptSince({ service: { name: 'cart' }, version: '2', since }, 10 * hour + i * 30e3))).size;
  assert.deepEqual([undefined, 9.5 * hour, hour].map(checksInAnHour), [60, 60, 6]);
});
