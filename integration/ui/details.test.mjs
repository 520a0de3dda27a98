// Details that several pages share: the scope of an operation's page, gaps in charts, the time range, failed
// refreshes, and names on a phone.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { fixture } from './lib/fixture.mjs';
import { spans, traceID } from './lib/fleet.mjs';
import { until } from './lib/until.mjs';

const minute = Math.floor(Date.now() / 60e3) * 60e3;
const made = spans();
let traces = 0;

/** An order through five services and a queue, in which its message waits. */
function order(at, wait = 3, error = undefined) {
  const root = made.add({ service: 'storefront-gateway', trace: traceID('d0', ++traces), name: 'POST /api/orders/submit', at, took: 100, error });
  const place = made.add({ service: 'order-management', parent: root, name: 'OrderService/PlaceOrder', took: 90, error });
  made.add({ service: 'order-management', parent: place, name: 'INSERT order_lines', kind: 3, took: 10 });
  let parent = place;
  for (const service of ['payment-processor', 'fraud-detection', 'currency-exchange']) {
    const client = made.add({ service: parent === place ? 'order-management' : parent.service, parent, name: 'RemoteService/Invoke', kind: 3, took: 50 });
    parent = { ...made.add({ service, parent: client, name: 'RemoteService/Invoke', took: 50 }), service };
  }
  const send = made.add({ service: 'order-management', parent: place, name: 'publish confirmations', kind: 4, took: 2 });
  made.add({ service: 'mail-dispatcher', parent: send, name: 'process confirmations', kind: 5, at: at + 2 + wait, took: 20 });
  return root.trace;
}

// Orders pause from 40 to 20 minutes ago, and fail in the last 8 minutes. Reports never pause or fail.
for (let m = -59; m < 0; m++) {
  for (let i = 0; i < 10; i++) {
    const at = minute + m * 60e3 + i * 1e3;
    if (m < -40 || m >= -20) order(at, 3, m >= -8 && i < 8 ? 'no stock' : undefined);
    made.add({ service: 'storefront-gateway', trace: traceID('d2', ++traces), name: 'GET /status', at, took: 1 });
    const job = made.add({ service: 'reporting', trace: traceID('d1', ++traces), name: 'nightly', at, took: 30 });
    const list = made.add({ service: 'order-management', parent: job, name: 'OrderService/ListOrders', took: 20 });
    made.add({ service: 'order-archive', parent: list, name: 'Read', took: 10 });
  }
}
const [usual, late] = [order(minute - 600e3), order(minute - 590e3, 9000)];

const f = fixture((clew) => clew.push(made.otlp()));
const panel = (name) => f.page.getByRole('region', { name, exact: true });
const ofOperation = (operation) => `/service?${new URLSearchParams({ name: 'order-management', operation, kind: 'server' })}`;
const picture = (name) => process.env.PICTURES && f.page.screenshot({ path: `${process.env.PICTURES}/details-${name}.png`, fullPage: true });

async function rows(name) {
  await panel(name).locator('tbody tr').first().waitFor();
  return (await panel(name).locator('tbody tr').allInnerTexts()).map((t) => t.replace(/\s+/g, ' ').trim());
}

test('the page of an operation shows only that operation, and its charts stop where it has no calls', async () => {
  await f.open(ofOperation('OrderService/PlaceOrder'));
  assert.match((await rows('Callers')).join('|'), /^storefront-gateway 100 % 1\d % ≈(89|90)[\d.]* ms$/);
  assert.deepEqual(await rows('Callees'), ['payment-processor RemoteService/Invoke 1 0 % 50 ms', 'mail-dispatcher process confirmations 1 0 % 20 ms', 'INSERT order_lines 1 0 % 10 ms']);
  await panel('Incidents').getByText('no stock').first().waitFor();
  await picture('operation');
  assert.deepEqual(await axe(f.page), []);
  // Grid lines are almost transparent.
  const drawnAt = (share) => panel('Duration').locator('.plot').evaluate((plot, x) => {
    const [canvas, area] = [plot.querySelector('canvas'), plot.querySelector('.u-over')];
    return canvas.getContext('2d').getImageData(area.offsetLeft + x * area.offsetWidth, area.offsetTop, 1, area.offsetHeight).data.some((v, i) => i % 4 === 3 && v > 100);
  }, share);
  assert.deepEqual([await drawnAt(0.1), await drawnAt(0.47), await drawnAt(0.8)], [true, false, true]);

  assert.equal(await panel('Operations').count(), 0);
  await f.page.locator('h1 a').click();
  await panel('Operations').getByRole('link', { name: 'OrderService/ListOrders' }).click();
  await panel('Callers').getByText('reporting').waitFor();
  await panel('Callees').getByText('order-archive').waitFor();
  assert.deepEqual([(await rows('Callers')).length, (await rows('Callees')).length, await panel('Incidents').count()], [1, 1, 0]);

  // The failures reach only one operation of the caller.
  await f.page.goto(`${f.clew.ui}/service?name=storefront-gateway`);
  await panel('Incidents').waitFor();
  await panel('Operations').getByRole('link', { name: 'GET /status' }).click();
  await panel('Callees').getByText('None in this time range').waitFor();
  await panel('Callers').getByText('No calling span').waitFor();
  assert.equal(await panel('Incidents').count(), 0);
});

