// The search page while it waits, when there is nothing, when something is wrong;
// and what axe says to each of its faces.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { fixture } from './lib/fixture.mjs';
import { one, sendSearchTraces } from './lib/search-traces.mjs';

const f = fixture(sendSearchTraces);
let page;

/** A page that has not asked for anything yet. */
async function tab(options) {
  await f.open('/clew.svg', options);
  page = f.page;
}

const open = (query) => page.goto(`${f.clew.ui}/search${query}`);
const summaries = /api\/clew\/search/;

describe('states', () => {
  test('nothing found: says what was searched and what else to try', async () => {
    await tab();
    await open('?service=haystack&operation=nothing&lookback=15m&minDuration=1ms');
    const message = page.locator('.message');
    await message.waitFor();
    assert.match(await message.innerText(), /No traces found\s+Searched: service haystack, operation nothing, at least 1ms, in the same span, last 15 minutes\./);
    assert.deepEqual(await message.locator('a').allInnerTexts(), ['Search the last 24 hours', 'In any spans of a trace', 'Any duration', 'Any operation', 'All services']);
    await page.getByRole('link', { name: 'Any operation' }).click();
    await page.locator('.trace-row').first().waitFor();
  });

  test('an error: the message of the API, and another try', async () => {
    await tab();
    let fail = true;
    await page.route(summaries, (r) => (fail ? r.fulfill({ status: 503, json: { error: 'too many searches at once: try again in a second' } }) : r.continue()));
    await open('?service=haystack');
    const alert = page.getByRole('alert');
    await alert.waitFor();
    assert.match(await alert.innerText(), /The search failed\s+Too many searches at once/);
    assert.equal(await page.getByLabel('Service', { exact: true }).inputValue(), 'haystack');
    assert.deepEqual(await axe(page), []);
    fail = false;
    await page.getByRole('button', { name: 'Try again' }).click();
    await page.locator('.trace-row .trace-duration').first().waitFor();
    fail = true; // a list that is there stays when a refresh fails
    await page.getByRole('button', { name: 'Refresh', exact: true }).click();
    await page.getByText('Could not refresh. This data is from').waitFor();
    assert.equal(await page.locator('.trace-row').count(), 2);
    // The browser logs answers of 503, which were meant to be.
    assert.deepEqual(f.complaints.splice(0).filter((c) => !/status of 503/.test(c)), []);
  });

  test('a partial answer says so', async () => {
    await tab();
    await page.route(summaries, async (r) => {
      const res = await r.fetch();
      await r.fulfill({ response: res, headers: { ...res.headers(), 'clew-completeness': 'incomplete; planned=5; read=4; pruned=0; failed=1' } });
    });
    await open('?service=haystack');
    await page.locator('.banner').waitFor();
    assert.match(await page.locator('.banner').innerText(), /This result is incomplete\. 1 of 5 sources \(blocks or ingesters\) could not be read\./);
    assert.equal(await page.locator('.trace-row').count(), 2);
  });

  test('while it loads, nothing jumps', async () => {
    await tab();
    await page.addInitScript(() => {
      globalThis.shifts = 0;
      new PerformanceObserver((l) => l.getEntries().forEach((e) => { globalThis.shifts += e.value; })).observe({ type: 'layout-shift', buffered: true });
    });
    let answer;
    const seen = new Promise((ok) => { answer = ok; });
    await page.route(summaries, async (r) => { await seen; await r.continue(); });
    await open('');
    await page.locator('.results[aria-busy=true] .bone').first().waitFor();
    const row = await page.locator('.trace-row').first().boundingBox();
    answer();
    await page.locator('.trace-row .trace-duration').first().waitFor();
    const after = await page.locator('.trace-row').first().boundingBox();
    assert.ok(Math.abs(row.y - after.y) <= 1 && Math.abs(row.height - after.height) <= 1, `a row was at ${row.y}, ${row.height} high, and is at ${after.y}, ${after.height} high`);
    assert.ok(await page.evaluate(() => globalThis.shifts) < 0.01);
  });

  test('a new search cancels the one before', async () => {
    await tab();
    await open('?service=haystack');
    await page.locator('.trace-row .trace-duration').first().waitFor();
    const failed = [];
    page.on('requestfailed', (r) => failed.push(new URL(r.url()).searchParams.get('operation')));
    let slow = true;
    await page.route(summaries, async (r) => {
      if (slow) return; // never answered
      await r.continue();
    });
    await page.getByLabel('Operation', { exact: true }).fill('lost');
    const sent = page.waitForRequest(summaries); // a search that is cancelled before that fails nowhere
    await page.keyboard.press('Enter');
    await sent;
    await page.locator('.progress').waitFor();
    assert.match(await page.locator('.results').getAttribute('class'), /stale/);
    slow = false;
    await page.getByLabel('Operation', { exact: true }).fill('GET /needle');
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => document.querySelectorAll('.trace-row').length === 1);
    assert.match(await page.locator('.trace-row').textContent(), /GET \/needle/); // a row has no innerText until it is painted
    assert.deepEqual(failed, ['lost']);
  });

  describe('a slow search', () => {
    const hour = 3_600_000;
    const ids = ['d1', 'd2', 'd3', 'd4'].map((id) => id.padStart(32, '0'));
    const listed = () => page.locator('.trace-list .trace-row').evaluateAll((rows) => rows.map((r) => r.dataset.trace));
    const heading = (text) => page.locator('.results-head h2', { hasText: text }).waitFor();

    /** Opens a search of 2 days. It returns the routes of its first three requests, which wait for the test. */
    async function held(query) {
      const attributes = [{ key: 'user.id', value: { stringValue: 'u-4711' } }];
      // The last trace is the oldest, but also has a span in the first preview.
      const spans = [[0, 2], [1, 8], [2, 30], [3, 40], [3, 2]];
      for (const [n, hours] of spans) await f.clew.push(one(ids[n], 'seldom', { id: String(hours).padStart(16, '0'), name: 'visit', ago: hours * hour, ms: 5, attributes }));
      await tab();
      const waiting = [];
      const routes = [0, 1, 2].map(() => new Promise((ok) => { waiting.push(ok); }));
      await page.route(/api\/clew\/(search|find)\?/, (r) => (waiting.length > 0 ? waiting.shift()(r) : r.continue()));
      await open(`?lookback=2d&${query}`);
      return routes;
    }

    test('shows the newest traces while it searches on', async () => {
      const [whole, first, second] = await held(new URLSearchParams({ tags: '{"user.id":"u-4711"}' }));
      await (await first).continue();
      await heading('1 trace so far, searching older ones…');
      assert.deepEqual(await listed(), ids.slice(0, 1));
      assert.equal(await page.locator('.results.stale').count(), 0);
      await (await second).continue();
      await heading('2 traces so far');
      await (await whole).continue();
      await heading(/^4 traces$/);
      assert.deepEqual(await listed(), ids);
    });

    test('for pasted text keeps them if it fails, and stops its previews', async () => {
      const [whole, first, second] = await held('find=u-4711');
      await (await first).continue();
      const unanswered = (await second).request();
      const cancelled = page.waitForEvent('requestfailed', (r) => r === unanswered);
      await (await whole).fulfill({ status: 503, json: { error: 'out of time' } });
      await page.getByText('The search for older traces failed.').waitFor();
      await cancelled;
      assert.deepEqual(await listed(), ids.slice(0, 1));
      await page.getByRole('button', { name: 'Try again' }).click();
      await heading(/^4 traces$/);
      assert.deepEqual(f.complaints.splice(0).filter((c) => !/status of 503/.test(c)), []);
    });
  });

  // Last, as its trace is in every search from then on.
  test('a clock that runs ahead: its traces are in the last minutes, and the page says why', async () => {
    await f.clew.push(one('ea'.padStart(32, '0'), 'early', { id: '00000000000000ea', name: 'tick', ago: -20 * 60_000, ms: 5 }));
    await tab();
    await open('?service=early&lookback=5m');
    await page.locator('.trace-row .trace-duration').first().waitFor();
    assert.match(await page.locator('.banner').innerText(), /One trace begins (19 min \d+ s|20 min) ahead of now\. The clock of early runs ahead\./);
    assert.deepEqual(await axe(page), []);
  });
});

