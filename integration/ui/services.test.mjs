// The start page and the page of a service, as somebody on call uses them.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { longestTasks } from './lib/tasks.mjs';
import { until } from './lib/until.mjs';

const odd = 'خدمة <b>"a b"</b> \\ ' + 'long'.repeat(30);
// A time has its date unless it is of today.
const clock = /(\d+ \w{3} )?\d\d:\d\d/.source;
const dir = mkdtempSync(join(tmpdir(), 'clew-rules-'));
let clew;
let browser;

before(async () => {
  writeFileSync(join(dir, 'slo.yaml'), 'objectives:\n  - {name: quick, service: catalog, target: 99%, faster_than: 2s}\n');
  clew = await startClew({ 'self_tracing.enabled': true, 'ruler.path': join(dir, 'slo.yaml'), 'ruler.evaluation_interval': '2s' });
  browser = await startBrowser();
});
after(async () => {
  await browser?.close();
  await clew?.stop();
  rmSync(dir, { recursive: true });
});

async function open(t, path, options) {
  const { page, complaints, close } = await newPage(browser, clew.ui, options);
  t.after(async () => {
    await close();
    assert.deepEqual(complaints.filter((c) => !/status of 503/.test(c)), []);
  });
  await page.goto(clew.ui + path);
  return page;
}

const panel = (page, name) => page.getByRole('region', { name, exact: true });
const names = (page, of = 'Services') => panel(page, of).locator('tbody th a:not(.tag)').allInnerTexts();
const card = (page, text) => page.locator('.finding', { hasText: text });
const query = (page) => Object.fromEntries(new URL(page.url()).searchParams);
const api = async (route) => (await fetch(`${clew.ui}/api/${route}`)).json();

/** One span of each of some services, so long ago. */
function spansOf(services, ago) {
  const start = BigInt(Date.now() - ago) * 1_000_000n;
  const id = (i) => (ago + i + 1).toString(16);
  return {
    resourceSpans: services.map((name, i) => ({
      resource: { attributes: [{ key: 'service.name', value: { stringValue: name } }] },
      scopeSpans: [{ spans: [{ traceId: id(i).padStart(32, 'a'), spanId: id(i).padStart(16, '0'), name, kind: 2, startTimeUnixNano: String(start), endTimeUnixNano: String(start + 5_000_000n) }] }],
    })),
  };
}

