// The Logs tab, and logged exceptions on the Errors page, in a real browser.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

let clew, browser, app, page, complaints;

const hostile = '<img src="/stolen.png"> <script>alert(1)</script> مرحبا';
const stack = 'java.lang.IllegalStateException: no price\n\tat com.shop.Price.run(Price.java:4)\n\tat java.lang.Thread.run(Thread.java:9)\n';
const [failed, coped, silent, flooded] = ['f1', 'c1', '51', 'f2'].map((id) => id.padStart(32, '0'));
const [root, child, missing] = ['a1', 'a2', 'a3'].map((id) => id.padStart(16, '0'));
const start = BigInt(Date.now() - 60_000) * 1_000_000n;
const at = (ms) => String(start + BigInt(ms) * 1_000_000n);

const valueOf = (v) => (typeof v === 'object' ? { kvlistValue: { values: pairs(v) } } : { stringValue: v });
const pairs = (o) => Object.entries(o).map(([key, v]) => ({ key, value: valueOf(v) }));
const resource = { attributes: pairs({ 'service.name': 'till' }) };
const span = (traceId, spanId, name, more) => ({ traceId, spanId, name, kind: 2, startTimeUnixNano: at(0), endTimeUnixNano: at(50), ...more });
const record = (traceId, spanId, ms, severityNumber, body, attributes = {}) =>
  ({ traceId, spanId, timeUnixNano: at(ms), severityNumber, body: valueOf(body), attributes: pairs(attributes) });
const noPrice = { 'exception.type': 'IllegalStateException', 'exception.message': 'no price', 'exception.stacktrace': stack };

before(async () => {
  clew = await startClew();
  app = clew.ui + basePath;
  await clew.push({ resourceSpans: [{ resource, scopeSpans: [{ spans: [
    span(failed, root, 'POST /pay', { status: { code: 2 } }),
    span(failed, child, 'price basket', { kind: 1, parentSpanId: root, events: [{ name: 'own event', timeUnixNano: at(1) }] }),
    span(coped, root, 'POST /pay'), span(silent, root, 'GET /'), span(flooded, root, 'GET /'),
  ] }] }] });
  const logRecords = [
    record(failed, child, 30, 17, 'Payment failed', noPrice),
    record(failed, root, 10, 13, { message: 'Slow basket', basket: { items: 'kettle' } }),
    record(failed, missing, 40, 13, hostile),
    record(coped, root, 10, 13, 'Using the {Kind} price', { ...noPrice, Kind: 'list' }),
    ...Array.from({ length: 450 }, (_, i) => record(flooded, root, 1, i < 2 ? 0 : 13, `retry ${i}`)),
  ];
  const body = JSON.stringify({ resourceLogs: [{ resource, scopeLogs: [{ logRecords }] }] });
  assert.equal((await fetch(`${clew.otlp}/v1/logs`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body })).status, 200);
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
});

after(async () => {
  await browser?.close();
  await clew?.stop();
});

