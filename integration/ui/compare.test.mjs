// Two traces, or one with a typical one.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { oddNames, spans, traceID } from './lib/fleet.mjs';
import { longestTasks } from './lib/tasks.mjs';
import { bigTrace } from './lib/traces.mjs';

const made = spans();
const now = Date.now();

/** An order of a shop of our own, whose every figure is known. Each takes n ms more than the first. */
function order(n, at, { queries = 2, version = '1.0', error } = {}) {
  const quote = 20 + n + 30 * queries;
  const root = made.add({ service: 'till', trace: traceID('c0', n), name: 'POST /order', at, took: quote + 40, error: error && 'no price', tags: { 'order.id': n } });
  const rates = { service: 'rates', resource: { 'service.version': version, 'k8s.pod.name': `rates-${n}` } };
  const parent = made.add({ ...rates, parent: root, name: 'Quote', at: at + 10, took: quote, error, tags: { [oddNames[0]]: oddNames[n % 3] } });
  for (let i = 0; i < queries; i++) made.add({ ...rates, parent, name: 'SELECT tax_rules', kind: 3, at: at + 15 + 30 * i, took: 30 });
  made.add({ service: oddNames[1], parent: root, name: version === '1.0' ? oddNames[2] : oddNames[0], at: at + 1, took: 5 });
  made.add({ service: 'till', parent: root, name: 'render', kind: 1, at: at + quote + 20, took: 10 });
  return { trace: root.trace, quote: parent.id };
}

const usual = Array.from({ length: 21 }, (_, i) => order(i + 1, now - 1200e3 + i * 1e3));
const failed = order(30, now - 700e3, { error: 'rules are stale' });
const slow = order(40, now - 600e3, { queries: 14, version: '2.0' });
const lone = made.add({ service: 'till', trace: traceID('c1', 1), name: 'close the day', at: now - 500e3, took: 5 }).trace;
const large = [traceID('b1', 1), traceID('b2', 1)];

