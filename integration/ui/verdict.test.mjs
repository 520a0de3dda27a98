// One broken release has one verdict: in the API, on the start page, on the map, in Versions, on Alerts and in its incident.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser, stopClock } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { spans, traceID } from './lib/fleet.mjs';
import { random } from './lib/traces.mjs';
import { until } from './lib/until.mjs';

let dir, clew, browser, page, complaints;

const messages = [];
const slack = createServer(async (req, res) => {
  messages.push(await text(req));
  res.end('ok');
});

const began = Math.floor(Date.now() / 60e3) * 60e3;
const broken = 'shop.v1.Cart/AddItem';

/** 2.1 equals 2.0. Long after it was released, the database makes its other operation take a second for ten minutes.
 * The canary 3.0 has no such minutes, so over its whole life it looks faster. But a third of its calls to AddItem fail. */
function rollout() {
  const out = spans();
  const rnd = random(5);
  for (let second = -4500; second < 600; second++) {
    const isCanary = second >= -900 && rnd() < 0.5;
    const version = isCanary ? '3.0' : second < -3300 ? '2.0' : '2.1';
    const name = second % 2 ? broken : 'shop.v1.Cart/GetCart';
    const took = name !== broken && second >= -2400 && second < -1800 ? 1000 : 10 + 5 * rnd();
    const error = isCanary && name === broken && rnd() < 0.35 ? 'no price' : undefined;
    const cart = { service: 'cart', resource: { 'service.version': version } };
    const parent = out.add({ ...cart, trace: traceID('c', second + 5000), name, at: began + second * 1000, took: took + 4, error });
    out.add({ ...cart, parent, name: 'SELECT', kind: 3, at: parent.at + 1, took, tags: { 'db.system.name': 'postgresql', 'server.address': 'db' } });
  }
  return out.otlp();
}

const api = async (route) => (await fetch(`${clew.ui}/api/clew/${route}`)).json();

before(async () => {
  await new Promise((resolve) => slack.listen(0, '127.0.0.1', resolve));
  dir = mkdtempSync(join(tmpdir(), 'clew-verdict-'));
  const receivers = [{ name: 'team', slack: { url: `http://127.0.0.1:${slack.address().port}/` } }];
  writeFileSync(join(dir, 'receivers'), JSON.stringify({ receivers, routes: [{ receivers: ['team'], services: ['cart'] }] }));
  clew = await startClew({
    'ruler.receivers_file': join(dir, 'receivers'), 'limits.findings.notify': true, 'findings.interval': '5s', 'findings.history_interval': '5s',
  });
  await clew.push(rollout());
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
  // Every page then asks about the same minutes, however long the test takes.
  await stopClock(page, began);
  await until('the incident has alerted', async () => (await api('incidents?firing=true')).incidents.some((i) => i.delivery.sent));
});

afterEach(() => assert.deepEqual(complaints.splice(0), []));

after(async () => {
  await browser?.close();
  await clew?.stop();
  slack.close();
  rmSync(dir, { recursive: true, force: true });
});

const go = (path) => page.goto(`${clew.ui}${basePath}/${path}`);
const region = (name) => page.getByRole('region', { name, exact: true });
const next = () => page.getByRole('button', { name: 'Next' }).click();

