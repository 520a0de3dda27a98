// Refused and cancelled requests, and the notices about requests, in a real browser.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { startClew } from './lib/clew.mjs';
import { fixture } from './lib/fixture.mjs';
import { spans, traceID } from './lib/fleet.mjs';
import { settled, tableOf, textOf } from './lib/shown.mjs';

// As in the recordings: Django gives a 404 the error status, and Micrometer has a 500 only in an attribute of its own.
const django = (code) => ({ 'http.method': 'GET', 'http.route': '/books/{id}', 'http.status_code': code });
const micrometer = { method: 'GET', uri: '/orders/{id}', status: '500', outcome: 'SERVER_ERROR', exception: 'none' };

const f = fixture(async (clew) => {
  const all = spans();
  const began = Date.now() - 20 * 60e3;
  const codes = [...Array(8).fill(200), ...Array(5).fill(404), ...Array(3).fill(499), 500, 500];
  for (const [i, code] of codes.entries()) {
    const error = code === 404 || code === 500 ? `answered ${code}` : undefined;
    const page = all.add({ service: 'web', trace: traceID(`a${code}`, i), name: 'GET /', at: began + i * 7e3, took: 40, tags: { 'http.method': 'GET', 'http.status_code': 200 } });
    const call = all.add({ service: 'web', parent: page, name: 'GET', kind: 3, took: 35, tags: { 'http.method': 'GET', 'http.status_code': code }, error });
    all.add({ service: 'library', resource: { 'service.version': '7' }, parent: call, name: 'GET /books/{id}', took: 30, tags: django(code), error });
    all.add({ service: 'orders', trace: traceID('b', i), name: 'http get /orders/{id}', at: began + i * 7e3, took: 30, tags: micrometer });
  }
  // The span of the command that has started the server never ends.
  const command = { id: 'c'.repeat(16), trace: traceID('c', 1) };
  for (let i = 0; i < 120; i++) {
    all.add({ service: 'rooms', parent: command, name: 'GET /books/{id}', kind: 1, at: began + i * 5e3, took: 30, tags: django(200) });
  }
  await clew.push(all.otlp());
});

const region = (name) => f.page.getByRole('region', { name, exact: true });

async function follow(link, spansBehind) {
  await link.click();
  assert.equal(await f.page.locator('[data-counted]').getAttribute('data-counted'), String(spansBehind));
}

test('each count of refused and cancelled requests leads to those spans', async () => {
  const places = [
    ['/services', 'Services'], ['/service?name=library', 'Errors'], ['/service?name=library', 'Operations'], ['/service?name=library', 'Callers'],
    ['/service?name=library', 'Versions'], ['/service?name=web', 'Callees'], ['/map', 'Calls between services'],
  ];
  for (const [path, panel] of places) {
    await f.open(path);
    await follow(region(panel).getByRole('link', { name: '5 refused' }).first(), 5);
    assert.match(await region('Traces').getByRole('heading').first().innerText(), /^Refused: /);
    await f.page.goBack();
    await follow(region(panel).getByRole('link', { name: '3 cancelled' }).first(), 3);
  }
  await f.open('/service?name=library');
  await region('Callers').getByRole('link', { name: '5 refused' }).waitFor();
  assert.deepEqual(await axe(f.page), []);
});

test('Errors has the failures, and the refusals apart', async () => {
  await f.open('/errors?service=library');
  await f.page.locator('.errors-sum').getByRole('link', { name: '2 spans' }).waitFor();
  await f.page.getByRole('button', { name: 'Refused' }).click();
  await follow(f.page.locator('.errors-sum').getByRole('link', { name: '5 spans' }), 5);
  await f.open('/errors?service=orders');
  await f.page.getByRole('link', { name: /HTTP 500/ }).click();
  await follow(f.page.getByRole('link', { name: '18 spans' }), 18);
});

