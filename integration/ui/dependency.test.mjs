// The pages of databases and queues, in a real browser.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

let clew, browser, app, page, complaints;

const database = 'pg "<b>main</b>"';
const oddStatement = `SELECT "<img src=x onerror=alert(1)>", "خدمة", ${'wide'.repeat(60)} FROM t`;
const now = Date.now();
const resourceSpans = [];

/** Adds a span that began so many seconds ago. */
function span(service, kind, name, ago, ms, attributes = {}, parent = undefined, more = {}) {
  const spanId = (resourceSpans.length + 1).toString(16).padStart(16, '0');
  const list = (o) => Object.entries(o).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const at = now - Math.round(ago * 1000);
  const s = { traceId: parent?.traceId ?? `d${spanId.padStart(31, '0')}`, spanId, parentSpanId: parent?.spanId, kind, name, startTimeUnixNano: `${at}000000`, endTimeUnixNano: `${at + ms}000000`, attributes: list(attributes), ...more };
  resourceSpans.push({ resource: { attributes: list({ 'service.name': service }) }, scopeSpans: [{ spans: [s] }] });
  return s;
}

before(async () => {
  const word = (n) => [...String(n)].map((digit) => 'ghijklmnop'[digit]).join('');
  for (let i = 0; i <= 100; i++) {
    const text = i < 100 ? `SELECT ${word(i)} FROM usual` : 'SELECT * FROM rare';
    span('reports', 3, 'query', 600, i < 100 ? 2 : 1, { 'db.system.name': 'postgresql', 'server.address': 'archive', 'db.query.text': text });
  }
  for (let ago = 7000, i = 0; ago > 100; ago -= 20, i++) {
    const recent = ago < 3000;
    const request = span('shop', 2, `GET /carts/${i}`, ago, 200);
    const query = (service, parent, ms, text, more) => span(service, 3, 'query', ago, ms, { 'db.system.name': 'postgresql', 'server.address': database, 'db.query.text': text }, parent, more);
    query('shop', request, (recent ? 60 : 10) + (i % 7), `SELECT * FROM carts WHERE id IN (${i}${', 7'.repeat(i % 5)}) /* ${i} */`);
    query('shop', request, 4, `UPDATE carts SET seen = '${i}' WHERE id = ${i}`, i % 20 ? {} : { status: { code: 2 } });
    if (recent) query('shop', request, 1, oddStatement);
    span('shop', 3, 'pg-pool.connect', ago, 2, { 'db.system.name': 'postgresql', 'server.address': database }, request);
    // This database has been down for more than an hour, so it gets no query.
    const ledger = { 'db.system.name': 'postgresql', 'server.address': 'ledger' };
    const refused = { status: { code: 2 } };
    if (ago > 4000) span('shop', 3, 'query', ago, 3, ledger, request);
    else span('shop', 3, 'pg.connect', ago, 4, ledger, span('shop', 3, 'pg-pool.connect', ago, 5, ledger, request, refused), refused);
    const queue = { 'messaging.system': 'kafka', 'messaging.destination.name': 'carts' };
    const sent = span('shop', 4, 'send carts', ago, 2, queue, request);
    query('mailer', span('mailer', 5, 'process carts', ago - 2, 30, queue, sent), 5, 'SELECT * FROM carts WHERE id IN ($1)');
    span('audit', 5, 'process carts', ago - (recent ? 40 : 5), 30, queue, undefined, { links: [{ traceId: sent.traceId, spanId: sent.spanId }] });
  }
  for (let i = 0; i < 4; i++) {
    const request = span('lists', 2, 'GET /list', 600 + i, 200);
    for (let k = 0; k < 25; k++) span('lists', 3, 'query', 600 + i, 1, { 'db.system.name': 'postgresql', 'server.address': 'rows', 'db.query.text': `SELECT * FROM rows WHERE id = ${k}` }, request);
  }
  clew = await startClew();
  app = clew.ui + basePath;
  await clew.push({ resourceSpans });
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
});

after(async () => {
  await browser?.close();
  await clew?.stop();
});

