import assert from 'node:assert/strict';
import test from 'node:test';
import type { Finding } from './answers';
import { byUrgency, calmSince, concerns, failedRequests, firstOf, withNames } from './findings';

const titleOf = (service: string): string => withNames({ service, title: `${service} is 4 times slower` } as Finding);

test('a name neither turns nor fills a title', () => {
  assert.equal(titleOf('cart $&'), 'cart $& is 4 times slower');
  assert.equal(titleOf('cart\u2069\u202e'), 'cart is 4 times slower');
  assert.equal(withNames({ service: 'cart', title: 'cart 1.2\u202e fails' } as Finding), 'cart 1.2 fails');
  assert.equal(titleOf('خدمة'), '\u2068خدمة\u2069 is 4 times slower');
  assert.equal(titleOf('🛒 '.repeat(140)), `${'🛒 '.repeat(24)}… is 4 times slower`);
});

test('failed requests are rounded as the server rounds them, and none are no figure', () => {
  const harms = [undefined, { lost: 0 }, { lost: 1 }, { lost: 26 }, { lost: 1527 }, { lost: 90, refused: 90 }];
  assert.deepEqual(harms.map((harm) => failedRequests({ harm } as Finding)), ['', '', '1', 'about 26', 'about 1\u2009500', '']);
});

test('ended incidents take no room from open ones', () => {
  const shown = (major: number): string =>
    firstOf([...Array(major).fill({ until: 1 }), ...Array(4).fill({ until: 2, severity: 'minor' }), ...Array(4).fill({ severity: 'minor' })]).map((f) => f.until ?? 0).join('');
  assert.deepEqual([1, 9].map(shown), ['000122', '00011111111']);
});

test('the most urgent incident that is not muted comes first, and none that pages is hidden', () => {
  const list = ['critical muted', 'critical muted', 'major', 'minor', 'critical', 'major', 'major']
    .map((title) => ({ title, severity: title.split(' ')[0], mutes: title.endsWith('muted') ? ['m'] : undefined }) as Finding);
  assert.deepEqual(firstOf(list.toSorted(byUrgency)).map((f) => f.title), ['critical', 'major', 'major', 'major']);
  assert.deepEqual(firstOf(list.slice(0, 4).sort(byUrgency)).map((f) => f.title), ['major', 'minor', 'critical muted']);
});

test('an incident does not concern a namesake', () => {
  const own = [{ service: 'api', serviceNamespace: 'shop' }, { service: 'api', ownNamespace: 'shop' }, { service: 'web', origin: 'wait', dependency: 'api', dependencyNamespace: 'shop' }];
  for (const f of own) assert.deepEqual(['shop', 'bank'].map((serviceNamespace) => concerns(f as Finding, { name: 'api', serviceNamespace })), [true, false]);
});

test('a range reaches back only into a baseline that adjoins its finding', () => {
  const baselines = [undefined, { start: 600e3, end: 900e3 }, { start: 60e3, end: 360e3 }];
  assert.deepEqual(baselines.map((baseline) => calmSince({ since: 900e3, baseline } as Finding)), [0, 600e3, 900e3]);
});
