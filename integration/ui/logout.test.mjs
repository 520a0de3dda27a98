// What a browser still shows and holds after a logout. Unlike in the other tests, its back-forward cache is on.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newContext, startBrowser } from './lib/browser.mjs';
import { readers, startGateway, withPassword } from './lib/people.mjs';
import { until } from './lib/until.mjs';

const secret = 'order-of-ann';
const traceId = '7'.repeat(32);
let gateway, browser, shop;

before(async () => {
  gateway = await startGateway({
    tenants: () => [{ name: 'shop', users: [withPassword('ann'), withPassword('bob')] }],
    rbac: readers(['shop'], { kind: 'user', name: 'ann' }, { kind: 'user', name: 'bob' }),
    settings: { multitenancy: false },
  });
  shop = `${gateway.base}/api/traces/v1/shop`;
  const span = { traceId, spanId: '7'.repeat(16), name: secret, startTimeUnixNano: `${Date.now() - 2000}000000`, endTimeUnixNano: `${Date.now() - 1000}000000` };
  await gateway.clew.push({ resourceSpans: [{ resource: { attributes: [{ key: 'service.name', value: { stringValue: 'cart' } }] }, scopeSpans: [{ spans: [span] }] }] });
  browser = await startBrowser({ backForwardCache: true });
});

after(async () => {
  await browser?.close();
  await gateway?.stop();
});

async function logIn(page, name) {
  await page.goto(`${gateway.base}/password/shop/login?again=1`);
  await page.getByLabel('Name').fill(name);
  await page.getByLabel('Password').fill('open sesame');
  await page.getByRole('button', { name: 'Log in', exact: true }).click();
  await page.locator('.account').waitFor();
}

async function logOut(page) {
  await page.locator('.account summary').click();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByText('You are logged out').waitFor();
}

async function openTrace(page) {
  await page.goto(`${shop}/trace/${traceId}`);
  await page.getByText(secret).first().waitFor();
  return page;
}

/** Returns a tab in which ann has logged in. */
async function tabOfAnn(t) {
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await logIn(page, 'ann');
  return page;
}

/** Returns a function that evaluates an expression. Playwright's own loses a page that returns from the cache. */
async function evaluator(page) {
  const session = await page.context().newCDPSession(page);
  return (expression) => session.send('Runtime.evaluate', { expression, returnByValue: true }).then((r) => r.result.value, () => undefined);
}

/** Goes back, and returns the text and the title of the page that has taken the place of the logout page. */
async function back(evaluate) {
  await evaluate('history.back()');
  return until('Back shows a page', async () => {
    const text = await evaluate('document.title + document.body.innerText');
    return /Log in to|order-of/.test(text) && text;
  });
}

test('the back-forward cache is on', async (t) => {
  const page = await tabOfAnn(t);
  await page.goto(`${gateway.clew.ui}/services`);
  const evaluate = await evaluator(page);
  await evaluate("addEventListener('pageshow', (e) => { window.restored = e.persisted; })");
  await page.goto(`${gateway.clew.ui}/search`);
  await evaluate('history.back()');
  await until('a page without a login returns from the cache', () => evaluate('window.restored'));
});

test('Back shows nothing after a logout', async (t) => {
  const page = await openTrace(await tabOfAnn(t));
  const evaluate = await evaluator(page);
  await logOut(page);
  assert.match(await back(evaluate), /Log in to shop/);
});

test('Back does not show an answer of the API from the disk cache', async (t) => {
  const page = await tabOfAnn(t);
  await page.goto(`${shop}/api/traces/${traceId}`);
  const evaluate = await evaluator(page);
  await logOut(await openTrace(await page.context().newPage()));
  await page.goto(`${gateway.base}/elsewhere`);
  assert.match(await back(evaluate), /Log in to shop/);
});

test('a logout empties the other tabs and the storage', async (t) => {
  const page = await tabOfAnn(t);
  await page.goto(`${shop}/explore?${new URLSearchParams({ q: `{ name = "${secret}" }` })}`);
  const stored = () => page.evaluate(async () => JSON.stringify([{ ...localStorage }, { ...sessionStorage }, await indexedDB.databases()]));
  await until('the query is in the history', async () => (await stored()).includes('clew.history'));
  const second = await openTrace(await page.context().newPage());
  await logOut(page);
  assert.equal(await stored(), '[{},{},[]]');
  await second.getByText('Your session has ended').waitFor();
  await until('the second tab is empty', async () => !(await second.content()).includes(secret));
  assert.deepEqual(await axe(second), []);
});

test('saved queries outlast a logout, but only for their owner', async (t) => {
  const page = await tabOfAnn(t);
  const plainKey = `clew.queries ${JSON.stringify(['/api/traces/v1/shop/', 'shop', 'ann'])}`;
  await page.evaluate((key) => localStorage.setItem(key, '[{"name":"order-of-before","query":"{ true }","at":1}]'), plainKey);
  const openSaved = async () => {
    await page.goto(`${shop}/explore?${new URLSearchParams({ q: '{ name = "order-in-query" }' })}`);
    await page.getByRole('button', { name: 'Saved' }).click();
    await page.getByRole('button', { name: 'Save for the team' }).waitFor();
  };
  await openSaved();
  await page.getByLabel('Name for this query').fill('order-of-today');
  await page.getByRole('button', { name: 'Save for me' }).click();
  await page.getByText('Saved in this browser.').waitFor();
  await logOut(page);
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify({ ...localStorage })), /order|ann/);

  await logIn(page, 'bob');
  await openSaved();
  assert.equal(await page.getByText('order-of').count(), 0);
  await logIn(page, 'ann');
  await openSaved();
  await page.getByText('order-of-today').waitFor();
  await page.getByText('order-of-before').waitFor();
});

test('a tab does not go on when another user logs in', async (t) => {
  const page = await openTrace(await tabOfAnn(t));
  await logIn(await page.context().newPage(), 'bob');
  await page.getByText('Your session has ended').waitFor();
  assert.equal(await page.getByText(secret).count(), 0);
  await page.getByRole('button', { name: 'Log in again' }).click();
  await page.getByLabel('Logged in as bob').waitFor();
});
