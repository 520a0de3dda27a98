// The search page in a real browser, with traces from a real Clew.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { basePath } from './lib/clew.mjs';
import { fixture } from './lib/fixture.mjs';
import { lost, markup, needle, sendSearchTraces } from './lib/search-traces.mjs';

const f = fixture(sendSearchTraces);
let page;

/** Opens the search page and waits for what it finds. */
async function open(query = '', wait = '.trace-row .trace-duration') {
  await f.open(`/search${query}`);
  page = f.page;
  await page.locator(wait).first().waitFor();
  await drawn();
}

const rows = () => page.locator('.trace-list .trace-row');
const drawn = () => page.locator('.trace-list[aria-busy=true]').waitFor({ state: 'detached' });
const ids = () => drawn().then(() => rows().evaluateAll((els) => els.map((e) => e.dataset.trace)));
const query = () => Object.fromEntries(new URL(page.url()).searchParams);
const said = () => page.locator('.results-head h2').innerText();
const find = () => page.getByRole('button', { name: 'Find traces' }).click();
const field = (name) => page.getByLabel(name, { exact: true });
const focused = () => page.evaluate(() => document.activeElement.dataset.trace ?? document.activeElement.id);
/** Waits until the list has these traces and no other. */
const onlyRows = (want) => page.waitForFunction((w) => [...document.querySelectorAll('.trace-list .trace-row')].map((e) => e.dataset.trace).join() === w, [want].flat().join());

describe('form', () => {
  test('without parameters it searches the last hour of all services', async () => {
    await open();
    assert.equal(await said(), 'The newest 100 traces');
    assert.match(await page.locator('.results-words').innerText(), /^all services, last hour · show up to 500/);
    assert.equal(new URL(page.url()).search, '');
    const want = (await f.clew.summaries(100)).map((s) => s.traceId);
    assert.deepEqual(await ids(), want);
    assert.equal(await page.title(), 'all services, last hour · Clew');
    await page.getByRole('link', { name: 'show up to 500' }).click();
    await page.locator('h2', { hasText: 'The newest 500' }).waitFor();
    assert.equal(query().limit, '500');
  });

  test('a service is completed by keyboard', async () => {
    await open();
    await page.keyboard.press('/');
    assert.equal(await focused(), 'service');
    await page.keyboard.press('ArrowDown');
    const options = page.locator('.combobox-list li');
    assert.equal(await options.first().innerText(), 'All services');
    await options.nth(20).waitFor(); // services may come later than traces
    await page.keyboard.type('ca');
    assert.deepEqual(await options.allInnerTexts(), ['cart', 'catalog']);
    await page.keyboard.press('ArrowDown');
    assert.equal(await field('Service').getAttribute('aria-activedescendant'), await options.nth(1).getAttribute('id'));
    await page.keyboard.press('ArrowDown'); // around
    await page.keyboard.press('Enter');
    assert.equal(await field('Service').inputValue(), 'cart');
    assert.equal(await options.count(), 0);
    await page.keyboard.press('Enter');
    await page.waitForURL(/service=cart/);
    await page.waitForFunction(() => [...document.querySelectorAll('.trace-row')].every((r) => [...r.querySelectorAll('.chip')].some((c) => /\bcart\b/.test(c.title))));
    await page.keyboard.type('nobody'); // the text is selected when the field gets the focus only
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: 'Clear: all services' }).click();
    assert.equal(await field('Service').inputValue(), '');
  });

  test('operations are those of the service, with their kinds', async () => {
    await open('?service=haystack');
    await field('Operation').click();
    await page.locator('.combobox-list li', { hasText: 'GET /needle' }).waitFor();
    assert.deepEqual((await page.locator('.combobox-list li').allInnerTexts()).map((t) => t.replace(/\s+/g, ' ')), ['All operations', 'GET /needle server', 'lost server']);
    await page.locator('.combobox-list li', { hasText: 'GET /needle' }).click();
    await find();
    await onlyRows(needle);
    assert.equal(query().operation, 'GET /needle');
  });

  test('tags are found, and errors only', async () => {
    await open();
    await field('Attributes').fill('http.status_code=500 user.id="a b"');
    await page.getByLabel('Errors only').check();
    assert.equal(await field('Attributes').inputValue(), 'http.status_code=500 user.id="a b" error=true');
    await field('Attributes').press('Enter');
    await onlyRows(needle);
    assert.deepEqual(JSON.parse(query().tags), { 'http.status_code': '500', 'user.id': 'a b', error: 'true' });
    await field('Attributes').fill('0123456789abcdef0123456789abcdef');
    assert.match(await page.getByRole('link', { name: 'open the trace' }).getAttribute('href'), /\/trace\/0123456789abcdef0123456789abcdef\?lookback=1h$/);
  });

  test('durations', async () => {
    await open();
    await field('Min duration').fill('1.4s');
    await field('Max duration').fill('1.6 s');
    await field('Service').fill('haystack');
    await find();
    await onlyRows(needle);
    assert.deepEqual([query().minDuration, query().maxDuration], ['1.4s', '1.6 s']);
  });

  test('mistakes are said in words beside the field, which gets the focus', async () => {
    await open();
    const before = page.url();
    await field('Min duration').fill('5');
    await field('Attributes').fill('=true');
    await field('Limit').fill('some');
    await field('Attributes').press('Enter');
    const wrong = page.locator('.field.wrong');
    assert.deepEqual(await wrong.locator('.field-message').allInnerTexts(), ['There is no key before =true: write key=value without spaces.', 'Add a unit: 5ms or 5s.', 'Enter a whole number, 1 or more.']);
    assert.equal(await focused(), 'tags');
    assert.equal(await field('Attributes').getAttribute('aria-describedby'), 'tags-message');
    assert.equal(page.url(), before);
    await field('Attributes').fill('error=true');
    assert.equal(await wrong.count(), 2);
    await page.goto(`${f.clew.ui}/search?service=cart&minDuration=fast`);
    await page.getByText('The search is invalid').waitFor();
    assert.match(await wrong.locator('.field-message').innerText(), /such as 1\.2s/);
  });

  test('time ranges, relative and absolute', async () => {
    await open('?service=haystack');
    await field('Limit').fill('50');
    await field('Time range').selectOption('15m');
    await onlyRows([needle, lost]);
    assert.deepEqual([query().lookback, await field('Limit').inputValue()], ['15m', '50']);
    await field('Time range').selectOption('custom');
    const from = await field('From').inputValue();
    const to = await field('To').inputValue();
    assert.ok(Math.abs(new Date(to) - new Date(from) - 900e3) <= 2000, `${from} ${to}`);
    // From a second after the start of the trace that is not to be found.
    const start = Number((await f.clew.summaries(1500)).find((s) => s.traceId === lost).minStartTimeUnixNano.slice(0, -6));
    const local = await page.evaluate((ms) => { const d = new Date(ms); return new Date(d - d.getTimezoneOffset() * 60e3).toISOString().slice(0, 19); }, start + 1000);
    await field('From').fill(local);
    await page.getByRole('button', { name: 'Show', exact: true }).click();
    await onlyRows(needle);
    assert.equal(query().start, String(Math.floor((start + 1000) / 1000) * 1e6));
    await page.reload();
    await onlyRows(needle);
    await open('?start=2000000&end=1000000', '.message');
    await page.getByText('The end of the time range must be after its start.').waitFor();
  });
});

