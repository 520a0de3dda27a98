// The list of incidents and the page of an incident, behind the gateway.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { withPassword } from './lib/people.mjs';
import { until } from './lib/until.mjs';

const message = 'no key for @team [x](http://example.com) <b>y</b> ```';
let dir, clew, browser, page, complaints, app, start, outage, release;

async function api(route, init = {}) {
  const res = await fetch(`${clew.ui}/api/clew/${route}`, { ...init, headers: { 'X-Scope-OrgID': 'shop', ...init.headers } });
  return { status: res.status, ...await res.json() };
}

before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'clew-incident-'));
  const file = (name, content) => {
    writeFileSync(join(dir, name), JSON.stringify(content));
    return join(dir, name);
  };
  const roles = { ann: { permissions: ['read', 'alert'] }, bob: { permissions: ['read'] }, cat: { permissions: ['read', 'alert'], namespaces: ['x'] } };
  const users = Object.keys(roles);
  clew = await startClew({
    multitenancy: true,
    'ruler.evaluation_interval': '2s',
    'gateway.tenants_file': file('tenants', { tenants: [{ name: 'shop', users: users.map(withPassword) }] }),
    'gateway.rbac_file': file('rbac', {
      roles: users.map((name) => ({ name, resources: ['traces'], tenants: ['shop'], ...roles[name] })),
      roleBindings: users.map((name) => ({ name, roles: [name], subjects: [{ kind: 'user', name }] })),
    }),
  });
  for (const [name, labels] of [['Always', { service: 'checkout' }], ['Unrelated', {}]]) {
    await api('rules', { method: 'POST', body: JSON.stringify({ name, labels, alert: { query: 'vector(1)', op: '>', threshold: 0 } }) });
  }
  const end = Date.now();
  clew.load(200_000, '--tenant', 'shop', '--window', '1h',
    '--fault', 'slow service=checkout operation=PlaceOrder version=5.2.0 factor=6 from=-10m',
    '--fault', `errors service=payment share=0.9 from=-32m until=-20m message="${message}"`);
  const { findings } = await api(`findings?end=${end}&start=${end - 3600e3}`);
  outage = findings.find((f) => f.service === 'payment');
  release = findings.find((f) => f.service === 'checkout' && f.kind === 'slow');
  assert.ok(outage?.until && release, JSON.stringify(findings.map((f) => f.title)));
  await until('the rules fire', async () => (await api('alerts')).alerts.length > 1);
  app = `${clew.gateway}/api/traces/v1/shop`;
  // A fixed range, so that the traffic does not seem to stop while the test runs.
  start = `/services?start=${(end - 3600e3) * 1000}&end=${end * 1000}`;
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.gateway, { permissions: ['clipboard-read', 'clipboard-write'] }));
});

afterEach(() => assert.deepEqual(complaints.splice(0), []));

after(async () => {
  await browser?.close();
  await clew?.stop();
  rmSync(dir, { recursive: true, force: true });
});

const button = (name) => page.getByRole('button', { name, exact: true });
const panel = (name) => page.getByRole('region', { name, exact: true });
const row = (f) => page.locator('.past').getByRole('row').filter({ has: page.locator(`a[href*="/incident/${f.incidentId}"]`) });
const openList = () => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Incidents' }).click();
const countedFailures = () => panel('Numbers').locator('div', { hasText: /^Failed requests/ }).getByRole('link');
const card = (f) => panel('Incidents').locator(`a[href*="/incident/${f.incidentId}"]`);

async function logIn(user, path) {
  await page.goto('about:blank'); // otherwise the requests of the previous page get a 401
  await page.context().clearCookies();
  await page.goto(app + path);
  await page.getByLabel('Name').fill(user);
  await page.getByLabel('Password').fill('open sesame');
  await page.keyboard.press('Enter');
  await page.getByRole('navigation', { name: 'Main' }).waitFor();
}

