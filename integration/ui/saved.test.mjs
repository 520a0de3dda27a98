// History and saved queries behind the gateway, with and without the permission to save.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { withPassword } from './lib/people.mjs';

let dir, clew, browser, page, complaints;

before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'clew-saved-'));
  const file = (name, content) => {
    writeFileSync(join(dir, name), JSON.stringify(content));
    return join(dir, name);
  };
  const may = { ann: ['read', 'save'], bob: ['read', 'write'] };
  const users = Object.keys(may);
  clew = await startClew({
    multitenancy: true,
    'gateway.tenants_file': file('tenants', { tenants: ['shop', 'bank'].map((name) => ({ name, users: users.map(withPassword) })) }),
    'gateway.rbac_file': file('rbac', {
      roles: users.map((name) => ({ name, resources: ['traces'], tenants: ['shop', 'bank'], permissions: may[name] })),
      roleBindings: users.map((name) => ({ name, roles: [name], subjects: [{ kind: 'user', name }] })),
    }),
  });
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.gateway));
});

after(async () => {
  await browser?.close();
  await clew?.stop();
  rmSync(dir, { recursive: true, force: true });
});

const slow = '{ duration > 1s }';
const name = 'slow "<b>" طلبات';
const list = (title) => page.getByRole('region', { name: title });
const button = (label) => page.getByRole('button', { name: label, exact: true });
const picture = (what) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/saved-${what}.png` });

async function open() {
  await button('Saved').press('Enter');
  await list('Team').waitFor(); // the panel's code is loaded on demand
  await list('Team').getByText('Loading…').waitFor({ state: 'hidden' });
}

/** Logs in anew in the same browser, and opens the saved queries. */
async function visit(user, tenant, q = '') {
  await page.goto('about:blank'); // otherwise the requests of the previous page get a 401
  await page.context().clearCookies();
  await page.goto(`${clew.gateway}/api/traces/v1/${tenant}/explore?${new URLSearchParams({ q })}`);
  await page.getByLabel('Name').fill(user);
  await page.getByLabel('Password').fill('open sesame');
  await page.keyboard.press('Enter');
  await open();
}

test('who may saves for the team, and for herself by keyboard', async () => {
  await visit('ann', 'shop', slow);
  await page.keyboard.press('Tab');
  await page.keyboard.type('only mine');
  await page.keyboard.press('Enter');
  await list('Mine').getByText('only mine').waitFor();
  await page.keyboard.type(` ${name} `);
  await button('Save for the team').click();
  await list('Team').getByText(name).waitFor();
  await page.keyboard.press('Escape');
  await page.reload();
  await open();
  for (const title of ['Mine', 'Team', 'History']) await list(title).getByText(slow).waitFor();
  await picture('may');
  assert.deepEqual(await axe(page), []);
});

test('another tenant has none of them', async () => {
  await visit('ann', 'bank');
  assert.equal(await page.locator('.saved-pick').count(), 0);
});

test('who may not is told so, and uses the team’s', async () => {
  await page.setViewportSize({ width: 390, height: 800 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await visit('bob', 'shop');
  await page.getByText('No role allows "bob" to change the team\'s queries').waitFor();
  assert.equal(await button('Save for the team').isDisabled(), true);
  assert.equal(await page.getByRole('button', { name: /^Delete/ }).count(), 0);
  assert.match(await page.locator('.saved-pick').innerText(), /ann, /);
  const { x, width } = await page.getByRole('dialog', { name: 'Saved queries' }).boundingBox();
  assert.ok(x >= 0 && x + width <= 390, `the panel is from ${x} to ${x + width}`);
  await picture('may-not');
  assert.deepEqual(await axe(page), []);
  await page.locator('.saved-pick').click();
  await page.waitForURL((url) => url.searchParams.get('q') === slow);
  assert.deepEqual(complaints, []);
  assert.equal(await page.evaluate(async () => (await fetch('api/clew/queries', { method: 'PUT', body: '{"name":"n","query":"{ }"}' })).status), 403);
});

test('a query of the team is deleted after a second press', async () => {
  await visit('ann', 'shop');
  await button(`Delete ${name}`).click();
  await button('Delete for all').click();
  await list('Team').getByText('None.').waitFor();
});

test('a saved query keeps its grouping and its selection, and needs no filter', async () => {
  await page.setViewportSize({ width: 1440, height: 900 });
  await visit('ann', 'bank');
  const [explore] = page.url().split('?');
  const view = { by: 'span.plan', diff: '{ status = error }' };
  await page.goto(`${explore}?${new URLSearchParams(view)}`);
  await open();
  for (const label of ['Save for me', 'Save for the team']) {
    await page.getByLabel('Name for this query').fill('plans');
    await button(label).click();
  }
  await list('Team').getByText('grouped by plan, selection: failed').waitFor();
  await picture('grouped');
  for (const title of ['Mine', 'Team']) {
    await page.goto(`${explore}?${new URLSearchParams({ q: slow, by: 'name' })}`);
    await open();
    await list(title).getByText('plans').click();
    await page.waitForURL((url) => url.searchParams.get('by') === view.by);
    assert.deepEqual(Object.fromEntries(new URL(page.url()).searchParams), view);
  }
});