test('Errors only, the badges and the tab Failed agree', async () => {
  await f.open('/search?service=library');
  await f.page.getByLabel('Errors only').check();
  await f.page.getByRole('button', { name: 'Find traces' }).click();
  await f.page.getByRole('heading', { name: '2 traces', exact: true }).waitFor();
  await f.open('/search?service=orders&tags=error%3Dtrue');
  await f.page.getByRole('heading', { name: '18 traces', exact: true }).waitFor();
  await f.open(`/search?traceID=${traceID('a404', 8)}&traceID=${traceID('b', 0)}`);
  await f.page.locator('a.trace-row').nth(1).waitFor();
  assert.deepEqual((await f.page.locator('.trace-row .badge').allInnerTexts()).map((text) => text.trim()).sort(), ['200', 'Failed']);
  await f.open('/errors?service=web');
  await f.page.locator('.errors-sum').getByRole('link', { name: '2 spans' }).waitFor();
});

test('both downloads of a trace have its spans once, and its errors', async () => {
  const files = [];
  for (const id of [traceID('a404', 8), traceID('b', 0)]) {
    await f.open(`/trace/${id}?view=json`);
    for (const [form, mark] of [['OTLP', '"resourceSpans"'], ['Jaeger', '"traceID"']]) {
      await f.page.getByRole('button', { name: form }).click();
      await f.page.locator('.json-line', { hasText: mark }).first().waitFor();
      const [download] = await Promise.all([f.page.waitForEvent('download'), f.page.getByRole('button', { name: 'Download' }).click()]);
      files.push({ name: download.suggestedFilename(), mimeType: 'application/json', buffer: await readFile(await download.path()) });
    }
  }
  await f.open('/upload');
  await f.page.locator('input[type=file]').setInputFiles(files);
  const counts = async (name) => (await f.page.getByRole('row', { name }).getByRole('cell').allInnerTexts()).slice(-2).map(Number);
  await f.page.getByRole('row', { name: /orders/ }).waitFor();
  assert.deepEqual([await counts(/web/), await counts(/orders/)], [[3, 0], [1, 1]]);
});

test('the trace page and Explore go by the outcome, not by the status', async () => {
  const details = () => f.page.getByRole('complementary', { name: 'Span details' });
  await f.open(`/trace/${traceID('a404', 8)}`);
  await f.rows().last().click();
  await details().getByText('refused, HTTP 404').waitFor();
  assert.equal(await f.page.locator('.mark.error').count(), 0);
  await f.open(`/trace/${traceID('b', 0)}`);
  await details().getByText('failed, HTTP 500').waitFor();
  assert.equal(await f.page.locator('.mark.error').count(), 1);
  await f.open('/explore?q={ resource.service.name = "library" }');
  await f.page.locator('a[data-count="2"]').first().waitFor();
});

