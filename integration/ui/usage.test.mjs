// The Usage page and the archive, in a real browser.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

let clew, browser, app, page, complaints;

const hostile = '<img src="/stolen.png"> مرحبا';
const traceID = (n) => String(n).padStart(32, '0');
const attribute = (key, stringValue) => ({ key, value: { stringValue } });

/** Returns 300 root spans of a service, with the trace IDs from first on. */
function service(name, namespace, first, spanName, attributes) {
  const spans = Array.from({ length: 300 }, (_, i) => {
    const start = BigInt(Date.now() - 7200_000 + i * 20_000) * 1_000_000n;
    return { traceId: traceID(first + i), spanId: randomBytes(8).toString('hex'), name: spanName, startTimeUnixNano: String(start), endTimeUnixNano: String(start + 5_000_000n), attributes: attributes() };
  });
  return { resource: { attributes: [attribute('service.name', name), attribute('k8s.namespace.name', namespace)] }, scopeSpans: [{ spans }] };
}

before(async () => {
  clew = await startClew({ 'usage.storage_price': 1000, 'deletion.enabled': true });
  app = clew.ui + basePath;
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
  await clew.push({ resourceSpans: [
    service('checkout', 'shop', 1, 'POST /checkout', () => [attribute('http.request.body', randomBytes(100).toString('hex'))]),
    service(hostile, 'edge', 1001, 'GET /healthz', () => []),
  ] });
  assert.ok((await fetch(`${clew.tempo}/flush`, { method: 'POST' })).ok);
});

after(async () => {
  await browser?.close();
  await clew?.stop();
});

const region = (name) => page.getByRole('region', { name, exact: true });
const button = (name) => page.getByRole('button', { name, exact: true });

/** Checks the page in the dark theme, and on a phone. */
async function inspect(name) {
  for (const [look, colorScheme, width] of [['dark', 'dark', 1440], ['phone', 'light', 390]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 1200 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    assert.deepEqual(await axe(page), [], `${name}, ${look}`);
    if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/${name}-${look}.png` });
  }
  await page.setViewportSize({ width: 1440, height: 900 });
}

test('a trace is archived, listed and released', async () => {
  await page.goto(`${app}/trace/${traceID(1)}`);
  await button('Archive').click();
  await page.getByLabel('Reason').fill(hostile);
  await page.getByLabel('Your name').fill('Ann');
  await inspect('archive-dialog');
  await page.keyboard.press('Enter');
  await button('Archived').waitFor();

  await page.reload();
  await button('Archived').click();
  await page.getByRole('link', { name: 'the archive' }).click();
  const row = await region('Archived traces').getByRole('row').last().innerText();
  for (const text of ['POST /checkout', hostile, 'Ann']) assert.ok(row.includes(text), row);
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Archive' }).and(page.locator('[aria-current=page]')).waitFor();

  await button(`Edit or release ${traceID(1)}`).click();
  await page.getByLabel('Reason').fill(' ');
  await button('Save').click();
  await page.getByText('Enter a reason, or cancel.').waitFor();
  await page.getByLabel('Reason').fill('audit');
  await page.getByLabel('Your name').fill('Bob');
  await button('Save').click();
  await region('Archived traces').getByRole('row', { name: /audit changed by Bob Ann/ }).waitFor();
  await inspect('archive');

  await button(`Edit or release ${traceID(1)}`).click();
  await button('Release…').click();
  await button('Release').click();
  await page.getByText('No trace is archived.').waitFor();
  assert.deepEqual(complaints, []);
});

test('without a sample, each count of Usage leads to exactly as many spans', async () => {
  for (const by of ['service', 'namespace', 'operation', 'attribute']) {
    await page.goto(`${app}/usage?by=${by}`);
    const counts = region('Bytes').locator('a[data-count]');
    await counts.first().waitFor();
    assert.doesNotMatch(await region('Bytes').innerText(), /about \d/);
    const { href, count } = await counts.last().evaluate((a) => ({ href: a.href, count: a.dataset.count }));
    await page.goto(href);
    assert.deepEqual([count, await page.locator('[data-counted]').getAttribute('data-counted')], ['300', '300'], by);
  }
});

test('the Usage page names what takes the bytes, and what is being deleted', async () => {
  const deletion = await fetch(`${clew.ui}/api/clew/deletions`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ traceIds: [traceID(2)] }) });
  assert.ok(deletion.ok, await deletion.text());
  await page.goto(`${app}/search`);
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Usage' }).click();
  const savings = await region('What could be saved').innerText();
  assert.match(savings, /http\.request\.body of checkout is \d+ % of all bytes .*\$[\d.]+ per month/);
  assert.match(savings, /drop_attributes:\n +- span\.http\.request\.body/);
  assert.match(savings, /Health checks are 50 % of spans/);
  assert.match(await region('Deletions under way').innerText(), /1 trace/);
  assert.match(await region('Retention').innerText(), /14 days/);
  await region('Bytes').locator('canvas').first().waitFor();
  await inspect('usage');

  await page.keyboard.press('2');
  await region('Bytes').getByRole('link', { name: 'edge' }).click();
  await region('Bytes').getByRole('link', { name: hostile }).click();
  await region('Bytes').getByRole('rowheader', { name: 'IDs, times, names and indexes' }).waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /request\.body/);
  const spans = () => page.locator('.facts div', { hasText: /^Spans/ }).locator('dd');
  await spans().getByText('300', { exact: true }).waitFor();
  await page.getByLabel('Time range', { exact: true }).selectOption('1h');
  await spans().getByText(/^1[012]\d$|^9\d$/).waitFor(); // those of the last 40 minutes
  assert.match(await spans().innerText(), /^about \d+$/);
  assert.deepEqual(complaints, []);
});
