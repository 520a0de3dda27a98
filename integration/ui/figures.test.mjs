// The figures of the pages against brute force over the spans that were sent. CLEW_SEED draws other spans and ranges.
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { newPage, startBrowser, stopClock } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { day, draw, hour, minute, otlpOf, second, server } from './lib/drawn.mjs';
import { assertDuration, assertNumber, assertShare, settled, tableOf, textOf } from './lib/shown.mjs';
import { until } from './lib/until.mjs';

const seed = BigInt(process.env.CLEW_SEED || 1);
const { now, ranges, pushes } = draw(seed, Date.now());

let clew, browser, page, complaints;

/** The spans that Clew has got so far. Of the copies of a span, it has the one that ends last. */
const sent = new Map();

before(async () => {
  console.log(`CLEW_SEED=${seed} reproduces this input`);
  [clew, browser] = await Promise.all([startClew({ 'ruler.query_offset': '0s' }), startBrowser()]);
  ({ page, complaints } = await newPage(browser, clew.ui, { timezoneId: 'UTC' }));
  // Relative ranges end at the same moment however long the tests take, and no page refreshes while it is read.
  await stopClock(page, now);
});
afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(() => Promise.all([browser?.close(), clew?.stop()]));

async function send(push) {
  await clew.push(otlpOf(push));
  for (const span of push) {
    const key = span.trace + span.id;
    if (span.took > (sent.get(key)?.took ?? 0)) sent.set(key, span);
  }
}

const flush = async () => assert.ok((await fetch(`${clew.tempo}/flush`, { method: 'POST' })).ok);

async function open(path, query, selector) {
  await page.goto(`${clew.ui}${path}?${new URLSearchParams(query)}`);
  await settled(page, selector);
}

// Brute force. The rules are those of docs/analyses.md.

const floor = (ms, unit) => Math.floor(ms / unit) * unit;
const sum = (list, of) => list.reduce((n, item) => n + of(item), 0);
const count = (spans) => sum(spans, (s) => s.weight);
const mean = (spans, of) => sum(spans, (s) => s.weight * of(s)) / count(spans);
const having = (outcome, spans) => spans.filter((s) => s.outcome === outcome);
const spansIn = ({ from, to }) => [...sent.values()].filter((s) => s.at >= from && s.at < to);
const requestsIn = (range) => spansIn(range).filter((s) => s.kind === server);

/** Returns the entries of a list by their keys. */
function groups(list, keyOf) {
  const all = {};
  for (const item of list) all[keyOf(item)] = [...all[keyOf(item)] ?? [], item];
  return all;
}

/** Returns the smallest duration that a percentage of the spans do not exceed. */
const percentile = (spans, percent) =>
  Math.min(...spans.map((s) => s.took).filter((took) => 100 * count(spans.filter((s) => s.took <= took)) >= percent * count(spans)));

/** Services and Errors round a range outwards to whole minutes, and a day or more to whole hours. */
function rounded({ from, to }) {
  const outwards = (unit) => ({ from: floor(from, unit), to: -floor(-to, unit) });
  const minutes = outwards(minute);
  return minutes.to - minutes.from < day ? minutes : outwards(hour);
}

/** Holds the times that a page says it has counted. */
function assertNamed(text, { from, to }) {
  const clock = (ms) => new Date(ms).toISOString().slice(11, 16);
  assert.deepEqual(text.match(/\d\d:\d\d/g), [clock(from), clock(to)]);
}

const assertSameKeys = (shown, truth) => assert.deepEqual(Object.keys(shown).sort(), Object.keys(truth).sort());

function assertPercentiles(row, spans, name, error) {
  for (const p of [50, 95]) {
    assert.match(row[`p${p}`], /^≈/);
    assertDuration(row[`p${p}`], percentile(spans, p), `p${p} of ${name}`, error);
  }
}

function assertMarked(text, spans) {
  if (spans.some((s) => s.weight > 1)) assert.match(text, /estimates/);
}

// The pages.

async function services(range) {
  await open('/services', range.query, 'table.health');
  const { from, to } = rounded(range);
  assertNamed(await textOf(page.locator('.counted-time')), { from, to });
  const requests = requestsIn({ from, to });
  const truth = groups(requests, (s) => s.service);
  const rows = await tableOf(page.locator('table.health'));
  // A service that has fallen silent may keep its row.
  assertSameKeys(groups(Object.values(rows).filter((row) => parseFloat(row.Calls) !== 0), (row) => row.Service), truth);
  for (const [name, spans] of Object.entries(truth)) {
    const row = rows[name];
    // A rate leaves out the time that has not passed yet.
    const [longest, shortest] = [to - from, Math.min(to, now) - from];
    if (row.Calls.endsWith('/s')) assertNumber(row.Calls, count(spans) / longest * second, `calls a second of ${name}`, longest / shortest - 1);
    else assert.equal(parseInt(row.Calls, 10), count(spans), `calls of ${name}`);
    assertShare(row.Errors, count(having('failed', spans)) / count(spans), `errors of ${name}`);
    assert.equal(Number(/(\d+) refused/.exec(row.Errors)?.[1] ?? 0), count(having('refused', spans)), `refused calls of ${name}`);
    assertPercentiles(row, spans, name, 0.02);
  }
  assertMarked(await textOf(page.getByRole('region', { name: 'Services' }).locator('.panel-head')), requests);
}

