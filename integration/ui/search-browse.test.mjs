// Browsing lists of traces by the frequent values, without typing a query.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { basePath } from './lib/clew.mjs';
import { fixture } from './lib/fixture.mjs';
import { one } from './lib/search-traces.mjs';

const key = 'the "plan" \\ <b>';
const quoted = 'say "hi" \\ } || {';

/** The value of the attribute in each trace. The last two lack it, and a text looks like a number. */
const plans = [
  ...Array(4).fill({ stringValue: quoted }), ...Array(3).fill({ intValue: '-200' }), ...Array(2).fill({ stringValue: '-200' }),
  { boolValue: true }, null, null,
];
const traceOf = (n) => `b0${String(n).padStart(2, '0')}`.padEnd(32, '1');
const traces = (isWanted) => plans.flatMap((plan, n) => (isWanted(plan, n) ? [traceOf(n)] : []));
const hasFailed = (n) => n % 4 === 0;

const routes = ['/list', '/list', '/list', '/cart', '/cart', '/pay'];
const requestOf = (n) => `c0${n}`.padEnd(32, '1');
const requests = (...numbers) => numbers.map(requestOf);

const f = fixture(async (clew) => {
  for (const [n, value] of plans.entries()) {
    const span = { id: traceOf(n).slice(0, 16), name: 'GET /', ago: 60_000 * (n + 1), ms: 5, status: { code: hasFailed(n) ? 2 : 0 } };
    await clew.push(one(traceOf(n), n % 2 ? 'till' : 'shelf', { ...span, attributes: value ? [{ key, value }] : [] }));
  }
  // Two hours ago: requests whose client spans lack the route, and whose callee has another one.
  for (const [n, path] of routes.entries()) {
    const span = (k, more) => ({ id: `${n + 1}${k}`.padEnd(16, '0'), name: 'GET', ago: 7_200_000 + n * 1000, ms: 5, ...more });
    const routed = (to) => ({ attributes: [{ key: 'http.route', value: { stringValue: to } }, { key: 'tier', value: { stringValue: n % 2 ? 'gold' : 'free' } }] });
    const root = span(1, { ...routed(path), status: { code: 2, message: 'no stock' } });
    const call = span(2, { parent: root.id, kind: 3 });
    await clew.push(one(requestOf(n), 'door', root));
    await clew.push(one(requestOf(n), 'door', call));
    await clew.push(one(requestOf(n), 'store', span(3, { parent: call.id, ...routed('/cart') })));
  }
});

const route = '**/api/clew/frequent-values?*';
const panel = () => f.page.getByRole('complementary', { name: 'Frequent values' });
const link = (start) => panel().getByRole('link', { name: start });
const toggle = () => panel().getByRole('button', { name: 'Frequent values' });
const hasFocus = (locator) => locator.evaluate((e) => e === document.activeElement);

function listed(want) {
  const rows = (w) => [...document.querySelectorAll(':is(.results:not(.stale), .listed-traces) a.trace-row')].map((e) => e.dataset.trace).sort().join() === w;
  return f.page.waitForFunction(rows, want.join());
}

async function counted(want) {
  await listed(want);
  await panel().getByText(`In ${want.length} matching span`).waitFor();
}

test('a click keeps or excludes a value of any type, and can be taken back', async () => {
  await f.open(`${basePath}/search`);
  await counted(traces(() => true));
  assert.deepEqual(await axe(f.page), []);
  for (const [text, value] of [[quoted, plans[0]], ['-200', plans[4]], ['"-200"', plans[7]], ['true', plans[9]]]) {
    const kept = traces((plan) => plan === value);
    await link(`Only ${key} ${text} ${kept.length} spans`).click();
    await counted(kept);
    await link(`Remove ${key} = `).click();
    await counted(traces(() => true));
    assert.equal(new URL(f.page.url()).searchParams.get('narrow'), null);

    await link(`Without ${key} ${text}`).click();
    await counted(traces((plan) => plan !== value));
    await f.page.goBack();
    await counted(traces(() => true));
  }
});

