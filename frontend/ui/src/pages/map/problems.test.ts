import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Finding } from '../../model/answers';
import { silentServices } from '../../model/health';
import type { Graph, Health } from '../../model/service-map';
import { markedGraph } from './problems';
import { stateOfNode, toneOf } from './words';

test('the slow edges on the way to a major incident have its colour', () => {
  const incident = { service: 'books', dependency: 'pg', origin: 'dependency', suffering: ['web', 'admin'], severity: 'major', since: 0 } as Finding;
  const nodes = ['web', 'admin', 'books', 'pg', 'mail'].map((name) => ({ name, kind: 'service' }));
  const edge = (from: string, to: string, trouble?: string[]) => ({ from, to, trouble, now: { calls: 9 } });
  const edges = [edge('books', 'pg'), edge('web', 'books', ['slower']), edge('admin', 'web'), edge('web', 'mail', ['slower'])];
  const marked = markedGraph({ nodes, edges } as Graph, { open: [incident], firing: [] });
  assert.deepEqual(marked.edges.map(toneOf), ['failing', 'failing', 'healthy', 'slower']);
});

test('an edge between affected callers is marked by its figures if the incident outlasts the range', () => {
  const isMarked = (kind: string, now: object) => {
    const graph = { nodes: [{ name: 'web' }, { name: 'api' }], edges: [{ from: 'web', to: 'api', now }] } as Graph;
    const open = [{ kind, service: 'api', dependency: 'db', suffering: ['web'], before: 0, now: 1 } as Finding];
    return Boolean(markedGraph(graph, { open, firing: [] }).edges[0].problem);
  };
  assert.deepEqual([5, 0].map((errors) => isMarked('errors', { errors })), [true, false]);
  assert.deepEqual([0.9, 0.1].map((p95) => isMarked('slow', { p95 })), [true, false]);
});

test('the slow calls of users have the colour of the incident that they meet', () => {
  const graph = { nodes: [{ name: 'user', kind: 'user' }, { name: 'web' }], edges: [{ from: 'user', to: 'web', trouble: ['slower'] }] } as Graph;
  const tone = (severity: string) => toneOf(markedGraph(graph, { open: [{ service: 'web', severity } as Finding], firing: [] }).edges[0]);
  assert.deepEqual(['minor', 'major'].map(tone), ['minor', 'failing']);
});

test('a silent environment without a service adds no node, and marks none', () => {
  const graph = { nodes: [{ name: 'web' }], edges: [] as Graph['edges'] } as Graph;
  const open = [{ kind: 'silent', service: '', incident: 'e3b0c44298fc1c14', severity: 'major' } as Finding];
  assert.equal(markedGraph(graph, { open, firing: [], silent: silentServices(open) }), graph);
});

test('an ended slowdown marks its cause and its callers, also without a previous period', () => {
  const nodes = ['web', 'pg', 'mail'].map((name) => ({ name, kind: 'service' }));
  const ended = [{ kind: 'slow', service: 'web', dependency: 'pg', since: 1, until: 2 } as Finding];
  const marked = markedGraph({ nodes, edges: [] } as unknown as Graph, { open: [], firing: [], ended });
  const slow = [{ trouble: 'slower', since: 1, until: 2 }];
  assert.deepEqual(marked.nodes.map((n) => n.ended), [slow, slow, undefined]);
});

test('a red node never shows only healthy figures', () => {
  const now = { calls: 500, errors: 0, rate: 0.1, mean: 0.005, p50: 0.005, p95: 0.00664 };
  const state = (more: Partial<Health>): string => stateOfNode({ now, ...more });
  assert.equal(state({ problem: { text: 'silent since 12:31', rank: 6, silent: true, incidents: [] } }), 'silent since 12:31');
  assert.equal(state({ problem: { text: 'alert firing', rank: 4, incidents: [] } }), 'alert firing');
  assert.equal(state({ trouble: ['gone'] }), 'no calls any more');
  assert.deepEqual([state({}), state({ trouble: ['slower'] })], ['', '']);
});
