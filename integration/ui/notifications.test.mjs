// Receivers and mutes on the Alerts page behind the gateway, with a stand-in for Slack.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { withPassword } from './lib/people.mjs';
import { until } from './lib/until.mjs';

let dir, clew, browser, page, complaints;

const messages = [];
const slack = createServer(async (req, res) => {
  const { text } = await json(req);
  if (req.url.startsWith('/old/')) return res.writeHead(410).end('channel_is_archived');
  messages.push(text);
  res.end('ok');
});

before(async () => {
  await new Promise((resolve) => slack.listen(0, '127.0.0.1', resolve));
  dir = mkdtempSync(join(tmpdir(), 'clew-notifications-'));
  const file = (name, content) => {
    writeFileSync(join(dir, name), JSON.stringify(content));
    return join(dir, name);
  };
  const roles = { ann: { permissions: ['read', 'alert'] }, bob: { permissions: ['read'] }, cat: { permissions: ['read', 'alert'], namespaces: ['x'] } };
  const users = Object.keys(roles);
  clew = await startClew({
    multitenancy: true,
    'findings.interval': '5s',
    'findings.history_interval': '5s',
    'ruler.receivers_file': file('receivers', {
      receivers: ['team', 'old', 'foreign'].map((name) => ({ name, slack: { url: `http://127.0.0.1:${slack.address().port}/${name}/hush` } })),
      routes: [{ receivers: ['team', 'old'], tenants: ['shop'] }, { receivers: ['foreign'], tenants: ['other'] }],
    }),
    'gateway.tenants_file': file('tenants', { tenants: [{ name: 'shop', users: users.map(withPassword) }] }),
    'gateway.rbac_file': file('rbac', {
      roles: users.map((name) => ({ name, resources: ['traces'], tenants: ['shop'], ...roles[name] })),
      roleBindings: users.map((name) => ({ name, roles: [name], subjects: [{ kind: 'user', name }] })),
    }),
  });
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.gateway));
});

afterEach(() => assert.deepEqual(complaints.splice(0).filter((c) => !/status of 502/.test(c)), []));

after(async () => {
  await browser?.close();
  await clew?.stop();
  slack.close();
  rmSync(dir, { recursive: true, force: true });
});

const button = (name, within = page) => within.getByRole('button', { name, exact: true });
const panel = () => page.getByRole('region', { name: 'Notifications' });
const row = (name) => panel().getByRole('listitem', { name, exact: true });
const muted = 'All alerts of <b>cart';

async function logIn(user) {
  await page.goto('about:blank'); // otherwise the requests of the previous page get a 401
  await page.context().clearCookies();
  await page.goto(`${clew.gateway}/api/traces/v1/shop/alerts`);
  await page.getByLabel('Name').fill(user);
  await page.getByLabel('Password').fill('open sesame');
  const status = page.waitForResponse(/api\/clew\/notifications/);
  await page.keyboard.press('Enter');
  await status;
}

