// Traces behind a proxy that names its spans after the method, in a real browser.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { fixture } from './lib/fixture.mjs';
import { spans, traceID } from './lib/fleet.mjs';

const failed = traceID('f', 1);
const slow = traceID('e', 1);
const began = Date.now() - 20 * 60e3;

const f = fixture(async (clew) => {
  const all = spans();
  /** Adds the spans of the proxy and of the application's HTTP server, which all answer 200. */
  const proxied = (trace, second, took, method, path, route) => {
    const tags = { 'http.request.method': method, 'url.path': path, 'http.response.status_code': 200 };
    const root = all.add({ service: 'lobby', trace, name: method, at: began + second * 1e3, took, tags });
    const call = all.add({ service: 'lobby', parent: root, name: 'forward', kind: 3, took: took - 1, tags });
    return all.add({ service: 'shop', parent: call, name: method, took: took - 2, tags: route ? { ...tags, 'http.route': route } : tags });
  };
  for (let i = 0; i < 30; i++) proxied(traceID('a', i), i, 10, 'GET', '/status', '/status');
  for (let i = 0; i < 10; i++) proxied(traceID('b', i), i, 300, 'GET', `/reports/${i}`, '/reports/{id}');
  proxied(slow, 60, 3000, 'GET', '/reports/7', '/reports/{id}');
  const tags = { 'graphql.operation.type': 'mutation', 'graphql.operation.name': 'PlaceOrder' };
  all.add({ service: 'shop', parent: proxied(failed, 70, 50, 'POST', '/graphql'), name: 'mutation PlaceOrder', kind: 1, took: 40, tags, error: 'no stock' });
  await clew.push(all.otlp());
});

const words = async (locator) => (await locator.innerText()).replace(/\s+/g, ' ').trim();

async function headline(trace) {
  const line = f.page.locator(`[data-trace="${trace}"] .trace-headline`);
  await line.scrollIntoViewIfNeeded(); // a row has no inner text until a frame has shown it
  return words(line);
}

test('a list names each trace after its request, with that outcome', async () => {
  for (const path of ['/search', `/search?traceID=${failed}&traceID=${slow}`]) {
    await f.open(path);
    assert.match(await headline(failed), /^shop ?:? mutation PlaceOrder Failed$/);
    assert.match(await headline(slow), /^shop ?:? GET \/reports\/\{id\} 200$/);
  }
});

test('the page of a trace has its request, and opens at the failure', async () => {
  await f.open(`/trace/${failed}`);
  assert.equal(await words(f.page.locator('.trace-head h1')), 'shop mutation PlaceOrder');
  assert.match(await f.page.title(), /^shop: mutation PlaceOrder/);
  assert.match(await words(f.page.locator('.trace-head .facts')), /Outcome Failed .* Root lobby: POST /i);
  assert.match(await words(f.page.locator('.callout.error')), /no stock/);
  assert.deepEqual(await axe(f.page), []);
});

test('a typical trace has the same route', async () => {
  await f.open(`/trace/${slow}`);
  await f.page.getByRole('link', { name: 'Compare with a typical trace' }).click();
  assert.match(await words(f.page.locator('.side-B .compare-root')), /^shop: GET \/reports\/\{id\} 300 ms$/);
});

test('Explore names the trace of each span after its request', async () => {
  await f.open(`/explore?q=${encodeURIComponent('{ kind = client && span.url.path = "/graphql" }')}`);
  assert.equal(await words(f.page.locator('.match-root')), 'shop mutation PlaceOrder');
});
