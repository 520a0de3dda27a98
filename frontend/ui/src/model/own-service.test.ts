import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ErrorGroups } from './answers';
import { errorsOfOthers, mapOfOthers, otherSpans, usersPart } from './own-service';
import type { Graph } from './service-map';
import { suitedLookback } from './time-range';
import { measureQuery } from './traceql-measure';
import { narrow } from './traceql-query';

const graphOf = (...services: string[]) => ({
  nodes: [{ name: 'user', kind: 'user' }, ...services.map((name) => ({ name, kind: 'service' }))],
  edges: services.map((to) => ({ from: 'user', to })),
}) as Graph;

test('the map leaves Clew out, also while it is alone', () => {
  assert.deepEqual(mapOfOthers(graphOf('clew', 'web')), graphOf('web'));
  assert.deepEqual(mapOfOthers(graphOf('clew')), { nodes: [], edges: [] });
});

test('the errors of Clew leave the list and its sum', () => {
  const group = (count: number, ...services: string[]) => ({ count, services: services.map((service) => ({ service })) });
  const rest = errorsOfOthers({ spans: 7, groups: [group(4, 'clew'), group(3, 'clew', 'web')] } as ErrorGroups);
  assert.deepEqual([rest.spans, rest.groups], [3, [group(3, 'clew', 'web')]]);
});

test('the default range grows with the data, and never cuts it', () => {
  const now = 1e12;
  const after = (minutes: number) => suitedLookback(now - minutes * 60e3, now);
  assert.deepEqual([0, 4, 5, 14, 15, 29, 30, 60].map(after), ['5m', '5m', '15m', '15m', '30m', '30m', '1h', '1h']);
  assert.equal(suitedLookback(undefined, now), '1h');
});

test('filters and measures are shown without the condition that leaves Clew out', () => {
  for (const spans of ['{ }', '{ kind = server }']) {
    for (const measure of ['rate', 'errors'] as const) {
      assert.equal(usersPart(measureQuery({ spans: narrow(otherSpans, spans), measure })), measureQuery({ spans, measure }));
    }
  }
});
