// On the demo: health on every page, searching for requests, picking measures, the one time control, and alerts from incidents.
// PICTURES=FOLDER keeps pictures of the pages.
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startDemo } from './lib/clew.mjs';
import { until } from './lib/until.mjs';

let clew, browser, page, complaints;

before(async () => {
  [clew, browser] = await Promise.all([startDemo(), startBrowser()]);
  ({ page, complaints } = await newPage(browser, clew.ui + basePath));
});
afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(() => Promise.all([browser?.close(), clew?.stop()]));

const go = (path, query = {}) => page.goto(`${clew.ui}${basePath}/${path}?${new URLSearchParams(query)}`);
const param = (name) => new URL(page.url()).searchParams.get(name);
const field = (name) => page.getByLabel(name, { exact: true });
const click = (role, name) => page.getByRole(role, { name, exact: true }).click();
const listed = () => page.locator('a.trace-row').evaluateAll((rows) => rows.map((r) => r.dataset.trace).sort());

/** Checks the page with axe, for its word for incidents, and on a phone. */
async function inspect(name) {
  assert.doesNotMatch(await page.locator('body').innerText(), /\sfindings?\b(?!\.\w)/i);
  assert.deepEqual(await axe(page), []);
  for (const [colorScheme, width] of [['dark', 390], ['light', 1280]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 860 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= document.documentElement.clientWidth);
    if (!process.env.PICTURES) continue;
    await page.waitForTimeout(600);
    await page.screenshot({ path: `${process.env.PICTURES}/requests-${name}-${width}.png` });
  }
}

// The demo's incidents began 35 and 20 minutes ago.
const late = { lookback: '15m', environment: 'production' };
const region = (name) => page.getByRole('region', { name, exact: true });
/** The open incident that blames something. Its title only names the entry that suffers. */
const incident = (blamed) => region('Incidents').getByRole('article')
  .filter({ has: page.getByRole('link', { name: / since / }) })
  .filter({ has: page.locator('.finding-lines, .finding-cause', { hasText: blamed }) });
const listedAs = (service, text) => region('Services').getByRole('row', { name: new RegExp(`^${service} `) }).getByText(text).waitFor();

test('in a range that begins after the incidents, every page shows them with their alerts', async () => {
  await until('the alert fires', async () => (await (await fetch(`${clew.ui}/api/clew/alerts?service=catalog`)).json()).alerts.length > 0);
  const marks = {
    services: () => Promise.all([listedAs('cart', 'incident since'), listedAs('catalog', 'alert firing')]),
    service: () => region('Callees').getByRole('row', { name: /^cart incident since/ }).waitFor(),
    errors: () => page.locator('.errors-origin:first-child', { hasText: 'cannot add an item priced in' }).waitFor(),
    map: () => Promise.all(['cart', 'pg-catalog'].map((name) => page.locator(`.map-box.failing[title^="${name}"][title*="incident since"]`).waitFor())),
  };
  for (const [path, areMarked] of Object.entries(marks)) {
    await go(path, { ...late, ...(path === 'service' && { name: 'storefront' }) });
    await incident('pg-catalog').getByRole('link', { name: 'catalog is slow', exact: true }).waitFor();
    await incident('cart').waitFor();
    assert.equal(await region('Firing alerts').count(), 0, path);
    await areMarked();
    if (path === 'map' || process.env.PICTURES) await inspect(`health-${path}`);
  }
  await go('service', { ...late, name: 'cart' });
  await region('Versions').locator('tbody', { hasText: /^1\.13\.0.*fails the check.*against 1\.12\.0/ }).waitFor();
});

test('a card keeps its callers and its deployment after its start has left the range', async () => {
  await go('services', late);
  await incident('cart').getByRole('img', { name: /cart 1\.13\.0.* deployed at/ }).waitFor();
  await incident('cart').getByRole('link', { name: 'storefront', exact: true }).waitFor();
});

test('a card selects no environment, and the next page offers that of the incident', async () => {
  for (const blamed of ['cart', 'pg-catalog']) {
    await go('services');
    await incident(blamed).getByRole('heading', { name: 'in production' }).waitFor();
    const selecting = await incident(blamed).locator(':is(.next-steps, .affected) a[href*="environment=production"]').allInnerTexts();
    assert.deepEqual(selecting.filter((text) => text !== 'Create alert'), []);
    await incident(blamed).locator('.primary').click();
    const note = page.getByText('This page counts all environments.');
    await note.waitFor();
    if (blamed === 'cart') await inspect('all-environments');
    await note.getByRole('button', { name: 'Only calls in production' }).click();
    await note.waitFor({ state: 'detached' });
    assert.equal(param('environment'), 'production');
  }
});

