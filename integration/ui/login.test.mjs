// The login in a real browser, at a real OpenID provider.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { axe } from './lib/axe.mjs';
import { newContext, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { startProxy } from './lib/proxy.mjs';

const tenants = ['shop', 'bank', 'vault'];
let dir, provider, proxy, clew, browser, base;

before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'clew-login-'));
  const binary = join(dir, 'provider');
  const built = spawnSync('go', ['build', '-o', binary, '.'], { cwd: fileURLToPath(new URL('../oidcprovider', import.meta.url)), stdio: 'inherit' });
  assert.equal(built.status, 0);
  proxy = await startProxy('', ''); // the provider must know the address before the gateway is there
  base = proxy.url;
  provider = spawn(binary, ['-redirects', tenants.map((t) => `${base}/oidc/${t}/callback`).join()], { stdio: ['ignore', 'pipe', 'ignore'] });
  const issuer = await new Promise((resolve) => provider.stdout.once('data', (b) => resolve(String(b).trim())));
  const oidc = (t) => ({ clientID: 'clew', clientSecret: 'secret', issuerURL: issuer, redirectURL: `${base}/oidc/${t}/callback`, usernameClaim: 'name', groupClaim: 'groups' });
  const files = {
    // JSON is YAML.
    tenants_file: { tenants: tenants.map((t) => ({ name: t, oidc: oidc(t) })) },
    rbac_file: {
      roles: [{ name: 'read', resources: ['traces'], tenants: ['shop', 'bank'], permissions: ['read'] }],
      roleBindings: [{ name: 'read', roles: ['read'], subjects: [{ kind: 'group', name: 'shop' }] }],
    },
  };
  const settings = { multitenancy: true };
  for (const [key, content] of Object.entries(files)) {
    settings[`gateway.${key}`] = join(dir, key);
    writeFileSync(join(dir, key), JSON.stringify(content));
  }
  clew = await startClew(settings);
  proxy.target = clew.gateway;
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await proxy?.stop();
  await clew?.stop();
  provider?.kill();
  rmSync(dir, { recursive: true, force: true });
});

test('a person logs in, goes to another tenant, and logs out', async () => {
  const page = await (await newContext(browser)).newPage();
  const errors = [];
  page.on('pageerror', (e) => errors.push(e.message));
  page.on('console', (m) => { if (m.type() === 'error' && m.location().url.startsWith(base)) errors.push(m.text()); });
  await page.goto(`${base}/shop`);
  await page.locator('input[name=username]').fill('alice');
  await page.locator('input[name=password]').fill('verysecure');
  await page.locator('button[type=submit]').click();
  await page.waitForURL(`${base}/api/traces/v1/shop/services`);
  const menu = page.locator('.account summary');
  await menu.click();
  assert.match(await page.locator('.account .menu-list').innerText(), /^alice/);
  assert.deepEqual(await page.locator('.account .menu-list nav a').allInnerTexts(), ['bank', 'shop']); // not vault
  assert.deepEqual(await axe(page), []);
  await page.keyboard.press('Escape');
  assert.equal(await page.locator('.account .menu-list').isVisible(), false);
  await menu.click();
  await page.locator('.account .menu-list nav a', { hasText: 'bank' }).click();
  if (page.url().startsWith(base) === false) { // the provider asks again
    await page.locator('input[name=username]').fill('alice');
    await page.locator('input[name=password]').fill('verysecure');
    await page.locator('button[type=submit]').click();
  }
  await page.waitForURL(`${base}/api/traces/v1/bank/services`);
  await page.locator('.account summary').click();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByText('You are logged out').waitFor();
  await page.goto(`${base}/api/traces/v1/bank/search`);
  await page.locator('input[name=username]').waitFor(); // the login again
  assert.deepEqual(errors, []);
});

test('whose login ends while the page is open is led to a new one, and back', async () => {
  const context = await newContext(browser);
  const page = await context.newPage();
  const login = async () => {
    await page.locator('input[name=username]').fill('alice');
    await page.locator('input[name=password]').fill('verysecure');
    await page.locator('button[type=submit]').click();
    await page.locator('.account').waitFor();
  };
  await page.goto(`${base}/api/traces/v1/shop/search`);
  await login();
  const { href } = new URL(page.url());
  const find = page.getByRole('button', { name: /^(Find|Search)/ }).first();
  await find.waitFor(); // all of the page is there
  const button = await find.elementHandle(); // a request that is under way may end the page before the click
  await context.clearCookies();
  await button.evaluate((b) => b.click());
  await page.getByText('Your session has ended').waitFor();
  await page.getByRole('button', { name: 'Log in again' }).click();
  await login();
  assert.equal(new URL(page.url()).pathname, new URL(href).pathname);
  await page.getByText('Your session has ended').waitFor({ state: 'detached' });
  await context.close();
});
