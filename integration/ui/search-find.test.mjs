// A ticket has an ID of something: paste, Enter. And what the list of traces shows of it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { fixture } from './lib/fixture.mjs';
import { one } from './lib/search-traces.mjs';

const [order, old, odd, arabic, recent, older] = ['0de1', '01d0', '0dd1', 'a2ab', 'cc01', 'cc02'].map((id) => id.padEnd(32, '7'));
const spanOf = (trace, n) => `${trace.slice(0, 4)}c4a26e00000${n}`;
const charge = spanOf(order, 2);
const uuid = '123e4567-e89b-12d3-a456-426614174abc';
const long = 'odd-' + 'very-long-service-name-'.repeat(8);
const text = (key, stringValue) => ({ key, value: { stringValue } });

const f = fixture(async (clew) => {
  clew.load(4000, '--window', '40m', '--fault', 'slow service=cart version=9.9.9 from=-10m');
  const span = (trace, service, n, name, more = {}) => clew.push(one(trace, service, { id: spanOf(trace, n), parent: n > 1 ? spanOf(trace, 1) : '', name, ago: 60_000 - 100 * n, ms: 900 / n, ...more }));
  await span(order, 'till', 1, 'POST /order');
  await span(order, 'cards', 2, 'Charge', { attributes: [text('request.id', uuid), { key: 'order.id', value: { intValue: '90210471' } }, text('user name', 'a b'), text('a=b', 'c')] });
  await span(old, 'till', 1, 'POST /refund', { ago: 3 * 86400e3, attributes: [text('refund', 'ref-88')] });
  for (const [trace, ago] of [[recent, 60_000], [older, 3 * 86400e3]]) {
    await span(trace, 'depot', 1, 'POST /parcel', { ago, attributes: [text('parcel', '556677'), text('url.path', `/labels/L-${trace.slice(0, 4)}/print`)] });
  }
  await span(odd, long, 1, 'GET /' + 'path/'.repeat(60), { status: { code: 2 } });
  await span(odd, 'שירות-תשלום', 2, 'עיבוד הזמנה 123', { events: [{ name: 'retry', attributes: [text('of order', '90210471')] }] });
  await span(arabic, 'خدمة-الدفع', 1, 'معالجة الطلب رقم ١٢٣ من /checkout');
  await span(arabic, long, 2, '<b>abc\u202egnp.exe', { attributes: [text('<b>key</b>', '90210471')] });
});

let page;
async function open(path, options) {
  await f.open(path, options);
  page = f.page;
}

const box = () => page.getByRole('combobox', { name: 'Trace ID' });
const tags = () => page.getByLabel('Attributes', { exact: true });
const onlyRows = (...want) => page.waitForFunction((w) => [...document.querySelectorAll('.results:not(.stale) a.trace-row')].map((e) => e.dataset.trace).sort().join() === w, want.sort().join());
const words = async (selector) => (await page.locator(selector).innerText()).replace(/\s+/g, ' ');
const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/search-${name}.png` });

async function paste(what) {
  await box().fill(what);
  await page.keyboard.press('Enter');
}

test('a value is pasted, and its trace opens at the span that has it: by keyboard, below a path', async () => {
  await open(`${basePath}/search?lookback=3h`);
  await page.locator('a.trace-row').first().waitFor();
  await page.keyboard.press('g');
  await page.keyboard.press('i');
  await page.keyboard.insertText(` "${uuid.toUpperCase()}" `);
  await page.keyboard.press('Enter');
  await onlyRows(order);
  assert.match(page.url(), new RegExp(`${basePath}/search\\?find=.*&lookback=3h$`));
  assert.match(await words('.found-as'), /^Found as span\.request\.id 1/);
  assert.match(await words('.trace-match'), /cards Charge 450 ms/);
  await page.keyboard.press('j');
  await page.keyboard.press('Enter');
  await page.waitForURL(`**${basePath}/trace/${order}?span=${charge}&lookback=3h`);
  assert.match(await f.selected().innerText(), /Charge/);

  await paste(charge);
  await onlyRows(order);
  assert.match(await words('.found-as'), /span:id/);
  await paste('90210471');
  await onlyRows(order, odd, arabic);
  assert.deepEqual(await page.locator('.found-key bdi').allInnerTexts(), ['event.of order', 'span.<b>key</b>', 'span.order.id']);
  await page.getByRole('link', { name: /event\.of order/ }).click();
  await onlyRows(odd);
  assert.equal(await tags().inputValue(), '"of order"=90210471');
});

test('what names a trace opens it, and back leads to where it was pasted', async () => {
  await open('/search?service=till');
  await onlyRows(order);
  for (const [pasted, to] of [
    [old.toUpperCase(), old],
    [`traceparent: 00-${order}-${charge}-01`, `${order}?span=${charge}`],
    [`https://jaeger.example/trace/${order}?uiFind=${charge}`, `${order}?span=${charge}`],
  ]) {
    await paste(pasted);
    await page.waitForURL(`**/trace/${to}`);
    await page.goBack();
    await onlyRows(order);
  }
});

