// The page of errors, in a real browser.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { longestTasks } from './lib/tasks.mjs';

let clew, browser, app, page, complaints;

const oddService = 'odd "<b>one</b>" خدمة';
const text = (key, stringValue) => ({ key, value: { stringValue } });
let spans = 0;

/** Spans of a service that began so many minutes ago, each with an exception. */
const thrown = (service, minutes, type, message, stack) => ({
  resource: { attributes: [text('service.name', service), text('service.version', '7.1')] },
  scopeSpans: [{
    spans: minutes.map((ago, i) => {
      const at = `${Date.now() - Math.round(ago * 60e3)}000000`;
      const id = (++spans).toString(16).padStart(16, '0');
      const attributes = [text('exception.type', type), text('exception.message', message(i)), text('exception.stacktrace', stack)];
      return { traceId: `e${id.padStart(31, '0')}`, spanId: id, name: 'send mail', startTimeUnixNano: at, endTimeUnixNano: at, status: { code: 2 }, events: [{ name: 'exception', timeUnixNano: at, attributes }] };
    }),
  }],
});

/** An hour of good runs of the postbox. A job that only fails would be the worst incident. */
function goodRuns() {
  const runs = thrown('postbox', Array.from({ length: 1200 }, (_, i) => i / 20), '', () => '', '');
  for (const span of runs.scopeSpans[0].spans) {
    delete span.status;
    delete span.events;
  }
  return runs;
}

/** A request of the till that fails: because of its call to a peer, or by itself. */
function payment(peer) {
  const at = `${Date.now() - 20 * 60e3}000000`;
  const span = (name, kind, message) => ({ spanId: (++spans).toString(16).padStart(16, '0'), name, kind, startTimeUnixNano: at, endTimeUnixNano: at, status: { code: 2, message } });
  const root = span('POST /pay', 2, 'cannot pay');
  const call = { ...span('POST', 3, 'no route to the peer'), parentSpanId: root.spanId, attributes: [text('server.address', peer)] };
  return (peer ? [root, call] : [root]).map((s) => ({ ...s, traceId: `f${root.spanId.padStart(31, '0')}` }));
}

before(async () => {
  clew = await startClew();
  app = clew.ui + basePath;
  clew.load(40_000, '--window', '2h', '--fault', 'errors service=catalog region=us-east-1 share=0.8 from=-15m exception=PriceFeedError message="feed 17 refused the connection"');
  await clew.push({
    resourceSpans: [
      thrown('postbox', [301, 300, 5.7, 5.6, 5.5, 5.4, 5.3, 5.2, 5.1, 5], 'SMTPServerDisconnected', (i) => `closed after ${i} mails to u${i}@example.com`,
        'Traceback (most recent call last):\n  File "/app/outbox.py", line 9, in flush\n  File "/usr/lib/python3.12/smtplib.py", line 4, in send'),
      goodRuns(),
      { resource: { attributes: [text('service.name', 'till')] }, scopeSpans: [{ spans: ['bank', 'bank', 'bank', 'mint', 'mint', ''].flatMap(payment) }] },
      thrown(oddService, [5], `<b>Odd"${'Long'.repeat(100)}`, () => `لا يوجد <img src=x> \\ (a|b) ${'wide'.repeat(19)} `.repeat(9), `at ${'x'.repeat(900)}`),
    ],
  });
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
});

after(async () => {
  await browser?.close();
  await clew?.stop();
});