describe('results', () => {
  test('a row says what the trace is', async () => {
    await open('?service=haystack');
    const row = page.locator(`[data-trace="${needle}"]`);
    assert.match((await row.innerText()).replace(/\s+/g, ' '), /^haystack ?(: )?GET \/needle Failed 500 haystack: GET \/needle haystack ?1 1 span 1\.5 s \d+ minutes? ago \d\d:\d\d:\d\d\.\d{3}$/);
    assert.match(await row.locator('.trace-start').getAttribute('title'), /^\d{4}-\d\d-\d\d \d\d:/);
    assert.equal(new URL(await row.getAttribute('href')).pathname, `/trace/${needle}`);
    const other = (await page.locator(`[data-trace="${lost}"]`).innerText()).replace(/\s+/g, ' ');
    assert.match(other, /^No root span 1 orphan/);
    const [bar, track] = await row.locator('.duration-bar').evaluate((e) => [e.firstChild.clientWidth, e.clientWidth]);
    assert.equal(bar, track);
  });

  test('names are text', async () => {
    await open(`?traceID=${markup}`);
    assert.match(await rows().innerText(), /<b>markup<\/b>\s*:?\s*<img src=x onerror=alert\(1\)>/);
  });

  test('newest first, or the slowest of all, kept in the address', async () => {
    await open('?limit=20');
    const newest = await ids();
    const took = (s) => Number(BigInt(s.maxEndTimeUnixNano) - BigInt(s.minStartTimeUnixNano));
    const all = (await f.clew.summaries(1500)).filter((s) => s.minStartTimeUnixNano > (Date.now() - 3000e3) * 1e6);
    assert.ok(all.length > 200 && all.length < 1500);
    const slowest = all.sort((a, b) => took(b) - took(a)).slice(0, 20).map((s) => s.traceId);
    assert.ok(slowest.some((id) => !newest.includes(id)));
    await page.getByRole('button', { name: 'Slowest' }).click();
    await page.waitForURL(/sort=slowest/);
    await onlyRows(slowest);
    assert.equal(await said(), 'The slowest 20 traces');
    await page.reload();
    await onlyRows(slowest);
    await page.locator('.results-head h2').click();
    await page.keyboard.press('o');
    await page.waitForURL((u) => !u.searchParams.has('sort'));
    await onlyRows(newest);
  });

  test('keys go through the rows and open one; back returns to it', async () => {
    await open('?limit=150');
    const list = (await f.clew.summaries(150)).map((s) => s.traceId);
    assert.equal(await rows().count(), 100); // more come with scrolling
    for (const [key, at] of [['ArrowDown', 0], ['ArrowDown', 1], ['j', 2], ['k', 1], ['ArrowUp', 0], ['PageDown', 10], ['End', 149], ['ArrowDown', 149], ['Home', 0]]) {
      await page.keyboard.press(key);
      await page.waitForFunction((id) => document.activeElement.dataset.trace === id, list[at]);
    }
    await page.keyboard.press('PageDown');
    await page.keyboard.press('Enter');
    await page.waitForURL(`**/trace/${list[10]}*`);
    let asked = 0;
    page.on('request', (r) => { asked += Number(r.url().includes('api/clew/search')); });
    await page.goBack();
    await page.waitForFunction((id) => document.activeElement.dataset.trace === id, list[10]);
    assert.equal(asked, 0); // the list is as it was
  });

  test('back and forward go through searches', async () => {
    await open('?service=haystack');
    await field('Operation').fill('lost');
    await find();
    await onlyRows(lost);
    await field('Operation').fill('GET /needle');
    await find();
    await onlyRows(needle);
    await page.goBack();
    await onlyRows(lost);
    assert.equal(await field('Operation').inputValue(), 'lost');
    await page.goBack();
    await onlyRows([needle, lost]);
    assert.equal(await field('Operation').inputValue(), '');
    await page.goForward();
    await onlyRows(lost);
  });

  test('it searches again when asked, and by itself', async () => {
    await open('?service=haystack');
    let asked = 0;
    page.on('request', (r) => { asked += Number(r.url().includes('api/clew/search')); });
    await page.getByRole('button', { name: 'Refresh', exact: true }).click();
    await page.waitForFunction(() => !document.querySelector('.progress'));
    assert.ok(asked >= 1); // one that is cancelled at once may not have been sent
    const before = asked;
    await find();
    await page.waitForFunction(() => !document.querySelector('.progress'));
    assert.equal(asked, before + 1);
    await page.clock.install();
    await page.clock.pauseAt(Date.now() + 600_000);
    await page.getByLabel('Auto-refresh').selectOption('5');
    await page.clock.runFor(4900);
    assert.equal(asked, before + 1);
    const again = page.waitForRequest(/api\/clew\/search/);
    await page.clock.runFor(300);
    await again;
  });
});

