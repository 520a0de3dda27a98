// What goes on now, what has ended, and who is to blame: the same on every page, and for every team.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { spans, traceID } from './lib/fleet.mjs';

const end = Math.floor(Date.now() / 60e3) * 60e3 - 3600e3;
const minute = (n) => end + n * 60e3;
const range = `lookback=custom&start=${minute(-30)}000&end=${end}000`;
const clock = (n) => new Date(minute(n)).toTimeString().slice(0, 5);
const failed = new RegExp(`failed (\\d+ \\w+ )?${clock(-24)}–(\\d+ \\w+ )?${clock(-21)}`);

/** An hour of two teams. The bank, and so pay, failed for three minutes. stock was slow then, and has failed for six
 * minutes. It is a neighbour of mail, which has no trouble. */
function traffic() {
  const out = spans();
  const of = (service, team) => ({ service, resource: { 'k8s.namespace.name': team, 'deployment.environment.name': 'production' } });
  let traces = 0;
  for (let second = -3600; second < 0; second += 2) {
    const root = (more) => out.add({ trace: traceID('a1', ++traces), at: end + second * 1000, took: 20, ...more });
    const earlier = second >= -24 * 60 && second < -21 * 60;
    const error = earlier ? 'no answer' : undefined;
    const pay = root({ ...of('pay', 'money'), name: 'POST /pay', error });
    out.add({ ...of('pay', 'money'), parent: pay, name: 'POST', kind: 3, took: 10, tags: { 'server.address': 'bank.test' }, error });
    out.add({ ...of('pay', 'money'), parent: pay, name: 'sign', kind: 1, took: 1 });
    root({ ...of('stock', 'store'), name: 'GET /stock', took: earlier ? 1500 : 20, error: second >= -360 && second % 4 === 0 ? 'no shelf' : undefined });
    if (second % 60 !== 0) continue;
    const call = out.add({ ...of('mail', 'money'), parent: root({ ...of('mail', 'money'), name: 'POST /mail' }), kind: 3, took: 10 });
    out.add({ ...of('stock', 'store'), parent: call, name: 'GET /name', took: 5 });
  }
  // The top bar gets all its controls.
  const staging = { 'deployment.environment.name': 'staging' };
  out.add({ service: 'mail', resource: staging, trace: traceID('a2', 1), at: minute(-1), took: 1, kind: 3, tags: { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'm' } });
  return out.otlp();
}

