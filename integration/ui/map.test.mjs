// The map: who calls whom, in the shop of `clew load` and in a fleet of 200 services.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { largeFleet, oddNames } from './lib/fleet.mjs';
import { longestTasks } from './lib/tasks.mjs';

// The fleet's time is long before that of the shop.
const then = Math.floor(Date.now() / 60e3) * 60e3 - 3 * 3600e3;
const between = (from, to) => `lookback=custom&start=${from}000&end=${to}000`;
const fleetTime = between(then, then + 300e3);
const shopTime = 'lookback=15m';

let clew, browser, page, complaints, base;
before(async () => {
  [clew, browser] = await Promise.all([startClew(), startBrowser()]);
  clew.load(40_000, '--window', '32m', '--fault', 'errors service=payment share=0.9 from=-14m');
  await clew.push(largeFleet(then));
  base = clew.ui + basePath;
  ({ page, complaints } = await newPage(browser, clew.ui));
});
after(async () => {
  await browser?.close();
  await clew?.stop();
});

const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/map-${name}.png` });
const region = (name) => page.getByRole('region', { name, exact: true });
const namesIn = async (within) => (await within.locator('.map-box .map-name bdi').allTextContents()).sort();
const boxes = () => page.locator('.map-drawing .map-box');
const drawn = (count) => page.waitForFunction((n) => document.querySelectorAll('.map-drawing .map-box').length === n, count);
const judged = () => region('Incidents').filter({ hasNotText: 'Preliminary' }).waitFor();
const param = (name) => new URL(page.url()).searchParams.get(name);

/** Looks at the page in both themes, on a phone, and at 200 %. */
async function looksRight(name) {
  await picture(name);
  for (const colorScheme of ['dark', 'light']) {
    await page.emulateMedia({ colorScheme });
    assert.deepEqual((await axe(page)).slice(0, 5), [], colorScheme);
    if (colorScheme === 'dark') await picture(`${name}-dark`);
  }
  for (const [width, height] of [[720, 450], [390, 800], [1440, 900]]) {
    await page.setViewportSize({ width, height });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth), 0, `${width} px`);
    if (width === 390) await picture(`${name}-phone`);
  }
}

test('a calm fleet is called healthy, but only once its incidents are known', async (t) => {
  let answer;
  const held = new Promise((resolve) => { answer = resolve; });
  await page.route('**/api/clew/findings?*', (route) => held.then(() => route.continue()));
  t.after(() => page.unrouteAll({ behavior: 'wait' }));
  await page.goto(`${base}/map?${between(then - 300e3, then)}`);
  await page.getByText('200 services.', { exact: true }).waitFor();
  answer();
  await page.getByText('200 services, all healthy.').waitFor();
});

test('who calls payment, whom does it call, and how does it do: one step', async () => {
  const answer = page.waitForResponse(/\/api\/clew\/findings\?.*causes=true/).then((res) => res.json());
  await page.goto(`${base}/map?${shopTime}`);
  const troubled = page.locator('.map-box[title^="payment,"][title*="incident since"]');
  await troubled.waitFor();
  await judged();
  // Checkout has three requests a minute, which may be too few to page.
  const { severity } = (await answer).findings.find((f) => f.service === 'payment' && !f.until);
  assert.match(await troubled.getAttribute('class'), severity === 'minor' ? /\bminor\b/ : /\bfailing\b/);
  await page.locator('.map-table tbody tr').nth(29).waitFor();
  await looksRight('shop');
  await troubled.click();

  await page.getByRole('heading', { name: 'Map of payment' }).waitFor();
  assert.equal(param('lookback'), '15m');
  const { data } = await (await fetch(`${clew.ui}/api/dependencies?details=true&lookback=${1800e3}&service=payment`)).json();
  assert.deepEqual(await namesIn(region('Called by')), ['billing', 'checkout']);
  assert.deepEqual(await namesIn(region('Calls')), data.filter((e) => e.parent === 'payment').map((e) => e.child).sort());
  assert.match(await region('payment').innerText(), /failing[^]*Calls\s+\d+ calls\s+\d+ calls\s+Errors\s+\d\d %\s+[\d.]+ %[^]*p95\s+≈[\d.]+ m?s\s+≈[\d.]+ m?s/);
  assert.equal(await page.getByRole('link', { name: 'Overview' }).getAttribute('href'), `${base}/service?name=payment&${shopTime}`);
  assert.equal(await region('payment').getByRole('link', { name: 'Errors' }).getAttribute('href'), `${base}/service?name=payment&tab=errors&${shopTime}`);
  const calls = new URL(await page.getByRole('link', { name: /^Explore the calls from \w+ to payment: failing/ }).first().getAttribute('href'));
  assert.equal(calls.searchParams.get('diff'), '{ status = error }');
  await looksRight('payment');

  await region('Called by').getByRole('link', { name: /^checkout/ }).click();
  await page.getByRole('heading', { name: 'Map of checkout' }).waitFor();
  assert.ok((await namesIn(region('Calls'))).includes('payment'));
  await picture('checkout');
});

test('the link of each edge selects as many spans as the edge has calls', async () => {
  const to = Math.floor(Date.now() / 60e3) * 60e3 - 120e3;
  const time = { start: (to - 600e3) / 1000, end: to / 1000 };
  const { edges, nodes } = await (await fetch(`${clew.ui}/api/clew/graph?${new URLSearchParams(time)}`)).json();
  assert.deepEqual([...new Set(nodes.map((n) => n.kind))].sort(), ['cache', 'database', 'external', 'queue', 'service', 'user']);
  await page.goto(`${base}/map?${between(to - 600e3, to)}`);
  await page.getByRole('button', { name: 'Show more' }).click();
  await page.locator('.map-table tbody tr').nth(edges.length - 1).waitFor();
  const links = new Map(await page.locator('.map-table td:last-child a').evaluateAll((all) => all.map((a) => [a.ariaLabel, a.href])));
  const wrong = [];
  for (const e of edges) {
    const q = new URL(links.get(`Calls from ${e.from} to ${e.to}`)).searchParams.get('q');
    const { series = [] } = await (await fetch(`${clew.ui}/tempo/api/metrics/query?${new URLSearchParams({ ...time, q: `${q} | count_over_time()` })}`)).json();
    // A message counts in the minute in which it is taken, which may be the next; and one span may take many.
    const found = series[0]?.value ?? 0;
    const least = nodes.find((n) => n.name === e.from).kind === 'queue' ? 1 : e.now.calls - 2;
    if (found < least || found > e.now.calls + 2) wrong.push(`${found} spans, ${e.now.calls} calls: ${q}`);
  }
  assert.deepEqual(wrong, []);
});

test('200 services: by namespace, one namespace, only trouble, found, all', async () => {
  const step = () => page.evaluate(() => performance.mark('step'));
  const rowsDrawn = () => page.locator('.map-table tbody tr').nth(29).waitFor();
  await page.goto(`${base}/map?${between(then - 7200e3, then - 3600e3)}`);
  await page.getByText('No calls in this time range.').waitFor();
  const { cpu } = await longestTasks(browser, page, async () => {
    await page.evaluate((to) => { history.pushState(null, '', to); dispatchEvent(new PopStateEvent('popstate')); }, `${base}/map?${fleetTime}`);
    await drawn(20);
    await rowsDrawn();
    await step();
    await page.locator('.map-bar input').first().click();
    await drawn(240);
    await rowsDrawn();
    await step();
    await page.locator('.map-drawing .map-box[tabindex="0"]').hover();
    await page.keyboard.press('0');
    await page.waitForURL(/view=/);
    await step();
    await page.keyboard.press('f');
    await page.keyboard.type('ledger-3');
    await page.waitForFunction(() => document.querySelectorAll('.map-box.found').length === 1 && document.querySelectorAll('.map-drawing .map-box').length < 10);
  });
  console.log(`longest tasks with 200 services, ms of CPU: ${cpu.map(Math.round).join(', ')} (open, ungroup, point and zoom, find)`);
  assert.ok(Math.max(...cpu) < 300, 'a task is many times longer than the 50 ms that it may take');
  assert.deepEqual(await page.locator('.found .map-name').allTextContents(), ['ledger-3']);
  assert.ok((await namesIn(page)).includes('ledger-0'));

  await page.goto(`${base}/map?${fleetTime}`);
  await drawn(20);
  // The traces show that no request fails because of ledger-3, so its incident is minor.
  await judged();
  assert.equal(await page.locator('.map-troubled .map-name').count(), 0, 'a badge repeats an incident');
  await picture('grouped');
  await boxes().filter({ hasText: 'ledger1 unhealthy' }).click();
  await page.getByRole('heading', { name: 'Map of ledger' }).waitFor();
  await page.locator('.map-box.minor[title*="incident since"]', { hasText: 'ledger-3' }).waitFor();
  await page.locator('.map-box.database', { hasText: 'pg-ledger-8' }).waitFor();
  await picture('namespace');

  await page.getByRole('link', { name: 'All services' }).click();
  await page.getByLabel('Hide healthy').check();
  await drawn(6);
  assert.deepEqual(await namesIn(page), ['ledger-0', 'ledger-3', 'mail-0', oddNames[0], 'search-1', 'search-5']);
  await page.waitForFunction(() => document.querySelectorAll('.map-table tbody tr').length === 3);
  assert.deepEqual(await page.locator('.map-table .map-state').allTextContents(), ['failing', 'slower', 'gone']);
  const minor = await page.locator('.map-box span.minor').first().evaluate((e) => getComputedStyle(e).color);
  const others = await page.locator('.map-table .map-state').evaluateAll((all) => all.map((e) => getComputedStyle(e).color));
  assert.ok(!others.includes(minor), 'only the minor incident is amber');
  await picture('trouble');
});

test('the picker of namespaces selects services on all lists, and is remembered', async () => {
  const picker = page.getByRole('combobox', { name: 'Namespaces' });
  const go = (name) => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click();
  const alerts = ['geo-1', 'ledger-9'].map((service) => ({ rule: `Busy ${service}`, services: [service], labels: {}, since: then - 3600e3 }));
  await page.route('**/api/clew/alerts*', (route) => route.fulfill({ json: { alerts } }));
  await page.goto(`${base}/services?${fleetTime}`);
  await picker.selectOption('ledger');
  await page.getByRole('heading', { name: '10 services', exact: true }).waitFor();
  await page.getByText(/Hidden: \d+ incidents? and 1 firing alert in other namespaces/).waitFor();
  await region('Incidents').getByText('ledger-3').first().waitFor();
  await page.getByText('Busy ledger-9').waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /search-5|geo-1/);
  await looksRight('team');
  await page.unroute('**/api/clew/alerts*');

  await go('Incidents');
  await page.locator('.past').getByText(/Hidden: \d+ incidents? in other/).waitFor();
  await page.locator('.past').getByText('ledger-3').first().waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /search-5/);
  await go('Errors');
  await page.locator('.errors-list').getByText('books are closed').waitFor();
  assert.match(await page.locator('.errors-sum a').getAttribute('href'), /within=ledger/);
  const group = new URL(await page.locator('a.errors-what').first().getAttribute('href')).searchParams.get('group');
  await picker.selectOption('search');
  await page.getByText('No span in search failed').waitFor();
  await picture('team-errors');
  await go('Map');
  await page.locator('.map-box.failing[title*="incident since"]', { hasText: 'search-5' }).waitFor();
  assert.doesNotMatch(await region('Incidents').innerText(), /ledger-3/);
  await picture('team-map');
  const find = page.getByRole('searchbox', { name: 'Find a service' });
  await find.fill('geo-1');
  await page.getByRole('status').filter({ hasText: 'The chosen namespaces hide' }).getByRole('link', { name: 'geo-1', exact: true }).waitFor();
  await find.fill('');
  await picker.selectOption({ label: '+ geo' });

  // It is no access control.
  await page.goto(`${base}/errors?${fleetTime}&group=${group}`);
  await page.getByText('books are closed').first().waitFor();
  await page.goto(`${base}/?${fleetTime}`);
  await page.getByRole('heading', { name: '20 services', exact: true }).waitFor();
  assert.equal(param('namespaces'), 'search,geo');
  await page.getByRole('button', { name: 'Show all namespaces' }).click();
  await page.getByRole('heading', { name: '200 services' }).waitFor();
});

test('zoom and pan are in the address', async () => {
  await page.goto(`${base}/map?${fleetTime}&group=none`);
  await drawn(240);
  await judged();
  await picture('all');
  await page.getByRole('button', { name: 'Zoom in' }).click();
  await page.waitForURL(/view=0.938/);
  const zoomed = page.url();
  const box = boxes().filter({ hasText: 'ledger-3' });
  const inFrame = () => box.evaluate((e) => {
    const [own, frame] = [e, e.closest('.map-frame')].map((of) => of.getBoundingClientRect());
    return { x: own.x, y: own.y - frame.y };
  });
  await box.evaluate((e) => e.scrollIntoView({ block: 'center', inline: 'center' }));
  const { x, y, width } = await box.boundingBox();
  await page.mouse.move(x + width / 2, y - 3);
  await page.mouse.down();
  await page.mouse.move(x + width / 2 + 100, y + 57, { steps: 2 });
  await page.mouse.up();
  await page.waitForURL((url) => url.href !== zoomed);
  const moved = await inFrame();
  assert.ok(moved.x > x + 40, `from ${x} to ${moved.x}`);
  await page.waitForFunction(() => new Promise((done) => { const was = location.href; setTimeout(() => done(was === location.href), 400); }));
  await page.reload();
  await drawn(240);
  const again = await inFrame();
  assert.ok(Math.abs(again.x - moved.x) <= 2 && Math.abs(again.y - moved.y) <= 2, JSON.stringify([moved, again]));
});

test('by keyboard alone, and with odd names', async () => {
  await page.goto(`${base}/map?${fleetTime}&healthy=hide`);
  await drawn(6);
  await judged();
  await page.locator('.map-box.failing[title*="incident since"]', { hasText: 'search-5' }).waitFor();
  await page.getByLabel('Hide healthy').focus();
  await page.keyboard.press('Tab');
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  assert.match(await focused(), /^search-5: slower; incident since [^;]+; in the time range: Calls 240 calls, Errors 0 %, p95 .*; before: /);
  await page.keyboard.press('ArrowLeft');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'Map of search-1' }).waitFor();
  await page.waitForFunction(() => document.activeElement.tagName === 'H1');

  await page.keyboard.press('f');
  await page.keyboard.type('EDGE-2');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'Map of edge-2' }).waitFor();
  const callees = await namesIn(region('Calls'));
  for (const name of oddNames) assert.ok(callees.includes(name), name);
  await looksRight('odd');
  const q = new URL(await page.getByRole('link', { name: `Calls from edge-2 to ${oddNames[0]}`, exact: true }).getAttribute('href')).searchParams.get('q');
  const { traces } = await (await fetch(`${clew.ui}/tempo/api/search?${new URLSearchParams({ q, start: then / 1000, end: then / 1000 + 300 })}`)).json();
  assert.equal(traces.length, 2);
});

test('unknown, loading, failed, incomplete', async (t) => {
  t.after(() => page.unrouteAll({ behavior: 'ignoreErrors' })); // a fetch that is under way fails when the browser closes
  await page.goto(`${base}/map?${shopTime}&service=Paym`);
  await page.getByText('Paym has no incoming or outgoing calls in this time range. Did you mean payment?').waitFor();
  assert.deepEqual(complaints, []);

  const held = new Promise((resolve) => { page.route('**/api/clew/graph?*', resolve, { times: 1 }); });
  await page.goto(`${base}/map?${shopTime}`);
  await page.getByText('Loading the map…').waitFor();
  await (await held).fulfill({ status: 503, json: { error: 'the store is away' } });
  await page.getByRole('alert').getByText('The store is away.').waitFor();
  await page.route('**/api/clew/graph?*', async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, headers: { ...response.headers(), 'Clew-Completeness': 'incomplete; planned=5; failed=1' } });
  });
  await page.getByRole('button', { name: 'Try again' }).click();
  await page.getByText('This result is incomplete.').waitFor();
  await boxes().first().waitFor();
});
