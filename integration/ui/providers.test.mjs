// A team gets in with each provider of docs/gateway.md, in a real browser, with the files that
// the page tells people to write.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { newContext, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { providers, rolesFile, tenantsFile } from './lib/manual.mjs';
import { startProvider } from './lib/provider.mjs';
import { startProxy } from './lib/proxy.mjs';
import { until } from './lib/until.mjs';

const known = JSON.parse(readFileSync(new URL('../../gateway/authn/testdata/providers.json', import.meta.url)));
const secret = 's+/ %';
const rows = [...providers()].map(([title, lines]) => ({ title, lines, name: title.toLowerCase().replaceAll(' ', '-'), like: known[title] }));
let dir, proxy, clew, browser;

before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'clew-providers-'));
  proxy = await startProxy('', ''); // the providers must know the address before the gateway is there
  for (const row of rows) {
    const path = row.lines[0].replace(/^issuerURL: https:\/\/[^/]+/, '');
    row.provider = await startProvider(row.like, { path, callback: `${proxy.url}/oidc/${row.name}/callback`, secret });
    row.origin = row.provider.origin;
    const { user, groups } = row.like;
    row.subject = groups.length ? `{kind: group, name: ${groups.at(-1)}}` : `{kind: user, name: ${user}}`;
  }
  const teams = [...rows, ...rows.filter(({ like }) => like.strictLogout).map((row) => ({ ...row, name: `${row.name}-branch` }))]; // who log in as the others do
  const settings = { multitenancy: true };
  for (const [key, text] of Object.entries({ tenants_file: tenantsFile(teams, proxy.url, secret), rbac_file: rolesFile(teams) })) {
    settings[`gateway.${key}`] = join(dir, key);
    writeFileSync(join(dir, key), text);
  }
  clew = await startClew(settings);
  proxy.target = clew.gateway;
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await clew?.stop();
  await proxy?.stop();
  for (const row of rows) row.provider?.stop();
  rmSync(dir, { recursive: true, force: true });
});

/** Opens the page of a team as a new member would, and logs in at its provider. Returns the
 * browser context, which is the same the next time. */
async function logIn(row) {
  if (row.context) return row.context;
  const context = await newContext(browser);
  await context.route(({ hostname }) => hostname !== '127.0.0.1', (r) => r.abort());
  const page = await context.newPage();
  await page.goto(`${proxy.url}/${row.name}`);
  await page.getByPlaceholder('Enter any login').fill('u1');
  await page.getByPlaceholder('and password').fill('x');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  if (row.lines.includes('prompt: consent')) await page.getByRole('button', { name: 'Continue' }).click();
  const menu = page.getByLabel(`Logged in as ${row.like.user}, tenant ${row.name}`);
  const failed = page.getByLabel('Details for your administrator');
  await menu.or(failed).first().waitFor();
  if (await failed.isVisible()) assert.fail(await page.locator('main').innerText());
  await page.waitForURL(`${proxy.url}/api/traces/v1/${row.name}/services`);
  await page.close();
  row.context = context;
  return context;
}

for (const row of rows) test(`a team logs in with ${row.title}`, () => logIn(row));

test('their sessions outlive the tokens', async () => {
  for (const row of rows) {
    const context = await logIn(row);
    await until(`the session with ${row.title} has been renewed`, async () => {
      const answer = await context.request.get(`${proxy.url}/api/traces/v1/${row.name}/api/services`, { maxRedirects: 0 });
      assert.equal(answer.status(), 200, row.title);
      return row.provider.renewals > 0;
    });
  }
});

test('who logs out everywhere has to log in at the provider again', async () => {
  const row = rows.find(({ like }) => like.strictLogout);
  const page = await (await logIn(row)).newPage();
  await page.goto(`${proxy.url}/${row.name}-branch`); // without a login
  await page.locator('.account summary').click();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('button', { name: 'Log out everywhere' }).click();
  await page.waitForURL((url) => url.origin === row.provider.origin);
  await page.getByRole('button', { name: 'Yes, sign me out' }).click();
  await page.getByText('Sign-out Success').waitFor();
  await page.goto(`${proxy.url}/${row.name}`);
  await page.getByPlaceholder('Enter any login').waitFor();
});
