// Alerts and objectives behind the gateway: from a chart to a firing alert, and what other users may do.
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { withPassword } from './lib/people.mjs';

let dir, clew, browser, page, complaints;

const service = 'pay"<b>{{ 1 }}';
const operation = 'POST /charge';

/** Three hours of calls. Half of them fail for 20 minutes two hours ago, and again since a quarter of an hour. */
function calls() {
  const now = Math.floor(Date.now() / 60e3);
  const text = (key, stringValue) => ({ key, value: { stringValue } });
  const spans = [];
  const worker = [];
  for (let m = -180; m < 10; m++) {
    for (let i = 0; i < 4; i++) {
      const start = BigInt((now + m) * 60e3 + i * 1000) * 1_000_000n;
      const span = (n, parent, name, kind, more) => ({
        traceId: (1000 + m * 4 + i).toString(16).padStart(32, 'a'), spanId: String(n).repeat(16), parentSpanId: parent ? String(parent).repeat(16) : '', name, kind,
        startTimeUnixNano: String(start + BigInt(n)), endTimeUnixNano: String(start + 50_000_000n), ...more,
      });
      const queue = { attributes: [text('messaging.system', 'kafka'), text('messaging.destination.name', 'orders')] };
      spans.push(span(1, 0, i < 3 ? operation : 'GET /health', 2, { status: { code: i < 2 && (m >= -15 || (m >= -120 && m < -100)) ? 2 : 0 } }), span(2, 1, 'send', 4, queue));
      if (m < -30) worker.push(span(3, 2, 'process', 5, queue));
    }
  }
  return { resourceSpans: [[service, spans], ['worker', worker]].map(([name, list]) => ({ resource: { attributes: [text('service.name', name)] }, scopeSpans: [{ spans: list }] })) };
}

before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'clew-alerts-'));
  const file = (name, content) => {
    writeFileSync(join(dir, name), JSON.stringify(content));
    return join(dir, name);
  };
  const roles = { ann: { permissions: ['read', 'alert'] }, bob: { permissions: ['read', 'save'] }, cat: { permissions: ['read', 'alert'], namespaces: ['x'] } };
  const users = Object.keys(roles);
  mkdirSync(join(dir, 'rules/shop'), { recursive: true });
  file('rules/shop/own.yaml', { groups: [{ name: 'g', rules: [{ alert: 'FromFile', expr: 'vector(0) > 1' }] }] });
  clew = await startClew({
    multitenancy: true, 'ruler.path': join(dir, 'rules'), 'ruler.query_offset': '0s',
    'gateway.tenants_file': file('tenants', { tenants: [{ name: 'shop', users: users.map(withPassword) }] }),
    'gateway.rbac_file': file('rbac', {
      roles: users.map((name) => ({ name, resources: ['traces'], tenants: ['shop'], ...roles[name] })),
      roleBindings: users.map((name) => ({ name, roles: [name], subjects: [{ kind: 'user', name }] })),
    }),
  });
  const res = await fetch(`${clew.otlp}/v1/traces`, { method: 'POST', headers: { 'Content-Type': 'application/json', 'X-Scope-OrgID': 'shop' }, body: JSON.stringify(calls()) });
  assert.equal(res.status, 200);
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.gateway));
});

afterEach(() => assert.deepEqual(complaints.splice(0), []));

after(async () => {
  await browser?.close();
  await clew?.stop();
  rmSync(dir, { recursive: true, force: true });
});

const go = (path, query = {}) => page.goto(`${clew.gateway}/api/traces/v1/shop/${path}?${new URLSearchParams(query)}`);
const button = (name, within = page) => within.getByRole('button', { name, exact: true });
const link = (name, within = page) => within.getByRole('link', { name, exact: true });
const row = (name) => page.getByRole('article', { name, exact: true });
// An alert is on the card of its incident, if it has one.
const firing = () => page.locator('ul.firing');
const verdict = (text) => page.locator('.alert-verdict', { hasText: text }).waitFor();

