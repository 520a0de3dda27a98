// The cards of findings that are not about latency or errors.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';

let clew;
let browser;

before(async () => {
  clew = await startClew();
  browser = await startBrowser();
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

test('a dead worker is the worst news on the start page and on its own', async (t) => {
  clew.load(100_000, '--window', '30m', '--fleet', 'mesh', '--fault', 'down service=audit-worker from=-8m',
    '--fault', 'delay service=renderer delay=400ms from=-8m', '--fault', 'lag service=index-worker delay=3m from=-9m');
  const end = Date.now();
  const { page, complaints, close } = await newPage(browser, clew.ui);
  t.after(close);
  // A fixed range, so that the traffic does not seem to stop while the test runs.
  await page.goto(`${clew.ui}/services?start=${(end - 1800e3) * 1000}&end=${end * 1000}`);
  const cards = page.locator('.finding');
  await cards.first().getByRole('link', { name: 'A trace from before' }).waitFor();
  assert.match(await cards.first().innerText(), /^audit-worker is silent since/);
  await cards.filter({ hasText: /Calls to renderer have \d+ ms more network or queue time/ }).getByText(/requests took \d+ ms longer/).waitFor();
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
