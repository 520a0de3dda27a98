// A list and a trace answer the question that led to them: which request failed, where, and what took the time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { fixture } from './lib/fixture.mjs';
import { idOf, pairs, spanID, trace } from './lib/trace-cases.mjs';
import { until } from './lib/until.mjs';

const [failed, survived, loop, waiting, brief, wide, crowd] = ['f1', 'f2', 'f3', 'f4', 'f5', 'f6', 'f7'].map(idOf);
const error = (message) => ({ status: { code: 2, message } });
const request = (id, status) => trace(id, [
  ['edge', 1, 0, 'POST /cart', 0, 90, { kind: 2, attributes: pairs({ customer: 'c-7', 'http.response.status_code': { intValue: status } }) }],
  ['edge', 2, 1, 'call', 10, 80, error('internal error')],
  ['cart', 3, 2, 'AddItem', 20, 70, error('no <b>stock</b>')],
]);
const services = (id, prefix) => trace(id, Array.from({ length: 16 }, (_, k) => [`${prefix}-${k}`, k + 1, k, 'work', k, 50]));

const f = fixture((clew) => Promise.all([
  request(failed, '502'), request(survived, '200'), services(wide, 'wide'), services(crowd, 'crowd'),
  trace(loop, [['reports', 1, 0, 'export', 0, 12_000], ...Array.from({ length: 1200 }, (_, k) => [
    ['reports', 2 * k + 2, 1, `load customer ${k}`, 10 * k, 10 * k + (k === 700 ? 4000 : 6)], ['tax', 2 * k + 3, 2 * k + 2, 'GET /rate', 10 * k + 1, 10 * k + 4],
  ]).flat()]),
  trace(waiting, [['gateway', 1, 0, 'GET /', 0, 500], ['gateway', 2, 1, 'filters', 1, 498], ['gateway', 3, 1, 'GET', 2, 499], ['pricing', 4, 3, 'Quote', 3, 498, { kind: 2 }]]),
  trace(brief, [['gateway', 1, 0, 'GET /', 0, 3000], ['pricing', 2, 1, 'Quote', 3, 4, { kind: 2 }]]),
].map((traces) => clew.push(traces))));

/** The text of an element. A row of a long list has none until the browser has laid it out. */
async function words(selector) {
  const text = await until(`${selector} has a text`, () => f.page.locator(selector).first().innerText());
  return text.replace(/\s+/g, ' ');
}
const colours = (selector) => f.page.locator(selector).evaluateAll((all) => all.map((e) => getComputedStyle(e).backgroundColor));
const legendSays = (hasText) => f.page.locator('.legend', { hasText }).waitFor();

/** Holds the page to axe in both themes, and to the width of a phone. PICTURES names a folder for pictures. */
async function inspect(name) {
  for (const [colorScheme, width] of [['dark', 390], ['light', 1440]]) {
    await f.page.emulateMedia({ colorScheme });
    await f.page.setViewportSize({ width, height: 700 });
    assert.deepEqual(await axe(f.page), [], colorScheme);
    assert.ok(await f.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    if (process.env.PICTURES) await f.page.screenshot({ path: `${process.env.PICTURES}/${name}-${colorScheme}.png` });
  }
}

test('a list says which requests failed, and leads to the error', async () => {
  await f.open(`/search?lookback=1h&match=trace&tags=${encodeURIComponent('{"customer":"c-7","error":"true"}')}`);
  assert.match(await words(`[data-trace="${failed}"]`), /Failed 502 cart: no <b>stock/);
  assert.match(await words(`[data-trace="${survived}"]`), /cart 200 2 errors inside cart: no <b>stock/);
  assert.match(await words('.results-words'), /1 of these failed/);
  await inspect('outcomes');
  await f.page.locator(`[data-trace="${survived}"]`).click();
  assert.match(await words('.detail h2'), /AddItem/);
});

test('a failed trace opens on the origin, and its failed spans are red', async () => {
  await f.open(`/trace/${failed}`);
  assert.match(await words('.detail h2'), /AddItem/);
  await inspect('origin');
  assert.deepEqual(await colours('.row .bar'), await colours('.row .mark.error'));
  await f.page.keyboard.press('Escape');
  await f.page.keyboard.press('Home');
  await f.page.waitForURL(`**?at=${spanID(1)}`);
  await f.page.reload();
  assert.match(await words('.row.selected'), /POST/);
  await f.page.getByTitle('Find the spans with errors').click();
  await f.page.locator('.row.selected.match', { hasText: 'AddItem' }).waitFor();
});

test('slowest means slowest in the service, and the shares follow the critical path', async () => {
  await f.open('/service?name=pricing&lookback=1h');
  assert.match(await words('[aria-label="Slowest traces"] tbody'), /Quote 495 ms.*Quote 1 ms/);
  await f.page.getByRole('region', { name: 'Slowest traces' }).getByRole('link', { name: 'More' }).click();
  assert.match(await words('.trace-duration'), /495 ms/);
  await f.page.locator('a.trace-row').first().click();
  assert.match(await words('.shares ul'), /pricing 99 % gateway 1 %/);
});

test('repeated siblings fold, but for an outlier and what is asked for', async () => {
  await f.open(`/trace/${loop}`);
  await f.rows().first().waitFor();
  await legendSays(/^5 of/);
  assert.match(await words('.rows'), /customer 0 ×1 199 · 7.19 s in total.*customer 700 ▲ usually 6 ms 4 s/);
  await inspect('repeats');
  await f.page.locator('.repeats').click();
  await f.page.waitForURL(/repeats=/);
  await f.page.reload();
  await legendSays(/^2\s401 spans/);
  await f.rows().first().waitFor();
  await f.page.keyboard.press('*');
  await legendSays(/^5 of/);
  await f.page.getByRole('button', { name: 'Expand similar spans' }).click();
  await legendSays(/^2\s401 spans/);
  for (const parameter of ['span', 'uiFind']) {
    await f.page.goto(`${f.clew.ui}/trace/${loop}?${parameter}=${spanID(1001)}`);
    await legendSays(/^7 of/);
    await f.page.locator('.row.selected', { hasText: 'GET /rate' }).waitFor();
  }
});

test('the boxes of the flame graph have durations', async () => {
  await f.open(`/trace/${waiting}`);
  await f.page.evaluate(() => {
    window.drawn = [];
    CanvasRenderingContext2D.prototype.fillText = (text) => window.drawn.push(text);
  });
  await f.page.locator('#tab-flame').click();
  await f.page.waitForFunction(() => window.drawn.some((text) => /^Quote · 495\sms$/.test(text)));
});

test('the services of a trace differ in colour, although the tenant has more services than colours', async () => {
  await f.open(`/trace/${wide}`);
  await f.rows().nth(15).waitFor();
  assert.equal(new Set(await colours('.row .bar')).size, 16);
  await f.open('/search?lookback=1h');
  for (const id of [wide, crowd]) {
    const swatches = `[data-trace="${id}"] .chip .swatch`;
    await f.page.locator(swatches).nth(7).waitFor();
    assert.equal(new Set(await colours(swatches)).size, 8);
  }
});
