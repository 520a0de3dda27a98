import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countedQuery, excluding, keeping, removable, searchOfPasted, withoutCommonStart } from './browse';
import { otherSpans } from './own-service';
import { readAddress, writeAddress } from './search-address';
import { checkForm, emptyForm, type SearchForm } from './search-form';
import { searchTraceQL } from './search-traceql';
import { without } from './traceql-query';

const form = (fields: Partial<SearchForm>): SearchForm => ({ ...emptyForm, ...fields });

test('a chosen value follows the conditions of the form, and leaves its fields as they are', () => {
  const traceQLOf = (search: SearchForm): string => {
    assert.deepEqual(readAddress(writeAddress(search)).form, search);
    return searchTraceQL(checkForm(search, 1e12).query!, []);
  };
  const web = '{ resource.service.name = "web" }';
  assert.equal(traceQLOf(form({ service: 'web', narrow: keeping('', '.a = 1') })), `${web.slice(0, -2)} && .a = 1 }`);
  assert.equal(traceQLOf(form({ service: 'web', narrow: excluding('', 'name = "x"') })), `${web} | { } | count_distinct(name != "x") = 1 | { name != "x" }`);
  assert.equal(traceQLOf(form({ service: 'web', tags: 'a=b', narrow: '{ .c }' })), `${web} && { .a = "b" } | { .c }`);
  const pasted = searchOfPasted(form({ tags: '"Order #4711"', lookback: '7d' }), '{ has("4711") }');
  assert.deepEqual(pasted, form({ tags: '4711', lookback: '7d' }));
  assert.equal(traceQLOf({ ...pasted, narrow: '{ .c }' }), '{ has("4711") && .c }');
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
  assert.deepEqual(withoutCommonStart(['requests.exceptions.ReadTimeout', 'requests.exceptions.HTTPError']), ['…ReadTimeout', '…HTTPError']);
  for (const kept of [urls.slice(1), ['GET /a', 'GET /b'], [...urls, '']]) assert.deepEqual(withoutCommonStart(kept), kept);
});
