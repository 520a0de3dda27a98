// The breakdown, dependency, model, search and service pages behind the gateway and a prefix, also for a namespace-restricted user.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { newContext, startBrowser } from './lib/browser.mjs';
import { startGateway, withPassword } from './lib/people.mjs';

let gateway, browser, app;
const traceId = 'feed'.padStart(32, '0');
const list = (o) => Object.entries(o).map(([key, stringValue]) => ({ key, value: { stringValue } }));

/** A service in a namespace of the same name. It queries a database five times, and calls a model. */
function service(name, id, parentSpanId) {
  const start = Date.now() - 120_000;
  const spanId = (n) => `${id}${n}`.padStart(16, '0');
  const span = (n, kind, operation, from, to, attributes = {}) => ({
    traceId, spanId: spanId(n), parentSpanId: n ? spanId(0) : parentSpanId, kind, name: operation,
    startTimeUnixNano: `${start + from}000000`, endTimeUnixNano: `${start + to}000000`, attributes: list(attributes),
  });
  const spans = [
    span(0, 2, `work of ${name}`, 0, 100, { 'customer.id': `customer_secret_of_${name}` }),
    ...[1, 2, 3, 4, 5].map((n) => span(n, 3, 'query', 10 * n, 10 * n + 9, { 'db.system.name': 'postgresql', 'server.address': 'pg', 'db.query.text': `SELECT secret_of_${name} FROM t WHERE id = ${n}` })),
    span(6, 3, 'chat', 60, 90, { 'gen_ai.request.model': `model_secret_of_${name}`, 'gen_ai.conversation.id': 'talk', 'gen_ai.usage.input_tokens': '7', 'gen_ai.prompt': `Tell the secret_of_${name}` }),
  ];
  return { resource: { attributes: list({ 'service.name': name, 'k8s.namespace.name': name }) }, scopeSpans: [{ spans }] };
}

before(async () => {
  const role = (name, permission, more) => ({ name, resources: ['traces'], tenants: ['shop', 'annex'], permissions: [permission], ...more });
  const binding = (role, name) => ({ name: role, roles: [role], subjects: [{ kind: 'user', name }] });
  gateway = await startGateway({
    prefix: '/team/clew', settings: { 'gateway.base_path': '/team/clew' },
    tenants: () => [
      { name: 'shop', users: [withPassword('ann'), withPassword('tim')], tokens: [{ subject: 'app', sha256: createHash('sha256').update('hush').digest('hex') }] },
      { name: 'annex', users: [withPassword('ann')] },
    ],
    rbac: {
      roles: [role('read', 'read'), role('some', 'read', { namespaces: ['cart'] }), role('write', 'write')],
      roleBindings: [binding('read', 'ann'), binding('some', 'tim'), binding('write', 'app')],
    },
  });
  app = `${gateway.base}/api/traces/v1/shop`;
  const body = JSON.stringify({ resourceSpans: [service('cart', 'a'), service('bank', 'b', 'a0'.padStart(16, '0'))] });
  const res = await fetch(`${app}/v1/traces`, { method: 'POST', headers: { 'Content-Type': 'application/json', Authorization: 'Bearer hush' }, body });
  assert.equal(res.status, 200, await res.text());
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await gateway?.stop();
});

test('behind the gateway, a browser remembers the namespaces of each user', async (t) => {
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  const shownNamespaces = async () => {
    await page.waitForURL((url) => url.pathname.endsWith('/services'));
    await page.getByRole('navigation', { name: 'Main' }).waitFor();
    return new URL(page.url()).searchParams.get('namespaces') ?? '';
  };
  const logIn = async (user, tenant) => {
    await page.goto(`${gateway.base}/${tenant}`);
    await page.getByLabel('Name').fill(user);
    await page.getByLabel('Password').fill('open sesame');
    await page.getByRole('button', { name: 'Log in', exact: true }).click();
    return shownNamespaces();
  };

  assert.equal(await logIn('ann', 'shop'), '');
  await page.getByRole('combobox', { name: 'Namespaces' }).selectOption('bank');
  await context.clearCookies();
  assert.equal(await logIn('tim', 'shop'), '');
  await context.clearCookies();
  assert.equal(await logIn('ann', 'shop'), 'bank');
  assert.equal(await logIn('ann', 'annex'), '');
  for (const [address, want] of [[app, 'bank'], [`${app}/`, 'bank'], [`${gateway.base}/shop/`, 'bank'], [`${app}/services`, '']]) {
    await page.goto(address);
    assert.equal(await shownNamespaces(), want, address);
  }
  for (const from of ['shop', 'annex']) {
    await page.goto(`${gateway.base}/${from}/services`);
    await page.locator('.account summary').click();
    await page.getByRole('navigation', { name: 'Tenants' }).getByRole('link', { name: 'shop' }).click();
    await page.waitForURL(`${app}/services?namespaces=bank`);
  }
});