describe('plot', () => {
  const plot = () => page.locator('.scatter-plot');

  async function drag(x0, y0, x1, y1) {
    const b = await plot().boundingBox();
    await page.mouse.move(b.x + x0 * b.width, b.y + y0 * b.height);
    await page.mouse.down();
    await page.mouse.move(b.x + x1 * b.width, b.y + y1 * b.height, { steps: 4 });
    await page.mouse.up();
  }

  test('has a point for each trace and says what it shows', async () => {
    await open('?limit=300');
    assert.equal(await plot().locator('svg > .point').count(), 300);
    // Jaeger's summaries go by the status, and the plot by the outcome.
    const search = new URLSearchParams({ q: '{ span:outcome = "failed" }', limit: '1000' });
    const { traces } = await (await fetch(`${f.clew.ui}${basePath}/api/clew/search?${search}`)).json();
    const failed = new Set(traces.map((t) => t.traceId));
    const errors = (await f.clew.summaries(300)).filter((s) => failed.has(s.traceId)).length;
    assert.equal(await plot().locator('svg > .point.error').count(), errors);
    assert.match(await page.getByRole('img', { name: /^Duration over time of 300 traces/ }).getAttribute('aria-label'), new RegExp(`, ${errors} with errors\\. The list below`));
    const log = await plot().locator('text').allTextContents();
    await page.getByRole('button', { name: 'Linear' }).click();
    await page.waitForURL(/scale=linear/);
    assert.notDeepEqual(await plot().locator('text').allTextContents(), log);
  });

  test('dragging selects, and the area can be searched', async () => {
    await open('?service=checkout&limit=1500');
    await drag(0.3, 0.05, 0.6, 0.55);
    assert.match(await said(), /^\d+ of \d+ traces in the selected area$/);
    const chosen = await ids();
    assert.ok(chosen.length > 3 && chosen.length < 100, `${chosen.length} chosen`);
    await page.locator('.results-head h2').click();
    await page.keyboard.press('Escape');
    assert.match(await said(), /^\d+ traces$/);
    await drag(0.6, 0.55, 0.3, 0.05); // the other way round
    assert.deepEqual(await ids(), chosen);
    await page.getByRole('button', { name: 'Search this area' }).click();
    await page.waitForURL(/minDuration=/);
    await page.waitForFunction(() => document.querySelector('[aria-busy=false] h2')?.textContent.match(/^\d+ traces$/));
    const found = new Set(await ids());
    assert.deepEqual(chosen.filter((id) => !found.has(id)), []);
    assert.equal(query().lookback, 'custom');
    assert.equal(await field('Min duration').inputValue(), query().minDuration);
    await page.goBack();
    await page.waitForURL((u) => !u.searchParams.has('minDuration'));
  });

  test('pointing tells, a click opens', async () => {
    await open('?service=haystack');
    const point = await plot().locator('svg > .point.error').boundingBox();
    await page.mouse.move(point.x + point.width / 2, point.y + point.height / 2);
    assert.match(await page.locator('.tip').innerText(), /haystack: GET \/needle\s*1\.5 s · 1 span · 1 error/);
    assert.match(await page.locator(`[data-trace="${needle}"]`).getAttribute('class'), /pointed/);
    await page.mouse.down();
    await page.mouse.up();
    await page.waitForURL(`**/trace/${needle}?span=*`);
  });
});

