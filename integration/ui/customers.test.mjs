// The customers of a service, an operation and an SLO, below a path prefix. figures.test.mjs holds their numbers against brute force.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { oddNames, spans, traceID } from './lib/fleet.mjs';
import { settled, tableOf, textOf } from './lib/shown.mjs';
import { until } from './lib/until.mjs';

/** Each has one more request to cart than the next, and the last has the only failed one. */
const names = ['acme', '007', '=1+1', 'two\nlines', ...oddNames];
const visitors = 1010;

let clew, browser, page, complaints;
const asked = [];

before(async () => {
  [clew, browser] = await Promise.all([startClew({ 'ruler.query_offset': '0s' }), startBrowser()]);
  const all = spans();
  const at = Date.now() - 300e3;
  let traces = 0;
  const request = (service, tags, error) => {
    const parent = all.add({ service: 'gateway', resource: { 'k8s.namespace.name': 'edge' }, trace: traceID('c', ++traces), at, took: 90, tags });
    all.add({ service, resource: { 'k8s.namespace.name': 'shop' }, parent, name: 'list', took: 20 + traces % 50, error });
  };
  for (const [i, name] of names.entries()) {
    for (let n = i; n < names.length; n++) request('cart', { 'customer.id': name, 'user.id': `u${n % 2}` }, i === names.length - 1 && 'no shelf');
  }
  request('cart', {});
  for (let n = 0; n < visitors; n++) request('search', { 'user.id': `visitor-${n}` });
  await clew.push(all.otlp());
  ({ page, complaints } = await newPage(browser, clew.ui));
  page.on('request', (r) => r.url().includes('/api/clew/customers') && asked.push(r.url()));
});
afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(() => Promise.all([browser?.close(), clew?.stop()]));

const list = () => page.getByRole('region', { name: 'Customers' });
const button = (name) => page.getByRole('button', { name, exact: true });
const listed = () => list().locator('tbody th').allTextContents();

async function open(address, selector = '.customers') {
  await page.goto(`${clew.ui}${basePath}${address}`);
  await settled(page, selector);
}

async function press(control) {
  await control.focus();
  await page.keyboard.press('Enter');
}

async function downloaded() {
  const [file] = await Promise.all([page.waitForEvent('download'), press(button('Download CSV'))]);
  return readFileSync(await file.path(), 'utf8').split('\r\n');
}

test('a service reads its customers only when asked, and a name leads to its traces', async () => {
  await open('/service?name=cart', '.subject-totals');
  assert.deepEqual(asked, []);
  await press(page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Customers' }));
  await settled(page, '.customers table');
  assert.deepEqual(await listed(), names);
  const rows = await tableOf(list().locator('table'));
  assert.deepEqual([rows.acme.Requests, rows['Without a customer'].Requests, rows['All requests'].Requests], ['7', '1', '29']);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/customers.png` });
  for (const [name, traces] of [[oddNames[0], 3], ['two lines', 4], ['Without a customer', 1], [/^1 \(100/, 1]]) {
    await press(list().getByRole('link', { name }));
    await settled(page, '[data-counted]');
    await until(`${traces} traces of ${name} are listed`, async () => await page.locator('a.trace-row').count() === traces);
    await page.goBack();
  }
});

test('the order and the attribute are in the address', async () => {
  await open('/service?name=cart&operation=list&tab=customers');
  await press(button('Errors'));
  await until('the customer with the error is first', async () => (await listed())[0] === names.at(-1));
  assert.ok(await button('Errors').evaluate((b) => b === document.activeElement));
  await press(button('user.id'));
  await page.reload();
  await settled(page, '.customers table');
  assert.deepEqual([await listed(), await button('Errors').getAttribute('aria-pressed')], [['u0', 'u1'], 'true']);
});

test('the file keeps names as text', async () => {
  await open('/service?name=cart&tab=customers');
  const withoutP95 = (await downloaded()).map((line) => line.replace(/,0\.\d+$/, ''));
  assert.deepEqual(withoutP95, [
    '\ufeff"customer.id","requests","failures","p95_seconds"', '"acme",7,0', '"=""007""",6,0', '"=""=1+1""",5,0', '"two\nlines",4,0',
    '"say ""hi"" \\ <b>now</b>",3,0', `"${oddNames[1]}",2,0`, `"${oddNames[2]}",1,1`, '"Without a customer",1,0', '',
  ]);
});

test('a list that is cut says so, and its file has all', async () => {
  await open('/service?name=search&tab=customers');
  assert.match(await textOf(list().locator('.headline')), /^1010 customers by user\.id/);
  assert.match(await textOf(list().locator('.nothing')), /^Only the first 1000 are listed/);
  assert.equal((await downloaded()).filter((line) => line.includes('visitor-')).length, visitors);
  await press(page.getByRole('button', { name: /^Show up to/ }));
  await until('all are listed', async () => (await listed()).length === visitors);
});

test('an SLO lists its customers on request, also on a phone in the dark', async () => {
  const rule = { name: 'Cart', objective: { service: 'cart', target: 0.9, window: '7d' } };
  const res = await fetch(`${clew.ui}/api/clew/rules`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(rule) });
  assert.ok(res.ok, await res.text());
  asked.length = 0;
  await page.setViewportSize({ width: 375, height: 700 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await open('/objective?name=Cart', '.objective');
  assert.deepEqual(asked, []);
  await press(button('Show customers'));
  await page.reload();
  await settled(page, '.customers table');
  assert.deepEqual(await listed(), names);
  assert.ok((await downloaded()).some((line) => line.startsWith('"=""=1+1""",5,0')), 'the file lacks a customer, as text');
  for (const address of ['', '/service?name=cart&tab=customers']) {
    if (address) await open(address);
    assert.deepEqual(await axe(page), []);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page scrolls sideways');
  }
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/customers-phone.png`, fullPage: true });
});

test('a restricted user sees no names from other namespaces', async () => {
  await page.setExtraHTTPHeaders({ 'Clew-Namespaces': 'shop' });
  await open('/service?name=cart&tab=customers');
  assert.match(await textOf(list()), /^Customers No span that you may see/);
});