test('on a laptop, a service that two incidents affect takes one line', async (t) => {
  const size = page.viewportSize();
  t.after(() => page.setViewportSize(size));
  await go('services');
  await listedAs('storefront', /^affected by \S+ and [^(]+$/);
  const height = async (name) => (await region('Services').getByRole('row', { name: new RegExp(`^${name} `) }).boundingBox()).height;
  for (const width of [1280, 1360, 1510]) {
    await page.setViewportSize({ width, height: 860 });
    assert.ok(await height('storefront') < 1.2 * await height('identity'), `${width} pixels`);
  }
});

test('in a past range, pages say as of when they show an incident, and a mute of its sidecar shows', async (t) => {
  const { findings } = await (await fetch(`${clew.ui}/api/clew/findings?causes=false&start=${new Date(Date.now() - 3 * 3600e3).toISOString()}`)).json();
  const { since } = findings.find((f) => f.dependency === 'pg-reviews.data.svc');
  const mutes = `${clew.ui}/api/clew/notifications/mutes`;
  const created = await fetch(mutes, { method: 'POST', body: JSON.stringify({ for: '1h', service: 'reviews.shop*' }) });
  const { id } = await created.json();
  assert.ok(id, `the mute got the status ${created.status}`);
  t.after(() => fetch(`${mutes}/${id}`, { method: 'DELETE' }));
  await go('services', { start: since * 1000, end: (since + 600e3) * 1000 });
  await incident('pg-reviews').getByText('Muted until').waitFor();
  await inspect('past');
  await page.getByText(/^As of .*, the end of this time range/).getByRole('link').click();
  await page.getByText('As of now.').waitFor();
  await page.locator('.incident-row.over', { hasText: 'pg-reviews' }).waitFor();
});

const press = (name, within) => within.getByRole('button', { name, exact: true }).click();
const slowRule = () => page.getByRole('article', { name: 'catalog is slow' });

test('an alert and an incident are muted where they are shown, and nothing else is', async () => {
  const tag = (within) => within.getByText('Muted until').first().waitFor();
  const tab = (name) => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click();
  await go('alerts');
  await press('Send a test', region('Notifications'));
  await page.getByText('It accepted a test').waitFor();
  await press('Mute', slowRule());
  await press('Mute', page.getByRole('dialog'));
  await tag(slowRule());
  if (process.env.PICTURES) await inspect('muted-alerts');
  await tab('Incidents');
  await region('Ongoing').locator('.incident-row', { hasText: 'AddItem' }).getByRole('link').first().click();
  await press('Mute', page);
  await page.getByRole('dialog').getByText('All incidents of cart in production').waitFor();
  if (process.env.PICTURES) await inspect('muted-dialog');
  await press('Mute', page.getByRole('dialog'));
  await tag(region('Summary'));
  await tab('Incidents');
  await tag(region('Ongoing'));
  await tab('Services');
  await tag(incident('cart').locator('.finding-tags'));
  await tag(page.locator('.firing li', { hasText: /catalog is slow p95 ≈[\d.]+\sm?s > 100\sms.*· firing since/ }));
  await incident('pg-catalog').filter({ hasNotText: 'Preliminary' }).waitFor();
  assert.equal(await incident('pg-catalog').locator('.finding-tags .review-tag').count(), 0);
  await inspect('muted-start');
  await tab('Alerts');
  await press('Unmute', slowRule());
  await slowRule().getByText('Muted until').first().waitFor({ state: 'detached' });
});

test('an operation has the incidents that touch its own requests', async () => {
  await go('service', { ...late, name: 'storefront', operation: 'GET /c/{page}' });
  await incident('pg-catalog').waitFor();
  await region('Elsewhere in this service').getByRole('link', { name: /cart/ }).waitFor();
  assert.equal(await incident('cart').count(), 0);
  await inspect('health-operation');
});

test('an incident is marked all the way from its direct caller to the endpoints', async () => {
  await go('service', { ...late, name: 'storefront' });
  const operation = (name) => region('Operations').getByRole('row').filter({ has: page.getByRole('link', { name, exact: true }) });
  await operation('POST /cart/items').getByText(/affected by.* cart/).waitFor();
  await operation('POST /cart/items').locator('.of-errors .bad').waitFor();
  await operation('GET /c/{page}').getByText('affected by pg-catalog.data.svc', { exact: true }).waitFor();
  assert.equal(await operation('POST /login').locator('.problem').count(), 0);
  await incident('pg-catalog').getByText(/Affected callers: catalog(,| and) /).waitFor();
  await region('Callers').getByRole('row', { name: /^edge affected by.* cart/ }).waitFor();
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/requests-affected.png`, fullPage: true });
});

test('every page goes from a preliminary verdict to that of the traces, and an open incident comes first', async (t) => {
  const { findings } = await (await fetch(`${clew.ui}/api/clew/findings?causes=false&environment=production`)).json();
  const open = { ...findings.find((f) => f.service === 'cart'), severity: 'minor', suffering: [] };
  const ended = [1, 2, 3].map((n) => ({ ...open, severity: 'major', since: open.since - n * 60e3, until: open.since }));
  let read;
  await page.route('**/api/clew/findings?*', async (route) => {
    const traced = route.request().url().includes('causes=true');
    if (traced) await read;
    await route.fulfill({ json: { findings: [...ended, { ...open, title: traced ? 'final' : 'guess' }] } });
  });
  t.after(() => page.unrouteAll());
  for (const [path, query] of [['services'], ['map'], ['errors'], ['service', { name: 'cart', tab: 'alerts' }]]) {
    let finish;
    read = new Promise((resolve) => { finish = resolve; });
    await go(path, { ...late, ...query });
    const verdict = query ? page.locator('.page-head .problem') : region('Incidents').getByRole('article').first();
    await verdict.filter({ hasText: /preliminary/i }).waitFor();
    finish();
    await verdict.filter({ hasText: query ? 'incident since' : 'final', hasNotText: /preliminary/i }).waitFor();
  }
});

test('the list and the map do not wait for the incidents, and call nothing healthy without them', async (t) => {
  await page.route('**/api/clew/findings?*', () => {});
  t.after(() => page.unrouteAll());
  await go('services', late);
  await listedAs('catalog', 'alert firing');
  await region('Firing alerts').getByText('catalog is slow').waitFor();
  await go('map', { ...late, environment: 'staging' });
  await page.locator('.map-box').first().waitFor();
  assert.equal(await page.getByText('all healthy').count(), 0);
});

test("a customer's failed requests are found wherever they failed, and Explore gets the same conditions", async () => {
  const end = Date.now();
  const time = { lookback: 'custom', start: (end - 6 * 3600e3) * 1000, end: end * 1000 };
  const all = await (await fetch(`${clew.ui}/api/clew/search?${new URLSearchParams({ tags: '{"customer.id":"c-007"}', start: new Date(time.start / 1000).toISOString(), limit: 1500 })}`)).json();
  const failed = all.traces.filter((t) => t.errors > 0).map((t) => t.traceId).sort();
  assert.ok(!all.more && failed.length > 3 && failed.length < all.traces.length);

  await go('search', time);
  await field('Attributes').fill('customer.id=c-007');
  await page.getByLabel('Errors only').check();
  await click('button', 'Find traces');
  await page.getByRole('heading', { name: `${failed.length} traces`, exact: true }).waitFor();
  await page.locator('.trace-list[aria-busy=false]').waitFor();
  assert.deepEqual(await listed(), failed);
  await inspect('search');

  const address = page.url();
  await click('link', 'Open in Explore');
  assert.equal(param('q'), '{ .customer.id = "c-007" } && { span:outcome = "failed" }');
  await click('link', 'Open in Traces');
  assert.equal(page.url(), address);

  await go('services', time);
  await page.getByPlaceholder('Paste an ID').fill('customer.id=c-007 error=true');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: `${failed.length} traces`, exact: true }).waitFor();
});

test('an address of an earlier release matches within one span, until the user chooses otherwise', async () => {
  await go('search', { service: 'cart', tags: '{"customer.id":"c-007"}', lookback: '6h' });
  await page.getByText('No traces found').first().waitFor();
  assert.ok(await field('In the same span').isChecked());
  await click('link', 'In any spans of a trace');
  await page.locator('a.trace-row').first().waitFor();
  assert.ok(!(await field('In the same span').isChecked()));
});

test('Explore writes the query for a measure and a grouping', async () => {
  const cart = 'resource.service.name = "cart" && span:operation = "shop.v1.Cart/AddItem"';
  await go('explore', { q: `{ ${cart} }` });
  await field('Measure').selectOption('Error ratio');
  await field('grouped by').click();
  await field('grouped by').fill('resource.service.vers');
  await click('option', 'resource.service.version');
  const by = 'rate() by (resource.service.version)';
  await page.getByRole('rowheader', { name: '1.13.0' }).waitFor();
  assert.equal(await field('TraceQL query').inputValue(), `({ ${cart} && span:outcome = "failed" } | ${by}) / ({ ${cart} } | ${by}) with (extrapolate=true)`);
  assert.match(await page.getByRole('row', { name: '1.13.0' }).innerText(), /\d\d %/);
  await inspect('explore');

  await page.getByRole('button', { name: /^Remove operation/ }).click();
  await field('Measure').selectOption('p95');
  await page.waitForURL(/quantile/);
  assert.equal(param('q'), '{ resource.service.name = "cart" } | quantile_over_time(duration, 0.95) by (resource.service.version) with (extrapolate=true)');
  await page.reload();
  assert.deepEqual([await field('Measure').inputValue(), await field('grouped by').inputValue()], ['p95', 'resource.service.version']);

  await go('explore', { q: '{ status = error }' });
  await field('Measure').selectOption('Distinct values');
  await page.locator('#measure-of').click();
  await page.locator('#measure-of').fill('span.customer.');
  await click('option', 'span.customer.id');
  await page.waitForURL(/customer/);
  assert.equal(param('q'), '{ status = error } | count_distinct_over_time(span.customer.id)');
  await page.getByRole('columnheader', { name: 'Whole range' }).waitFor();

  // What no field of the search can express stays TraceQL.
  await go('explore', { q: `{ ${cart} }` });
  await click('link', 'Open in Traces');
  assert.deepEqual([await field('Service').inputValue(), await field('TraceQL').inputValue()], ['cart', '{ span:operation = "shop.v1.Cart/AddItem" }']);
  await page.locator('.trace-match', { hasText: 'shop.v1.Cart/AddItem' }).first().waitFor();
});

test('a service has its colour in Explore, whatever the measure', async () => {
  // The demo also has reviews.shop-catalog.
  const colors = (where) => Promise.all(['edge', 'catalog'].map((name) =>
    where.getByRole('rowheader', { name: new RegExp(`(?<!-)${name}`) }).locator('.swatch').evaluate((swatch) => getComputedStyle(swatch).backgroundColor)));
  await go('services');
  await page.waitForLoadState('networkidle'); // the list of all services decides the colours
  const usual = await colors(page.getByRole('region', { name: 'Services', exact: true }));
  await go('explore', { q: '{ kind = server } | quantile_over_time(duration, 0.95) by (resource.service.name)' });
  await page.waitForLoadState('networkidle');
  assert.deepEqual(await colors(page.getByRole('region', { name: 'Over time' })), usual);

  await go('explore', { q: '{ resource.service.name = "cart" }' });
  await field('Measure').selectOption('Error ratio');
  await page.getByRole('rowheader', { name: 'Error ratio' }).waitFor();
});

test('the start page says each thing once, and leads to callers, objectives and what a failed span logged', async () => {
  const card = incident('AddItem');
  await go('services');
  await card.waitFor();
  await inspect('start');
  await page.getByRole('link', { name: /% left/ }).click();
  await page.getByRole('heading', { level: 1, name: 'storefront works' }).waitFor();
  await page.goBack();
  await card.getByRole('link', { name: 'storefront' }).click();
  await page.getByRole('heading', { level: 1, name: 'storefront', exact: true }).waitFor();
  assert.equal(param('environment'), null);

  await card.getByRole('heading').getByRole('link').click();
  await page.getByRole('region', { name: 'Numbers' }).getByRole('link', { name: 'storefront' }).waitFor();
  await inspect('incident');
  await page.locator('.next-steps .primary', { hasText: 'A failed trace' }).click();
  await page.locator('.callout.error', { hasText: 'cannot add an item priced in EUR' }).waitFor();
});

test('every page with a time range has the same one control', async () => {
  for (const [path, first] of [['search', '1h'], ['usage', 'whole'], ['incidents', 'whole']]) {
    await go(path);
    assert.equal(await page.getByRole('banner').getByLabel('Time range', { exact: true }).inputValue(), first);
    const asked = page.waitForRequest((r) => /api\/clew\/(search|usage|incidents)\?.*start=/.test(r.url()) && Date.now() - Date.parse(new URL(r.url()).searchParams.get('start')) > 23 * 3600e3);
    await field('Time range').selectOption('24h');
    await asked;
    await field('Time range').selectOption('1h');
    assert.deepEqual([await field('Time range').inputValue(), await page.locator('main').locator('[type=date], [type=datetime-local]').count()], ['1h', 0]);
  }
});

test('"Create alert" on a card watches the calls of its incident, and would have fired', async (t) => {
  // A card offers it only until its incident has alerted.
  await page.route('**/api/clew/findings?*', async (route) => {
    const answer = await (await route.fetch()).json();
    await route.fulfill({ json: { ...answer, findings: answer.findings.map((f) => ({ ...f, alerted: false })) } });
  });
  t.after(() => page.unrouteAll({ behavior: 'ignoreErrors' }));
  for (const [card, watched, measure] of [['pg-catalog', /pg-catalog/, /^Duration p\d\d$/], ['cart', /AddItem/, /^Error ratio$/]]) {
    await go('services');
    await incident(card).getByRole('link', { name: 'Create alert' }).click();
    assert.match(await page.locator('.alert-editor pre').textContent(), watched);
    assert.match(await page.locator('.alert-choices label:has(:checked)').innerText(), measure);
    assert.equal(await page.getByRole('main').getByLabel('Environment', { exact: true }).inputValue(), 'production');
    await click('button', 'Next');
    await page.locator('.alert-verdict', { hasText: 'would have fired once' }).waitFor();
    await inspect(`card-${card}`);
  }
});

test('a firing alert has its chart, and an objective has its page', async () => {
  await go('alerts');
  await page.getByRole('img', { name: 'catalog is slow over time' }).locator('canvas').waitFor();
  await inspect('alerts');
  await page.getByRole('article', { name: 'storefront works' }).getByRole('link', { name: /% good/ }).click();
  await page.getByRole('img', { name: 'Error budget left over time' }).locator('canvas').waitFor();
  await inspect('objective');
  const calls = page.getByRole('region', { name: 'Burn rate' }).getByRole('row').last().locator('a[data-count]');
  const [total, bad] = await calls.evaluateAll((links) => links.map((a) => Number(a.dataset.count)));
  assert.ok((await page.locator('.facts').innerText()).includes(`${Math.floor((1 - bad / total) * 1e5) / 1e3} %`));
  await calls.last().click();
  await page.locator(`[data-counted="${bad}"]`).waitFor();
});

test('the page of an outage shows where calls fail, and its statement once', async () => {
  await go('incidents');
  await page.locator('.incident-row.over', { hasText: 'pg-reviews' }).getByRole('link').first().click();
  assert.match(await region('Call paths that differ').getByRole('listitem').first().innerText(), /^Origin\s+SELECT reviews.*errors .* → [\d.]+\s%/s);
  assert.equal((await region('Summary').innerText()).match(/FROM reviews/g).length, 1);
  assert.equal(await page.locator('.next-steps a').count(), 4);
  if (process.env.PICTURES) await inspect('outage');
});

test('a threshold is changed in the list, and the rest of its rule stays', async () => {
  const stored = async () => (await (await fetch(`${clew.ui}/api/clew/rules`)).json()).rules.find((r) => r.name === 'catalog is slow').stored;
  const old = await stored();
  await go('alerts');
  await press('Threshold', slowRule());
  for (const [text, answer] of [['soon', 'Enter a number'], ['0.12s', 'Above 120 ms']]) {
    await page.getByLabel('Fire above (ms)').fill(text);
    await page.keyboard.press('Enter');
    await slowRule().getByText(answer).waitFor();
  }
  const saved = await stored();
  assert.deepEqual(saved, { ...old, at: saved.at, revision: saved.revision, alert: { ...old.alert, threshold: 0.12 } });
});

test('a result row has the message that only the log knows, and a phone has the navigation in one row', async () => {
  await page.setViewportSize({ width: 375, height: 800 });
  await go('search', { service: 'cart', tags: 'error=true' });
  await page.getByText('cart: cannot add an item priced in EUR').first().waitFor();
  await page.getByRole('link', { name: 'Models', exact: true }).waitFor();
  await page.evaluate(() => document.fonts.ready);
  const tops = await page.locator('.topbar > nav a:visible').evaluateAll((links) => links.map((a) => a.offsetTop));
  assert.equal(new Set(tops).size, 1);
});