let clew;
let browser;
let page;
let complaints;
before(async () => {
  [clew, browser] = await Promise.all([startClew(), startBrowser()]);
  await clew.push(traffic());
  ({ page, complaints } = await newPage(browser, clew.ui, { viewport: { width: 1360, height: 900 } }));
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

const go = (path, more = '') => page.goto(`${clew.ui}/${path}?${range}&${more}`);
const region = (name) => page.getByRole('region', { name, exact: true });
const row = (name) => region('Services').getByRole('row', { name: new RegExp(`^${name} `) });
const box = (name) => page.locator(`.map-box[title^="${name},"]`);
const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/now-${name}.png`, fullPage: true });

/** The texts and lines within an element that have the colour of errors. */
const redIn = (within) => within.evaluate((root) => {
  const probe = document.body.appendChild(document.createElement('i'));
  probe.style.color = 'var(--error)';
  const red = getComputedStyle(probe).color;
  probe.remove();
  return [root, ...root.querySelectorAll('*')].filter((e) => getComputedStyle(e).color === red).map((e) => e.outerHTML.slice(0, 100));
});

test('trouble that has ended is grey and has its times, on every page', async () => {
  await go('services');
  await row('stock').getByText(/^incident since [^(]+$/).waitFor();
  await row('pay').getByText(failed).waitFor();
  assert.deepEqual(await redIn(row('pay')), []);
  assert.notDeepEqual(await redIn(row('stock')), []);
  await row('pay').getByRole('link', { name: '900 calls' }).waitFor();
  await picture('services');

  await go('map');
  await page.locator('.map-box.failing[title*="incident since"]').waitFor();
  const edge = page.locator('.map-table tr', { hasText: 'bank.test' });
  for (const part of [box('pay'), box('bank.test'), edge]) {
    assert.match(await part.innerText(), failed);
    assert.doesNotMatch(await part.innerText(), /failing/);
    assert.deepEqual(await redIn(part), []);
  }
  assert.deepEqual(await axe(page), []);
  await picture('map');

  await go('errors');
  const group = (message) => page.locator('.errors-origin', { hasText: message }).first();
  await group('no answer').getByText('New', { exact: true }).waitFor();
  assert.deepEqual(await redIn(group('no answer')), []);
  assert.notDeepEqual(await redIn(group('no shelf')), []);
  assert.match(await page.locator('.errors-sum').innerText(), /\s1 new\s+2 came and went$/);

  for (const [path, name, table] of [['service', 'pay', 'Callees'], ['dependency', 'bank.test', 'Callers']]) {
    await go(path, `name=${name}`);
    await page.locator('.page-head').getByText(failed).waitFor();
    await region(table).getByText(failed).waitFor();
    await region('Incidents').filter({ hasNotText: 'Preliminary' }).waitFor();
    await picture(path);
    for (const part of await page.locator('.page-head, .charts, table.figures:not(.versions)').all()) assert.deepEqual(await redIn(part), [], path);
  }
});

test('the badge of an incident stands beside its own figure, and no other', async () => {
  const own = /incident since [\w :]+ errors 0\s% → (4[5-9]|5[0-5])\s%$/;
  await go('services');
  await row('stock').locator('.of-change').filter({ hasText: own }).waitFor();
  assert.deepEqual(await redIn(row('stock').locator('.of-errors')), []);
  await go('service', 'name=stock');
  await page.locator('.page-head p').filter({ hasText: own }).waitFor();
  await region('Operations').locator('.of-change').filter({ hasText: own }).waitFor();
  for (const part of [page.locator('.subject-totals'), ...await region('Operations').locator('td.number').all()]) assert.deepEqual(await redIn(part), []);
});

test('the other spans of a service are folded', async () => {
  await go('service', 'name=pay');
  const sign = region('Operations').getByRole('link', { name: 'sign' });
  await region('Operations').getByRole('link', { name: 'POST /pay' }).waitFor();
  assert.equal(await sign.count(), 0);
  await region('Operations').getByRole('button', { name: 'Other spans (2)' }).click();
  await page.reload();
  await sign.waitFor();
});

test('a team’s filter does not move the blame, and a page that ignores it says so', async () => {
  await go('map', 'namespaces=money');
  await page.getByText(/Hidden: \d+ incidents? in other namespaces/).waitFor();
  await page.getByRole('list', { name: 'Unhealthy' }).getByRole('link', { name: /^stock incident since .* errors/ }).waitFor();
  const note = page.getByText('This page is not filtered by the namespace money.');
  assert.equal(await note.count(), 0);
  await picture('team');
  for (const path of ['alerts', 'usage', 'explore', 'search']) {
    await go(path, 'namespaces=money');
    await note.waitFor();
  }
  await picture('search');
});

test('with all pickers at 1360 pixels, the search box and the pickers are not cut', async () => {
  await page.goto(`${clew.ui}/services?lookback=3h`);
  await page.getByRole('combobox', { name: 'Namespaces' }).waitFor();
  await page.getByRole('combobox', { name: 'Environment' }).waitFor();
  await page.getByRole('link', { name: 'Models', exact: true }).waitFor();
  await page.evaluate(() => document.fonts.ready);
  await picture('bar');
  const overflows = await page.locator('.topbar').evaluate((bar) => {
    const input = bar.querySelector('.open-trace input');
    input.value = input.placeholder;
    return [bar, bar.querySelector('.scope'), input].map((e) => e.scrollWidth > e.clientWidth);
  });
  assert.deepEqual(overflows, [false, false, false]);
  const widths = () => page.locator('.topbar select').evaluateAll((selects) => selects.map((select) => select.offsetWidth));
  const narrow = await widths();
  await page.setViewportSize({ width: 1900, height: 900 });
  assert.deepEqual(await widths(), narrow);
  await page.setViewportSize({ width: 1360, height: 900 });
  assert.deepEqual((await page.locator('.topbar > nav a').allInnerTexts()).slice(0, 2), ['Services', 'Traces']);
  assert.equal(await page.locator('.topbar :is(a, button, select, input, summary):visible').count(), 17);
});

test('the address of a page has its own namespaces, whatever the reader chose last', async () => {
  const picker = page.getByRole('combobox', { name: 'Namespaces' });
  await go('services');
  await picker.selectOption('money');
  await go('services');
  assert.equal(await picker.inputValue(), '');
  await page.goto(`${clew.ui}/`);
  await page.waitForURL(/\/services\?/);
  assert.equal(await picker.inputValue(), 'money');
  await picker.selectOption('');
});

test('the rare controls of the top bar are folded, and work by keyboard', async () => {
  await go('services');
  const menu = page.getByLabel('Theme and help');
  await menu.press('Enter');
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Light theme' }).waitFor();
  await page.keyboard.press('Enter');
  assert.deepEqual(await axe(page), []);
  await page.keyboard.press('Escape');
  await page.getByRole('button', { name: 'Dark theme' }).waitFor({ state: 'hidden' });
  assert.ok(await menu.evaluate((e) => e === document.activeElement));
});

test('a timeout is one sentence, and its details are folded', async () => {
  const lacks = ['no traces were read', 'a change was not measured'].map((what) => ({ kind: 'details', text: `${what}: the query ran out of time, so use a shorter time range` }));
  await page.route('**/api/clew/incidents?*', async (route) => route.fulfill({ json: { ...await (await route.fetch()).json(), lacks } }));
  await go('incidents');
  const banner = page.locator('.banner');
  await banner.waitFor();
  assert.match(await banner.innerText(), /^The list is incomplete: the query ran out of time, so choose a shorter time range\.\s*Details$/);
  await banner.getByText('Details').click();
  await banner.getByText('a change was not measured').waitFor();
  await picture('banner');
  assert.deepEqual(await axe(page), []);
  assert.deepEqual(complaints, []);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
