import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GraphEdge, GraphNode } from '../../model/service-map';
import { callsQuery, unhealthyCallsQuery } from './calls';

const cart = { name: 'cart', kind: 'service', now: {} } as GraphNode;

test('the calls of a user may have any kind', () => {
  const user = { name: 'user', kind: 'user' } as GraphNode;
  assert.equal(callsQuery(user, cart), '{ resource.service.name = "cart" && (kind = server || span:class = "call") && nestedSetParent < 0 }');
});

test('the graph says which calls have failed', () => {
  const edge = { trouble: ['failing'], now: {} } as GraphEdge;
  assert.equal(unhealthyCallsQuery(edge, cart), '{ status = error }');
  assert.equal(unhealthyCallsQuery(edge, cart, 'span:code = 429'), '{ span:code = 429 }');
});
