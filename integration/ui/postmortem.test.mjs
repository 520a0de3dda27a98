// An incident whose TraceQL has kilobytes, as Markdown and for a language model.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

const now = Date.now();
const time = { start: new Date(now - 3600e3).toISOString(), end: new Date(now).toISOString() };
const message = 'no key for @team, see [x](http://example.com) <b>y</b>';
const resourceSpans = [];
const failedTraces = new Set();
let clew, browser, outage;

function span(service, kind, name, at, parent, attributes, hasFailed) {
  const list = (o) => Object.entries(o).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const spanId = (resourceSpans.length + 1).toString(16).padStart(16, '0');
  const s = {
    traceId: parent?.traceId ?? `d${spanId.padStart(31, '0')}`, spanId, parentSpanId: parent?.spanId, kind, name, attributes: list(attributes),
    startTimeUnixNano: `${at}000000`, endTimeUnixNano: `${at + 20}000000`, status: hasFailed ? { code: 2, message } : {},
  };
  resourceSpans.push({ resource: { attributes: list({ 'service.name': service }) }, scopeSpans: [{ spans: [s] }] });
  return s;
}

before(async () => {
  // The bank fails for twelve minutes. Only URLs name it, so its calls have the longest conditions.
  for (let ago = 3600; ago > 0; ago -= 3) {
    const at = now - ago * 1000;
    const isDown = ago < 30 * 60 && ago >= 18 * 60;
    const page = span('web', 2, 'POST /checkout', at, undefined, { 'user.id': `u-${ago % 41}` }, isDown);
    const request = span('orders', 2, 'POST /orders', at, span('web', 3, 'POST', at, page, { 'server.address': 'orders' }, isDown), {}, isDown);
    span('orders', 3, 'SELECT', at, request, { 'db.system.name': 'postgresql', 'server.address': 'orders.db.internal', 'db.query.text': 'SELECT * FROM carts WHERE id = $1' });
    span('orders', 3, 'POST', at, request, { 'http.method': 'POST', 'http.url': `https://bank.internal/v1/charges/${ago}` }, isDown);
    if (isDown) failedTraces.add(page.traceId);
  }
  clew = await startClew({ 'frontend.mcp': true });
  await clew.push({ resourceSpans });
  [outage] = (await (await fetch(`${clew.ui}/api/clew/findings?${new URLSearchParams(time)}`)).json()).findings;
  assert.ok(outage.query.length + outage.selection.length > 4000, JSON.stringify(outage));
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await clew?.stop();
});

test('the Markdown is short prose, and its links lead to the calls', async () => {
  const { page, complaints } = await newPage(browser, clew.ui, { permissions: ['clipboard-read', 'clipboard-write'] });
  await page.goto(`${clew.ui}${basePath}/incident/${outage.incidentId}`);
  await page.getByRole('region', { name: 'Call paths that differ' }).waitFor();
  await page.getByRole('button', { name: 'Copy as Markdown' }).click();
  await page.getByText('Copied the incident').waitFor();
  const markdown = await page.evaluate(() => navigator.clipboard.readText());
  if (process.env.PICTURES) writeFileSync(`${process.env.PICTURES}/postmortem.md`, markdown);
  assert.ok(markdown.length < 3000, markdown);
  assert.match(markdown, /^## [^`].*\n\nThis \[\w+ incident\]\(.*\) lasted 1\d min/);
  assert.match(markdown, /### Impact\n\nAbout 240 requests failed/);
  assert.match(markdown, /### Timeline\n\n- [\d-]+ [\d:]+ UTC: The problem began\n(- .*\n)*- .*UTC: The problem ended/);
  const outsideCode = markdown.replace(/^```\n.*\n```$/gm, '').replace(/`[^`]*`/g, '');
  assert.ok(markdown.includes(message));
  assert.doesNotMatch(outsideCode, /@team|example\.com|\.internal|<b>/);

  const links = new Map([...outsideCode.matchAll(/\[(.*?)\]\((.*?)\)/g)].map(([, text, to]) => [text, to]));
  for (const to of links.values()) assert.ok(to.startsWith(clew.ui) && to.length < 200, to);
  await page.goto(links.get('Compare attributes'));
  await page.waitForURL((url) => url.pathname === `${basePath}/explore` && url.searchParams.get('q') === outage.query);
  assert.deepEqual(complaints, []);
});

test('a language model gets a short incident, and its traces', async () => {
  const call = async (name, given) => {
    const res = await fetch(`${clew.tempo}/api/mcp`, {
      method: 'POST', headers: { 'Content-Type': 'application/json', Accept: 'application/json, text/event-stream' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: given } }),
    });
    const { result } = await res.json();
    assert.ok(!result.isError, result.content[0].text);
    return result.content[0].text;
  };
  const [lean, past, full] = [await call('get-findings', time), await call('get-past-findings', { id: outage.incidentId }), await call('get-findings', { ...time, full: true })];
  if (process.env.PICTURES) writeFileSync(`${process.env.PICTURES}/postmortem.json`, [lean, past, full].join('\n'));
  for (const text of [lean, past]) assert.ok(text.length < 3000, text);
  assert.equal(JSON.parse(full).findings[0].selection, outage.selection);
  const { lines, selection, affected } = JSON.parse(lean).findings[0];
  assert.deepEqual(lines, outage.lines);
  for (const query of [selection, affected.query]) {
    const { traces } = JSON.parse(await call('traceql-search', { query, ...time }));
    assert.equal(traces.length, 20);
    for (const { traceID } of traces) assert.ok(failedTraces.has(traceID), traceID);
  }
});