async function exploreSpans(range) {
  await open('/explore', { ...range.query, q: '{ kind = server }', by: 'resource.service.name' }, '.explore-groups table');
  const requests = requestsIn(range);
  const head = await textOf(page.locator('.explore-heat .panel-head'));
  assert.equal(Number(/(\d+) spans?/.exec(head)[1]), count(requests));
  assert.equal(Number(/(\d+) failed/.exec(head)?.[1] ?? 0), count(having('failed', requests)));
  assertMarked(head, requests);
  const truth = groups(requests, (s) => s.service);
  const rows = await tableOf(page.locator('.explore-groups table'));
  assertSameKeys(rows, truth);
  for (const [name, spans] of Object.entries(truth)) {
    const shown = [rows[name].Spans, rows[name].Errors].map((cell) => Number(/\d+$/.exec(cell)[0]));
    assert.deepEqual(shown, [count(spans), count(having('failed', spans))], `spans and errors of ${name}`);
    assertPercentiles(rows[name], spans, name, 0.011);
  }
}

async function exploreCharts(range) {
  const chart = async (tail) => {
    await open('/explore', { ...range.query, q: `{ kind = server } | ${tail}` }, '.explore-metrics table');
    return tableOf(page.locator('.explore-metrics table'));
  };
  const byService = groups(requestsIn(range), (s) => s.service);
  const rates = await chart('rate() by (resource.service.name) with (extrapolate=true)');
  assert.deepEqual(Object.keys(rates).map((name) => count(byService[name])), Object.values(byService).map(count).sort((a, b) => b - a));
  for (const [name, row] of Object.entries(rates)) assertNumber(row.Mean, count(byService[name]) / (range.to - range.from) * second, `rate of ${name}`);

  const byUser = groups(requestsIn(range), (s) => s.tags.user);
  const [users] = Object.values(await chart('count_distinct_over_time(span.user)'));
  assertNumber(users['Whole range'], Object.keys(byUser).length, 'users');

  const slowest = (user) => Math.max(...byUser[user].map((s) => s.took));
  const rows = await chart('max_over_time(duration) by (span.user)');
  assert.deepEqual(Object.keys(rows).map(slowest), Object.keys(byUser).map(slowest).sort((a, b) => b - a).slice(0, 12));
  for (const [user, row] of Object.entries(rows)) assertDuration(row.Highest, slowest(user), `maximum of ${user}`);
}

const listed = 30;

/** Holds the list of traces against the spans that its search matches. */
async function assertTraces(matches, order) {
  const wholeTraces = groups(sent.values(), (s) => s.trace);
  const all = Object.keys(groups(matches, (s) => s.trace)).map((id) => wholeTraces[id]);
  const rootOf = (spans) => spans.find((s) => !s.parent);
  const rows = await page.locator('.trace-row').evaluateAll((links) => links.map((link) => ({
    trace: link.dataset.trace,
    spans: parseInt(link.querySelector('.trace-spans').textContent, 10),
    badge: /Failed|Refused/.exec(link.querySelector('.trace-headline').textContent)?.[0].toLowerCase() ?? 'ok',
    errors: link.querySelectorAll('.chip.error').length,
    took: link.querySelector('.trace-duration').textContent.replace(/\s/g, ' '),
  })));
  // Traces that tie may come in any order.
  const truth = [...new Set(rows.map((row) => wholeTraces[row.trace]))].filter((spans) => all.includes(spans));
  assert.deepEqual(truth.map(rootOf).map(order), all.map(rootOf).map(order).sort((a, b) => b - a).slice(0, listed));
  assert.deepEqual(rows.map(({ took, ...row }) => row), truth.map((spans) => ({
    trace: spans[0].trace, spans: spans.length, badge: rootOf(spans).outcome, errors: new Set(having('failed', spans).map((s) => s.service)).size,
  })));
  for (const [i, row] of rows.entries()) assertDuration(row.took, rootOf(truth[i]).took, `duration of ${row.trace}`);
  const head = await textOf(page.locator('.results-summary'));
  assert.equal(Number(/(\d+) of these failed/.exec(head)?.[1] ?? 0), having('failed', truth.map(rootOf)).length);
  if (all.length !== listed) assert.equal(/^The (newest|slowest)/.test(head), all.length > listed, `“${head}” of ${all.length} traces`);
}