describe('services', () => {
  test('while only Clew reports it says how to send spans, and turns into the list with the first', async (t) => {
    await until('Clew has traced itself', async () => (await api('v3/services')).services?.includes('clew'));
    const page = await open(t, '/');
    await page.getByRole('heading', { name: 'No spans yet' }).waitFor();
    assert.equal(new URL(page.url()).pathname, '/services');
    assert.match(await page.locator('main').innerText(), /OTEL_SERVICE_NAME=\S+\nexport OTEL_EXPORTER_OTLP_ENDPOINT=http:\/\/127.0.0.1:4318/);
    assert.deepEqual(await axe(page), []);
    // The list of services lacks those of an old import.
    await page.route(/environments.*newest=true/, (route) => route.fulfill({ json: { environments: [], newest: Date.now() - 72 * 3600e3 } }));
    await page.reload();
    await page.getByRole('heading', { name: 'No spans in this time range' }).waitFor();
    await page.unrouteAll();
    await clew.push(spansOf([odd], 1000));
    await panel(page, 'Services').getByRole('link', { name: odd }).waitFor();
    assert.equal(await page.locator('.findings').count(), 0);
  });

  test('"checkout is slow since ten minutes": the operation, and what the slow ones share, without a click', async (t) => {
    clew.load(300_000, '--window', '1h',
      '--fault', 'slow service=checkout operation=PlaceOrder version=5.2.0 factor=6 from=-10m',
      '--fault', 'errors service=payment region=us-east-1 share=0.8 from=-15m exception=CardGatewayError message="card gateway refused the connection"');
    const page = await open(t, `${basePath}/services?lookback=30m`);
    const slow = card(page, new RegExp(`(are slow|slower|longer).* since ${clock}.*checkout`));
    await slow.getByText(/slow calls are on version 5.2.0/).waitFor();
    assert.match(await slow.innerText(), /PlaceOrder/);
    await slow.getByRole('img', { name: /checkout 5.2.0 deployed at/ }).waitFor();
    await card(page, 'payment').getByText(/failed calls have cloud.region us-east-1/).waitFor();
    assert.equal(await page.locator('.finding').count(), 2);

    // The causes of the incidents stand first, then their callers and what else has got worse.
    const { services } = await api(`clew/services?start=${Date.now() - 1800e3}`);
    const worse = services.filter((s) => s.change?.worse).map((s) => s.name);
    assert.ok(worse.includes('checkout'), `worse: ${worse}`);
    const marked = new Set([...await panel(page, 'Services').locator('tr:has(.problem) th a:not(.tag)').allInnerTexts(), ...worse]);
    // payment has about one call a minute in that region, so its incident may look ended or minor.
    const causes = await panel(page, 'Services').locator('tr:has(.problem:not(.minor):text("incident since")) th a:not(.tag)').allInnerTexts();
    assert.deepEqual(causes.filter((name) => name !== 'payment'), ['checkout']);
    assert.deepEqual((await names(page)).slice(0, causes.length), causes);
    assert.deepEqual((await names(page)).slice(0, marked.size).sort(), [...marked].sort());
    await panel(page, 'Services').locator('tr', { hasText: 'checkout' }).getByText(new RegExp(`5.2.0 since ${clock}`)).waitFor();

    // Only what has changed has a sparkline.
    const charted = await panel(page, 'Services').locator('tr:has(.sparkline) th a:not(.tag)').allInnerTexts();
    assert.ok(charted.includes('checkout') && !charted.includes('catalog'), `sparklines: ${charted}`);
    assert.equal(await page.locator('.sparkline').count(), charted.length);

    assert.deepEqual(await page.locator('.finding .button').allInnerTexts().then((all) => all.sort()), ['Breakdown', 'View errors']);
    await slow.getByRole('link', { name: 'Breakdown' }).click();
    await panel(page, 'Call paths that differ').getByRole('listitem').first().getByText('shop.v1.Checkout/PlaceOrder').waitFor();
    assert.match(query(page).lookback, /^\d+m$/);
    assert.deepEqual([query(page).end, query(page).environment], [undefined, undefined]);
    await page.goBack();
    await slow.getByRole('link', { name: 'A slow trace' }).click();
    await page.locator('.row.selected', { hasText: 'PlaceOrder' }).waitFor();
  });

  test('a version badge and an endpoint’s duration chart lead to where the time goes', async (t) => {
    const page = await open(t, '/services?lookback=30m');
    // The order is left open, because one of the shop's rare calls of many seconds can outweigh the fault.
    const blamed = () => panel(page, 'Call paths that differ').getByRole('listitem').getByText('shop.v1.Checkout/PlaceOrder').first().waitFor();
    await panel(page, 'Services').getByRole('link', { name: '5.2.0 since' }).click();
    await panel(page, 'Call paths that differ').getByText('Version 5.2.0').waitFor();
    await blamed();
    await page.getByRole('link', { name: 'Overview' }).click();
    await panel(page, 'Operations').getByRole('link', { name: 'shop.v1.Checkout/PlaceOrder' }).click();
    await panel(page, 'Operations').waitFor({ state: 'detached' });
    await page.locator('.subject-totals').waitFor();
    if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/services-endpoint.png` });
    await panel(page, 'Duration').getByRole('link', { name: 'Call paths' }).click();
    await blamed();
    assert.equal(await page.locator('.subject-totals').count(), 0, 'two totals on one screen');
  });

  test('a service has one colour on every page', async (t) => {
    assert.ok((await fetch(`${clew.tempo}/flush`, { method: 'POST' })).ok);
    const trace = (await clew.summaries()).find((s) => s.services.length > 5 && s.services.some((of) => of.name === 'pricing'));
    const page = await open(t, '/services');
    const colours = [];
    for (const [path, of] of [
      ['/services', 'tr:has-text("pricing") .swatch'], [`/trace/${trace.traceId}`, '.shares li:has-text("pricing") .swatch'], ['/usage', 'tr:has-text("pricing") .usage-share i'],
      [`/explore?q=${encodeURIComponent('{ } | rate() by (resource.service.name)')}`, 'tr:has-text("pricing") .swatch'],
    ]) {
      await page.goto(clew.ui + path);
      colours.push(await page.locator(of).first().evaluate((e) => getComputedStyle(e).backgroundColor));
    }
    assert.equal(new Set(colours).size, 1, colours.join(' '));
  });

  test('one click gives operations, callers, callees, versions and the slowest traces', async (t) => {
    const page = await open(t, '/services?lookback=30m');
    await panel(page, 'Services').getByRole('link', { name: 'checkout', exact: true }).click();
    await panel(page, 'Operations').getByRole('link', { name: 'shop.v1.Checkout/PlaceOrder' }).waitFor();
    assert.deepEqual(query(page), { name: 'checkout', lookback: '30m' });
    await panel(page, 'Callers').getByRole('link', { name: 'storefront' }).waitFor();
    await panel(page, 'Callees').getByRole('link', { name: 'payment' }).waitFor();
    await panel(page, 'Versions').locator('.verdict-reasons', { hasText: /5\.2\.0 fails the check.*PlaceOrder/ }).waitFor();
    await panel(page, 'Slowest traces').getByRole('link').first().waitFor();
    for (const title of ['Calls', 'Errors', 'Duration']) await panel(page, title).getByRole('img', { name: /5.2.0 deployed/ }).waitFor();

    // The card grows with its causes, which would move the chart from under the pointer.
    await page.locator('.finding-lines', { hasText: 'version 5.2.0' }).first().waitFor();

    // The keys read a chart, and dragging in it chooses the time for all pages.
    const chart = panel(page, 'Duration').locator('.plot');
    await chart.locator('canvas').waitFor();
    // The newest points are empty, and more of them the longer ago the spans were sent.
    await chart.press('End');
    const time = panel(page, 'Duration').locator('figcaption time');
    const last = await time.innerText();
    await chart.press('ArrowLeft');
    await time.filter({ hasNotText: last }).waitFor();
    const beforeLast = await time.innerText();
    await chart.press('Home');
    await time.filter({ hasNotText: beforeLast }).waitFor();
    await panel(page, 'Duration').locator('figcaption', { hasText: /p95 ≈[\d.]+ m?s/ }).waitFor();
    const box = await chart.boundingBox();
    await page.mouse.move(box.x + box.width * 0.4, box.y + 50);
    await page.mouse.down();
    await page.mouse.move(box.x + box.width * 0.8, box.y + 50, { steps: 3 });
    await page.mouse.up();
    await page.waitForURL(/start=\d+/);
    const { start, end } = query(page);
    assert.ok(end - start > 10 * 60e6 && end - start < 20 * 60e6, `${start} to ${end}`);
    await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Map' }).click();
    assert.deepEqual([query(page).start, query(page).end], [start, end]);
  });

  test('the slowest traces say if they are those of some hours', async (t) => {
    const page = await open(t, '/services?lookback=30m');
    const lacks = [{ kind: 'truncated', text: 'Only one hour' }];
    await page.route(/sort=slowest-span/, async (route) => route.fulfill({ json: { ...await (await route.fetch()).json(), lacks } }));
    await panel(page, 'Services').getByRole('link', { name: 'checkout', exact: true }).click();
    await panel(page, 'Slowest traces').getByText('Only one hour.').waitFor();
    await panel(page, 'Slowest traces').getByRole('link', { name: 'More' }).click();
    await panel(page, 'Traces').getByText('Only one hour.').waitFor();
  });

  test('objectives show their budget', async (t) => {
    await until('the objective has a budget', async () => {
      const { data } = await (await fetch(`${clew.ui}/prometheus/api/v1/objectives`)).json();
      return data.objectives[0].budgetLeft !== undefined;
    });
    const page = await open(t, '/services');
    const row = panel(page, 'Services').locator('tr', { hasText: 'catalog' });
    await row.getByText(/% left|used up/).waitFor();
    assert.ok(await row.locator('.of-more').evaluate((cell) => cell.scrollWidth <= cell.clientWidth), 'the budget is cut');
    await row.getByRole('link', { name: 'catalog' }).click();
    assert.match(await panel(page, 'SLOs').innerText(), /quick\s+99 % good and within 2 s over 30d/);
  });

  test('by keyboard: order, filter and range stand in the address, and names stay text', async (t) => {
    const page = await open(t, '/search');
    await page.locator('.trace-row').first().waitFor();
    await page.keyboard.press('g');
    await page.keyboard.press('v');
    await panel(page, 'Services').getByRole('button', { name: 'Calls' }).press('Enter');
    await page.waitForURL(/sort=rate/);
    await page.getByLabel('Time range', { exact: true }).selectOption('custom');
    await page.getByRole('dialog').getByLabel('To', { exact: true }).fill('2001-01-01T00:00');
    await page.keyboard.press('Enter');
    await page.getByText('The end must be after the start.').waitFor();
    await page.keyboard.press('Escape');
    await page.getByLabel('Time range', { exact: true }).selectOption('3h');
    await page.getByLabel('Filter services').fill(' <B>');
    await page.waitForURL(/filter=/);
    assert.deepEqual(query(page), { sort: 'rate', lookback: '3h', filter: ' <B>' });
    await page.reload();
    await panel(page, 'Services').getByRole('link', { name: odd }).waitFor();
    assert.deepEqual(await names(page), [odd]);
    await page.getByRole('link', { name: odd }).press('Enter');
    await panel(page, 'Operations').getByRole('link', { name: odd }).press('Enter');
    await page.waitForURL(/operation=/);
    await panel(page, 'Duration').waitFor();
    const q = new URL(await page.locator('.page-links').getByRole('link', { name: 'Explore' }).getAttribute('href')).searchParams.get('q');
    assert.equal((await (await fetch(`${clew.ui}/tempo/api/search?${new URLSearchParams({ q })}`)).json()).traces.length, 1);
  });

  test('answers stay between pages; what fails or is missing is said', async (t) => {
    const page = await open(t, '/services?start=1000000000000000&end=1000003600000000');
    await page.getByRole('heading', { name: 'No spans in this time' }).waitFor();
    // The page may ask more than once in each step, so an answer holds until the next step.
    let answer = (r) => r.fulfill({ status: 503, json: { error: 'no querier answers' } });
    await page.route('**/api/clew/services?*', (r) => answer(r));
    await page.getByRole('link', { name: 'Show the last 24 hours' }).click();
    const failure = page.getByRole('alert').filter({ hasText: 'No querier answers.' });
    await failure.waitFor();
    answer = async (r) => r.fulfill({ response: await r.fetch(), headers: { 'Clew-Completeness': 'incomplete; planned=4; failed=1' } });
    await failure.getByRole('button', { name: 'Try again' }).click();
    const lack = page.locator('.banner', { hasText: '1 of 4 sources' });
    await lack.waitFor();
    answer = (r) => r.fallback();
    await lack.getByRole('button', { name: 'Try again' }).click();
    await lack.waitFor({ state: 'detached' });

    await panel(page, 'Services').getByRole('link', { name: 'payment' }).click();
    await panel(page, 'Operations').waitFor();
    await page.route('**/api/clew/**', () => {}); // never answered
    await page.goBack();
    await panel(page, 'Services').getByRole('link', { name: 'checkout', exact: true }).waitFor();
  });

  for (const [name, options] of Object.entries({
    light: {}, dark: { colorScheme: 'dark' }, 'on a phone': { viewport: { width: 390, height: 780 } }, 'at 200 %': { viewport: { width: 720, height: 450 }, deviceScaleFactor: 2 },
  })) {
    test(`clean in axe and no wider than the window: ${name}`, async (t) => {
      const page = await open(t, '/services?lookback=30m', options);
      for (const next of ['checkout', null]) {
        await page.locator('.finding-lines', { hasText: 'version 5.2.0' }).first().waitFor();
        await page.waitForFunction(() => !document.querySelector('.loading') && document.querySelector('.tag, .versions'));
        if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/services-${name}-${next}.png`, fullPage: true });
        assert.deepEqual(await axe(page), []);
        assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page scrolls sideways');
        if (next) await panel(page, 'Services').getByRole('link', { name: next, exact: true }).click();
      }
    });
  }

  test('300 services do not hold the page up', async (t) => {
    await clew.push(spansOf(Array.from({ length: 300 }, (_, i) => `service-${i}`), 120_000));
    const page = await open(t, '/upload');
    const { cpu } = await longestTasks(browser, page, async () => {
      await page.getByRole('link', { name: 'Services' }).click();
      await page.waitForFunction(() => (scrollBy(0, 600), document.querySelector('.health tbody tr:nth-child(300)')));
    });
    t.diagnostic(`longest task: ${cpu[0].toFixed(0)} ms of CPU`);
    assert.ok(cpu[0] < 250, `a task of ${cpu[0]} ms`); // all rows at once take more; make bench has the figure
  });
});
