import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Episode, Finding } from './answers';
import { formatPercent } from './figures';
import { incidentFigure, incidentOf, problemOf } from './health';

const since = 3600e3;
const slow = { measure: 'p95', service: 'books', dependency: 'pg', origin: 'dependency', suffering: ['web'], since, environment: 'prod' } as Finding;
const failing = { kind: 'errors', measure: 'errors', service: 'cart', serviceNamespace: 'shop', operation: 'add', suffering: ['web'], since } as Finding;
const open = [slow, failing];

test('an alert belongs to the incident with its service, measure, operation, environment and time', () => {
  const of = (service: string, more: Partial<Episode> = {}) => incidentOf({ labels: {}, services: [service], since, ...more } as Episode, open);
  assert.equal(of('web', { measure: 'duration' }), slow);
  assert.equal(of('web', { measure: 'errors' }), failing);
  assert.equal(of('pg'), slow);
  for (const other of [of('mail'), of('cart', { measure: 'duration' }), of('cart', { operation: 'list' }), of('pg', { environment: 'test' }), of('pg', { since: 0 })]) {
    assert.equal(other, undefined);
  }
});

test('the cause has the incident, its callers are affected, and a namesake has nothing', () => {
  const known = { open, firing: [{ labels: {}, services: ['mail'] } as Episode] };
  const word = (name: string) => problemOf(known, { name, serviceNamespace: 'lab' })?.text.split(' ')[0];
  assert.deepEqual(['pg', 'books', 'web', 'mail', 'cart'].map(word), ['incident', 'affected', 'affected', 'alert', undefined]);
});

test('a minor incident hides neither an alert nor a major incident', () => {
  const minor = { ...slow, service: 'web', dependency: '', origin: 'own', severity: 'minor' } as Finding;
  const word = (others: Finding[], firing: Episode[] = []) => problemOf({ open: [minor, ...others], firing }, { name: 'web' })?.text.split(' ')[0];
  assert.equal(word([], [{ labels: {}, services: ['web'] } as Episode]), 'alert');
  assert.equal(word([slow]), 'affected');
  assert.equal(word([{ ...slow, severity: 'minor' }]), 'incident');
});

test('a caller names the incidents that affect it, and says if they are preliminary', () => {
  const text = (list: Finding[], preliminary = false) => problemOf({ open: list, firing: [], preliminary }, { name: 'web' })?.text;
  assert.equal(text([...open, slow]), 'affected by pg and cart');
  assert.equal(text([...open, { ...slow, dependency: 'redis' }]), 'affected by pg, cart and 1 more');
  assert.equal(text([slow], true), 'affected by pg (preliminary)');
});

test('the cause of an incident has its figure, and a caller has none', () => {
  const known = { open: [{ ...failing, before: 0.002, now: 0.24 }], firing: [] };
  assert.deepEqual(['cart', 'web'].map((name) => incidentFigure(problemOf(known, { name }))), ['errors 0.2 % → 24 %', ''].map((text) => text.replaceAll(' %', formatPercent(0).slice(1))));
});

test('an alert keeps the blame, and so does the order in which a filter lists the incidents', () => {
  const list = [{ ...failing, since: since + 1 }, slow];
  for (const open of [list, [...list].reverse()]) {
    const problem = problemOf({ open, firing: [{ labels: {}, services: ['web'] } as Episode] }, { name: 'web' });
    assert.deepEqual([problem?.text, problem?.incidents.length], ['alert firing, affected by pg and cart', 2]);
  }
});
