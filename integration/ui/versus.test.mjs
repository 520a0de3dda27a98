// The charts of a service, an operation and a dependency, compared with an earlier day.
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

const [minute, hour, day] = [60e3, 3600e3, 86400e3];
const start = Math.floor(Date.now() / hour) * hour - 2 * hour;
const range = (from, to) => `start=${from * 1000}&end=${to * 1000}`;
const resourceSpans = [];
let clew, browser, app, page, complaints;

/** Adds two requests a minute, each with a query, to the minutes of an hour from the given one. */
function serve(at, firstMinute, ms, version) {
  const list = (o) => Object.entries(o).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  for (let n = 2 * firstMinute; n < 120; n++) {
    const begin = at + n * minute / 2;
    const common = { traceId: (resourceSpans.length + 1).toString(16).padStart(32, '0'), startTimeUnixNano: `${begin}000000`, endTimeUnixNano: `${begin + ms}000000` };
    const request = { ...common, spanId: '1'.repeat(16), kind: 2, name: 'GET /cart' };
    const query = { ...common, spanId: '2'.repeat(16), parentSpanId: request.spanId, kind: 3, name: 'SELECT', attributes: list({ 'db.system.name': 'postgresql', 'server.address': 'carts' }) };
    resourceSpans.push({ resource: { attributes: list({ 'service.name': 'shop', 'service.version': version }) }, scopeSpans: [{ spans: [request, query] }] });
  }
}

before(async () => {
  serve(start - 7 * day, 0, 100, '1.0');
  serve(start - day, 30, 100, '2.0');
  serve(start - hour, 0, 300, '2.0');
  serve(start, 0, 300, '2.0');
  clew = await startClew();
  app = clew.ui + basePath;
  await clew.push({ resourceSpans });
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui, { timezoneId: 'UTC' }));
});

afterEach(() => assert.deepEqual(complaints.splice(0), []));

after(async () => {
  await browser?.close();
  await clew?.stop();
});

const panel = (name) => page.getByRole('region', { name, exact: true });
const label = (text) => page.locator('.comparison-label').getByText(text).waitFor();
// The names depend on whether the range ends today.
const choice = (name) => page.getByRole('group', { name: 'Compare with' }).getByRole('button', { name });
const clock = (ms) => new Date(ms).toISOString().slice(11, 16);

async function showsLastWeek() {
  const then = start - 7 * day;
  await label(new RegExp(`^The dashed lines show ${new Date(then).getUTCDate()} \\w+ ${clock(then)} to .*${clock(then + hour)}\\. Since then: p95 3×\\.$`));
  assert.match(await panel('Duration').locator('.earlier-figure').innerText(), /week.*: p95 ≈(99|10[01])/);
  assert.match(await panel('Duration').locator('figcaption').innerText(), /week/);
  assert.match(await panel('Calls').locator('.earlier-figure').innerText(), /: 120 calls$/);
}

test('the page compares with the previous period, and reads no earlier day', async () => {
  const asked = [];
  page.on('request', (r) => asked.push(r.url()));
  await page.goto(`${app}/service?name=shop&${range(start, start + hour)}`);
  await label(new RegExp(`^The dashed lines show .*${clock(start - hour)} to .*${clock(start)}\\.$`));
  await panel('Versions').getByRole('link', { name: '2.0' }).waitFor();
  assert.deepEqual(asked.filter((url) => url.includes('/earlier')), []);
});

test('the choice of last week is in the address, and follows to an operation and a dependency', async () => {
  await choice(/week/i).press('Enter');
  await showsLastWeek();
  assert.equal(new URL(page.url()).searchParams.get('versus'), 'last-week');
  assert.deepEqual(await axe(page), []);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/versus.png` });
  await panel('Operations').getByRole('link', { name: 'GET /cart', exact: true }).click();
  await page.getByRole('heading', { level: 1, name: /GET \/cart/ }).waitFor();
  await showsLastWeek();
  await page.goBack();
  await panel('Callees').getByRole('link', { name: 'carts', exact: true }).click();
  await page.getByRole('heading', { level: 1, name: 'carts' }).waitFor();
  await page.reload();
  await showsLastWeek();
});

test('what an earlier day lacks is no change, also on a phone in the dark', async () => {
  await page.setViewportSize({ width: 390, height: 844 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await choice(/day/i).click();
  await label(/A part of that time has no calls, so no totals are compared/);
  assert.equal(await page.locator('.earlier-figure').count(), 0);
  assert.deepEqual(await axe(page), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page scrolls sideways');
  for (const [query, text] of [
    [`versus=yesterday&${range(start - hour, start)}`, /^No calls are stored for /],
    [`versus=last-week&${range(start - 7 * day, start - 7 * day + hour)}`, /is beyond the retention, so nothing is compared/],
    [`versus=yesterday&${range(start - 7 * day, start + hour)}`, /overlaps the time range/],
  ]) {
    await page.goto(`${app}/service?name=shop&${query}`);
    await label(text);
    assert.equal(await page.locator('.earlier-figure').count(), 0);
  }
});

test('the versions cover the time range', async () => {
  await page.goto(`${app}/service?name=shop&lookback=8d`);
  const calls = (version) => panel('Versions').getByRole('row').filter({ has: page.getByRole('link', { name: version, exact: true }) }).locator('a[data-count]').first().getAttribute('data-count');
  assert.deepEqual([await calls('1.0'), await calls('2.0')], ['120', '300']);
});
