import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countedQuery, excluding, keeping, ofOneSpan, removable, withoutCommonStart } from './browse';
import { otherSpans } from './own-service';
import { emptyForm, type SearchForm } from './search-form';
import { without } from './traceql-query';

const form = (fields: Partial<SearchForm>): SearchForm => ({ ...emptyForm, ...fields });

test('a value narrows the spans that a search matches', () => {
  const kept = (fields: Partial<SearchForm>, traceQL: string) => {
    const search = ofOneSpan(form(fields), traceQL, false)!;
    return { ...search, q: keeping(search.q, '.a = 1') };
  };
  assert.deepEqual(kept({ service: 'web' }, 'unused'), form({ service: 'web', q: '{ .a = 1 }', sameSpan: true }));
  assert.equal(kept({}, otherSpans).q, '{ !(resource.service.name = "clew") && .a = 1 }');
  assert.equal(kept({ q: '{ .b || .c } with (most_recent=true) // why' }, 'unused').q, '{ (.b || .c) && .a = 1 }');
  const anywhere = { service: 'web', tags: 'error=true', lookback: '3h' };
  assert.deepEqual(kept(anywhere, '{ .s } && { .e }'), form({ q: '{ .s } && { .e } | { .a = 1 }', sameSpan: true, lookback: '3h' }));
  assert.equal(ofOneSpan(form(anywhere), '', false), null);
});

test('each condition can be taken back, whatever its text', () => {
  const kept = ['span."a \\" && b" = "} | { \\\\"', 'span.n = -1.5e+21', 'span.b = true', 'span.s = "// \\x00 || "', 'span.größe = "  "'];
  for (const q of ['', otherSpans, '{ .a } >> { .b }']) {
    let narrowed = kept.reduce((before, condition) => excluding(keeping(before, condition), condition), q);
    assert.deepEqual(removable(narrowed).map((r) => r.condition), kept.flatMap((condition) => [condition, without(condition)]));
    while (removable(narrowed).length > 0) narrowed = removable(narrowed)[0].rest;
    assert.equal(narrowed, q === otherSpans ? '' : q);
  }
});

test('of a whole list only its time is counted', () => {
  const at = 10_000_000;
  const range = (more: boolean, ...starts: number[]) => {
    const q = countedQuery(emptyForm, { at, more, list: starts.map((ms) => ({ start: BigInt(ms) * 1_000_000n, duration: 5e6 })) });
    return [q.startMin - at, q.startMax! - at];
  };
  assert.deepEqual(range(true, at - 100), [-3_600_000, -1]);
  assert.deepEqual(range(false, at - 100, at - 900), [-901, -94]);
  assert.deepEqual(range(false, 1, at + 50), [-3_600_000, -1]);
  assert.deepEqual(range(false, at + 50), [-2, -1]);
});

test('long values show where they differ', () => {
  const urls = ['/pickups', '/pay'].map((path) => `http://parcels.example.test:8080${path}`);
  assert.deepEqual(withoutCommonStart(urls), ['…/pickups', '…/pay']);
  for (const kept of [urls.slice(1), ['GET /a', 'GET /b'], [...urls, '']]) assert.deepEqual(withoutCommonStart(kept), kept);
});
