// The gateway under a path, behind proxies that take it away or leave it.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { newContext, startBrowser } from './lib/browser.mjs';
import { logInAtProvider, readers, startGateway, withPassword } from './lib/people.mjs';

let browser;
before(async () => { browser = await startBrowser(); });
after(() => browser?.close());

for (const keep of [false, true]) {
  test(`a person logs in and out behind a proxy that ${keep ? 'leaves' : 'takes away'} the prefix`, async (t) => {
    const gateway = await startGateway({
      prefix: '/team/clew', keep, settings: { 'gateway.base_path': '/team/clew' },
      tenants: (oidc) => [{ name: 'shop', users: [withPassword('ann')], oidc: oidc('shop') }, { name: 'bank', oidc: oidc('bank') }],
      rbac: readers(['shop', 'bank'], { kind: 'user', name: 'ann' }, { kind: 'group', name: 'shop' }),
    });
    t.after(() => gateway.stop());
    const { base } = gateway;
    const context = await newContext(browser);
    const page = await context.newPage();
    const elsewhere = [];
    page.on('request', (r) => { if (!r.url().startsWith(`${base}/`) && !r.url().startsWith(gateway.issuer) && !r.url().startsWith('data:')) elsewhere.push(r.url()); });
    await page.goto(`${base}/shop`);
    await page.getByRole('link', { name: 'Log in with 127.0.0.1' }).click();
    await logInAtProvider(page);
    await page.locator('.account summary').click();
    await page.waitForURL(`${base}/api/traces/v1/shop/services`);
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByText('Ended: shop (as alice).').waitFor();
    await page.getByRole('link', { name: 'Log in again' }).click();
    await page.getByLabel('Name').fill('ann');
    await page.getByLabel('Password').fill('open sesame');
    await page.getByRole('button', { name: 'Log in', exact: true }).click();
    await page.locator('.account').waitFor();
    await page.waitForURL(`${base}/api/traces/v1/shop/services`);
    assert.deepEqual((await context.cookies(`${base}/`)).map((c) => c.path), ['/team/clew/', '/team/clew/']); // the session, and the mark of the logout
    assert.deepEqual(elsewhere, []);
    await context.close();
  });
}
