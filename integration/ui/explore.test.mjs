// Explore, as somebody on call uses it. PICTURES=FOLDER keeps a picture of each state that axe looks at.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

const oddValues = ['say "hi" \\ <b>x</b>', 'مرحبا بالعالم', 'long'.repeat(80), null];
const lab = '{ resource.service.name = "lab" }';
const checkout = '{ resource.service.name = "checkout" && kind = server }';

let sent = 0;

/** A trace of the service lab: a root of 2 s, and below it a span that is one of four kinds. */
function labTrace(i, name, ms, ago) {
  const start = BigInt(Date.now() - ago) * 1_000_000n;
  const traceId = (++sent).toString(16).padStart(32, '0');
  const text = (key, stringValue) => ({ key, value: { stringValue } });
  const span = (n, more, length) => ({ traceId, spanId: `000000000000000${n}`, startTimeUnixNano: String(start), endTimeUnixNano: String(start + BigInt(length * 1e6)), ...more });
  const of = (service, s) => ({ resource: { attributes: [text('service.name', service)] }, scopeSpans: [{ spans: [s] }] });
  const odd = oddValues[i % 4];
  const attributes = [text('ticket', `t-${i}`), { key: 'size', value: { intValue: String(i % 2) } }, ...(odd ? [text('odd = "key"/x', odd)] : [])];
  return [of('door', span(1, { name: 'enter' }, 2000)), of('lab', span(2, { name, parentSpanId: '0000000000000001', attributes, status: { code: i % 4 === 0 ? 2 : 0 } }, ms))];
}

let clew;
let browser;
before(async () => {
  [clew, browser] = await Promise.all([startClew(), startBrowser()]);
  clew.load(150_000, '--window', '1h',
    '--fault', 'slow service=checkout version=5.2.0 factor=8 from=-10m', '--fault', 'errors service=payment region=us-east-1 share=0.9 from=-20m');
  // 600 in half an hour. Every fourth takes 800 ms and fails, the others 10 ms.
  await clew.push({ resourceSpans: Array.from({ length: 600 }, (_, i) => labTrace(i, 'mix', i % 4 === 0 ? 800 : 10, 60_000 + i * 3000)).flat() });
});
after(() => Promise.all([browser?.close(), clew?.stop()]));

const address = (query) => `${clew.ui}${basePath}/explore?${new URLSearchParams(query)}`;

async function open(t, to, options, allowed = /^$/) {
  const { page, complaints, close } = await newPage(browser, clew.ui + basePath, options);
  t.after(async () => {
    await close();
    assert.deepEqual(complaints.filter((c) => !allowed.test(c)), []);
  });
  await page.goto(typeof to === 'string' ? to : address(to));
  await settled(page);
  return page;
}

const settled = (page) => page.waitForFunction(() => document.querySelector('.explore') && !document.querySelector('.explore [aria-busy=true]'));
const param = (page, name) => new URL(page.url()).searchParams.get(name);
const texts = async (page, selector) => (await page.locator(selector).allInnerTexts()).map((s) => s.replace(/\s+/g, ' ').trim());
const button = (page, name) => page.getByRole('button', { name, exact: true });
const counted = (page, words) => page.locator('.explore-heat:not([aria-busy=true]) .panel-head').getByText(words).waitFor();

async function ranking(page) {
  await page.locator('.explore-differences:not([aria-busy=true]) .different-list > li').first().waitFor();
  await settled(page);
  return texts(page, '.different-list > li');
}