async function traces(range) {
  await open('/search', { ...range.query, limit: listed, sort: 'slowest' }, '.browse-basis');
  await assertTraces(spansIn(range), (root) => root.took);
  const basis = await textOf(page.locator('.browse-basis'));
  if (range.to - range.from <= day) assert.equal(Number(/^In (\d+) matching/.exec(basis)?.[1]), count(spansIn(range)), basis);

  await open('/search', { ...range.query, limit: listed, tags: '{"error":"true"}', values: 'off' }, '.results-summary');
  assert.ok(await page.getByLabel('Errors only').isChecked());
  await assertTraces(having('failed', spansIn(range)), (root) => root.at);
}

async function errors(range) {
  await open('/errors', range.query, '.errors-list, .errors-none');
  assertNamed(await textOf(page.locator('.counted-time')), rounded(range));
  const failures = having('failed', spansIn(rounded(range)));
  const groupOf = (span) => span.error ?? 'no message';
  const originOf = (span) => (span.child?.outcome === 'failed' ? originOf(span.child) : span);
  const all = groups(failures, groupOf);
  const head = await textOf(page.locator('.errors-sum'));
  assert.deepEqual(/(\d+) spans? in (\d+) group/.exec(head)?.slice(1).map(Number) ?? [0, 0], [count(failures), Object.keys(all).length]);
  assertMarked(head, failures);
  if (failures.length === 0) return;

  // A propagated error is folded into the row of its origin, if that has one.
  const truth = groups(failures.filter((s) => originOf(s) === s || !all[groupOf(originOf(s))]), groupOf);
  const rows = Object.values(await tableOf(page.locator('.errors-list')));
  const nameOf = (row) => Object.keys(all).find((name) => row.Error.includes(name)) ?? 'no message';
  const shown = rows.map((row) => [nameOf(row), Number(/\d+/.exec(row.Spans)[0])]);
  assert.deepEqual(shown.sort(), Object.entries(truth).map(([name, spans]) => [name, count(spans)]).sort());
  for (const row of rows) assert.equal(row.Spans.startsWith('≈'), all[nameOf(row)].some((s) => s.weight > 1), `the mark of ${nameOf(row)}`);
}

async function breakdown(range) {
  await open('/service', { ...range.query, name: 'web', tab: 'breakdown' }, '.breakdown-table');
  const roots = requestsIn(range).filter((s) => s.service === 'web');
  const coverage = await textOf(page.locator('.breakdown-coverage'));
  assert.equal(Number(/^All (\d+) /.exec(coverage)?.[1]), roots.length, coverage);
  assertMarked(coverage, roots);
  assertDuration(await textOf(page.locator('.breakdown-sides h3')), mean(roots, (s) => s.took), 'mean duration');

  const rows = Object.entries(await tableOf(page.locator('.breakdown-table')));
  const rowOf = (name) => rows.find(([path]) => path.includes(name))[1];
  const calls = groups(roots.filter((s) => s.child), (s) => s.child.name);
  assert.equal(rows.length, 1 + Object.keys(calls).length);
  assertDuration(rowOf('GET /shop').Critical, mean(roots, (s) => s.took - (s.child?.took ?? 0)), 'critical time of the root');
  for (const [name, callers] of Object.entries(calls)) {
    const critical = mean(roots, (s) => (callers.includes(s) ? s.child.took : 0));
    assertNumber(rowOf(name).Calls, count(callers) / count(roots), `calls of ${name}`);
    assertDuration(rowOf(name).Critical, critical, `critical time of ${name}`);
    assertShare(rowOf(name).Share, critical / mean(roots, (s) => s.took), `share of ${name}`);
  }
}

/** Holds the list of customers against some requests. */
async function assertCustomers(requests, heading = 'Errors', failures = (spans) => having('failed', spans)) {
  const named = Object.fromEntries([...sent.values()].filter((s) => s.tags['customer.id']).map((s) => [s.trace, s.tags['customer.id']]));
  const truth = groups(requests, (s) => named[s.trace] ?? 'Without a customer');
  if (!requests.some((s) => named[s.trace])) return assert.equal(await page.locator('.customers table').count(), 0);
  const rows = await tableOf(page.locator('.customers table'));
  assertSameKeys(rows, { ...truth, 'All requests': requests });
  for (const [name, row] of Object.entries(rows)) {
    const spans = truth[name] ?? requests;
    assert.deepEqual([row.Requests, row[heading]].map((cell) => parseInt(cell, 10)), [count(spans), count(failures(spans))], name);
    if (truth[name]) assertDuration(row.p95, percentile(spans, 95), `p95 of ${name}`, 0.011);
  }
  assertMarked(await textOf(page.locator('.customers .panel-head')), requests);
}