async function picture(what) {
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/notifications-${what}.png` });
}

test('the test button says whether a receiver works', async () => {
  await logIn('ann');
  await button('Send a test', row('team')).click();
  await row('team').getByText('It accepted a test').waitFor();
  assert.deepEqual(messages.splice(0), ['Firing (info): A test from Clew', 'Resolved: A test from Clew']);
  await button('Send a test', row('old')).click();
  await row('old').getByText('410 Gone (channel_is_archived)').waitFor();
  assert.doesNotMatch(await page.content(), /hush|foreign/);
});

test('a mute holds an alert back', async () => {
  await button('Mute', panel()).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Duration').selectOption('4 hours');
  await button('Mute', dialog).click();
  await dialog.getByRole('checkbox', { name: 'This selects every alert' }).check();
  await dialog.getByLabel('Service', { exact: true }).fill('<b>cart');
  const anyway = dialog.getByRole('checkbox', { name: 'No known service matches “<b>cart”' });
  await anyway.waitFor();
  await button('Mute', dialog).click();
  await anyway.check();
  await dialog.getByLabel('Reason').fill('Moving the database');
  await picture('dialog');
  assert.deepEqual(await axe(page), []);
  await button('Mute', dialog).click();
  await row(muted).getByText(/by ann · Moving the database/).waitFor();
  for (const [name, service] of [['Held', '<b>cart'], ['Sent', 'pay']]) {
    const body = JSON.stringify({ name, labels: { service }, alert: { query: 'vector(1)', op: '>', threshold: 0 } });
    assert.equal((await fetch(`${clew.ui}/api/clew/rules`, { method: 'POST', headers: { 'X-Scope-OrgID': 'shop' }, body })).status, 200);
  }
  await row('team').getByText(/last delivered.*1 alert muted/).waitFor();
  assert.equal(await button('Unmute', panel()).count(), 1); // neither attempt without the tick has made a mute
  await page.getByRole('article', { name: 'Held' }).getByText('Muted until').first().waitFor();
  assert.doesNotMatch(await page.getByRole('article', { name: 'Sent' }).innerText(), /Muted/);
  await row('old').getByText('Failing').waitFor();
  assert.deepEqual(messages.splice(0), ['Firing: Sent in pay']);
  await picture('page');
  assert.deepEqual(await axe(page), []);
});

test('a reader only sees the mute, and a namespace-restricted user sees nothing', async () => {
  await logIn('bob');
  await row(muted).waitFor();
  assert.equal(await panel().getByRole('button').count(), 0);
  await logIn('cat');
  await page.getByText('Your access is restricted').waitFor();
  assert.equal(await panel().count(), 0);
});

test('the alert is sent when the mute is ended', async () => {
  await logIn('ann');
  await button('Unmute', row(muted)).click();
  await row(muted).waitFor({ state: 'detached' });
  await until('the alert arrives', () => messages.length > 0);
  assert.deepEqual(messages, ['Firing: Held in &lt;b&gt;cart']);
});

/** Sends 40 minutes of calls of a service without an environment. Those of the last 7 minutes fail. */
async function sendOutage(namespace) {
  const spans = Array.from({ length: 1200 }, (_, i) => {
    const start = BigInt(Date.now() - i * 2000) * 1_000_000n;
    const id = randomBytes(16).toString('hex');
    return { traceId: id, spanId: id.slice(16), name: 'GET /', kind: 2, status: { code: i < 210 ? 2 : 0 },
      startTimeUnixNano: String(start), endTimeUnixNano: String(start + 10_000_000n) };
  });
  const attributes = Object.entries({ 'service.name': 'api', 'service.namespace': namespace }).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const body = JSON.stringify({ resourceSpans: [{ resource: { attributes }, scopeSpans: [{ spans }] }] });
  const res = await fetch(`${clew.otlp}/v1/traces`, { method: 'POST', headers: { 'Content-Type': 'application/json', 'X-Scope-OrgID': 'shop' }, body });
  assert.equal(res.status, 200);
}

async function openIncidentOf(namespace) {
  let incident;
  await until(`${namespace}/api has an incident`, async () => {
    const { incidents } = await (await fetch(`${clew.ui}/api/clew/incidents`, { headers: { 'X-Scope-OrgID': 'shop' } })).json();
    incident = incidents.find((i) => i.finding.ownNamespace === namespace);
    return incident;
  });
  await page.goto(`${clew.gateway}/api/traces/v1/shop/incident/${incident.id}`);
}

test('the mute of an incident keeps to its service namespace and its environment', async () => {
  await sendOutage('store');
  await sendOutage('bank');
  await openIncidentOf('store');
  await button('Mute').click();
  const dialog = page.getByRole('dialog');
  assert.equal(await dialog.getByLabel('Service namespace').inputValue(), 'store');
  await dialog.getByText('All incidents of api without an environment (service namespace store)').waitFor();
  await button('Mute', dialog).click();
  await page.getByText('Muted until').first().waitFor();
  await button('Unmute').waitFor();
  await page.getByRole('region', { name: 'Timeline' }).getByText('Muted for 1 h by ann').waitFor();
  await openIncidentOf('bank');
  await button('Mute').waitFor();
  assert.equal(await page.getByText('Muted until').count(), 0);

  const body = JSON.stringify({ findings: { notify: true } });
  assert.equal((await fetch(`${clew.tempo}/api/overrides`, { method: 'PATCH', headers: { 'X-Scope-OrgID': 'shop' }, body })).status, 200);
  await until('the page for bank/api arrives', () => messages.some((text) => text.includes('bank/api')));
  await page.goto(`${clew.gateway}/api/traces/v1/shop/alerts`);
  await row('team').getByText(/1 alert muted/).waitFor();
  assert.ok(!messages.some((text) => text.includes('store/api')), String(messages));

  await page.goto(`${clew.gateway}/api/traces/v1/shop/service?name=api&serviceNamespace=bank&tab=alerts`);
  const listed = page.getByRole('region', { name: 'Alerts of incidents' });
  await listed.getByText('bank/api').first().waitFor();
  assert.doesNotMatch(await listed.innerText(), /store\/api|Unmute/);
});
