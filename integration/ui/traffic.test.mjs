// The pages on traffic that is sampled, has IDs in its span names, fails only by HTTP status, or has one service name
// in two namespaces. Set SCREENSHOTS to a directory to keep a picture of each page.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';

let clew;
let browser;
let spans = 0;

const attributesOf = (all) => Object.entries(all).map(([key, v]) =>
  ({ key, value: { [{ number: 'intValue', string: 'stringValue', boolean: 'boolValue' }[typeof v]]: v } }));

/** Sends n spans of the last 20 minutes. spanOf returns the fields of each; ms is its duration. */
function send(resource, n, spanOf) {
  const list = Array.from({ length: n }, (_, i) => {
    const { ms = 152, attributes = {}, ...fields } = spanOf(i);
    const start = BigInt(Date.now() - 60e3 - Math.floor((i * 19 * 60e3) / n)) * 1_000_000n;
    const id = (++spans).toString(16);
    return { traceId: 'a' + id.padStart(31, '0'), spanId: id.padStart(16, '0'), name: 'GET /', kind: 2, startTimeUnixNano: String(start),
      endTimeUnixNano: String(start + BigInt(ms * 1e6)), attributes: attributesOf(attributes), ...fields };
  });
  return clew.push({ resourceSpans: [{ resource: { attributes: attributesOf(resource) }, scopeSpans: [{ spans: list }] }] });
}

const word = (i) => [...String(i)].map((digit) => 'ghijklmnop'[digit]).join('');

/** The attributes of a client span, by the name of the node that it calls. */
const peers = {
  'api.example.com': { 'url.full': 'https://api.example.com/v1/rates?day=3' },
  'localhost:8081': { 'server.address': 'localhost', 'server.port': 8081 },
  '10.1.2.3': { 'network.peer.address': '10.1.2.3' },
  S3: { 'rpc.system': 'aws-api', 'rpc.service': 'S3' },
  'postgresql/orders': { 'db.system.name': 'postgresql', 'server.address': 'localhost', 'db.namespace': 'orders' },
  'postgresql:5433/stock': { 'db.system.name': 'postgresql', 'server.address': 'localhost', 'server.port': 5433, 'db.namespace': 'stock' },
  'replies.{id}': { 'messaging.system': 'nats', 'messaging.operation.type': 'send', 'messaging.destination.template': 'replies.{id}', 'messaging.destination.name': 'replies.7' },
  'rabbitmq (temporary)': { 'messaging.system': 'rabbitmq', 'messaging.operation.type': 'send', 'messaging.destination.name': 'amq.gen-x7' },
};