let clew, browser, page, complaints, base;
before(async () => {
  [clew, browser] = await Promise.all([startClew(), startBrowser()]);
  clew.load(30_000, '--window', '30m', '--fault', 'slow dependency=pg-orders factor=200 from=-10m');
  for (const traces of [made.otlp(), bigTrace(5000, large[0]), bigTrace(5001, large[1])]) await clew.push(traces);
  base = clew.ui + basePath;
  ({ page, complaints } = await newPage(browser, clew.ui));
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/compare-${name}.png` });
const says = (text) => page.getByRole('region', { name: 'Summary' }).getByText(text).waitFor();
const cells = async (row) => (await row.locator('td').allTextContents()).join(' | ');
const path = (name) => page.locator('.compare-rows tbody tr', { hasText: name });
const attributes = () => page.locator('.compare-attributes tbody th').allTextContents();
const param = (name) => new URL(page.url()).searchParams.get(name);

test('a slow trace is compared with a normal one in one step', async () => {
  await page.goto(`${base}/trace/${slow.trace}`);
  await page.getByRole('link', { name: 'Compare with a typical trace' }).click();
  await says('A took 520 ms, 4 times as long as B (131 ms). It spent 360 ms more in “SELECT tax_rules” of rates, called 14 times instead of twice.');
  await says('near the median of the 21 calls of this operation that did not fail in the hour before A');
  assert.equal(await page.getByLabel('ID of trace B').inputValue(), usual[10].trace);
  await page.getByRole('button', { name: 'Show 2 more' }).waitFor();
  assert.equal(await cells(path('SELECT tax_rules')), '14 | 2 | 420 ms | 60 ms | 420 ms | 60 ms | +360 ms');
  assert.equal(await cells(path('POST /order')), '1 | 1 | 520 ms | 131 ms | 25 ms | 25 ms | 0');
  assert.match(await path(oddNames[0]).innerText(), /only in A/);
  assert.match(await path(oddNames[2]).innerText(), /only in B/);
  assert.equal(await path('render').count(), 0);
  assert.deepEqual(await attributes(), ['resource.service.version', `span.${oddNames[0]}`]);

  for (const colorScheme of ['dark', 'light']) {
    await page.emulateMedia({ colorScheme });
    assert.deepEqual(await axe(page), [], colorScheme);
    await picture(colorScheme);
  }
  for (const [width, height] of [[720, 450], [390, 800], [1440, 900]]) {
    await page.setViewportSize({ width, height });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth), 0, `${width} px`);
    if (width === 390) await picture('phone');
  }

  await page.getByRole('button', { name: 'Show 2 more' }).click();
  await page.getByRole('button', { name: 'All', exact: true }).click();
  await page.reload();
  await path('render').waitFor();
  await page.getByRole('button', { name: 'Show fewer' }).waitFor();
  assert.deepEqual((await attributes()).slice(2), ['resource.k8s.pod.name', 'span.order.id']);
  assert.deepEqual(await path('Quote').getByRole('link').evaluateAll((all) => all.map((a) => a.href)), [slow, usual[10]].map((o) => `${base}/trace/${o.trace}?span=${o.quote}`));
});

test('a fault of clew load is named', async () => {
  const q = '{ span.net.peer.name = "pg-orders.data.svc" && trace:rootService = "edge" && duration > 300ms }';
  const { traces } = await (await fetch(`${clew.ui}/tempo/api/search?${new URLSearchParams({ q })}`)).json();
  await page.goto(`${base}/compare?a=${traces[0].traceID}`);
  await says('B is typical');
  await page.locator('.compare-attributes').waitFor();
  await page.locator('.compare-rows .cause', { hasText: 'orders' }).first().waitFor();
  assert.match(await page.locator('.compare-summary').innerText(), /times as long as B .* It spent .*? more in “[^”]*” of orders/);
  await picture('shop');
});

test('by keyboard: paste another, swap, back to a typical one', async () => {
  await page.goto(`${base}/compare`);
  await page.getByLabel('ID of trace A').focus();
  await page.keyboard.type('order');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('1 to 32 hexadecimal digits').waitFor();
  await page.getByLabel('ID of trace A').fill(` "${failed.trace.toUpperCase()}" `);
  await page.keyboard.press('Enter');
  await says('Only A fails in “Quote” of rates: rules are stale.');
  assert.match(await path('Quote').innerText(), /fails in A/);

  await page.keyboard.press('Tab'); // the link to the trace
  await page.keyboard.press('Tab');
  await page.keyboard.insertText(`${base}/trace/${slow.trace}?span=1`);
  await page.keyboard.press('Enter');
  await says('B took 520 ms');
  await page.keyboard.press('Tab');
  await page.keyboard.press('x');
  await says('Only B fails');
  assert.deepEqual([param('a'), param('b')], [slow.trace, failed.trace]);
  await page.getByRole('link', { name: 'Compare A with a typical trace' }).press('Enter');
  await says('B is typical');
});

test('a span is compared with a typical one of its own operation', async () => {
  await page.goto(`${base}/compare?a=${slow.trace}&span=${slow.quote}`);
  await says('A took 480 ms, 5.3 times as long as B (91 ms).');
  await path('Quote').waitFor();
  assert.equal(await path('POST /order').count(), 0);
  await page.getByRole('link', { name: 'Swap A and B' }).click();
  await says('B took 480 ms, 5.3 times as long as A (91 ms).');
  await page.getByRole('link', { name: 'Compare whole traces' }).click();
  await says('B took 520 ms');
});

test("Jaeger's address of a comparison opens it; large traces are drawn bit by bit", async () => {
  await page.goto(`${base}/trace/${large[0]}...${large[1]}`);
  await page.getByText(/call paths that differ least are left out/).waitFor();
  assert.deepEqual([param('a'), param('b')], large);
  const { cpu } = await longestTasks(browser, page, async () => {
    await page.locator('.compare .segmented button').last().click();
    await page.waitForFunction(() => document.querySelectorAll('.compare-rows tbody tr').length === 300);
    await page.keyboard.press('x');
    await page.waitForURL((url) => url.searchParams.get('a') === large[1]);
    await page.waitForFunction(() => document.querySelectorAll('.compare-rows tbody tr').length > 10);
  });
  console.log(`longest task with 300 call paths: ${Math.round(cpu[0])} ms of CPU`);
  assert.ok(cpu[0] < 300, 'a task is many times longer than the 50 ms that it may take');
  await picture('large');
});

test('no typical one, unknown, loading, failed, incomplete', async () => {
  await page.goto(`${base}/compare?a=${lone}`);
  await page.getByRole('alert').getByText('name a trace to compare with').waitFor();
  await page.getByLabel('ID of trace B').fill('abc');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText(/No spans of trace 0+abc are stored/).waitFor();
  await page.goto(`${base}/compare?a=${slow.trace}`);
  await page.getByLabel('Typical trace from').selectOption('a day earlier');
  await page.getByRole('alert').getByText('name a trace to compare with').waitFor();
  assert.deepEqual(complaints, []);

  const held = new Promise((resolve) => { page.route('**/api/clew/compare?*', resolve, { times: 1 }); });
  await page.goto(`${base}/compare?a=${slow.trace}`);
  await page.getByText('Loading the comparison…').waitFor();
  await (await held).fulfill({ status: 503, json: { error: 'the store is away' } });
  await page.getByRole('alert').getByText('The store is away.').waitFor();
  await page.route('**/api/clew/compare?*', async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, headers: { ...response.headers(), 'Clew-Completeness': 'incomplete; planned=5; failed=1' } });
  });
  await page.getByRole('button', { name: 'Try again' }).click();
  await page.getByText('This result is incomplete.').waitFor();
  await says('A took 520 ms');
});