test('the box leads to services, and TraceQL to Explore', async () => {
  await open('/search?lookback=3h');
  await box().fill('car');
  await page.getByRole('option', { name: 'cards service' }).waitFor();
  assert.deepEqual((await page.locator('.paste-list bdi').allInnerTexts()).slice(0, 3), ['cards', 'cart', 'car']);
  await picture('box');
  assert.deepEqual(await axe(page), []);
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await page.waitForURL('**/service?name=cart&lookback=3h');
  await paste('{ status = error }');
  await page.waitForURL((u) => u.pathname === '/explore' && u.searchParams.get('q') === '{ status = error }');
});

test('it looks further back by itself, reads no time twice, and says so', async () => {
  await open('/clew.svg');
  const asked = [];
  let go;
  const seen = new Promise((ok) => { go = ok; });
  await page.route(/api\/clew\/find/, async (r) => {
    if (asked.push(new URL(r.request().url()).searchParams) === 2) await seen;
    await r.continue();
  });
  await page.goto(`${f.clew.ui}/search?find=ref-88`);
  await page.locator('.looking', { hasText: 'Nothing in the range (last hour). Extending the search: last 24 hours…' }).waitFor();
  go();
  await onlyRows(old);
  assert.deepEqual(asked.map((p) => p.get('end')), [null, asked[0].get('start'), asked[1].get('start')]);
  assert.match(await words('.found-as'), /^Nothing in the range \(last hour\)\. These are from: last 7 days\./);
  const explore = new URL(await page.getByRole('link', { name: 'Open in Explore' }).getAttribute('href'));
  assert.deepEqual(Object.fromEntries(explore.searchParams), { q: '{ has("ref-88") }', lookback: '7d' });
  await picture('older');

  await paste('nobody-has-this');
  await page.getByText('Searched: last 30 days.').waitFor();
  await page.route(/api\/clew\/find.*end=/, (r) => r.fulfill({ status: 400, json: { error: 'ask for less time' } }));
  await paste('ref-88');
  await page.getByText('Clew could not extend the search. Ask for less time.').waitFor();
  assert.match(await words('.message'), /Searched: last hour\./);
  await picture('nothing');
  assert.deepEqual(f.complaints.splice(0).filter((c) => !/status of 400/.test(c)), []);

  // A range in the past is widened towards now as well.
  await page.unrouteAll();
  await page.goto(`${f.clew.ui}/search?find=${uuid}&start=${(Date.now() - 7200e3) * 1000}&end=${(Date.now() - 3600e3) * 1000}`);
  await onlyRows(order);
});

test('an ID is found in a phrase and inside a URL, and older traces are offered', async () => {
  await open('/search?lookback=1h');
  await paste('Parcel #556677');
  await onlyRows(recent);
  await picture('further');
  assert.deepEqual(await axe(page), []);
  await page.getByRole('link', { name: 'Search the last 7 days' }).click();
  await onlyRows(recent, older);

  await open('/search?lookback=1h&find=L-cc01');
  await onlyRows(recent);
  await paste('L-cc02');
  await page.getByText('Searched: last 30 days.').waitFor();
  await page.getByRole('link', { name: 'Look for it inside URLs' }).click();
  await onlyRows(older);
});