before(async () => {
  [clew, browser] = await Promise.all([startClew(), startBrowser()]);
  // The sampler keeps all 40 errors, and 60 of 960 other calls.
  await send({ 'service.name': 'sampled' }, 100, (i) => (i % 5 < 2 ? { status: { code: 2, message: 'declined' } } : { traceState: 'ot=th:f' }));
  await send({ 'service.name': 'orders' }, 300, (i) => ({ name: `GET /orders/${70000 + i}`, attributes: { 'http.response.status_code': i % 4 ? 200 : 503 } }));
  await send({ 'service.name': 'users' }, 1500, (i) => ({ name: `GET /users/${word(i)}` }));
  await send({ 'service.name': 'cart', 'service.namespace': 'eu' }, 50, () => ({}));
  await send({ 'service.name': 'cart', 'service.namespace': 'us' }, 20, () => ({ status: { code: 2 } }));
  await send({ 'service.name': 'caller' }, 3 * Object.keys(peers).length, (i) => ({ kind: 3, attributes: Object.values(peers)[i % Object.keys(peers).length] }));
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

async function open(t, path) {
  const { page, complaints, close } = await newPage(browser, clew.ui);
  t.after(async () => {
    await close();
    assert.deepEqual(complaints, []);
  });
  await page.goto(clew.ui + path);
  return page;
}

const panel = (page, name) => page.getByRole('region', { name, exact: true });
const shows = (within, text) => within.getByText(text).first().waitFor();
const picture = (page, name) => process.env.SCREENSHOTS && page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`), fullPage: true });

describe('traffic', () => {
  test('sampled spans count by their weights, and the pages say so', async (t) => {
    const page = await open(t, '/services');
    const row = panel(page, 'Services').getByRole('row', { name: /^sampled/ });
    assert.equal(await row.locator('.of-errors').innerText(), '4 %');
    assert.match(await row.locator('.of-p95').innerText(), /^≈15[0-5] ms$/);
    await shows(panel(page, 'Services'), /estimates from \d/);
    await picture(page, 'services');
    assert.deepEqual(await axe(page), []);
    await row.getByRole('link').first().click();
    await shows(page.locator('.page-head'), 'estimates from 100 stored spans');
    await page.locator('.page-links').getByRole('link', { name: 'Explore' }).click();
    await shows(page, /^1\s000 spans · 40 failed · Sampled: estimates from 100 stored spans$/);
    await page.getByRole('button', { name: 'Failed spans' }).click();
    await shows(page, '960 others');
    await page.getByRole('button', { name: 'operation', exact: true }).click();
    await shows(panel(page, 'Group by'), '4 % ·');
    await picture(page, 'explore');
  });

  test('a typed metrics query runs as it is, and offers to weigh', async (t) => {
    const page = await open(t, '/explore?' + new URLSearchParams({ q: '{ } | rate()' }));
    await page.getByRole('button', { name: 'Estimate the traffic before sampling' }).click();
    await shows(page, 'these are estimates');
    assert.equal(new URL(page.url()).searchParams.get('q'), '{ } | rate() with (extrapolate=true)');
  });

  test('an operation leads to its traces and its HTTP errors, also from a span name', async (t) => {
    const page = await open(t, '/service?' + new URLSearchParams({ name: 'orders', operation: 'GET /orders/70007' }));
    await page.getByRole('heading', { name: 'orders › GET /orders/{id}' }).waitFor();
    await shows(panel(page, 'Errors'), '25 %');
    await panel(page, 'Slowest traces').getByRole('link', { name: 'Compare' }).nth(4).waitFor();
    await picture(page, 'operation');
    await panel(page, 'Errors').getByRole('link', { name: 'Compare attributes' }).click();
    await shows(page, '300 spans, all counted · 75 failed');
    await shows(page, 'Selected: failed');
    await shows(page, '75 selected');
    await page.goBack();
    await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Errors' }).click();
    await page.getByRole('row', { name: /HTTP 503.*GET \/orders\/\{id\}.* 75 / }).waitFor();
    await picture(page, 'errors');
    await page.goto(`${clew.ui}/map?service=orders`);
    await shows(page.locator('.map-centre'), '25 %');
  });

  test('folded operations are explained', async (t) => {
    const page = await open(t, '/service?name=users');
    await shows(panel(page, 'Operations'), 'too many operations');
    await panel(page, 'Operations').getByRole('link', { name: '<other>' }).click();
    await panel(page, 'Slowest traces').getByRole('link', { name: 'Compare' }).first().waitFor();
    await picture(page, 'folded');
  });

  test('services of one name are told apart by their namespaces', async (t) => {
    const page = await open(t, '/services');
    await panel(page, 'Services').getByRole('link', { name: 'us/cart' }).click();
    await shows(panel(page, 'Errors'), '100 %');
    await picture(page, 'namespace');
    await page.locator('.page-links').getByRole('link', { name: 'Map' }).click();
    await shows(page.locator('.map-centre'), '100 %');
    await page.locator('.map-centre').getByRole('link', { name: /^100\s%$/ }).click();
    await shows(page, '20 spans in 20 traces');
    await page.goto(`${clew.ui}/service?name=cart`);
    await shows(panel(page, 'Errors'), '29 %');
    await page.getByRole('navigation', { name: 'Namespaces' }).getByRole('link', { name: 'eu' }).click();
    await page.getByRole('heading', { name: 'eu/cart' }).waitFor();
    await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Errors' }).click();
    await shows(page, 'No span of eu/cart failed');
  });

  test('an edge leads to its calls, however its peer is named', async (t) => {
    const page = await open(t, '/map?service=caller');
    for (const name of Object.keys(peers)) {
      const href = await page.getByRole('link', { name: `Calls from caller to ${name}`, exact: true }).getAttribute('href');
      const q = `${new URL(href).searchParams.get('q')} | count_over_time()`;
      const found = await (await fetch(`${clew.ui}/tempo/api/metrics/query?${new URLSearchParams({ q, since: '1h' })}`)).json();
      assert.equal(found.series?.[0]?.value, 3, q);
    }
    await picture(page, 'map');
  });
});