const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/dependency-${name}.png`, fullPage: true });
const rows = () => page.locator('.statements > tbody > tr:not(.statement-details)');
const waits = () => page.getByRole('region', { name: 'Waiting for a connection' }).locator('tbody tr');

/** The page is clean in axe, light and dark, and fits a phone. */
async function looksRight(name) {
  await picture(name);
  assert.deepEqual(await axe(page), []);
  await page.emulateMedia({ colorScheme: 'dark' });
  for (const width of [800, 390]) {
    await page.setViewportSize({ width, height: 800 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
  }
  await picture(`${name}-phone`);
  assert.deepEqual(await axe(page), []);
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize({ width: 1440, height: 900 });
}

test('one step from the map says which statements load a database, and who sends them', async () => {
  await page.goto(`${app}/map?lookback=1h`);
  await page.locator('.map-box.database', { hasText: 'main' }).click();
  await page.getByRole('heading', { name: database }).waitFor();
  await rows().nth(2).waitFor();
  const texts = await rows().allInnerTexts();
  assert.match(texts[0], /^SELECT \* FROM carts WHERE id IN \(\?\)\s+shop › GET \/carts\/\{id\} and 1 more[^]*\d×/);
  assert.match(texts[1], /^UPDATE carts SET seen = \? WHERE id = \?[^]*steady/);
  assert.ok(texts[2].startsWith(oddStatement) && /\snew\s/.test(texts[2]), texts[2]);
  assert.equal(await page.locator('main img, h1 b').count(), 0);
  assert.deepEqual(await page.getByRole('region', { name: 'Callers' }).getByRole('rowheader').getByRole('link').allInnerTexts(), ['shop', 'mailer']);
  assert.equal(texts.length, 3);
  assert.match((await waits().allInnerTexts()).join(), /^shop\s+pg-pool\.connect\s+pool\s+17\d\s+0\s+3\d\d\sms\s+[^,]*slow 2(\.00)?\sms$/);

  await rows().first().getByRole('button').press('Enter');
  await page.reload();
  await page.getByRole('table', { name: 'Endpoints' }).getByRole('link', { name: 'process carts' }).waitFor();
  await looksRight('database');

  await page.getByLabel('Filter statements').fill('update');
  await page.waitForURL(/find=update/);
  await rows().nth(1).waitFor({ state: 'detached' });
  await rows().first().getByRole('button').click();
  await page.getByRole('link', { name: /^failed/ }).click();
  await page.waitForURL(/\/team\/clew\/trace\/d0+\w+\?span=/);
  assert.deepEqual(complaints, []);
});

test('the filter finds a statement beyond the first 100', async () => {
  await page.goto(`${app}/dependency?name=archive&lookback=1h`);
  await page.getByText('Not listed: 1 more').waitFor();
  await page.getByLabel('Filter statements').fill('rare');
  await rows().filter({ hasText: 'SELECT * FROM rare' }).waitFor();
  assert.equal(await rows().count(), 1);
  assert.deepEqual(complaints, []);
});

test('a database that is down stays on the map, and its page shows the failed connections', async () => {
  await page.goto(`${app}/map?lookback=1h`);
  await page.getByRole('list', { name: 'Unhealthy' }).getByText(/17\d failed connections/).waitFor();
  await picture('map');
  await page.getByRole('link', { name: 'Calls from shop to ledger' }).click();
  await waits().nth(1).waitFor();
  const [pool, connect] = await waits().allInnerTexts();
  assert.match(pool, /^shop\s+pg-pool\.connect\s+pool\s+(17\d)\s+\1 \(100\s%\)[^]*failed/);
  assert.match(connect, /^shop\s+pg\.connect\s+connect\s/);
  await looksRight('down');
  await page.getByRole('link', { name: 'pg.connect', exact: true }).click();
  await page.waitForURL(/explore/);
  assert.equal(new URL(page.url()).searchParams.get('q'), '{ resource.service.name = "shop" && span:operation = "pg.connect" }');
  assert.deepEqual(complaints, []);
});

test('the editor offers the failed connections of a database', async () => {
  await page.goto(`${app}/dependency?name=ledger&lookback=1h`);
  await page.getByRole('link', { name: 'Create alert: Errors over time' }).click();
  await page.getByRole('radio', { name: 'Failed connections' }).check();
  await page.locator('summary', { hasText: 'Query' }).click();
  // The service has a pool for another database too, so the query must name this one.
  const query = await page.locator('pre', { hasText: '| { status = error } | count_over_time()' }).innerText();
  assert.match(query, /resource\.service\.name = "shop"/);
  assert.match(query, /"pg-pool\.connect"/);
  assert.match(query, /ledger/);
  assert.deepEqual(complaints, []);
});

test('a queue has the lag of each consumer, through parents and through links', async () => {
  await page.goto(`${app}/dependency?name=missing&lookback=1h`);
  await page.getByText('No calls to missing').waitFor();
  await page.getByRole('link', { name: 'carts' }).click();
  const consumers = page.getByRole('region', { name: 'Lag' }).locator('.figures tbody tr');
  await consumers.nth(1).waitFor();
  const [audit, mailer] = await consumers.allInnerTexts();
  assert.match(audit, /^audit\s+\d+\s+40(\.0)?\ss/);
  assert.match(mailer, /^mailer\s+\d+\s+2(\.00)?\ss/);
  await looksRight('queue');
  assert.deepEqual(complaints, []);
});

test('the details of a statement say how often one request runs it', async () => {
  await page.goto(`${app}/dependency?name=rows&lookback=1h`);
  await rows().first().getByRole('button').click();
  assert.equal(await page.getByRole('table', { name: 'Endpoints' }).getByTitle('100 calls in 4 requests').innerText(), '25');
  await looksRight('loop');
});