/** Checks a page with axe. With PICTURES, also saves it in both themes and on a phone. */
async function inspect(what) {
  assert.deepEqual(await axe(page), [], what);
  if (!process.env.PICTURES) return;
  for (const [name, colorScheme, width] of [['phone', 'dark', 390], ['light', 'light', 1360]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await page.screenshot({ path: `${process.env.PICTURES}/verdict-${what}-${name}.png`, fullPage: true });
  }
}

test('every page has the verdict and the reasons of the release check', async () => {
  const check = await api(`check?service=cart&version=3.0&end=${new Date(began).toISOString()}`);
  const reasons = check.reasons.filter((r) => r.verdict === 'fail').map((r) => r.text);
  assert.ok(reasons.some((r) => r.includes(broken)), JSON.stringify(check));
  const minutes = [];
  const agrees = (said) => {
    for (const reason of reasons) assert.ok(said.includes(reason), `“${reason}” is not in “${said}”`);
    minutes.push(/\d\d:\d\d to .*?\d\d:\d\d, against 2\.1 in the same minutes/.exec(said)[0]);
  };
  const badge = async (within) => {
    const link = within.getByRole('link', { name: /^3\.0 .*fails the check$/ }).first();
    agrees(await link.getAttribute('title'));
    return link;
  };
  const inFull = async (within) => agrees(await within.locator('.verdict-reasons', { hasText: '3.0 fails the check' }).innerText());

  await go('services');
  await badge(region('Incidents'));
  await inspect('start');
  const compared = page.waitForRequest(/api\/clew\/breakdown/);
  await (await badge(region('Services'))).click();
  await inFull(region('Release check'));
  const asked = new URL((await compared).url()).searchParams;
  const { start, end } = check.version;
  assert.deepEqual(['start', 'end', 'baselineStart', 'baselineEnd'].map((name) => Date.parse(asked.get(name))), [start, end, start, end]);
  assert.match(await page.getByText(/per request \(/).innerText(), /\(1\d(\.\d+)? ms → 1\d(\.\d+)? ms\)/);
  await inspect('badge');

  await go('map');
  await badge(region('Incidents'));

  await go('service?name=cart&lookback=2h');
  await inFull(region('Versions'));
  await region('Versions').getByText('2.1 passes the check').waitFor();
  await inspect('versions');

  await go('alerts');
  await badge(region('Alerts of incidents'));
  await region('Alerts of incidents').locator('.firing-name').click();
  await inFull(region('Release check'));
  await region('Timeline').getByText('Sent to team').waitFor();
  await inspect('incident');
  assert.equal(new Set(minutes).size, 1, minutes.join('\n'));
});

test('Alerts counts the alert of an incident, and says where it was sent', async () => {
  await go('alerts');
  await page.getByText('1 firing').waitFor();
  await region('Alerts of incidents').getByText('Sent to: team').waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /no alerts/);
  assert.ok(messages.some((m) => m.includes(broken)), messages.join('\n'));
  await go('service?name=cart&tab=alerts');
  await region('Alerts of incidents').getByText('Sent to: team').waitFor();
});

test('the form and the list say where a rule goes, or that no route matches', async () => {
  for (const [name, labels, words] of [['Routed', 'service=cart', 'Goes to: team'], ['Lost', 'service=shelf', 'No route matches']]) {
    await go(`alert?${new URLSearchParams({ of: 'query', q: 'vector(0)', 'set.threshold': '1', 'set.name': name, step: '3' })}`);
    await page.getByLabel('Labels').fill(labels);
    await page.getByRole('status').getByText(words).waitFor();
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByRole('article', { name }).getByText(words).waitFor();
  }
  await page.getByText('1 without a route').waitFor();
  await inspect('alerts');
});

test('a proposed alert fires once in its incident, and never before', async () => {
  const [{ since }] = (await api('incidents?firing=true')).incidents;
  // With this guess, the usual calls are too slow.
  await go(`alert?service=cart&operation=${broken}&kind=server&measure=p95&guess=10`);
  assert.equal(await page.locator('.alert-editor pre').isVisible(), false);
  await next();
  await page.locator('.alert-verdict', { hasText: 'would not have fired' }).waitFor();
  await inspect('proposal');

  // Half of the time, fewer calls fail than this guess says. The link of a card names the incident, and that of a chart does not.
  for (const incident of [`&watched=${since}-`, '']) {
    await go(`alert?service=cart&operation=${broken}&kind=server&measure=errors&guess=17${incident}`);
    await next();
    await page.locator('.alert-verdict', { hasText: 'would have fired once' }).waitFor();
    await region('Preview').getByText('and still firing').waitFor();
    assert.ok(Number(await page.getByLabel(/^Threshold/).inputValue()) < 17);
  }
});
