// The picker for environments, and what it changes on the pages.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

let clew;
let browser;
let ids = 0;

const nextID = (digits) => (++ids).toString(16).padStart(digits, '0');

/** Sends a call every five seconds, between two numbers of minutes ago. */
function send(environment, service, version, from, to, failing = false) {
  const attributes = Object.entries({ 'service.name': service, 'service.version': version, 'deployment.environment.name': environment })
    .map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const spans = Array.from({ length: (from - to) * 12 }, (_, i) => {
    const start = Date.now() - from * 60e3 + i * 5000;
    return { traceId: nextID(32), spanId: nextID(16), name: 'GET /rates', kind: 2, startTimeUnixNano: `${start}000000`, endTimeUnixNano: `${start + 40}000000`,
      status: failing && i % 2 ? { code: 2, message: 'no rates today' } : {} };
  });
  return clew.push({ resourceSpans: [{ resource: { attributes }, scopeSpans: [{ spans }] }] });
}

before(async () => {
  clew = await startClew();
  browser = await startBrowser();
  await send('production', 'rates', '1.0', 55, 10);
  await send('production', 'rates', '2.0', 10, 0);
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

async function open(t, path, options) {
  const { page, complaints, close } = await newPage(browser, clew.ui, options);
  t.after(async () => {
    await close();
    assert.deepEqual(complaints, []);
  });
  const listed = page.waitForResponse(/api\/clew\/environments/);
  await page.goto(clew.ui + basePath + path);
  await listed;
  return page;
}

const picker = (page) => page.getByRole('combobox', { name: 'Environment', exact: true });
const selected = (page) => new URL(page.url()).searchParams.get('environment');
const tab = (page, name) => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name });
const serviceLink = (page, name) => page.locator('table').getByRole('link', { name, exact: true });

test('a tenant with one environment sees nothing of it', async (t) => {
  const page = await open(t, '/services');
  await page.getByText(/^2\.0 since/).waitFor();
  assert.equal(await picker(page).count(), 0);
});

test('markers and versions name their environments', async (t) => {
  await send('staging', 'rates', '1.0', 55, 40);
  await send('staging', 'rates', '2.0', 40, 0, true);
  await send('', 'cron', '7', 5, 0);
  const page = await open(t, '/service?name=rates');
  await page.getByRole('img', { name: /2\.0 in staging deployed.*2\.0 in production deployed/ }).first().waitFor();
  const rows = page.getByRole('region', { name: 'Versions' }).getByRole('rowheader');
  await rows.nth(3).waitFor();
  await rows.filter({ hasText: /2\.0.*staging/ }).getByRole('link').first().click();
  assert.equal(selected(page), 'staging');
});

test('the keyboard selects an environment, and Back returns to the one before', async (t) => {
  const page = await open(t, '/services');
  await serviceLink(page, 'cron').waitFor();
  await picker(page).focus();
  await page.keyboard.press('n');
  await serviceLink(page, 'rates').waitFor({ state: 'detached' });
  await serviceLink(page, 'cron').waitFor();
  assert.equal(selected(page), '<none>');
  assert.equal(await page.evaluate(() => document.activeElement.ariaLabel), 'Environment');
  await page.goBack();
  await serviceLink(page, 'rates').waitFor();
  assert.equal(await picker(page).inputValue(), '');
});

test('every request and every link but the logo keeps the environment, and no page shows the data of another', async (t) => {
  const page = await open(t, '/errors?environment=staging');
  await page.getByText('no rates today').first().waitFor();
  const lacking = [];
  await picker(page).selectOption('production');
  page.on('request', (r) => {
    // A list asks for the requests of its own traces, which may begin in another environment.
    if (/\/api\/clew\/search\?q=%7B\+trace%3Aid%3D[^&]*&outcomes=true&environment=&/.test(r.url())) return;
    if (/\/(api\/clew|tempo\/api)\/(?!environments|queries|links)/.test(r.url()) && !/environment=production|start=1&end=2/.test(r.url())) lacking.push(r.url());
  });
  await page.getByText('no rates today').first().waitFor({ state: 'detached' });
  for (const [name, shown] of [['Services', 'table a'], ['Map', 'main :text("rates")'], ['Explore', 'main a[href*="/trace/"]'], ['Traces', 'main form']]) {
    await tab(page, name).click();
    await page.locator(shown).first().waitFor();
    const links = await page.locator('a[href^="http"]:not([href$="/docs#readme"], .brand)').evaluateAll((all) => all.map((a) => a.href));
    assert.deepEqual(links.filter((to) => !to.includes('environment=production')), [], name);
  }
  await page.reload();
  assert.equal(await picker(page).inputValue(), 'production');
  assert.deepEqual(lacking, []);
  await picker(page).selectOption('');
  assert.equal(selected(page), null);
});

test('a page that covers all environments says so', async (t) => {
  const page = await open(t, '/usage?environment=staging');
  await page.getByText('Usage covers all environments.').waitFor();
  await page.getByText('Received').first().waitFor();
});

test('a rare environment can be found', async (t) => {
  for (let n = 10; n < 40; n++) await send(`pr-${n}`, `preview-${n}`, '1', 2, 1);
  const page = await open(t, '/services');
  await picker(page).selectOption({ label: 'Find another…' });
  await page.getByLabel('Name of the environment').fill('39');
  await page.getByRole('option', { name: /pr-39/ }).waitFor();
  assert.deepEqual(await axe(page), []);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Show', exact: true }).click();
  await serviceLink(page, 'rates').waitFor({ state: 'detached' });
  await serviceLink(page, 'preview-39').waitFor();
  assert.equal(await picker(page).inputValue(), 'pr-39');
});

for (const [width, colorScheme] of [[1440, 'light'], [1000, 'dark'], [700, 'light'], [360, 'dark']]) {
  test(`the picker fits ${width} pixels in the ${colorScheme} theme`, async (t) => {
    const page = await open(t, '/services?environment=staging', { viewport: { width, height: 700 }, colorScheme });
    await serviceLink(page, 'rates').waitFor();
    const box = await picker(page).boundingBox();
    assert.ok(box.width >= 80 && box.x + box.width <= width, JSON.stringify(box));
    assert.ok(await page.locator('.topbar').evaluate((bar) => bar.scrollWidth <= bar.clientWidth && bar.scrollHeight <= bar.clientHeight));
    assert.deepEqual(await axe(page), []);
  });
}