for (const [user, seesBank] of [['ann', true], ['tim', false]]) {
  test(`behind the gateway, the pages show statements and messages of ${seesBank ? 'all namespaces' : 'one namespace'}`, async (t) => {
    const context = await newContext(browser);
    t.after(() => context.close());
    const page = await context.newPage();
    await page.goto(`${app}/breakdown?service=cart`);
    await page.getByLabel('Name').fill(user);
    await page.getByLabel('Password').fill('open sesame');
    const complaints = [];
    page.on('pageerror', (e) => complaints.push(e.message));
    page.on('response', (r) => { if (r.status() >= 400 || !r.url().startsWith(`${gateway.base}/`)) complaints.push(`${r.status()} ${r.url()}`); });
    await page.getByRole('button', { name: 'Log in', exact: true }).click();

    const check = async (text) => {
      await page.getByText(text('cart')).first().waitFor();
      if (seesBank) await page.getByText(text('bank')).first().waitFor();
      else assert.doesNotMatch(await page.content(), /secret_of_bank/);
      const links = await page.locator('main a[href]').evaluateAll((all) => all.map((a) => a.href));
      assert.deepEqual(links.filter((href) => !href.startsWith(`${app}/`)), []);
    };
    await check((name) => `SELECT secret_of_${name}`);
    await page.getByRole('link', { name: 'Example' }).first().click();
    await page.getByRole('tab', { name: 'Conversation' }).click();
    await check((name) => `Tell the secret_of_${name}`);

    const nav = page.getByRole('navigation', { name: 'Main' });
    await nav.getByRole('link', { name: 'Map' }).click();
    await page.locator('.map-box.database').click();
    await check((name) => `SELECT secret_of_${name} FROM t WHERE id = ?`);
    const shares = await page.locator('.statements .share').allInnerTexts();
    assert.deepEqual(shares.map(parseFloat), seesBank ? [50, 50] : []);
    assert.equal(await page.getByText('external services are hidden from you, except in the namespace cart').count(), seesBank ? 0 : 1);
    assert.equal(await nav.getByRole('link', { name: /^(Usage|Archive)$/ }).count(), seesBank ? 2 : 0);

    await nav.getByRole('link', { name: 'Models' }).click();
    await check((name) => `model_secret_of_${name}`);
    await page.keyboard.press('4');
    await page.getByRole('link', { name: 'talk', exact: true }).click();
    await check((name) => `Tell the secret_of_${name}`);

    for (const list of ['search?', 'traces?q={}&']) {
      await page.goto(`${app}/${list}values=all`);
      await check((name) => new RegExp(`^model_secret_of_${name}$`));
    }

    await page.goto(`${app}/service?name=cart&tab=customers`);
    await page.getByRole('link', { name: 'customer_secret_of_cart' }).waitFor();
    await page.goto(`${app}/service?name=cart`);
    await page.getByRole('group', { name: 'Compare with' }).getByRole('button', { name: /week/i }).click();
    await page.locator('.comparison-label').getByText(/^No calls are stored for /).waitFor();

    await page.goto(`${app}/errors?outcome=refused`);
    await page.locator('.errors-none').getByText(seesBank ? 'No span was refused' : 'Refusals and cancellations are hidden from you').waitFor();
    await page.goto(`${app}/trace/${traceId}?view=logs`);
    await page.getByText(seesBank ? 'This trace has no log records' : 'Log records are hidden from you').waitFor();
    assert.equal(await page.getByText('has no log records').count(), seesBank ? 1 : 0);

    await page.goto(`${app}/models?end=1000000000000000`);
    await page.getByRole('button', { name: 'Go to the newest spans' }).click();
    await check((name) => `model_secret_of_${name}`);
    assert.deepEqual(complaints, []);
  });
}
