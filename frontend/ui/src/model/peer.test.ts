import assert from 'node:assert/strict';
import { test } from 'node:test';
import { peerToShow } from './peer';
import { testTraces } from './testing';
import { buildTrace } from './trace';

test('the row of a call names its peer, unless its name or its child does', () => {
  const call = (kind: number, attributes: Record<string, string>) => ({ kind, attributes: Object.entries(attributes).map(([key, stringValue]) => ({ key, value: { stringValue } })) });
  const t = buildTrace(testTraces([
    ['a/in', '', 0, 90, call(2, { 'server.address': 'self' })],
    ['a/SELECT', 'a/in', 1, 2, call(3, { 'db.system.name': 'postgresql', 'server.address': 'pg-1' })],
    ['a/GET', 'a/in', 3, 4, call(3, { 'url.full': 'https://ann:secret@bank.example:8443/pay?id=1' })],
    ['a/send mail', 'a/in', 5, 6, call(4, { 'messaging.destination.name': 'mail', 'server.address': 'kafka' })],
    ['a/POST', 'a/in', 7, 20, call(3, { 'server.address': '10.0.0.7' })],
    ['b/in', 'a/POST', 8, 19, call(2, {})],
  ]));
  assert.deepEqual(t.spans.map((_, i) => peerToShow(t, i, false)), ['', 'pg-1', 'bank.example:8443', '', '', '']);
  assert.equal(peerToShow(t, 4, true), 'b');
});
