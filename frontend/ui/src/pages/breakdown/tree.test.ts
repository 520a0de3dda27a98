import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PathFigures, PathNode } from '../../api/breakdown';
import { readView, withVersions } from './address';
import { buildPaths, largestChanges, layOut, neighbour } from './tree';

const figures = (critical: number, criticalTotal: number, own: number): PathFigures => ({ calls: 1, own, waiting: 0, critical, criticalTotal, share: 0, examples: [] });

const nodes: PathNode[] = [
  { id: 0, parent: -1, service: 'web', operation: 'GET', selection: figures(2, 8, 2), baseline: figures(2, 3, 2) },
  { id: 1, parent: 0, service: 'db', operation: 'SELECT', selection: figures(6, 6, 6) },
  { id: 2, parent: 0, service: 'cache', operation: 'get', selection: figures(0, 0, 2), baseline: figures(1, 1, 2) },
];

test('parallel work has a width only when self time is shown', () => {
  const [root] = buildPaths(nodes);
  const shown = (...by: [Parameters<typeof layOut>[1], Parameters<typeof layOut>[2]]) => layOut([root], ...by).map((b) => [b.path.operation, b.left, b.width]);
  assert.deepEqual(shown('selection', 'critical'), [['GET', 0, 1], ['SELECT', 0, 0.75]]);
  assert.deepEqual(shown('selection', 'own'), [['GET', 0, 1], ['SELECT', 0, 0.6], ['get', 0.6, 0.2]]);
  assert.deepEqual(shown('baseline', 'own'), [['GET', 0, 1], ['get', 0, 0.5]]);
  const boxes = layOut([root], 'selection', 'own');
  assert.deepEqual(['ArrowUp', 'ArrowRight', 'ArrowLeft', 'ArrowDown'].map((key) => neighbour(boxes, boxes[1], key)), [boxes[0], boxes[2], undefined, undefined]);
});

test('changes are ranked, and keys do not depend on the order of nodes', () => {
  const paths = buildPaths(nodes);
  assert.deepEqual(largestChanges(paths, 8, 5).map((p) => [p.operation, p.change]), [['SELECT', 6], ['get', -1]]);
  assert.equal(buildPaths([nodes[0], { ...nodes[2], id: 1 }])[1].key, paths[2].key);
  assert.equal(new Set(paths.map((p) => p.key)).size, 3);
});

test('a version is compared with the one before', () => {
  const chosen = (query: string) => withVersions(readView(new URLSearchParams(query)), ['3', '2', '1']).baselineVersion;
  assert.deepEqual(['', 'version=2', 'version=1', 'baselineVersion=1'].map(chosen), ['2', '1', '3', '1']);
});