test('Compare names the time in a queue', async () => {
  await f.open(`/compare?a=${late}&b=${usual}`);
  assert.match(await panel('Summary').innerText(), /waited in a queue for 9 s in A, and for 3 ms in B/);
  assert.match(await panel('Trace A').innerText(), /the last span ends after 9.02 s/);
  assert.match((await rows('Call paths')).at(-1), /process confirmations .*1 1 9 s 3 ms/);
  await picture('compare');
});

test('a relative time range can be pinned, and every page names the time zone', async () => {
  for (const [path, kept] of [['/explore?q=%7B%7D', '{}'], ['/search?service=reporting', 'reporting']]) {
    await f.open(path, { timezoneId: 'Asia/Kolkata', permissions: ['clipboard-read', 'clipboard-write'] });
    await f.page.getByText('UTC+5:30').first().waitFor();
    await f.page.getByLabel('Move or pin the time range').click();
    await f.page.getByRole('button', { name: 'Pin these times' }).click();
    await f.page.waitForURL(/start=/);
    const p = new URL(f.page.url()).searchParams;
    assert.deepEqual([p.get('end') - p.get('start'), p.get('q') ?? p.get('service')], [3600e6, kept]);
    await f.page.locator('.range-picker .icon-check').or(f.page.getByText('Copied the link')).first().waitFor();
    assert.equal(await f.page.evaluate(() => navigator.clipboard.readText()), f.page.url());
  }
  await f.open('/services?start=1700000000000000&end=1700001800000000');
  await f.page.getByLabel('Move or pin the time range').click();
  await f.page.getByRole('button', { name: 'Unpin' }).click();
  await f.page.waitForURL(/lookback=30m/);
  // The dialog's buttons belong below its fields.
  await f.page.getByLabel('Time range', { exact: true }).selectOption('custom');
  assert.ok((await f.page.getByRole('button', { name: 'Show', exact: true }).boundingBox()).y > (await f.page.getByLabel('To', { exact: true }).boundingBox()).y);
});

const button = (name) => f.page.getByRole('button', { name, exact: true });

test('a pasted timestamp sets the range, buttons move it, and an empty one leads to the newest spans', async () => {
  const shows = (words) => f.page.locator('.range-picker option', { hasText: words }).waitFor({ state: 'attached' });
  await f.open('/services', { timezoneId: 'Asia/Kolkata' });
  await f.page.getByLabel('Time range', { exact: true }).selectOption('custom');
  await f.page.getByLabel('Around a timestamp').fill('03/04/2020 10:00');
  await f.page.keyboard.press('Enter');
  await f.page.getByText('The order of day and month is unclear.').waitFor();
  await picture('timestamp');
  await f.page.getByLabel('Around a timestamp').fill('[04/Mar/2020:10:00:00 +0000]');
  await f.page.keyboard.press('Enter');
  await shows('2020-03-04 15:15 to 15:45');
  await f.page.getByLabel('Move or pin the time range').press('Enter');
  for (const [name, words] of [['Earlier', '15:00 to 15:30'], ['Zoom out in time', '14:45 to 15:45'], ['Later', '15:15 to 16:15']]) {
    await button(name).press('Enter');
    await shows(words);
  }
  for (const name of ['Errors', 'Map', 'Traces', 'Services']) {
    await f.page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click();
    await button('Go to the newest spans').waitFor();
  }
  assert.deepEqual(await axe(f.page), []);
  await picture('empty');
  await button('Go to the newest spans').click();
  await panel('Services').getByRole('link', { name: 'reporting' }).waitFor();
  await button('Go to the newest spans').waitFor({ state: 'detached' });

  await f.page.goto(`${f.clew.ui}/errors?environment=staging&end=1700001800000000`);
  assert.equal(await f.page.locator('.brand').getAttribute('href'), `${f.clew.ui}/services`);
});

