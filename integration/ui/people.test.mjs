// What people read and where they get, when a login does not go as the first one did.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newContext, startBrowser } from './lib/browser.mjs';
import { logInAtProvider, readers, startGateway } from './lib/people.mjs';

let gateway, browser, base;
const rbac = readers(['shop', 'vault', 'bank'], { kind: 'group', name: 'shop' });

before(async () => {
  gateway = await startGateway({ tenants: (oidc) => [{ name: 'shop', oidc: oidc('shop') }, { name: 'vault', oidc: oidc('vault') }, { name: 'bank', oidc: oidc('bank', { clientID: 'other' }) }], rbac });
  base = gateway.base;
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await gateway?.stop();
});

const picture = async (page, name) => { if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/${name}.png` }); };

test('several tabs that come back at once log in, and find their pages', async () => {
  const context = await newContext(browser);
  const wanted = [1, 2, 3, 4].map((n) => `${base}/api/traces/v1/shop/search?limit=${n}`);
  const tabs = await Promise.all(wanted.map(() => context.newPage()));
  await Promise.all(tabs.map((tab, i) => tab.goto(wanted[i])));
  for (const tab of tabs.toReversed()) await logInAtProvider(tab);
  for (const [i, tab] of tabs.entries()) {
    await tab.locator('.account').waitFor();
    assert.equal(tab.url(), wanted[i]);
  }
  await context.close();
});

test('who has no role reads which name was seen, and gets in as somebody else', async () => {
  const context = await newContext(browser);
  const page = await context.newPage();
  const wanted = `${base}/api/traces/v1/shop/search?limit=7`;
  await page.goto(wanted);
  await logInAtProvider(page, 'bob');
  await page.getByText('You are logged in as “bob”, whom no role allows to read here.').waitFor();
  assert.deepEqual(await axe(page), []);
  await picture(page, 'denied');
  await page.getByRole('link', { name: 'Log in as somebody else' }).click();
  await logInAtProvider(page, 'alice');
  await page.locator('.account').waitFor();
  assert.equal(page.url(), wanted);

  // The role is taken away while the page is open.
  gateway.write('rbac_file', readers(['vault', 'bank'], { kind: 'group', name: 'shop' }));
  const said = page.getByText('No role allows "alice" to read here.').first();
  for (let tries = 0; !(await said.isVisible()); tries++) {
    assert.ok(tries < 120, `the page does not say that the role is gone: ${await page.locator('main').innerText()}`);
    await page.getByRole('button', { name: /^(Find|Search)/ }).first().click();
    await page.waitForTimeout(1000);
  }
  await picture(page, 'role-taken-away');
  await page.reload();
  await page.getByRole('link', { name: 'Go to vault' }).click(); // whose people log in as those of shop
  await page.locator('.account summary').click();
  await page.waitForURL(`${base}/api/traces/v1/vault/services`);
  gateway.write('rbac_file', rbac);

  await page.goto(`${base}/api/traces/v1/bank/search`);
  await logInAtProvider(page);
  await page.locator('.account summary').click();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByText('Ended: bank (as alice).').waitFor();
  await page.getByText('You are still logged in to shop (as alice).').waitFor();
  assert.deepEqual(await axe(page), []);
  await picture(page, 'logged-out');
  await page.getByRole('button', { name: 'Log out everywhere' }).click();
  await page.waitForURL((url) => url.href.startsWith(gateway.issuer));
  assert.deepEqual((await context.cookies(base)).filter((c) => /^clew_(?!logout_)/.test(c.name)), []);
  await context.close();
});
