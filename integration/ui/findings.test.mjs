// The cards of findings that are not about latency or errors, and pages without an incident history.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';

let clew;
let browser;
let end;

before(async () => {
  clew = await startClew({ 'limits.findings.retention': '0s' });
  browser = await startBrowser();
  clew.load(100_000, '--window', '30m', '--fleet', 'mesh', '--fault', 'down service=audit-worker from=-8m',
    '--fault', 'delay service=renderer delay=400ms from=-8m', '--fault', 'lag service=index-worker delay=3m from=-9m');
  end = Date.now();
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

test('a dead worker is the worst news on the start page and on its own', async (t) => {
  const { page, complaints, close } = await newPage(browser, clew.ui);
  t.after(close);
  // A fixed range, so that the traffic does not seem to stop while the test runs.
  await page.goto(`${clew.ui}/services?start=${(end - 1800e3) * 1000}&end=${end * 1000}`);
  const cards = page.locator('.finding');
  await cards.first().getByRole('link', { name: 'A trace from before' }).waitFor();
  assert.match(await cards.first().innerText(), /^audit-worker is silent since/);
  await cards.filter({ hasText: /[Cc]alls to renderer have \d+ ms more network or queue time/ }).getByText(/requests took \d+ ms longer for \d+ customers/).waitFor();
  await cards.filter({ hasText: /index-worker is .* behind the queue/ }).waitFor();
  assert.deepEqual(await axe(page), []);

  const first = page.getByRole('region', { name: 'Services', exact: true }).locator('tbody tr').first();
  assert.match(await first.innerText(), /audit-worker\s+silent since/);
  await first.getByRole('link', { name: 'audit-worker' }).click();
  await page.locator('.page-head').getByText(/silent since/).waitFor();
  assert.equal(await cards.count(), 1);
  assert.equal(await cards.locator('.primary').innerText(), 'A trace from before'); // and not this page again

  // Neither this range nor its previous period has spans of the worker.
  const late = `start=${(end - 120e3) * 1000}&end=${end * 1000}`;
  await page.goto(`${clew.ui}/map?${late}`);
  await page.locator('.map-box.failing[title^="audit-worker"][title*="silent since"]').waitFor();
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Services' }).click();
  await first.filter({ hasText: 'silent since' }).getByRole('link', { name: 'audit-worker' }).click();
  await page.locator('.page-head').getByText(/silent since/).waitFor();
  await page.getByRole('link', { name: 'Go to its newest spans' }).click();
  await page.getByRole('region', { name: 'Operations' }).waitFor();
  assert.deepEqual(complaints, []);
});

for (const [path, route, content] of [['services', 'services', '[aria-label=Services] tbody tr'], ['map', 'graph', '.map-box'], ['errors', 'errors', 'a[href*="group="]']]) {
  test(`/${path} shows its content before it has incidents detected, and those when they are found`, async (t) => {
    const { page, complaints, close } = await newPage(browser, clew.ui);
    t.after(close);
    const order = [];
    let finish;
    const found = new Promise((resolve) => { finish = resolve; });
    await page.route(`**/api/clew/${route}?*`, async (request) => {
      const response = await request.fetch();
      order.push('content answered');
      await request.fulfill({ response });
    }, { times: 1 });
    await page.route('**/api/clew/findings?*', async (request) => {
      order.push('incidents asked');
      await found;
      await request.continue();
    }, { times: 1 });
    await page.goto(`${clew.ui}/${path}?start=${(end - 1800e3) * 1000}&end=${end * 1000}`);
    await page.locator(content).first().waitFor();
    finish();
    await page.getByRole('region', { name: 'Incidents', exact: true }).getByText(/audit-worker is silent/).first().waitFor();
    assert.deepEqual(order, ['content answered', 'incidents asked']);
    assert.deepEqual(complaints, []);
  });
}
