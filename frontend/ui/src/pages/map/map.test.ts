import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeKind } from '../../api/graph';
import type { Graph, GraphNode, Trouble } from '../../model/service-map';
import { draw, placeLabels } from './drawing';
import { findNodes, fleetOf, namespacesOf, type FleetChoice, type Line } from './fleet';
import { layers, nodeHeight } from './layers';

test('in any graph boxes lie apart, and each edge leads from its caller to its callee through no box', () => {
  let seed = 1;
  const below = (n: number): number => Math.floor(((seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0) / 2 ** 32) * n);
  for (let round = 0; round < 200; round++) {
    const count = 1 + below(30);
    const cycles = round % 2 === 0;
    const edges = Array.from({ length: below(60) }, () => [below(count), below(count)].sort((a, b) => (cycles ? 0 : b - a)) as [number, number]);
    const l = layers(count, edges);
    const boxAt = (column: number, y: number, reach: number): number[] => [...l.y.keys()].filter((n) => l.column[n] === column && Math.abs(l.y[n] - y) < reach);
    l.y.forEach((y, n) => {
      assert.deepEqual(boxAt(l.column[n], y, nodeHeight), [n]);
      assert.ok(y >= nodeHeight / 2 && y + nodeHeight / 2 <= l.height && l.column[n] < l.columns);
    });
    l.routes.forEach((r, i) => {
      const met = r.ys.flatMap((y, k) => boxAt(r.column + k, y, nodeHeight / 2 + 1));
      assert.deepEqual(r.back ? met.reverse() : met, [...new Set(edges[i])]);
      assert.ok(cycles || !r.back);
    });
  }
});

test('a tree has no crossing', () => {
  const edges = Array.from({ length: 39 }, (_, i): [number, number] => [(Math.floor(i / 3) * 7) % 40, ((i + 1) * 7) % 40]);
  const { routes } = layers(40, edges);
  for (const a of routes) for (const b of routes) assert.ok(a.column !== b.column || (a.ys[0] - b.ys[0]) * (a.ys[1] - b.ys[1]) >= 0);
});

const now = { calls: 10, errors: 1, rate: 1, mean: 1, p50: 1, p95: 1 };
const node = (name: string, namespace?: string, kind: NodeKind = 'service'): GraphNode => ({ name, namespace, kind, now });
const edge = (from: string, to: string, trouble?: Trouble[]) => ({ from, to, now, trouble });
const graph: Graph = {
  start: 0, end: 0, beforeStart: 0,
  nodes: [node('web', 'front'), node('app', 'front'), node('pay', 'money'), node('repay', 'money'), node('db', undefined, 'database'), node('bus', undefined, 'queue')],
  edges: [edge('web', 'app'), edge('web', 'pay'), edge('app', 'pay', ['slower']), edge('pay', 'db'), edge('pay', 'bus'), edge('bus', 'app'), edge('repay', 'web')],
};

test('what is chosen of a fleet', () => {
  const lines = (c: Partial<FleetChoice>): string => {
    const f = fleetOf(graph, namespacesOf(graph), { find: '', namespace: '', grouped: false, onlyUnhealthy: false, ...c });
    return f.lines.map((l) => `${f.boxes[l.from].id} > ${f.boxes[l.to].id} ${l.now.calls}${l.trouble ?? ''}`).join(', ').replaceAll('node ', '');
  };
  assert.equal(lines({ grouped: true }), 'namespace front > namespace money 20slower, namespace money > bus 10, bus > namespace front 10, namespace money > namespace front 10');
  assert.equal(lines({ grouped: true, namespace: 'money' }), 'from front > pay 20slower, pay > db 10, pay > bus 10, repay > to front 10');
  assert.equal(lines({ onlyUnhealthy: true }), 'app > pay 10slower');
  assert.equal(lines({ find: ' "DB" ' }), 'pay > db 10');
  assert.equal(lines({ find: 'nobody' }), '');
  assert.deepEqual(findNodes(graph, 'pay').map((n) => n.name), ['pay', 'repay']);
});

test('a label hides no other edge', () => {
  // The edges of a fan part at once, and each has room at its end. Those that meet in one box have it at their starts.
  const labelled = (edges: [number, number][], gap: number): string[] => {
    const drawing = draw(layers(4, edges), gap);
    const lines = edges.map(([from, to]) => ({ from, to }) as Line);
    return placeLabels(lines, drawing, [...edges.keys()]).map(({ line, x }) => (x === drawing.labels[line][0].x ? 'end' : 'start'));
  };
  assert.deepEqual(labelled([[0, 1], [0, 2], [0, 3]], 170), ['end', 'end', 'end']);
  assert.deepEqual(labelled([[1, 0], [2, 0], [3, 0]], 170), ['start', 'start', 'start']);
  assert.equal(labelled([[1, 0], [2, 0], [3, 0]], 48).length, 2, 'in a narrow gap, the middle label would hide the outer edges');
});

test('a failing edge has its label even where that hides another edge', () => {
  const edges: [number, number][] = [[1, 0], [2, 0], [3, 0]];
  const lines = edges.map(([from, to], i) => ({ from, to, trouble: i === 1 ? ['failing'] : undefined }) as Line);
  assert.ok(placeLabels(lines, draw(layers(4, edges), 48), [1, 0, 2]).some(({ line }) => line === 1));
});