async function look(page, name) {
  await settled(page);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/explore-${name}.png` });
  assert.deepEqual(await axe(page), []);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth), 0);
}

/** A point of the heatmap: a share of its width, at the line of a duration or at its top. */
async function point(page, share, duration) {
  const plot = await page.locator('.heat-plot').boundingBox();
  const line = duration && await page.locator('.heat-plot text').getByText(duration, { exact: true }).boundingBox();
  return { x: plot.x + 52 + (plot.width - 57) * share, y: line ? line.y + line.height / 2 : plot.y + 4 };
}

test('checkout is slow since ten minutes: a box says what the slow ones share, and its address shows a colleague the same', async (t) => {
  const page = await open(t, { q: checkout });
  await page.locator('.heat-mark text').getByText('5.2.0').waitFor();
  const [from, to] = [await point(page, 0.82, '1 s'), await point(page, 1)];
  await page.mouse.move(from.x, from.y);
  await page.mouse.down();
  await page.mouse.move(to.x, to.y, { steps: 3 });
  const inBox = /: (\d+) spans?/.exec(await page.locator('.heat-words').innerText())[1];
  await page.mouse.up();
  const found = await ranking(page);
  await look(page, 'slow');
  assert.match(found[0], /^service\.version .*5\.2\.0 (9\d|100) %/);
  assert.equal((await texts(page, '.different-legend > span'))[0], `${inBox} selected`);
  assert.ok(param(page, 'start') && param(page, 'end'), 'the time stands still');

  const colleague = await open(t, page.url(), { colorScheme: 'dark' });
  assert.deepEqual(await ranking(colleague), found);
  assert.deepEqual(await texts(colleague, '.explore-matches tr'), await texts(page, '.explore-matches tr'));
  assert.deepEqual(await colleague.locator('.heat-box').boundingBox(), await page.locator('.heat-box').boundingBox());
  await button(colleague, 'Group by service.version').click();
  await colleague.locator('.explore-groups tbody').getByText('5.2.0').waitFor();
  await look(colleague, 'slow-dark');

  await page.getByRole('button', { name: /^Only service\.version 5\.2\.0/ }).click();
  assert.equal(param(page, 'q'), checkout.replace(' }', ' && resource.service.version = "5.2.0" }'));
  await page.goBack();
  await button(page, 'Clear the selection').click();
  assert.equal(page.url(), address({ q: checkout }));
});

test('errors went up: one click says what the failed ones share', async (t) => {
  const page = await open(t, { q: '{ resource.service.name = "payment" && kind = server }' });
  await button(page, 'Failed spans').click();
  assert.match((await ranking(page))[0], /^cloud\.region .*us-east-1/);
  await look(page, 'failed');
  assert.equal(await page.locator('.match-failed').count(), await page.locator('.match-span').count());
});

test('counts are exact, odd names stay text, and the list opens the span that matched', async (t) => {
  const page = await open(t, { q: lab });
  await counted(page, '600 spans, all counted · 150 failed');
  await button(page, 'Slowest spans').click();
  assert.match((await ranking(page)).join('\n'), /say "hi" \\ <b>x<\/b> 100 % of the selected, 0 % of the others/);
  await page.getByLabel('Group by any attribute').fill('odd');
  await page.getByRole('option', { name: /^span\."odd/ }).click();
  await page.locator('.explore-groups tbody').waitFor();
  await look(page, 'odd');
  const groups = await texts(page, '.explore-groups tbody tr');
  assert.deepEqual(groups.map((g) => g.split(' 150 ')[0]).sort(), oddValues.map((v) => v ?? 'not set').sort());
  assert.match(groups.find((g) => g.startsWith('say')), / 150 100 % · 150 ≈[5-9]\d\d ms /);

  // Those that lack the attribute are "without" the value too.
  await page.getByRole('button', { name: /^Without .*say "hi"/ }).click();
  await counted(page, /^450 spans, all counted$/);
  await page.getByText('No matching span is in the selection.').waitFor();
  await button(page, 'not set').click();
  await counted(page, /^150 spans/);

  await page.goto(address({ q: '{ name = "enter" } > { }', by: 'ticket', diff: '{ duration > 300ms }' }));
  await page.getByText('Edit this query as text').waitFor();
  await page.getByText('150 selected').waitFor();
  await page.getByText('These are the 20 values with the most spans.').waitFor();
  await page.locator('.explore-groups tbody button').first().click();
  await counted(page, /^1 span/);
  await page.goBack();
  await counted(page, /^600 spans/);
  await settled(page);
  await page.getByRole('link', { name: 'lab mix' }).first().click();
  await page.waitForURL(/\/trace\/0+1\?span=0000000000000002/);
});

test('the keyboard alone: completion, a mistake, chips, a box', async (t) => {
  const page = await open(t, {}, {}, /status of 400/);
  assert.deepEqual(await page.evaluate(() => performance.getEntriesByType('resource').filter((r) => /editor/.test(r.name))), []);
  await look(page, 'all');
  const { keyboard } = page;
  const offered = (name) => page.locator('.cm-tooltip:not(.cm-tooltip-autocomplete-disabled)').getByRole('option', { name, selected: true }).waitFor();
  // CodeMirror takes no choice in the moment in which it appears.
  const take = async (name) => {
    await offered(name);
    await page.waitForTimeout(100);
    await keyboard.press('Enter');
  };
  await keyboard.press('q');
  await page.locator('.cm-focused').waitFor();
  await keyboard.type('{ service.n');
  await take('resource.service.name');
  await take(/^=\s*is$/);
  await keyboard.type('la');
  await take('"lab"');
  await keyboard.type(' && name = ');
  await offered('"mix"');
  assert.deepEqual(await texts(page, '.cm-tooltip li'), ['"mix"']);
  await look(page, 'completion');
  await take('"mix"');
  await keyboard.type(' && span.ticket != 599'); // not among the first 500 values
  await take('"t-599"');
  await keyboard.type(' && satus < 1 }');
  await keyboard.press('Enter');
  await page.getByRole('alert').getByText(/^Column 78: unknown field "satus"/).waitFor();
  assert.equal(await page.locator('[part~=ql-wrong]').innerText(), 'satus');
  await look(page, 'mistake');
  for (let i = 0; i < '&& satus < 1 }'.length; i++) await keyboard.press('Backspace');
  await keyboard.type('}');
  await keyboard.press('Enter');
  await counted(page, /^599 spans/);
  assert.deepEqual(await texts(page, '.pill.filter'), ['service = lab', 'name = mix', 'ticket != t-599']);

  await button(page, 'Remove ticket != t-599').press('Enter');
  await keyboard.press('Enter'); // the focus is on "Filter"
  await page.getByRole('form', { name: 'Filter' }).waitFor();
  await keyboard.type('size');
  await page.getByRole('option', { name: 'span.size' }).waitFor();
  for (const key of ['Enter', 'Tab', 'Tab', 'Tab', '0']) await keyboard.press(key);
  await look(page, 'filter');
  await keyboard.press('Enter');
  await counted(page, /^300 spans/);
  assert.equal(await page.locator('.cm-content').innerText(), '{ resource.service.name = "lab" && name = "mix" && span.size = 0 }');

  await page.locator('.heat-plot').focus();
  for (const key of ['Shift+Home', 'Shift+ArrowDown', 'Shift+ArrowDown', 'Enter']) await keyboard.press(key);
  await page.getByText('150 selected').waitFor();
  await keyboard.press('Escape');
  await page.locator('.different-selection').waitFor({ state: 'detached' });

  await button(page, 'Saved').press('Enter');
  await page.getByRole('dialog').getByText('t-599').waitFor();
  assert.equal(await page.getByRole('dialog').getByText('satus').count(), 0);
});

test('a finger draws a box on a phone; all fits there, and at 200 %', async (t) => {
  const page = await open(t, { q: lab, by: 'span."odd = \\"key\\"/x"' }, { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true });
  const touch = await page.context().newCDPSession(page);
  const [from, to] = [await point(page, 0.3, '100 ms'), await point(page, 1)];
  for (const [type, touchPoints] of [['touchStart', [from]], ['touchMove', [to]], ['touchEnd', []]]) await touch.send('Input.dispatchTouchEvent', { type, touchPoints });
  await page.getByText('150 selected').waitFor();
  await look(page, 'phone');
  await page.locator('.explore-groups').evaluate((e) => e.scrollIntoView());
  await look(page, 'phone-list');
  await page.setViewportSize({ width: 720, height: 450 });
  await look(page, 'zoom');
});

test('a metrics query is a chart', async (t) => {
  const page = await open(t, { q: '{ name = "mix" || name = "enter" } | max_over_time(duration) by (resource.service.name)' });
  await page.locator('.time-chart canvas').waitFor();
  assert.deepEqual((await texts(page, '.explore-metrics tbody tr')).map((r) => r.replace(/ .* (\S+ \S+)$/, ' $1')), ['door 2 s', 'lab 800 ms']);
  await page.goto(address({ q: '{ kind = server } | rate() by (resource.service.name)' }));
  await page.locator('.time-chart canvas').waitFor();
  await look(page, 'metrics');
  await button(page, 'Remove kind = server').click();
  assert.equal(param(page, 'q'), '{ } | rate() by (resource.service.name)');
});

test('any range is counted exactly, up to now, and a chart has the slowest group', async (t) => {
  const now = Date.now();
  const span = (name, start, ms, values) => ({
    traceId: (++sent).toString(16).padStart(32, '0'), spanId: '0000000000000001', name, startTimeUnixNano: `${start}000000`, endTimeUnixNano: `${start + ms}000000`,
    attributes: Object.entries(values).map(([key, v]) => ({ key, value: typeof v === 'number' ? { intValue: String(v) } : { stringValue: v } })),
  });
  const many = (n, one) => Array.from({ length: n }, (_, i) => one(i));
  const minute = Math.floor(now / 60e3) * 60e3 - 40 * 60e3;
  const spans = [
    ...many(10, (i) => span('visit', now - 86400e3 + 120e3, 5, { user: `early-${i}` })), ...many(50, (i) => span('visit', now, 5, { user: `late-${i}` })),
    span('visit', now - 86400e3 - 1000, 5, { user: 'too early' }),
    ...many(1500, (i) => span('tick', minute + i * 1000, 200, { customer: `c-${i % 14}`, code: i % 2 ? 200 : '200' })),
    ...many(2, () => span('tick', minute - 60e3, 4000, { customer: 'slow' })),
  ];
  await clew.push({ resourceSpans: [{ resource: { attributes: [{ key: 'service.name', value: { stringValue: 'clock' } }] }, scopeSpans: [{ spans }] }] });
  const page = await open(t, { q: '{ name = "visit" } | count_distinct_over_time(span.user)', lookback: '24h' });
  const rows = async (query, panel) => {
    await page.goto(address(query));
    await page.locator(`.explore-${panel} tbody`).waitFor();
    return texts(page, `.explore-${panel} tbody tr`);
  };
  assert.match((await texts(page, '.explore-metrics tbody tr'))[0], / 50 60$/);
  assert.match((await rows({ q: '{ name = "visit" } | count_over_time()', lookback: '7d' }, 'metrics'))[0], /^count_over_time 0 [\d.]+ 50$/);
  assert.match((await rows({ q: '{ name = "visit" }', lookback: '7d', by: 'name' }, 'groups'))[0], /^visit 61 0 /);

  const fixed = { start: (minute + 7000) * 1000, end: (minute + 1327e3) * 1000 };
  assert.deepEqual((await rows({ q: '{ name = "tick" }', by: 'span.code', ...fixed }, 'groups')).map((r) => r.split(' 660 ')[0]).sort(), ['"200"', '200']);
  await counted(page, /^1\s320 spans, all counted$/);

  assert.match((await rows({ q: '{ name = "tick" } | max_over_time(duration) by (span.customer)' }, 'metrics'))[0], /^slow 4 s /);
  assert.match((await rows({ q: '{ name = "tick" } | quantile_over_time(duration, 0.95) by (span.customer)' }, 'metrics'))[0], /^slow · p95 ≈[34][.\d]* s /);
  await page.goto(address({ q: '{ name = "tick" } | avg_over_time(span.customer)' }));
  await page.getByText('No matching span in this time range has a number in span.customer.').waitFor();
});

test('a browser whose clock is behind counts the newest spans too', async (t) => {
  const page = await open(t, { q: '{ name = "newest" }' });
  await clew.push({ resourceSpans: [...labTrace(1, 'newest', 5, 0), ...labTrace(1, 'newest', 5, 11 * 60e3), ...labTrace(1, 'newest', 5, 16 * 60e3)] });
  await page.clock.setSystemTime(Date.now() - 3600e3);
  await page.goto(address({ q: '{ name = "newest" }', lookback: '15m' }));
  await counted(page, /^2 spans/);
});

test('nothing, then live; failed, loading, incomplete', async (t) => {
  const page = await open(t, { q: '{ name = "fresh" }' }, {}, /status of 503/);
  await page.getByText('No span matches.').waitFor();
  await button(page, 'Live').click();
  await clew.push({ resourceSpans: labTrace(1, 'fresh', 5, 100) });
  await page.getByRole('link', { name: 'lab fresh' }).waitFor();
  await counted(page, /^1 span/);

  let answer = (route) => route.fulfill({ status: 503, body: 'the store is away' });
  await page.route('**/query_range?*', (route) => answer(route));
  await page.goto(address({ q: '{ name = "mix" }' }));
  await page.getByRole('alert').getByText('the store is away').waitFor();
  await page.getByRole('link', { name: 'lab mix' }).first().waitFor();
  const asked = new Promise((resolve) => { answer = resolve; });
  await button(page, 'Try again').click();
  await page.getByText('Loading the heatmap…').waitFor();
  const route = await asked;
  const response = await route.fetch();
  await route.fulfill({ response, headers: { ...response.headers(), 'clew-completeness': 'incomplete; planned=5; read=4; failed=1' } });
  await page.getByText('This result is incomplete.').waitFor();
  await counted(page, /^600 spans · 150 failed$/);
});

test('a range of two weeks is answered, and one that costs too much offers a shorter one', async (t) => {
  const page = await open(t, { q: `${lab} | count_over_time() by (span.size)`, lookback: '14d' }, undefined, /400/);
  assert.equal(await page.getByText(/Could not load/).count(), 0);

  const body = 'parameter start: the time range has more spans than this query can read in time (frontend.query_timeout); try the last 3 days of the range';
  await page.route('**/query_range?*', (route) => {
    const asked = new URL(route.request().url()).searchParams;
    const isLong = Date.parse(asked.get('end')) - Date.parse(asked.get('start')) > 3 * 86_400_000;
    return isLong ? route.fulfill({ status: 400, body, headers: { 'clew-shorter-range': '3d' } }) : route.continue();
  });
  await page.reload();
  await page.getByText('the time range is too long for this query').first().waitFor();
  await page.getByRole('link', { name: 'Show the last 3 days' }).first().click();
  await page.waitForURL(/lookback=3d/);
  await page.getByText('the time range is too long for this query').first().waitFor({ state: 'detached' });
  assert.match(new URL(page.url()).searchParams.get('q'), /by \(span\.size\)/);
});