async function logIn(user) {
  await page.goto('about:blank'); // otherwise the requests of the previous page get a 401
  await page.context().clearCookies();
  await go('alerts');
  await page.getByLabel('Name').fill(user);
  await page.getByLabel('Password').fill('open sesame');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'Alerts and SLOs' }).waitFor();
}

/** With PICTURES, saves the page in both themes and on a phone. */
async function picture(what) {
  if (!process.env.PICTURES) return;
  for (const [name, colorScheme, width] of [['phone', 'light', 390], ['dark', 'dark', 1200], ['light', 'light', 1200]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 760 });
    await page.waitForTimeout(500);
    await page.screenshot({ path: `${process.env.PICTURES}/alerts-${what}-${name}.png` });
  }
}

const name = `${service} ${operation} error ratio`;

test('an alert is created from a chart in three steps, and fires on the start page and on its service', async () => {
  await logIn('ann');
  await go('service', { name: service, operation, kind: 'server' });
  await link('Create alert: Errors over time').click();
  assert.ok(await page.getByRole('radio', { name: 'Error ratio' }).isChecked());
  await picture('what');
  await button('Next').click();
  await page.getByLabel('Threshold').fill('70');
  await verdict('would not have fired');
  await page.getByLabel('Threshold').fill('many');
  await page.getByText('Enter a number').waitFor();
  await page.getByLabel('Threshold').fill('20,5 %');
  await page.getByLabel('For', { exact: true }).selectOption('Fire at once');
  await verdict(/would have fired 2 times, for [34]\d min/);
  assert.deepEqual(await axe(page), []);
  await picture('when');
  await button('Next').click();
  await page.getByLabel('Summary').fill('{{ $value }} <i>is text</i>');
  assert.equal(await page.getByLabel('Labels').inputValue(), `service=${service}`);
  await page.getByLabel('Labels').fill('team = payments');
  await picture('name');

  // Back, Forward and a reload lose nothing, not even what was entered in a later step.
  await page.goBack();
  await page.getByLabel('Threshold').waitFor();
  await page.reload();
  assert.equal(await page.getByLabel('Threshold').inputValue(), '20,5 %');
  await page.goBack();
  assert.ok(await page.getByRole('radio', { name: 'Error ratio' }).isChecked());
  await page.goBack();
  await page.getByRole('heading', { level: 1, name: operation }).waitFor();
  await page.goForward();
  await button('Next').click();
  await button('Next').click();
  await page.reload();
  assert.equal(await page.getByLabel('Labels').inputValue(), 'team = payments');
  await button('Save').click();
  await row(name).getByText('Firing').first().waitFor();
  await row(name).getByRole('img', { name: `${name} over time` }).locator('canvas').waitFor();

  await link('Services').click();
  assert.match(await firing().innerText(), /\{\{ \$value \}\} <i>is text<\/i>\s+team=payments/);
  await picture('start');
  await link('Service', firing()).click();
  await page.getByRole('heading', { level: 1, name: service }).waitFor();
  await picture('service');
  await link('Traces', firing()).click();
  await page.getByRole('heading', { name: /^\d+ traces$/ }).waitFor();
  await go('service', { name: 'worker' });
  await page.getByRole('region', { name: 'Operations' }).waitFor();
  assert.equal(await firing().count(), 0);
});