async function customers(range) {
  for (const subject of [{ name: 'web' }, { name: 'pay', operation: 'POST /charge' }]) {
    const requests = requestsIn(rounded(range)).filter((s) => s.service === subject.name);
    if (requests.length === 0) continue;
    await open('/service', { ...range.query, ...subject, tab: 'customers' }, '.customers');
    await assertCustomers(requests);
  }
}

// These answers stay in Clew's caches, and the later spans must change them.
test('Services, Explore and Customers, before the late spans', async () => {
  await send(pushes[0]);
  await flush();
  for (const check of [services, exploreSpans, customers]) await check(ranges[1]);
});

test('late spans reach a second block, and fresh ones stay live', async () => {
  await send(pushes[1]);
  await flush();
  await send(pushes[2]);
});

for (const range of ranges) {
  test(`Services: ${range.name}`, () => services(range));
  test(`Explore's counts: ${range.name}`, () => exploreSpans(range));
  test(`Explore's charts: ${range.name}`, () => exploreCharts(range));
  test(`Traces: ${range.name}`, () => traces(range));
  test(`Errors: ${range.name}`, () => errors(range));
  test(`Breakdown: ${range.name}`, () => breakdown(range));
  test(`Customers: ${range.name}`, () => customers(range));
}

test('an SLO: each of its windows, its error budget and its customers', async () => {
  const [target, fasterThan] = [0.5, 333];
  const rule = { name: 'Shop', requests: true, objective: { service: 'web', target, fasterThan: `${fasterThan}ms`, window: '7d' } };
  const created = Date.now();
  const res = await fetch(`${clew.ui}/api/clew/rules`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(rule) });
  assert.ok(res.ok, await res.text());
  await until('the SLO has counted all its windows', async () => {
    const [objective] = (await (await fetch(`${clew.ui}/prometheus/api/v1/objectives`)).json()).data.objectives;
    return objective?.total && !objective.total.incomplete && !objective.total.undecided;
  });
  await open('/objective', { name: rule.name }, '.objective .facts');

  // The windows move with Clew's own clock, so their end is taken from a link.
  const table = page.getByRole('region', { name: 'Burn rate' }).locator('table');
  const link = new URL(await table.getByRole('link').last().getAttribute('href'), clew.ui);
  const to = Number(link.searchParams.get('end')) / 1000;
  assert.ok(to % minute === 0 && to > created - minute && to <= Date.now(), 'the windows end with the last complete minute');
  const windowOf = (length) => ({ from: length > 6 * hour ? floor(to - length, hour) : to - length, to });
  const requestsOf = (length) => requestsIn(windowOf(length)).filter((s) => s.service === 'web');
  const callsOf = (length) => {
    const calls = requestsOf(length);
    const [failed, slow] = [having('failed', calls), calls.filter((s) => s.outcome !== 'failed' && s.took >= fasterThan)];
    return { calls: count(calls), failed: count(failed), slow: count(slow), bad: count(failed) + count(slow) };
  };
  const windows = { '5m': 5 * minute, '30m': 30 * minute, '1h': hour, '2h': 2 * hour, '6h': 6 * hour, '1d': day, '3d': 3 * day, '1w': 7 * day };
  const rows = await tableOf(table);
  assertSameKeys(rows, windows);
  for (const [name, length] of Object.entries(windows)) {
    const { calls, failed, slow, bad } = callsOf(length);
    assertNamed(rows[name].Time, windowOf(length));
    assert.deepEqual([rows[name].Calls, rows[name].Errors, rows[name].Slow].map((cell) => Number(/\d+/.exec(cell)[0])), [calls, failed, slow], name);
    assertNumber(rows[name]['Burn rate'], calls && bad / calls / (1 - target), `burn rate in ${name}`);
  }

  assertMarked(await textOf(page.locator('.page-head')), requestsOf(7 * day));
  const { calls, bad } = callsOf(7 * day);
  const fact = (name) => textOf(page.locator('.facts > div', { hasText: name }).locator('dd'));
  assert.equal(Number(/[\d.]+/.exec(await fact('Attainment'))[0]), Math.floor(1e5 * (calls - bad) / calls) / 1000);
  assert.deepEqual((await fact('Bad calls')).match(/\d+/g).map(Number), [bad, Math.floor(calls * (1 - target))]);
  const left = 1 - bad / calls / (1 - target);
  if (left > 0) assertShare(await fact('Error budget'), left, 'error budget');
  else assert.match(await fact('Error budget'), /^used up/);

  await page.getByRole('button', { name: 'Show customers' }).click();
  await settled(page, '.customers table');
  await assertCustomers(requestsOf(7 * day), 'Bad calls', (spans) => spans.filter((s) => s.outcome === 'failed' || s.took >= fasterThan));
});
