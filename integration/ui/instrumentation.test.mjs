// The notices about a service's instrumentation, in a real browser.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { axe } from './lib/axe.mjs';
import { fixture } from './lib/fixture.mjs';
import { spans, traceID } from './lib/fleet.mjs';

const caller = 'web `x` <b>now</b>';
const job = `send <b>$\{HOME}</b>`;
const resource = { 'service.version': '1' };

const f = fixture(async (clew) => {
  const all = spans();
  for (let i = 0; i < 12; i++) {
    const at = Date.now() - 20 * 60e3 + i * 7e3;
    all.add({ service: caller, resource, trace: traceID('a', i), name: 'POST', kind: 3, at, took: 30, tags: { 'url.full': 'http://pay/charge' } });
    all.add({ service: 'pay', trace: traceID('b', i), name: 'POST /charge', at: at + 1, took: 28, tags: { 'url.path': '/charge' } });
    all.add({ service: 'edge', resource, trace: traceID('c', i), at: at + 1, took: 28 });
    all.add({ service: 'mailer', resource, trace: traceID('d', i), name: job, kind: 5, at, took: 9, tags: { 'acme.queue': 'mails', 'acme.job.state': 'failed' } });
  }
  await clew.push(all.otlp());
});

const panel = () => f.page.getByRole('region', { name: 'Instrumentation' });

test('a notice has its count, its remedy and both halves of a broken trace', async () => {
  await f.open('/service?name=pay');
  await panel().waitFor();
  const titles = await panel().locator('summary').allInnerTexts();
  assert.deepEqual(titles, [`12 calls from ${caller} to pay lost their trace context`, '12 spans have no version (of 12)']);
  await panel().locator('summary').first().click();
  await panel().locator('code', { hasText: 'OTEL_PROPAGATORS' }).waitFor();
  assert.deepEqual(await panel().getByRole('link').allInnerTexts(), [`${caller} › POST`, 'pay › POST /charge']);
  assert.deepEqual(await axe(f.page), []);
  await panel().getByRole('link').last().click();
  await f.page.waitForURL(/\/trace\/b\w+\?span=/);
  assert.match(await f.selected().innerText(), /POST \/charge/);
});

test('the page does not wait for the check, and shows nothing for a healthy service', async () => {
  await f.open('/upload');
  const held = new Promise((resolve) => f.page.route('**/api/clew/instrumentation?*', resolve));
  await f.page.goto(`${f.clew.ui}/service?name=edge`);
  await f.page.getByRole('region', { name: 'Operations' }).waitFor();
  const route = await held;
  const response = await route.fetch();
  assert.deepEqual(await response.json(), { notices: [] });
  await route.fulfill({ response });
  await f.page.waitForLoadState('networkidle');
  assert.equal(await panel().count(), 0);
});

test('the page says if only a sample was free of faults', async () => {
  await f.open('/upload');
  await f.page.route('**/api/clew/instrumentation?*', (route) => route.fulfill({ json: { notices: [], screened: true } }));
  await f.page.goto(`${f.clew.ui}/service?name=edge`);
  await panel().getByText('A sample of the spans shows no faults.').waitFor();
});

test('a blind spot has its statements and its dismissal, also on the page of the operation', async () => {
  await f.open('/service?name=mailer');
  await panel().waitFor();
  assert.deepEqual(await panel().locator('summary').allInnerTexts(), ['12 requests count as successful, although their spans show a failure', '12 runs of a consumer name no queue']);
  const [statements, dismissal] = await panel().locator('details').first().locator('pre').allInnerTexts();
  assert.match(statements, /\n {6}- statements: \['set\(span\.status\.code, STATUS_CODE_ERROR\) where .*"acme\.job\.state".*'\]$/);
  assert.equal(dismissal, 'limits:\n  metrics:\n    dismissed_notices:\n      - "mailer | send <b>*{HOME}</b> => hidden-failures"');
  assert.deepEqual(await axe(f.page), []);
  await f.page.getByRole('region', { name: 'Operations' }).getByRole('link', { name: job, exact: true }).click();
  await f.page.waitForURL(/operation=/);
  await panel().getByText('12 requests count as successful').waitFor();
});

test('an SLO and an alert that cannot fail say so in their previews and on their pages', async () => {
  for (const [measure, what] of [['objective', 'SLO'], ['errors', 'alert']]) {
    await f.open(`/alert?of=service&service=mailer&measure=${measure}`);
    await f.page.getByRole('button', { name: 'Next' }).click();
    await f.page.getByRole('region', { name: 'Preview' }).getByText(`The ${what} cannot see failures`).waitFor();
    await f.page.getByRole('button', { name: 'Next' }).click();
    await f.page.getByRole('button', { name: 'Save' }).click();
    await f.page.waitForURL(/\/alerts/);
  }
  const warned = async () => (await (await fetch(`${f.clew.ui}/api/clew/rules`)).json()).rules.filter((r) => r.warnings?.some((w) => w.includes('cannot see'))).length;
  while (await warned() < 2) await setTimeout(200);
  await f.open('/alerts');
  await f.page.getByText('the alert cannot see failures').waitFor();
  await f.open(`/objective?name=${encodeURIComponent('mailer SLO')}`);
  await f.page.getByText('the SLO cannot see failures').first().waitFor();
  await panel().getByText('STATUS_CODE_ERROR').waitFor();
  assert.equal(await panel().locator('summary').count(), 1);
  assert.deepEqual(await axe(f.page), []);
});