test('an objective is created from an operation', async () => {
  await go('service', { name: service, operation, kind: 'server' });
  await link('Alerts', page.getByRole('navigation', { name: 'Views' })).click();
  await row(name).waitFor();
  await link('Create SLO').click();
  await button('Next').click();
  await page.getByText(/^Proposed: 99\.5 %, because 100 % of [34]\d\d calls in calm times were good/).waitFor();
  assert.equal(await page.getByLabel('Good calls').inputValue(), '99.5');
  await page.getByLabel('Good calls').fill('99');
  await page.getByLabel('Faster than').fill('0.3 s');
  await verdict(/would have fired \d times.* were good/);
  await picture('objective');
  await button('Next').click();
  await page.getByLabel('Name').fill('Charges');
  await button('Save').click();
  await row('Charges').getByText('used up, alert firing').waitFor();
  await row('Charges').getByText('99 % good and within 300 ms over 30d').waitFor();
  await row('Charges').getByText('burning fast').waitFor();
  const { alerts } = await (await page.request.get(`${clew.gateway}/api/traces/v1/shop/api/clew/alerts`)).json();
  assert.ok(alerts.some((a) => a.labels.alertname === 'ErrorBudgetBurningSlowly'));
  assert.equal(await page.getByText('burning slowly').count(), 0);
  await link('Services').click();
  await link('Charges: error budget is burning fast', firing()).waitFor();
  assert.equal(await page.getByText('burning slowly').count(), 0);
  await link('Charges: error budget is burning fast', firing()).click();
  await page.getByRole('img', { name: 'Error budget left over time' }).locator('canvas').waitFor();
  await picture('objective-page');
});

test('the charts of queues and of Explore lead to queries that work', async () => {
  await go('dependency', { name: 'orders', kind: 'queue' });
  await link('Create alert on a growing backlog').click();
  await button('Next').click();
  await page.getByLabel('Threshold').fill('0.03');
  await verdict('would have fired once');

  await go('explore', { q: '{ status = error } | rate() by (name)' });
  await page.getByRole('link', { name: /^Create alert/ }).click();
  await button('Next').click();
  await page.getByLabel('Threshold').fill('0');
  await verdict('would have fired 2 times');

  await go('explore', { q: '{ kind = server }' });
  await link('Create alert: the matching spans').click();
  await page.getByRole('radio', { name: 'Error ratio' }).check();
  await button('Next').click();
  await verdict('would have fired 2 times');
});

test('other users see alerts, but cannot change them', async () => {
  await logIn('bob');
  await row(name).locator('canvas').waitFor();
  assert.equal(await page.getByRole('link', { name: /^(Edit|Create)$/ }).count(), 0);
  await go('alert', { service });
  await page.getByText('that takes the permissions read and alert').waitFor();
  await logIn('cat');
  await page.getByText('There are no alerts or SLOs yet').waitFor();
  await go('alert', { service });
  await page.getByText('namespace-restricted users cannot create, preview or change rules').waitFor();
});

test('stored rules are edited, exported and deleted, and rules from files are read-only', async () => {
  await logIn('ann');
  await link('Edit', row(name)).click();
  assert.ok(await page.getByRole('radio', { name: 'Error ratio' }).isChecked());
  assert.equal(await page.getByLabel('Service', { exact: true }).inputValue(), service);
  assert.equal(await page.getByLabel('Operation').locator(':checked').innerText(), `${operation} (server)`);
  await button('Next').click();
  assert.equal(await page.getByLabel('Threshold').inputValue(), '20.5');
  await page.getByLabel('Threshold').fill('90');
  await button('Next').click();
  const edited = page.url();
  await button('Save').click();
  await row(name).waitFor();

  // The address of an edit keeps its revision, so it cannot overwrite a later one.
  await page.goto(edited);
  await button('Save').click();
  await page.getByText('somebody has changed this rule since you opened it').waitFor();
  assert.deepEqual(complaints.splice(0).filter((c) => !/status of 409/.test(c)), []);
  await link('Cancel').click();
  await row(name).getByText('OK', { exact: true }).waitFor();
  await button(name).click();
  await row(name).getByText('Its rule was changed, so it may not have recovered').waitFor();
  assert.deepEqual(await row('FromFile').locator('.rule-actions').allInnerTexts(), ['From a file']);
  assert.deepEqual(await axe(page), []);
  await picture('list');

  await button('Export').click();
  await button('own.yaml').waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), button('stored-rules.yaml').click()]);
  assert.match(readFileSync(await download.path(), 'utf8'), /> 0\.9'[^]*name: 'Charges'/);
  await button('Close').click();

  await button('Delete', row(name)).click();
  await button('Delete', page.getByRole('dialog')).click();
  await row(name).waitFor({ state: 'detached' });
  await page.getByRole('region', { name: 'History of removed rules' }).getByText(name).waitFor();
});