test('a failed refresh keeps the data and shows its age, but a refusal does not', async () => {
  await f.open('/services');
  await panel('Services').waitFor();
  await f.page.locator('.finding').first().waitFor();
  let status = 503;
  await f.page.route('**/api/**', (r) => (status ? r.fulfill({ status, json: { error: 'not now' } }) : r.continue()));
  await f.page.clock.setFixedTime(Date.now() + 300e3);
  await button('Refresh').click();
  const notice = f.page.locator('.failed-refresh');
  await notice.getByText(/This data is from .*\(\d+ minutes ago\)\. Not now\./).waitFor();
  await panel('Services').getByRole('link', { name: 'reporting' }).waitFor();
  assert.equal(await f.page.getByRole('alert').count(), 0);
  await picture('failed-refresh');
  status = 0;
  await f.page.clock.setFixedTime(Date.now());
  await button('Refresh').click();
  await notice.waitFor({ state: 'detached' });
  status = 403;
  await f.page.clock.setFixedTime(Date.now());
  await button('Refresh').click();
  await f.page.getByText('Could not load services.').waitFor();
  await f.leave();
  assert.deepEqual(f.complaints.splice(0).filter((c) => !/status of [45]03/.test(c)), []);
});

test('Back returns to the same place in a long list of errors', async () => {
  const old = spans();
  for (let i = 0; i < 50; i++) {
    const word = String.fromCharCode(103 + (i % 10), 103 + Math.floor(i / 10));
    old.add({ service: 'reporting', trace: traceID('d3', i + 1), name: 'monthly', at: minute - 5 * 3600e3, took: 1, error: `no ${word} left` });
  }
  await f.clew.push(old.otlp());
  await f.open('/errors?lookback=6h&service=reporting');
  await button('Show more of 50').click();
  await f.page.locator('.errors-list tbody tr').nth(49).waitFor();
  const top = await f.page.locator('.errors-list tbody tr').nth(40).locator('a').first().evaluate((a) => {
    a.scrollIntoView({ block: 'center' });
    const y = scrollY;
    a.click();
    return y;
  });
  assert.ok(top > 500);
  await f.page.locator('.errors-back').waitFor();
  await f.page.goBack();
  await until('the list is scrolled as before', async () => (await f.page.evaluate(() => scrollY)) === top);
});

test('on a phone, span names keep at least 15 characters', async () => {
  const narrow = [];
  for (const [i, path] of [`/trace/${late}`, `/trace/${late}?view=table`, `/compare?a=${late}&b=${usual}&rows=all`, '/breakdown?service=storefront-gateway', `/explore?q=${encodeURIComponent('{ name =~ "POST.*" }')}`, '/search?service=storefront-gateway', ofOperation('OrderService/PlaceOrder')].entries()) {
    if (i === 0) await f.open(path, { viewport: { width: 375, height: 800 } });
    else await f.page.goto(f.clew.ui + path);
    await f.page.locator('main').getByText(/search|explore/.test(path) ? 'POST /api/orders/submit' : 'RemoteService/Invoke').locator('visible=true').first().waitFor();
    await picture(`phone-${i}`);
    narrow.push(...await f.page.evaluate((where) => {
      const found = new Set();
      const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
      for (let text; (text = texts.nextNode());) {
        if (!/^(RemoteService\/|OrderService\/|POST \/api|process conf|INSERT order)/.test(text.data) || text.parentElement.closest('.sr-only, .breakdown-flame')) continue;
        const start = new Range();
        start.setStart(text, 0);
        start.setEnd(text, 15);
        for (let box = text.parentElement; box; box = box.parentElement) {
          if (getComputedStyle(box).overflowX === 'hidden' && start.getBoundingClientRect().right > box.getBoundingClientRect().right + 1) found.add(`${where}: ${text.data} in .${box.className || box.parentElement.className}`);
        }
      }
      return document.documentElement.scrollWidth > innerWidth ? [...found, `${where} scrolls sideways`] : [...found];
    }, path));
  }
  assert.deepEqual(narrow, []);
});