test('Explore follows the outcomes that the tenant has set', async (t) => {
  const clew = await startClew({ 'limits.metrics.outcomes': '["library | * | 404 => failed", "library | * | 500 => ok"]' });
  t.after(() => clew.stop());
  const all = spans();
  const at = Date.now() - 20 * 60e3;
  for (const [i, code] of [200, 404, 404, 404, 429, 500].entries()) {
    all.add({ service: 'library', trace: traceID('d', i), name: 'GET /books/{id}', at: at + i, took: code, tags: django(code), error: code === 200 ? undefined : 'no' });
  }
  all.add({ service: 'rooms', trace: traceID('e', 0), name: 'GET /books/{id}', at: at + 9, took: 501, tags: django(500), error: 'no' });
  all.add({ service: 'rooms', trace: traceID('e', 1), name: 'tidy', kind: 1, at: at + 10, took: 7 });
  await clew.push(all.otlp());

  await f.open('/explore?by=resource.service.name', {}, clew.ui);
  await settled(f.page, '.explore-groups table');
  assert.match(await textOf(f.page.locator('.explore-heat .panel-head')), /8 spans.* 4 failed/);
  const groups = await tableOf(f.page.locator('.explore-groups table'));
  assert.deepEqual([groups.library.Spans, groups.library.Errors, groups.rooms.Spans, groups.rooms.Errors], ['6', '50 % · 3', '2', '50 % · 1']);
  const durations = (rows) => rows.locator('td:nth-child(2)').allInnerTexts().then((texts) => texts.map((text) => parseInt(text, 10)));
  const listed = f.page.locator('.explore-matches tbody tr');
  assert.deepEqual(await durations(listed.filter({ has: f.page.locator('.match-failed') })), [501, 404, 404, 404]);

  await f.page.getByRole('button', { name: 'Failed spans' }).click();
  await f.page.getByText('Selected: failed').waitFor();
  await settled(f.page, '.explore-matches tbody');
  assert.deepEqual(await durations(listed), [501, 404, 404, 404]);

  await f.page.getByLabel('Measure').selectOption('errors');
  await settled(f.page, '.explore-metrics table');
  assert.equal(await f.page.getByLabel('Measure').inputValue(), 'errors');
  assert.equal((await tableOf(f.page.locator('.explore-metrics table'))).library.Highest, '50 %');

  await f.open('/search?service=library&tags=error%3Dtrue', {}, clew.ui);
  await f.page.getByRole('heading', { name: '3 traces', exact: true }).waitFor();
  await f.page.getByRole('link', { name: 'Open in Explore' }).click();
  await settled(f.page, '.explore-matches tbody');
  assert.deepEqual(await durations(f.page.locator('.explore-matches tbody tr')), [404, 404, 404]);
  await f.leave();
});

test('a measure that is picked in Explore counts by weights, as the page does', async (t) => {
  const clew = await startClew();
  t.after(() => clew.stop());
  const all = spans();
  const at = Date.now() - 20 * 60e3;
  for (let i = 0; i < 12; i++) all.add({ service: 'sampled', trace: traceID('f', i), at, took: 5, ...(i < 2 ? { error: 'no' } : { traceState: 'ot=th:c' }) });
  await clew.push(all.otlp());

  await f.open('/explore', {}, clew.ui);
  await f.page.getByText('42 spans').first().waitFor();
  for (const [measure, row, highest] of [['errors', 'Error ratio', '4.8 %'], ['count', 'count_over_time', '42']]) {
    await f.page.getByLabel('Measure').selectOption(measure);
    await f.page.getByRole('rowheader', { name: row, exact: true }).waitFor();
    assert.equal((await tableOf(f.page.locator('.explore-metrics table')))[row].Highest, highest);
  }
  await f.leave();
});

test('Traces and Explore both include the start of the range, and exclude its end', async () => {
  const all = spans();
  const start = Date.now() - 10 * 60e3;
  const end = start + 90e3;
  for (const [i, at] of [start - 1, start, end - 1, end].entries()) all.add({ service: 'edges', trace: traceID('ed', i), at, took: 5 });
  await f.clew.push(all.otlp());

  await f.open(`/search?service=edges&start=${start}000&end=${end}000`);
  await settled(f.page, 'a.trace-row');
  assert.deepEqual(await f.page.locator('a.trace-row').evaluateAll((rows) => rows.map((row) => row.dataset.trace)), [traceID('ed', 2), traceID('ed', 1)]);
  await f.page.getByRole('link', { name: 'Open in Explore' }).click();
  await f.page.locator('.explore-heat .panel-head').getByText('2 spans').waitFor();
});

test('the trace page says so if it lacks the outcomes', async () => {
  await f.open(`/trace/${traceID('b', 1)}`);
  await f.rows().first().waitFor();
  await f.page.route('**/api/clew/outcomes*', (route) => route.fulfill({ contentType: 'application/json', body: 'broken' }), { times: 1 });
  await f.page.reload();
  await f.page.getByText('so failures go by their status').waitFor();
});

test('a notice about requests shows its remedy at once', async () => {
  await f.open('/service?name=rooms');
  await region('Instrumentation').locator('code', { hasText: 'OTEL_PYTHON_DISABLED_INSTRUMENTATIONS' }).waitFor();
});