async function inspect(what) {
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/incident-${what}.png`, fullPage: true });
  assert.deepEqual(await axe(page), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page scrolls sideways');
}

const linesIn = (part) => part.locator('.finding-lines dd').allTextContents();
const article = (f) => panel('Incidents').getByRole('article').filter({ has: page.locator(`a[href*="/incident/${f.incidentId}"]`) });

/** Opens something, and returns the finding that the server has sent for the release meanwhile. It may have grown. */
async function sentFinding(open, route) {
  const answered = page.waitForResponse(route);
  await open();
  const { findings, incidents } = await (await answered).json();
  return (findings ?? incidents.map((i) => i.finding)).find((f) => f.incidentId === release.incidentId);
}

const sentLines = async (open, route) => Object.values((await sentFinding(open, route)).lines);

test('an open incident has its severity and the server’s three lines, and an ended one its title and its cause', async () => {
  const { lines, severity } = await sentFinding(() => logIn('ann', start), /clew\/findings.*causes=true/);
  const sent = Object.values(lines);
  await article(release).filter({ hasNotText: 'Preliminary' }).waitFor();
  assert.deepEqual(await linesIn(article(release)), sent);
  assert.match(sent[1], /ll slow calls are on version 5\.2\.0/);
  assert.equal(await article(release).locator('.severity').innerText(), severity);
  assert.equal(await article(outage).locator('.finding-cause').innerText(), outage.lines.cause);
  assert.ok((await article(outage).boundingBox()).height < 72);
  await inspect('start');

  const listed = await sentLines(openList, /clew\/incidents.*examine=true/);
  await row(release).getByText(listed[2]).waitFor();
  assert.deepEqual(await linesIn(row(release)), listed);
  const own = await sentLines(() => row(release).getByRole('link').click(), /clew\/incidents\?id=/);
  await panel('Summary').waitFor();
  assert.deepEqual(await linesIn(panel('Summary')), own);
});

test('the list has columns, and its axis fits the incidents', async () => {
  await openList();
  await row(outage).waitFor();
  const cells = (await row(outage).getByRole('cell').allInnerTexts()).join('|');
  const failed = outage.lines.impact.match(/^About ([\d,]+) requests/)[1].replace(',', '\u2009');
  assert.match(cells, new RegExp(`^${outage.severity}\\|\\d\\d:\\d\\d\\|1\\d min\\|about ${failed}\\|`));
  assert.ok((await row(outage).boundingBox()).height < 96);
  assert.ok(await row(outage).locator('.finding-cause').isVisible());
  const [track, bar] = [await row(outage).locator('.incident-track').boundingBox(), await row(outage).locator('i').boundingBox()];
  assert.ok(bar.width > track.width / 6, `${bar.width} of ${track.width} pixels`);
  await inspect('list');
});

test('an incident that has alerted offers no new alert', async () => {
  for (const alerted of [false, true]) {
    await page.route('**/api/clew/findings?*', (route) => route.fulfill({ json: { findings: [{ ...release, alerted }] } }));
    await page.goto(app + start);
    await article(release).getByRole('link', { name: 'Breakdown' }).waitFor();
    assert.equal(await article(release).getByRole('link', { name: 'Create alert' }).count(), Number(!alerted));
    await page.unrouteAll();
  }
  await page.reload();
});

test('the most urgent incident that is not muted comes first, and none that pages is hidden', async () => {
  const like = (incidentId, severity, mutes) => ({ ...release, incidentId, severity, mutes });
  const findings = [like('m1', 'critical', ['m']), like('m2', 'critical', ['m']), like('a', 'major'), like('b', 'major'), like('c', 'major'), like('new', 'critical')];
  await page.route('**/api/clew/findings?*', (route) => route.fulfill({ json: { findings } }));
  for (const path of ['/services', '/map']) {
    await page.goto(app + start.replace('/services', path));
    await button('2 more').waitFor();
    const links = await panel('Incidents').locator('a[href*="/incident/"]').evaluateAll((all) => all.map((a) => a.pathname.split('/').at(-1)));
    assert.deepEqual([...new Set(links)], ['new', 'a', 'b', 'c']);
    assert.ok((await panel('Incidents').getByRole('article').first().innerText()).includes(release.lines.cause));
  }
  await page.unrouteAll();
});

test('the start page gives the all-clear only when it knows', async () => {
  const allClear = page.getByText('No incident is open');
  const held = Promise.withResolvers();
  let answer = { json: { findings: [] } };
  await page.route('**/api/clew/alerts*', (route) => route.fulfill({ json: { alerts: [] } }));
  await page.route('**/api/clew/findings?*', (route) => held.promise.then(() => route.fulfill(answer)));
  await page.goto(app + start);
  await panel('Services').waitFor();
  await page.getByText('Looking for incidents').waitFor();
  assert.equal(await allClear.count(), 0);
  await inspect('loading');
  held.resolve();
  await allClear.waitFor();
  answer = { status: 503, json: { error: 'the store is down' } };
  await page.reload();
  await page.getByText('Could not load incidents').waitFor();
  assert.equal(await allClear.count(), 0);
  assert.deepEqual(complaints.splice(0).filter((c) => !/503/.test(c)), []);
  await page.unrouteAll();
  await page.reload();
});

test('a card leads to the deployment, the alerts and the difference from before', async () => {
  await card(release).click();
  await panel('Timeline').getByText('Deployed checkout 5.2.0').waitFor();
  await panel('Timeline').getByText('Alert fired: Always').waitFor();
  assert.doesNotMatch(await panel('Timeline').innerText(), /Unrelated/);
  const change = panel('Call paths that differ').getByRole('listitem').first();
  assert.match(await change.innerText(), /^\+.*PlaceOrder/s);
  await inspect('slow');
  await change.getByRole('button').click();
  await page.getByRole('heading', { level: 1, name: 'Breakdown' }).waitFor();
  assert.ok(new URL(page.url()).searchParams.get('path'));
  await page.getByText('Before the incident').first().waitFor();
  await page.goBack();
  await page.getByRole('link', { name: 'A slow trace' }).click();
  await page.locator('.row.selected', { hasText: 'PlaceOrder' }).waitFor();
});

test('without a receiver, an incident says why it cannot be muted', async () => {
  await logIn('ann', `/incident/${release.incidentId}`);
  await button('Mute…').press('Enter');
  await page.getByRole('dialog').getByText('No route of ruler.receivers_file is for this tenant').waitFor();
  await inspect('no-mute');
  await page.keyboard.press('Escape');
});

test('the address alone gives the numbers and the exception, also as Markdown', async () => {
  await page.goto(`${app}/incident/${outage.incidentId}`);
  await page.getByRole('heading', { level: 1, name: outage.title }).waitFor();
  await panel('Summary').getByText('Details').click();
  assert.equal(await panel('Summary').locator('pre').innerText(), message);
  await countedFailures().waitFor();
  const numbers = (await panel('Numbers').innerText()).replaceAll('\u2009', '');
  assert.match(numbers, new RegExp(`Errors during it\\s+${Math.round(outage.now * 100)} %\\s+Calls\\s+${outage.calls}\\s+Failed requests\\s`));
  const impact = (await linesIn(panel('Summary')))[0].match(/^About ([\d\s,]+) requests/)[1].replace(/\D/g, '');
  assert.match(numbers, new RegExp(`Failed requests\\s+about ${impact}\\s`));
  await panel('Call paths that differ').waitFor();
  await button('Copy as Markdown').click();
  await page.getByText('Copied the incident').waitFor();
  const markdown = await page.evaluate(() => navigator.clipboard.readText());
  const block = `\n\`\`\`\`\n${message}\n\`\`\`\`\n`;
  for (const part of [block, ` incident](${page.url()})`, 'UTC: The problem ended', `/trace/${outage.example.traceId}`]) assert.ok(markdown.includes(part), `${part} is not in ${markdown}`);
  const outsideCode = markdown.replace(block, '').replace(/(?<!`)(`+)(?!`).*?(?<!`)\1(?!`)/g, '');
  assert.doesNotMatch(outsideCode, /@team|example\.com|<b>/);
  if (process.env.PICTURES) writeFileSync(`${process.env.PICTURES}/incident.md`, markdown);
});

test('all affected customers are listed, lead to their failed traces, and download as CSV', async () => {
  const { customers, count, omitted } = await api(`customers?incident=${outage.incidentId}`);
  assert.ok(customers.length > 10 && !omitted);
  await panel('Summary').getByText(/requests failed .*for .*(customers|users)/).waitFor();
  await panel('Customers').getByText(count).waitFor();
  const names = panel('Customers').locator('tbody').getByRole('link');
  await until('all customers are listed', async () => await names.count() === customers.length);
  await inspect('customers');
  const [file] = await Promise.all([page.waitForEvent('download'), button('Download CSV').click()]);
  assert.deepEqual(readFileSync(await file.path(), 'utf8').split('\r\n').slice(1, 1 + customers.length), customers.map((c) => `"=""${c.name}""",${c.requests}`));
  await names.last().click();
  await until('the traces are listed', async () => await page.locator('a.trace-row').count() === customers.at(-1).traces);
  assert.equal((await api('customers?incident=none')).status, 404);
  await page.goBack();
});

test('the page quotes a statement', async () => {
  await page.route('**/api/clew/incidents?*', async (route) => {
    const answer = await (await route.fetch()).json();
    answer.incidents[0].finding.statement = 'SELECT * FROM cards WHERE id < ?';
    await route.fulfill({ json: answer });
  }, { times: 1 });
  await page.reload();
  await panel('Summary').getByText('Details').click();
  await panel('Summary').getByText('SELECT * FROM cards WHERE id < ?').waitFor();
});

test('marks are set with the keyboard, and others see them', async () => {
  await button('Acknowledge').press('Enter');
  await panel('Timeline').getByText('Acknowledged by ann').waitFor();
  await page.keyboard.press('Tab');
  await page.keyboard.press('Space');
  await panel('Summary').getByText('Dismissed by ann').waitFor();

  await logIn('bob', start);
  await card(release).waitFor();
  assert.equal(await card(outage).count(), 0);
  await openList();
  await row(outage).getByText('Dismissed by ann').waitFor();
  await row(outage).getByRole('link').click();
  await page.getByText(/You cannot review this incident: no role allows "bob"/).waitFor();
  assert.equal(await page.evaluate(async (url) => (await fetch(url, { method: 'DELETE' })).status, `${app}/api/clew/incidents/${outage.incidentId}/review`), 403);
  assert.match(complaints.splice(0).join(), /^console: [^,]*status of 403[^,]*$/);

  await logIn('cat', `/incident/${outage.incidentId}`);
  await page.getByRole('heading', { name: 'No such incident' }).waitFor();
});

test('a mark is undone, on a phone in the dark', async () => {
  await page.setViewportSize({ width: 390, height: 844 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await logIn('ann', `/incident/${outage.incidentId}`);
  await panel('Call paths that differ').waitFor();
  await inspect('phone');
  await page.getByRole('button', { name: 'Dismiss', pressed: true }).click();
  await page.getByRole('button', { name: 'Dismiss', pressed: false }).waitFor();
  await page.goto(app + start);
  await card(outage).waitFor();
  await inspect('phone-start');
  await openList();
  await row(release).waitFor();
  await inspect('phone-list');
});

test('the API refuses what it cannot mark', async () => {
  const put = async (id, body, headers) => {
    const res = await fetch(`${clew.ui}/api/clew/incidents/${id}/review`, { method: 'PUT', body, headers: { 'X-Scope-OrgID': 'shop', ...headers } });
    return res.status;
  };
  const good = '{"status": "dismissed"}';
  assert.deepEqual([
    await put(outage.incidentId, '{"status": "fine"}'), await put(outage.incidentId, good, { Origin: 'http://example.com' }),
    await put(outage.incidentId, good, { 'X-Scope-OrgID': 'other' }), await put('7', good),
  ], [400, 403, 404, 404]);
});