test('the form takes values alone and odd keys, and Explore gets the same search', async () => {
  await open(`/search?${new URLSearchParams({ tags: '{"user name":"a b","a=b":"c"}' })}`);
  await onlyRows(order);
  assert.equal(await tags().inputValue(), '"user name"="a b" "a=b"=c');
  for (const [service, written, want] of [
    ['', '90210471', [order, odd, arabic]],
    ['cards', '90210471', [order]],
    ['', '"of order"=90210471', [odd]],
    ['cards', 'order.id=90210471 "user name"="a b" error=false', [order]],
  ]) {
    await page.getByLabel('Service', { exact: true }).fill(service);
    await tags().fill(written);
    await tags().press('Enter');
    await onlyRows(...want);
    const q = new URL(await page.getByRole('link', { name: 'Open in Explore' }).getAttribute('href')).searchParams.get('q');
    const there = await (await fetch(`${f.clew.ui}/tempo/api/search?${new URLSearchParams({ q })}`)).json();
    assert.deepEqual(there.traces.map((t) => t.traceID.padStart(32, '0')).sort(), want.toSorted(), q);
  }
  await page.goto(`${f.clew.ui}/search?service=cards&operation=Charge`);
  assert.equal(await page.locator('a.trace-row').getAttribute('href'), `${f.clew.ui}/trace/${order}?span=${charge}`);
  assert.equal(await page.getByRole('link', { name: 'Upload it' }).getAttribute('href'), `${f.clew.ui}/upload`);
});

test('the plot marks where a version arrived', async () => {
  await open('/search?service=cart&sort=slowest');
  await page.locator('.scatter-plot .version', { hasText: '9.9.9' }).waitFor();
  await picture('slowest');
});

/** Parts of rows that lie over their neighbour, or outside their column. */
const overlaps = () => page.locator('.trace-headline').evaluateAll((lines) => lines.flatMap((line) => {
  const parts = [...line.querySelectorAll('bdi, .badge')].map((e) => ({ r: e.getBoundingClientRect(), text: e.textContent.slice(0, 20) }));
  const right = line.getBoundingClientRect().right;
  return parts.filter(({ r }, i) => r.width < 10 || r.right > right + 1 || (i > 0 && r.top < parts[i - 1].r.bottom - 4 && r.left < parts[i - 1].r.right - 1)).map((p) => p.text);
}));

for (const [colorScheme, width, height] of [['light', 1440, 900], ['dark', 720, 450], ['light', 390, 800]]) {
  test(`long, Arabic and Hebrew names, and the traces on the first screen: ${colorScheme}, ${width} wide`, async () => {
    await open('/search?find=90210471', { colorScheme, viewport: { width, height } });
    await onlyRows(order, odd, arabic);
    await picture(`names-${width}`);
    assert.deepEqual(await overlaps(), []);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    // Only the one row of the folded form lies between the top bar and the results.
    assert.ok((await page.locator('.results-head').boundingBox()).y - (await page.locator('main').boundingBox()).y < 45);
    assert.ok(height < 800 || (await page.locator('a.trace-row').first().boundingBox()).y < height - 200);
    assert.deepEqual(await axe(page), []);
    if (width < 900) await page.getByRole('button', { name: 'Change the search' }).click();
    const button = page.getByRole('button', { name: 'Find traces' });
    const colors = () => button.evaluate((e) => [getComputedStyle(e).color, getComputedStyle(e).backgroundColor]);
    const before = await colors();
    await button.hover();
    assert.deepEqual(await colors(), before); // it does not turn blank
    await picture(`form-${width}`);
    await tags().fill('error=true');
    await button.click();
    await page.waitForURL(/tags=/);
    assert.equal(await tags().isVisible(), width > 900);
  });
}

test('a Clew that has only its own traces says how to send some, until some come', async (t) => {
  const clew = await startClew();
  t.after(() => clew.stop());
  await f.open('/search', {}, clew.ui);
  page = f.page;
  await page.getByText('No spans yet').waitFor();
  await clew.push(one(old, 'clew', { id: charge, name: 'GET /api/services', ago: 1000, ms: 2 }));
  await page.getByRole('button', { name: 'Check again' }).click();
  await page.getByRole('link', { name: 'Clew’s own traces' }).waitFor();
  await picture('no-spans');
  assert.deepEqual(await axe(page), []);
  await clew.push(one(order, 'till', { id: charge, name: 'POST /order', ago: 1000, ms: 2 }));
  await page.getByRole('button', { name: 'Check again' }).click();
  await onlyRows(order);
  await f.leave();
});