const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/errors-${name}.png` });
const rows = () => page.locator('.errors-origin');
const heading = (name) => page.getByRole('heading', { name }).waitFor();

/** The page is clean in axe, light and dark, and fits a phone and a window at 200 %. */
async function looksRight(name) {
  await picture(name);
  assert.deepEqual(await axe(page), []);
  await page.emulateMedia({ colorScheme: 'dark' });
  for (const width of [720, 390]) {
    await page.setViewportSize({ width, height: 800 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
  }
  await picture(`${name}-phone`);
  assert.deepEqual(await axe(page), []);
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize({ width: 1440, height: 900 });
}

test('"errors went up": the harmful one is first, and two steps say what the failed ones share', async () => {
  await page.goto(`${app}/errors`);
  await page.locator('.errors-list tbody[aria-busy=false]').waitFor();
  const first = page.locator('.errors-origin:first-child', { hasText: 'PriceFeedError' });
  assert.match(await first.innerText(), /^New PriceFeedError gRPC INTERNAL feed \* refused the connection\s[^]*catalog/);
  assert.equal(await page.locator('.errors-origin:nth-child(-n+10)', { hasText: '<b>Odd' }).count(), 0, 'a new error that occurred once');
  await looksRight('list');

  await first.locator('a.errors-what').click();
  await heading(/PriceFeedError/);
  await page.getByText(/New since .*: not seen from/).waitFor();
  await page.locator('.error-chart canvas').waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /resource\.service\.name|Spans in /);
  await picture('group');
  await page.getByRole('link', { name: 'Compare attributes' }).click();
  await page.locator('.different-list').getByText('us-east-1').first().waitFor();
  await picture('shared');
});

test('the longest task while the list and a group are drawn is printed', async (t) => {
  await page.goto(`${app}/errors?service=nobody`);
  await heading('No errors');
  const { cpu } = await longestTasks(browser, page, async () => {
    await page.getByLabel('Service', { exact: true }).selectOption('');
    await page.getByRole('button', { name: /^Show more/ }).click();
    await rows().nth(30).locator('a.errors-what').click();
    await page.locator('.error-chart canvas').waitFor();
  });
  t.diagnostic(`${cpu[0].toFixed(0)} ms of CPU`);
});

test('by keyboard: the filter, a group that has come back, its example', async () => {
  await page.goto(`${app}/errors?lookback=30m`);
  await rows().first().waitFor();
  await page.keyboard.press('f');
  await page.keyboard.type(' "SMTP" postbox');
  await page.waitForFunction(() => document.querySelectorAll('.errors-origin').length === 1);
  // The links of open incidents come before the list, once they have loaded.
  do await page.keyboard.press('Tab');
  while (await page.locator('.findings :focus').count());
  await page.keyboard.press('Enter');
  await heading('Returned SMTPServerDisconnected');
  await page.reload(); // as a colleague who gets the address
  await heading('8 spans');
  assert.equal(await page.locator('.error-message').innerText(), 'closed after * mails to *');
  assert.match(await page.locator('.error-stack mark').innerText(), /outbox\.py", line 9, in flush/);
  assert.match(await page.getByRole('region', { name: 'Versions' }).innerText(), /postbox\s+7\.1\s+8/);
  assert.match(await page.getByRole('link', { name: 'All errors' }).getAttribute('href'), /lookback=30m.*filter=/);
  await page.keyboard.press('Tab');
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await page.waitForURL(/\/trace\/e0+a\?span=0+a/);
  await page.getByText('closed after 9 mails').first().waitFor();
});

test('each peer is a row with its echoes, and an echo keeps a row for its own errors', async () => {
  await page.goto(`${app}/errors?service=till`);
  await page.getByText('11 spans in 3 groups').waitFor();
  await page.locator('.errors-list tbody[aria-busy=false]').waitFor();
  assert.equal(await page.locator('.errors-echo').count(), 0);
  for (const row of [0, 1]) await rows().nth(row).getByRole('button', { name: '1 propagated error' }).click();
  await page.locator('.errors-echo').nth(1).waitFor();
  const shown = await page.locator('.errors-list tbody tr').evaluateAll((all) =>
    all.map((r) => `${r.className}: ${r.querySelector('.errors-what').textContent.trim()}: ${r.querySelector('.number').textContent}`));
  assert.deepEqual(shown, [
    'errors-origin: New Failed calling bank no route to the peer: 3', 'errors-echo: New Failed cannot pay: 3',
    'errors-origin: New Failed calling mint no route to the peer: 2', 'errors-echo: New Failed cannot pay: 2',
    'errors-origin: New Failed cannot pay: 1',
  ]);
  await looksRight('echoes');
  await page.locator('.errors-echo a').first().click();
  await page.getByRole('region', { name: 'Where it arose' }).getByRole('link', { name: /calling mint/ }).click();
  await page.getByRole('region', { name: 'Propagated errors' }).getByText('cannot pay').waitFor();
});

test('odd names stay text, and their query finds them', async () => {
  await page.goto(`${app}/errors`);
  await page.getByLabel('Service', { exact: true }).selectOption(oddService);
  await page.getByText('1 span in 1 group').waitFor();
  await rows().locator('a.errors-what').click();
  await heading(/<b>Odd"LongLong/);
  assert.equal(await page.locator('.errors img, .errors h1 b').count(), 0);
  await looksRight('odd');
  const q = new URL(await page.getByRole('link', { name: 'Open in Explore' }).getAttribute('href')).searchParams.get('q');
  const found = await (await fetch(`${app}/tempo/api/search?${new URLSearchParams({ q })}`)).json();
  assert.equal(found.traces.length, 1);
  assert.deepEqual(complaints, []);
});

test('nothing, loading, failed, incomplete and cut answers say so', async () => {
  await page.goto(`${app}/errors?service=nobody`);
  await heading('No errors');
  await page.goto(`${app}/errors?service=postbox&group=gone`);
  await heading('No errors in this group');

  let hold;
  const asked = new Promise((resolve) => { hold = resolve; });
  await page.route('**/api/clew/errors?*', (route) => hold(route));
  await page.goto(`${app}/errors?service=postbox&filter=nothing`);
  await page.getByText('Loading errors…').waitFor();
  await (await asked).fulfill({ status: 504, json: { error: 'no answer within 30s' } });
  await page.getByRole('alert').getByText('No answer within 30s.').waitFor();
  await page.route('**/api/clew/errors?*', async (route) => {
    const json = { ...await (await route.fetch()).json(), countedFrom: Date.now() - 600e3, cut: ['Only the newest 8 spans were counted.'] };
    await route.fulfill({ json, headers: { 'Clew-Completeness': 'incomplete; planned=2; read=1; pruned=0; failed=1' } });
  });
  await page.getByRole('button', { name: 'Try again' }).click();
  await page.getByText('This result is incomplete.').waitFor();
  await page.getByText(/Counts begin at .*Only the newest 8 spans/).waitFor();
  await page.getByRole('button', { name: 'Show all 1' }).click();
  await rows().waitFor();
});
