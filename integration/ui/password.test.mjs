// People with a password, in a real browser.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newContext, startBrowser } from './lib/browser.mjs';
import { logInAtProvider, readers, startGateway, withPassword } from './lib/people.mjs';
import { bigTrace } from './lib/traces.mjs';

let gateway, browser, base;

before(async () => {
  gateway = await startGateway({
    tenants: (oidc) => [{ name: 'shop', users: [withPassword('ann')] }, { name: 'bank', users: [withPassword('ann')], oidc: oidc('bank') }],
    rbac: readers(['shop', 'bank'], { kind: 'user', name: 'ann' }, { kind: 'group', name: 'shop' }),
  });
  base = gateway.base;
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await gateway?.stop();
});

const fill = async (page, name, password) => {
  await page.getByLabel('Name').fill(name);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in', exact: true }).click();
};

test('a person with a password is told that it is wrong, logs in, and logs out', async () => {
  const context = await newContext(browser);
  const page = await context.newPage();
  const wanted = `${base}/api/traces/v1/shop/search?lookback=2d&limit=7`;
  await page.goto(wanted);
  assert.equal(await page.getByLabel('Name').evaluate((e) => e === document.activeElement), true);
  assert.deepEqual(await axe(page), []);
  await fill(page, 'ann', 'open barley');
  await page.getByRole('alert').getByText('is wrong').waitFor();
  assert.equal(await page.getByLabel('Name').inputValue(), 'ann');
  assert.equal(await page.getByLabel('Password').inputValue(), '');
  assert.deepEqual(await axe(page), []);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/password.png` });
  await fill(page, 'ann', 'open sesame');
  await page.locator('.account').waitFor();
  assert.equal(page.url(), wanted);

  // Its session ends while the page is open.
  const find = page.getByRole('button', { name: /^(Find|Search)/ }).first();
  await find.waitFor(); // its script takes a login too
  const button = await find.elementHandle(); // a request that is under way may end the page before the click
  await context.clearCookies();
  await button.evaluate((b) => b.click());
  await page.getByText('Your session has ended').waitFor();
  await page.getByRole('button', { name: 'Log in again' }).click();
  await fill(page, 'ann', 'open sesame');
  await page.locator('.account summary').click();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByText('You are logged out').waitFor();
  await page.goto(wanted);
  await page.getByLabel('Password').waitFor();
  await context.close();
});

test('a tenant with a provider beside passwords lets people choose', async () => {
  const context = await newContext(browser, { colorScheme: 'dark' });
  const page = await context.newPage();
  const wanted = `${base}/api/traces/v1/bank/search?limit=7`;
  await page.goto(wanted);
  assert.deepEqual(await axe(page), []);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/password-or-provider.png` });
  await page.getByRole('link', { name: 'Log in with 127.0.0.1' }).click();
  await logInAtProvider(page);
  await page.locator('.account').waitFor();
  assert.equal(page.url(), wanted);
  await context.close();
});

test('on a phone the top bar reaches every page and the manual, and nothing in it overlaps', async () => {
  const context = await newContext(browser);
  const page = await context.newPage();
  // The bar at its fullest: with Models, environments, a fixed range and the account.
  await page.route('**/api/clew/llm?*', (route) => route.fulfill({ json: { exists: true } }));
  await page.route('**/api/clew/environments?*', (route) => route.fulfill({ json: { environments: ['production', 'staging'].map((name) => ({ name, spans: 1 })) } }));
  await page.goto(`${base}/api/traces/v1/shop/services?start=1000000000000000&end=1000090000000000`);
  await fill(page, 'ann', 'open sesame');
  await page.getByRole('link', { name: 'Models' }).waitFor();
  await page.locator('.environment-picker').waitFor();
  await page.getByLabel('Theme and help').click();
  assert.match(await page.getByRole('link', { name: 'Manual' }).getAttribute('href'), /\/docs/);
  await page.keyboard.press('Escape');
  for (const width of [320, 390, 700, 1024, 1180, 1366]) {
    await page.setViewportSize({ width, height: 800 });
    const faults = await page.locator('.topbar').evaluate((bar) => {
      const boxes = [...bar.querySelectorAll(':scope > nav a, :scope > a, button, select, input, summary, .zone')]
        .filter((e) => e.checkVisibility()).map((e) => ({ name: e.ariaLabel ?? e.textContent, at: e.getBoundingClientRect() }));
      const overlap = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1;
      const below = document.querySelector('main').getBoundingClientRect().top;
      return boxes.filter((a) => a.at.right > innerWidth || a.at.bottom > below || boxes.some((b) => a !== b && overlap(a.at, b.at))).map((a) => a.name);
    });
    assert.deepEqual(faults, [], `at ${width} pixels`);
  }
  await context.close();
});

const chooseTenant = async (page, name) => {
  await page.getByRole('textbox', { name: 'Tenant' }).fill(name);
  assert.deepEqual(await axe(page), []);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/tenant-${name}.png` });
  await page.keyboard.press('Enter');
};

test('a link without a tenant asks for one, and leads through the login to its page', async () => {
  const context = await newContext(browser);
  const page = await context.newPage();
  await page.goto(`${base}/search?lookback=2d&limit=7`);
  await chooseTenant(page, 'shop');
  await fill(page, 'ann', 'open sesame');
  await page.locator('.account').waitFor();
  assert.equal(page.url(), `${base}/api/traces/v1/shop/search?lookback=2d&limit=7`);
  await context.close();
});

test('without the gateway, the UI asks for the tenant and keeps it in the address', async () => {
  const id = '7'.repeat(32);
  const headers = { 'Content-Type': 'application/json', 'X-Scope-OrgID': 'acme' };
  assert.equal((await fetch(`${gateway.clew.otlp}/v1/traces`, { method: 'POST', headers, body: JSON.stringify(bigTrace(5, id)) })).status, 200);
  const context = await newContext(browser);
  const page = await context.newPage();
  await page.goto(`${gateway.clew.ui}/trace/${id}`);
  const found = page.waitForResponse((res) => res.url().includes(`traces/${id}`) && res.ok());
  await chooseTenant(page, 'acme');
  await found;
  await page.getByRole('link', { name: 'Clew: start page' }).click();
  assert.equal(new URL(page.url()).searchParams.get('org'), 'acme');
  await page.locator('.health tbody th a').first().click();
  const listed = page.waitForRequest(/api\/clew\/spans\?/);
  await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Traces' }).click();
  assert.equal(new URL((await listed).url()).searchParams.get('role'), 'request', 'the tenant has changed what the tab lists');
  await page.getByRole('link', { name: 'acme', exact: true }).click();
  await page.getByRole('heading', { name: 'Choose a tenant' }).waitFor();
  assert.equal(await page.getByText('no org id').count(), 0);
  await context.close();
});