describe('axe', () => {
  for (const colorScheme of ['light', 'dark']) {
    test(`is content: ${colorScheme}`, async () => {
      await tab({ colorScheme });
      await open('?service=edge&limit=1000');
      await page.locator('.trace-row .trace-duration').first().waitFor();
      assert.deepEqual(await axe(page), []);
      await page.getByLabel('Service', { exact: true }).click();
      await page.locator('.combobox-list li').first().waitFor();
      assert.deepEqual(await axe(page), []);
      await page.keyboard.press('Escape');
      await page.getByLabel('Attributes', { exact: true }).fill('=wrong');
      await page.keyboard.press('Enter');
      await page.locator('.field.wrong').waitFor();
      assert.deepEqual(await axe(page), []);
      const plot = await page.locator('.scatter-plot').boundingBox();
      await page.mouse.move(plot.x + 100, plot.y + 20);
      await page.mouse.down();
      await page.mouse.move(plot.x + 600, plot.y + 120, { steps: 3 });
      await page.mouse.up();
      await page.getByRole('button', { name: 'Search this area' }).waitFor();
      assert.deepEqual(await axe(page), []);
      await open('?service=nobody');
      await page.locator('.message', { hasText: 'No traces found' }).waitFor();
      assert.deepEqual(await axe(page), []);
    });
  }

  test('is content on a narrow screen, which does not scroll sideways', async () => {
    await tab({ viewport: { width: 390, height: 800 } });
    await open('');
    await page.locator('.trace-row .trace-duration').first().waitFor();
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    assert.deepEqual(await axe(page), []);
  });
});
