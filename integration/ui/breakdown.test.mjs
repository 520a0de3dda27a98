// The breakdown page. Set SCREENSHOTS to a directory to keep pictures of it.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { checkoutTraces } from './lib/checkout.mjs';

let clew;
let browser;

before(async () => {
  [clew, browser] = await Promise.all([startClew({ 'frontend.breakdown.max_traces': 150 }), startBrowser()]);
  await clew.push(checkoutTraces({ traces: 100, minutesAgo: 40, version: '1.0' }));
  await clew.push(checkoutTraces({ traces: 100, minutesAgo: 12, version: '1.1', priceMillis: 50 }));
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

const operation = 'service=checkout&operation=POST+/orders';

async function open(t, path, options) {
  const { page, complaints, close } = await newPage(browser, clew.ui, options);
  t.after(async () => {
    await close();
    assert.deepEqual(complaints.filter((c) => !/status of 400/.test(c)), []);
  });
  await page.goto(clew.ui + path);
  return page;
}

const panel = (page, name) => page.getByRole('region', { name, exact: true });
const words = async (locator) => (await locator.innerText()).replace(/\s+/g, ' ');

async function check(page, name) {
  await panel(page, 'Call paths').getByRole('rowheader').first().waitFor();
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `breakdown-${name}.png`), fullPage: true });
  assert.deepEqual(await axe(page), []);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), true, 'the page scrolls sideways');
}

test('the Breakdown of an operation shows what differs for its slowest 5 %, and leads to an example', async (t) => {
  const page = await open(t, `${basePath}/service?name=checkout&operation=POST+/orders&lookback=30m`);
  await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Breakdown' }).click();
  await page.getByRole('button', { name: 'Slowest 5 %' }).click();
  const first = panel(page, 'Call paths that differ').getByRole('listitem').first();
  assert.match(await words(first), /^\+152 ms SELECT items stock 8 ms → 160 ms in the span itself, 1 → 20 calls per request/);
  assert.match(await words(panel(page, 'Flame graph')), /All 5 requests that took more than .* All 95 requests that took up to /);
  assert.match(await words(panel(page, 'Patterns')), /calls “SELECT items” in a loop.* WHERE note = '<b>' AND id = \d+ Slowest 5 %: 20 calls take 160 ms, in 100 % of the requests\. Example The others: never 5 or more calls in a row/);
  assert.doesNotMatch(await words(panel(page, 'Patterns')), /Sequential calls/, 'every request calls Price and then Reserve');
  assert.equal(await panel(page, 'Call paths').getByRole('rowheader', { name: /Reserve/ }).count(), 1);
  await check(page, 'light');
  await first.getByRole('link', { name: 'typical' }).click();
  await page.waitForURL(new RegExp(`${basePath}/trace/[0-9a-f]{32}\\?span=[0-9a-f]{16}`));
  await page.getByText('db.query.text').first().waitFor();
});

test('parallel work counts once, a sample is named, and the keyboard and the address reach every state', async (t) => {
  const page = await open(t, `/breakdown?${operation}`, { colorScheme: 'dark' });
  const flame = page.getByRole('group', { name: 'Flame graph: All requests' });
  const audit = flame.getByRole('button', { name: /^audit / });
  await flame.waitFor();
  assert.match(await words(panel(page, 'Flame graph')), /A sample of 150 requests out of about \d+\. Shares are accurate to ±[\d.]+ percentage points, with 95 % confidence\. Clew reads at most 150 traces\./);
  assert.equal(await audit.count(), 0);
  await page.getByRole('button', { name: 'All work' }).click();
  await audit.waitFor();

  await flame.getByRole('button').first().focus();
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowRight');
  await page.getByRole('button', { name: 'Zoom in' }).press('Enter');
  await page.getByRole('button', { name: 'Self time' }).click();
  await page.reload();
  await page.getByRole('main').getByRole('button', { name: 'Zoom out' }).waitFor();
  assert.match(await flame.getByRole('button', { pressed: true }).getAttribute('title'), /^Reserve /);
  assert.match(await words(page.getByRole('group', { name: 'Selected call path' })), /Called by POST \/orders .*Examples: typical/);
  assert.match(await words(page.getByRole('rowheader').first()), /^Price pricing/);
  await page.getByRole('main').getByRole('button', { name: 'Zoom out' }).click();
  await check(page, 'dark');
});

test('versions, periods and queries are compared, also on a phone', async (t) => {
  const page = await open(t, `/breakdown?${operation}&lookback=2h`, { viewport: { width: 390, height: 800 } });
  const differs = panel(page, 'Call paths that differ');
  const shows = async (heading, change) => {
    await differs.getByText(heading).waitFor();
    assert.match(await words(differs.getByRole('listitem').first()), change);
  };
  await page.getByRole('button', { name: 'Versions' }).click();
  await shows('Version 1.1', /^\+30(\.0)? ms Price pricing/);
  await check(page, 'phone');

  await page.goto(`${clew.ui}/breakdown?${operation}&lookback=30m&compare=before`);
  await shows('This period', /^\+30(\.0)? ms Price pricing/);

  await page.goto(`${clew.ui}/breakdown?compare=query`);
  await page.getByLabel('TraceQL', { exact: true }).fill('{ name = "POST /orders" && resource.service.version = "1.0" }');
  await page.getByLabel('TraceQL of the baseline').fill('{ nme = "POST /orders" }');
  await page.keyboard.press('Enter');
  assert.match(await words(page.getByRole('alert')), /Parameter baseline: .*did you mean "name"/);
  await page.getByLabel('TraceQL of the baseline').fill('{ name = "POST /orders" && resource.service.version = "1.1" }');
  await page.keyboard.press('Enter');
  await shows('Selection', /^−30(\.0)? ms Price pricing/);
});

test('Explore leads to the breakdown of its spans', async (t) => {
  const page = await open(t, `/explore?q=${encodeURIComponent('{ name = "Reserve" && kind = server }')}`);
  await page.getByRole('link', { name: 'Breakdown' }).click();
  await page.getByRole('rowheader', { name: /Level 1: Reserve/ }).waitFor();
  await page.getByLabel('Whole traces').check();
  await page.getByRole('rowheader', { name: /Level 1: POST \/orders/ }).waitFor();
});