test('by keyboard, the conditions add up in the address, and the form stays as it is', async () => {
  await f.open('/search?service=shelf', { colorScheme: 'dark' });
  await counted(traces((_, n) => n % 2 === 0));
  await f.page.keyboard.press('v');
  await f.page.keyboard.press('Tab');
  await f.page.keyboard.press('Tab');
  assert.ok(await hasFocus(link('Without status error')));
  await f.page.keyboard.press('Enter');
  await counted(traces((_, n) => n % 4 === 2));
  assert.ok(await hasFocus(toggle()));
  await link(`Without ${key} -200`).press('Enter');
  await counted([traceOf(2), traceOf(10)]);
  await f.page.reload();
  await counted([traceOf(2), traceOf(10)]);
  const excluded = ['status != error', '!(span."the \\"plan\\" \\\\ <b>" = -200)'].map((c) => ` | count_distinct(${c}) = 1 | { ${c} }`);
  assert.equal(new URL(f.page.url()).searchParams.get('narrow'), `{ }${excluded.join('')}`);
  assert.equal(await f.page.getByRole('combobox', { name: 'Service', exact: true }).inputValue(), 'shelf');
  assert.equal(await f.page.getByLabel('TraceQL').count(), 0);
  assert.deepEqual(await axe(f.page), []);
});

test('a value also narrows a search whose conditions may hold in any span', async () => {
  await f.open(`/search?service=shelf&tags=${encodeURIComponent('{"error":"true"}')}&match=trace`);
  await counted(traces((_, n) => hasFailed(n)));
  await link(`Without ${key} "-200"`).click();
  await counted([traceOf(0), traceOf(4)]);
});

test('excluding a value removes its traces, although their other spans lack it', async () => {
  const earlier = `lookback=custom&start=${Date.now() - 9_000_000}000&end=${Date.now() - 5_400_000}000`;
  await f.open(`/search?${earlier}`);
  await link('Without http.route /list').click();
  await listed(requests(3, 4, 5));
  await link('Remove ').click();
  await listed(requests(0, 1, 2, 3, 4, 5));

  // The spans of store are not searched for, so their route does not count.
  await f.open(`/search?service=door&${earlier}`);
  await link('Without http.route /cart').click();
  await listed(requests(0, 1, 2, 5));
});

test('the traces of a service, of a query and of an error group can be browsed too', async () => {
  const pages = ['/service?name=door&tab=traces', `/traces?q=${encodeURIComponent('{ resource.service.name = "door" }')}`, '/traces?group=&service=door'];
  for (const address of pages) {
    await f.open(`${basePath}${address}&lookback=3h`);
    await link('Without http.route /list').click();
    await listed(requests(3, 4, 5));
    await link('Only tier gold 2 spans').click();
    await counted(requests(3, 5));
    await f.page.reload();
    await f.page.getByRole('status').getByText(/^2 spans in 2 traces/).waitFor();
    assert.deepEqual(await axe(f.page), []);
    await link('Remove http.route is not /list').click();
    await counted(requests(1, 3, 5));
  }
});

test('the list does not wait for the counts, which say that they are a sample, or have failed', async () => {
  await f.open('/search?values=off');
  const asked = new Promise((resolve) => f.page.route(route, resolve));
  await f.page.goto(`${f.clew.ui}/search?lookback=7d&limit=5`);
  const held = await asked;
  await listed(traces((_, n) => n < 5));
  // Only millions of spans are too many to count.
  await held.fulfill({ json: { ...await (await held.fetch()).json(), sample: true } });
  await panel().getByText(/^Sample Only the 30 matching spans from/).waitFor();

  await f.page.route(route, (r) => r.fulfill({ body: 'no JSON' }));
  await link('Only service till').click();
  await panel().getByText('Could not load the values').waitFor();
  await listed(traces((_, n) => n % 2 && n < 10));
});

test('on a phone the panel starts folded, and asks for nothing', async () => {
  await f.open('/search', { viewport: { width: 360, height: 740 } });
  await listed(traces(() => true));
  assert.equal(await toggle().getAttribute('aria-expanded'), 'false');
  const asked = await f.page.evaluate(() => performance.getEntriesByType('resource').map((r) => r.name));
  assert.doesNotMatch(asked.join(), /frequent-values/);
  await toggle().click();
  await link(`Only ${key} ${quoted}`).click();
  await counted(traces((plan) => plan === plans[0]));
  assert.match(f.page.url(), /values=on/);
  assert.ok(await f.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  assert.deepEqual(await axe(f.page), []);
});
