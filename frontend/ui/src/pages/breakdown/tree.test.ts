import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PathFigures, PathNode, Pattern } from '../../api/breakdown';
import type { Version } from '../../api/versions';
import type { Check } from '../../model/release';
import { fixedRange } from '../../model/time-range';
import { readView, requestOf, withVersions } from './address';
import { buildPaths, fitLabel, isTelling, largestChanges, layOut, neighbour } from './tree';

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

test('calls that differ only in their peer have their own keys', () => {
  const twins = ['redis', 'maps'].map((peer, i) => ({ ...nodes[1], id: 1 + i, peers: [peer], hasTwin: true }));
  assert.equal(new Set(buildPaths([nodes[0], ...twins]).map((p) => p.key)).size, 3);
});

/** Builds paths from rows of a parent, "service operation kind", self time and calls. */
const pathsOf = (...rows: [number, string, number, number?][]) => buildPaths(rows.map(([parent, name, own, calls = 1], id) => {
  const [service, operation, kind] = name.split(' ');
  return { id, parent, service, operation, kind, selection: { ...figures(own, own, own), calls } };
}));

test('a remote call is one path, unless its client also calls others', () => {
  const paths = pathsOf([-1, 'web GET server', 1], [0, 'web Charge client', 2], [1, 'pay Charge server', 4], [2, 'pay INSERT client', 8],
    [0, 'web POST client', 16, 2], [4, 'mail /send server', 32]);
  assert.deepEqual(paths.map((p) => [p.depth, p.service, p.operation, p.selection?.critical]),
    [[0, 'web', 'GET', 1], [1, 'pay', 'Charge', 6], [2, 'pay', 'INSERT', 8], [1, 'web', 'POST', 16], [2, 'mail', '/send', 32]]);
  assert.equal(paths[0].work.selection, 63);
});

test('paths of one name are told apart by the caller that differs', () => {
  const paths = pathsOf([-1, 'a root', 1], [0, 'a /users', 1], [1, 'a router', 1], [2, 'a handler', 1], [0, 'a /login', 1], [4, 'a router', 1], [5, 'a handler', 1]);
  assert.deepEqual(paths.map((p) => p.within?.operation), [undefined, undefined, '/users', '/users', undefined, '/login', '/login']);
});

test('a deep chain of thin boxes adds no rows', () => {
  const chain = Array.from({ length: 20 }, (_, i): [number, string, number] => [i, `a ${i}`, 1]);
  assert.deepEqual(layOut([pathsOf([-1, 'a root', 100], ...chain)[0]], 'selection', 'critical').map((b) => b.row), [0, 1]);
});

test('a label keeps the end of its name, and whole facts', () => {
  const fitted = [60, 30, 20, 7, 3].map((letters) => fitLabel('shop.v1.Payment/Charge', ['92 ms', 'payment'], letters).join('|'));
  assert.deepEqual(fitted, ['shop.v1.Payment/Charge|92 ms · payment', 'shop.v1.Payment/Charge|92 ms', '…v1.Payment/Charge|', '…Charge|', '|']);
});

test('patterns that every trace has are left out', () => {
  const of = (share: number) => ({ share, time: 10, example: { why: 'slowest', traceId: '', spanId: '', duration: 0 } as const });
  const tells = (kind: Pattern['kind'], selection: number, baseline?: number): boolean =>
    isTelling({ kind, node: 0, text: '', selection: selection ? of(selection) : undefined, baseline: baseline ? of(baseline) : undefined }, baseline !== undefined, 100);
  assert.deepEqual([tells('sequential', 1), tells('gap', 0.1), tells('loop', 1)], [false, true, true]);
  assert.deepEqual([tells('loop', 1, 0.9), tells('sequential', 0, 0.9), tells('gap', 0.8, 0.1), tells('loop', 0, 1)], [false, false, true, true]);
});

test('a version is compared with the one before', () => {
  const versions = [1, 2, 3].map((first) => ({ name: `${first}`, first, condition: `.revision = ${first}` }) as Version);
  const chosen = (query: string) => withVersions(readView(new URLSearchParams(query)), versions).baselineVersion;
  assert.deepEqual(['', 'version=2', 'version=1', 'baselineVersion=1'].map(chosen), ['2', '1', '3', '1']);
  const view = readView(new URLSearchParams('compare=version'), { subject: { of: 'service', service: { name: 'cart' } } });
  assert.equal(requestOf(withVersions(view, versions), fixedRange(0, 1))?.baseline, '{ .revision = 2 }');
  const check = { version: { name: '3', start: 5000, end: 9000 }, baseline: { name: '1', start: 0, end: 4000, calm: { start: 1000, end: 2000 } } } as Check;
  const asked = requestOf(withVersions(view, versions, check), fixedRange(0, 1))!;
  assert.equal(asked.baseline, '{ .revision = 1 }');
  assert.deepEqual([asked.start, asked.end, asked.baselineStart, asked.baselineEnd].map(Date.parse), [5000, 9000, 1000, 2000]);
});

test('the calm time of an incident takes the place of the previous period', () => {
  const baselineOf = (before: string): string => {
    const request = requestOf(readView(new URLSearchParams({ q: '{}', compare: 'before', before })), fixedRange(8, 10))!;
    return `${Date.parse(request.baselineStart)} ${Date.parse(request.baselineEnd)}`;
  };
  assert.deepEqual(['1-4', '', '4-1', 'x-y'].map(baselineOf), ['1 4', '6 8', '6 8', '6 8']);
});