describe('links', () => {
  test('those of Jaeger open here', async () => {
    const now = Date.now() * 1000;
    const all = await f.clew.summaries(1500);
    const start = (id) => Number(all.find((s) => s.traceId === id).minStartTimeUnixNano.slice(0, -3));
    const links = [
      ['?service=haystack&lookback=2d', [needle, lost]],
      [`?end=${now}&limit=20&lookback=1h&maxDuration&minDuration&operation=all&service=haystack&start=${now - 3600e6}`, [needle, lost]],
      ['?service=haystack&tags=%7B%22error%22%3A%22true%22%7D', [needle]],
      ['?service=haystack&tag=user.id:a%20b&lookback=custom', [needle]],
      [`?service=haystack&start=${start(lost) + 1e6}`, [needle]],
      ['?tags={"user.id":"a b"}', [needle]],
    ];
    for (const [link, want] of links) {
      await open(link);
      await onlyRows(want);
    }
  });

  test('traces by ID, and those that are not stored', async () => {
    await open(`?traceID=c1e5&traceID=${needle}&span=00000000000000a1@${needle}&traceID=dead`);
    assert.deepEqual(await ids(), [needle, lost]);
    assert.match(await page.locator('.banner').innerText(), /One trace is not stored here: 0+dead/);
    assert.match(await rows().first().innerText(), /GET \/needle[\s\S]*Failed 500[\s\S]*1\.5 s/);
    assert.match(await page.locator(`[data-trace="${needle}"]`).getAttribute('href'), /uiFind=00000000000000a1/);
    const first = (await f.clew.summaries(1))[0];
    await page.goto(`${f.clew.ui}/search?traceID=${first.traceId}`);
    await onlyRows(first.traceId);
    assert.equal((await page.locator('.trace-spans').innerText()).replace(/\D/g, ''), String(first.spanCount));
    const [service] = await f.clew.requestOf(first);
    assert.equal(await page.locator('.trace-headline .trace-root').innerText(), service);
  });

  test('everything works below a path', async () => {
    await f.open(`${basePath}/search?service=haystack`);
    page = f.page;
    await onlyRows([needle, lost]);
    await field('Operation').fill('lost');
    await find();
    await onlyRows(lost);
    assert.equal(new URL(page.url()).pathname, `${basePath}/search`);
    assert.equal(new URL(await rows().getAttribute('href')).pathname, `${basePath}/trace/${lost}`);
  });
});