const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/logs-${name}.png` });
const lines = (within = '.logs') => page.locator(`${within} .record-text`).allTextContents();
const status = (text) => page.locator('.logs [role=status]').getByText(text, { exact: true }).waitFor();

/** Checks the page as it is in both themes, and on a phone. */
async function inspect(name) {
  for (const [look, colorScheme, width] of [['dark', 'dark', 1440], ['phone', 'light', 390], ['light', 'light', 1440]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    await picture(`${name}-${look}`);
    if (look !== 'light') assert.deepEqual(await axe(page), [], `${name}, ${look}`);
  }
}

test('the tab lists records by time, and their text stays text', async () => {
  await page.goto(`${app}/trace/${failed}`);
  await page.getByRole('tab', { name: 'Logs (3)' }).waitFor();
  await page.getByRole('button', { name: 'Close the details' }).click(); // those of the failure
  await page.keyboard.press('7');
  await page.getByText('limits.logs.min_severity').waitFor();
  assert.deepEqual(await lines(), ['Slow basket', 'Payment failed · IllegalStateException: no price', hostile]);
  assert.deepEqual(await page.locator('.record-level').allTextContents(), ['WARN', 'ERROR', 'WARN']);
  assert.deepEqual(await page.locator('.record-where > :last-child').allTextContents(), ['POST /pay', 'price basket', 'no span']);
  for (const head of await page.locator('.record-head').all()) await head.press('Enter');
  await page.locator('.record-details .items .items').getByText('kettle').waitFor();
  await page.locator('.record-details .laid-out').getByText('Price.java:4').waitFor();
  assert.equal(await page.locator('.logs :is(img, script, a[href*=explore])').count(), 0);
  await inspect('tab');
});

test('the filter and the severity are in the address', async () => {
  await page.getByLabel('Filter the records').fill('KETTLE till');
  await status('1 of 3 records');
  assert.deepEqual(await lines(), ['Slow basket']);
  await page.getByRole('group', { name: 'Severity' }).getByRole('button', { name: 'Errors' }).click();
  await page.waitForURL(/severity=error/);
  await page.reload();
  await status('0 of 3 records');
  await page.getByRole('button', { name: 'Show all', exact: true }).click();
  await status('3 records');
});

test('a span shows its records apart from its events', async () => {
  await page.locator('.logs').getByRole('button', { name: 'price basket' }).click();
  await page.locator('.detail .record-text').waitFor();
  assert.deepEqual(await lines('.detail'), ['Payment failed · IllegalStateException: no price']);
  assert.deepEqual(await page.locator('.detail .event-head strong').allTextContents(), ['own event']);
  await picture('details');
});

test('many records come in parts, and a trace without any says how to get them', async () => {
  await page.goto(`${app}/trace/${flooded}?view=logs`);
  await status('450 records');
  await page.getByText('2 records had no level that Clew could read.').waitFor();
  assert.deepEqual(await lines(), Array.from({ length: 200 }, (_, i) => `retry ${i}`));
  await page.getByRole('button', { name: 'Show more of 450' }).click();
  await page.getByText('retry 399').waitFor();
  const turnedOff = await fetch(`${clew.tempo}/api/overrides`, { method: 'PATCH', body: '{"logs":{"mode":"disabled"}}' });
  assert.equal(turnedOff.status, 200);
  await page.goto(`${app}/trace/${silent}?view=logs`);
  await page.getByText('This trace has no log records.').waitFor();
  await page.getByText('limits.logs.mode').waitFor();
  await fetch(`${clew.tempo}/api/overrides`, { method: 'PATCH', body: '{"logs":{"mode":"auto"}}' });
});

test('Errors shows logged exceptions, and those of successful requests apart', async () => {
  await page.goto(`${app}/errors?service=till`);
  const handled = page.getByRole('region', { name: 'Logged in successful requests' });
  await handled.waitFor();
  assert.match(await page.locator('.errors-sum').innerText(), /\s1 span in 1 group/);
  await page.locator('.errors-below').getByText('· logged').waitFor();
  await handled.getByRole('link', { name: /IllegalStateException/ }).click();
  await page.locator('.error-stack mark').getByText('Price.java:4').waitFor();
  await page.locator('.error-query summary').click();
  await page.getByText('TraceQL does not see log records').waitFor();
  await picture('group');
  await page.getByRole('link', { name: 'Example trace' }).click();
  await page.locator('.logs').getByText('Using the list price').waitFor();
});

test('clew load gives a newcomer all of it', async () => {
  clew.load(20_000, '--logs', '--assistant', '--window', '10m');
  await page.goto(`${app}/errors?filter=TimeoutError`);
  await page.getByRole('region', { name: 'Logged in successful requests' }).getByText('the ranking model').waitFor();
  await page.goto(`${app}/errors?service=assistant`);
  await page.getByRole('link', { name: /RateLimitError/ }).waitFor();
  await page.goto(`${app}/errors?filter=ti`);
  await page.getByRole('region', { name: 'Logged in successful requests' }).scrollIntoViewIfNeeded();
  await inspect('errors');
  assert.deepEqual(complaints, []);
});