test('a new rule counts requests, and an edit changes that for no rule', async () => {
  const url = `${clew.gateway}/api/traces/v1/shop/api/clew/rules`;
  const stored = async (name) => (await (await page.request.get(url)).json()).rules.find((r) => r.stored?.name === name).stored;
  const body = JSON.stringify({ name: 'Spans', objective: { service: 'worker', target: 0.9 } });
  await page.evaluate(([url, body]) => fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body }), [url, body]);
  for (const [name, requests] of [['Charges', true], ['Spans', undefined]]) {
    await go('alert', { id: (await stored(name)).id, step: 3, 'set.summary': 'edited' });
    await button('Save').click();
    await row(name).waitFor();
    const saved = await stored(name);
    assert.deepEqual([saved.annotations.summary, saved.requests], ['edited', requests]);
  }
});

test('rules take the selected environment, and warn about a name without calls', async () => {
  const text = (key, stringValue) => ({ key, value: { stringValue } });
  const now = Math.floor(Date.now() / 60e3);
  const resourceSpans = ['prod', 'staging'].map((environment, failing) => ({
    resource: { attributes: [text('service.name', 'cart'), text('deployment.environment.name', environment)] },
    scopeSpans: [{ spans: Array.from({ length: 40 }, (_, m) => ({
      traceId: (5000 + m * 2 + failing).toString(16).padStart(32, 'b'), spanId: '1'.repeat(16), name: 'GET /errors/404', kind: 2, status: { code: 2 * failing },
      attributes: [text('http.request.method', 'GET'), text('http.route', '/errors/404')],
      startTimeUnixNano: `${(now + m - 30) * 60}000000001`, endTimeUnixNano: `${(now + m - 30) * 60}050000000`,
    })) }],
  }));
  const res = await fetch(`${clew.otlp}/v1/traces`, { method: 'POST', headers: { 'Content-Type': 'application/json', 'X-Scope-OrgID': 'shop' }, body: JSON.stringify({ resourceSpans }) });
  assert.equal(res.status, 200);

  await go('service', { name: 'cart', environment: 'prod' });
  await link('Create alert: Errors over time').click();
  const environment = page.getByRole('main').getByLabel('Environment', { exact: true });
  assert.equal(await environment.inputValue(), 'prod');
  await picture('environment');
  await button('Next').click();
  await page.getByLabel('For', { exact: true }).selectOption('Fire at once');
  await verdict('would not have fired');
  await button('Back').click();
  await environment.selectOption('staging');
  await button('Next').click();
  await verdict('would have fired once');
  await button('Next').click();
  await button('Save').click();
  const inStaging = 'cart error ratio in staging';
  await row(inStaging).getByText('Firing').first().waitFor();
  await row(inStaging).getByText('environment=staging').waitFor();
  assert.match(await link('Traces', row(inStaging)).getAttribute('href'), /environment=staging/);

  await go('services', { environment: 'staging' });
  await firing().getByText(inStaging).waitFor();
  await go('services', { environment: 'prod' });
  await firing().getByText('Charges').first().waitFor();
  assert.equal(await firing().getByText(inStaging).count(), 0);

  await go('alert', { service: 'cart', operation: 'GET /errors/{id}', measure: 'objective', environment: 'prod' });
  await button('Next').click();
  await button('Next').click();
  await page.getByLabel('Name').fill('Not found');
  await button('Save').click();
  await row('Not found').getByText('over 30d in prod').waitFor();
  await row('Not found').locator('.rule-problem', { hasText: 'it is probably named "GET /errors/404" now' }).waitFor();
  await picture('warning');
  await link('Edit', row(inStaging)).click();
  assert.equal(await environment.inputValue(), 'staging');
});
