// Pages of other sites, and of a site that has pointed its name at Clew, try to read and to change it.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { after, before, test } from 'node:test';
import { chromium } from 'playwright-core';
import { newContext } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';
import { patience } from './lib/until.mjs';

const secret = 'ann@example.com';
const stored = 'a1'.repeat(16);
const planted = 'b2'.repeat(16);
const json = 'application/json';

let site, clew, browser, context, ports;

function otlp(traceId) {
  const now = BigInt(Date.now()) * 1_000_000n;
  const attributes = [{ key: 'user.email', value: { stringValue: secret } }];
  const span = { traceId, spanId: traceId.slice(16), name: 'GET /me', kind: 2, attributes, startTimeUnixNano: String(now), endTimeUnixNano: String(now + 1000n) };
  return { resourceSpans: [{ resource: { attributes: [{ key: 'service.name', value: { stringValue: 'shop' } }] }, scopeSpans: [{ spans: [span] }] }] };
}

/** What programs can read, by port. */
const reads = [
  ['jaeger', `/api/traces/${stored}`],
  ['tempo', `/api/traces/${stored}`],
  ['tempo', '/status/config'],
  ['tempo', '/metrics'],
  ['tempo', '/debug/pprof/cmdline'],
  ['zipkin', `/api/v2/trace/${stored}`],
  ['sampling_http', '/sampling?service=shop'],
];

/** What programs can send, as port, method, path, type and body. */
const writes = [
  ['otlp_http', 'POST', '/v1/traces', json, JSON.stringify(otlp(planted))],
  ['zipkin', 'POST', '/api/v2/spans', json, JSON.stringify([{ traceId: planted, id: planted.slice(16), name: 'planted', timestamp: Date.now() * 1000, duration: 1 }])],
  ['jaeger_http', 'POST', '/api/traces', 'application/x-thrift', 'x'],
  ['jaeger', 'POST', `/api/archive/${stored}`, json, ''],
  ['tempo', 'POST', '/log_level?log_level=debug', json, ''],
  ['tempo', 'PATCH', '/api/overrides', json, '{"ingest": {"max_span_age": "1ms"}}'],
  ['tempo', 'POST', '/api/mcp', json, '{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}'],
];

const at = (host, port, path = '') => `http://${host}:${ports[port]}${path}`;

/** The number of requests that Clew has refused for a reason. */
async function refused(reason) {
  const metrics = await (await fetch(`${clew.tempo}/metrics`)).text();
  return Number(new RegExp(`^clew_http_refused_requests_total{reason="${reason}"} (\\d+)$`, 'm').exec(metrics)[1]);
}

async function assertUnchanged() {
  assert.equal((await fetch(`${clew.ui}/api/traces/${planted}`)).status, 404);
  assert.doesNotMatch(await (await fetch(`${clew.ui}/api/clew/archive`)).text(), new RegExp(stored));
  assert.match(await (await fetch(`${clew.tempo}/log_level`)).text(), /info/);
  assert.doesNotMatch(await (await fetch(`${clew.tempo}/api/overrides`)).text(), /max_span_age/);
}

async function open(url) {
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

const listen = (server) => new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(server.address().port)));

before(async () => {
  site = http.createServer((_, res) => res.writeHead(200, { 'Content-Type': 'text/html' }).end('<title>site</title><body>'));
  const sitePort = await listen(site);
  clew = await startClew({ 'frontend.mcp': true, allowed_hosts: '[clew.test]', 'distributor.cors_allowed_origins': `["http://shop.test:${sitePort}"]` });
  await clew.push(otlp(stored));
  const status = await (await fetch(`${clew.tempo}/status`, { headers: { Accept: json } })).json();
  ports = Object.fromEntries(status.doors.map((d) => [d.Key.replace('ports.', ''), d.Address.split(':').pop()]));
  ports.site = sitePort;
  const places = [process.env.CHROMIUM, ...['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'].map((name) => `/usr/bin/${name}`)];
  browser = await chromium.launch({
    executablePath: places.find((p) => p && existsSync(p)),
    timeout: patience,
    // Chromium's own check of requests to local addresses is off, because other browsers have none.
    args: ['--no-sandbox', '--disable-gpu', '--host-resolver-rules=MAP *.test 127.0.0.1', '--no-proxy-server', '--disable-features=LocalNetworkAccessChecks'],
    ignoreDefaultArgs: ['--disable-back-forward-cache'],
  });
  context = await newContext(browser);
});

after(async () => {
  await browser?.close();
  await clew?.stop();
  site?.closeAllConnections();
  site?.close();
});

test('programs can read what the pages try to', async () => {
  for (const [port, path] of reads) assert.equal((await fetch(at('127.0.0.1', port, path))).status, 200, `${port} ${path}`);
});

// The browser sends Sec-Fetch-Site to localhost, but not to clew.test.
for (const [from, to] of [['other.test', 'localhost'], ['localhost', 'localhost'], ['other.test', 'clew.test'], ['clew.test', 'clew.test']]) {
  test(`a page of ${from} cannot read from another port of ${to}`, async () => {
    const page = await open(at(from, 'site'));
    for (const [port, path] of reads) {
      const read = await page.evaluate((url) => fetch(url).then(() => true, () => false), at(to, port, path));
      assert.equal(read, false, `${port} ${path}`);
    }
    const frame = (url) => new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'), { src: url, onload: () => onload() })));
    await page.evaluate(frame, at(to, 'zipkin', `/api/v2/trace/${stored}`));
    assert.doesNotMatch(await page.frames()[1].content(), new RegExp(secret));
    await page.close();
  });

  test(`a page of ${from} cannot write to another port of ${to}`, async () => {
    const page = await open(at(from, 'site'));
    for (const [port, method, path, type, body] of writes) {
      const want = (await refused('other_origin')) + 7;
      await page.evaluate(sendInEveryWay, { url: at(to, port, path), method, type, body });
      // A page cannot see when its beacon or its form is answered.
      for (let left = 600; (await refused('other_origin')) < want; left--) {
        assert.ok(left, `${port} ${path}: not every request was refused`);
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    }
    await assertUnchanged();
    await page.close();
  });
}

/** Runs in a page, and sends seven requests. Only the first needs a preflight. */
async function sendInEveryWay({ url, method, type, body }) {
  const send = (options) => fetch(url, { method: 'POST', mode: 'no-cors', body, ...options }).catch(() => {});
  await send({ method, mode: 'cors', headers: { 'Content-Type': type } });
  await send({}); // as text/plain
  await send({ body: new TextEncoder().encode(body) }); // without a type
  await send({ referrerPolicy: 'no-referrer' }); // with Origin: null
  navigator.sendBeacon(url, body);
  await new Promise((resolve) => (new WebSocket(url.replace('http', 'ws')).onerror = resolve));
  const frame = Object.assign(document.createElement('iframe'), { name: String(Math.random()) });
  const form = Object.assign(document.createElement('form'), { method: 'POST', action: url, target: frame.name });
  document.body.append(frame, form);
  form.submit();
}

/** Opens a page of the site on a port that then leads to one of Clew's, as it does when the site's name is rebound. */
async function openRebound(t, port) {
  let target = ports.site;
  const sockets = [];
  const relay = net.createServer((socket) => {
    const upstream = net.connect(target, '127.0.0.1');
    sockets.push(socket, upstream);
    for (const s of [socket, upstream]) s.on('error', () => {});
    socket.pipe(upstream).pipe(socket);
  });
  const hangUp = () => {
    for (const s of sockets.splice(0)) s.destroy();
  };
  const page = await open(`http://rebound.test:${await listen(relay)}`);
  t.after(async () => {
    await page.close();
    hangUp();
    relay.close();
  });
  target = ports[port];
  hangUp();
  return page;
}

for (const port of new Set([...reads, ...writes].map(([port]) => port))) {
  test(`a rebound page can neither read nor write on ports.${port}`, async (t) => {
    const page = await openRebound(t, port);
    const disguise = { 'User-Agent': 'node', Accept: '*/*', 'Accept-Language': '*', 'Sec-Fetch-Mode': 'cors', 'Sec-Clew-Checked': '?1', 'X-Forwarded-Host': 'localhost' };
    const requests = [
      ...reads.filter(([p]) => p === port).map(([, path]) => [path, {}]),
      ...writes.filter(([p]) => p === port).map(([, method, path, type, body]) => [path, { method, body, headers: { 'Content-Type': type } }]),
    ];
    for (const [path, options] of requests) {
      for (const headers of [options.headers, { ...options.headers, ...disguise }]) {
        const send = ([path, options]) => fetch(path, options).then(async (res) => `${res.status} ${await res.text()}`);
        assert.match(await page.evaluate(send, [path, { ...options, headers, referrerPolicy: 'no-referrer' }]), /^403 .*allowed_hosts/, path);
      }
    }
    await assertUnchanged();
  });
}

for (const host of ['localhost', 'clew.test']) {
  test(`a link on another site opens a trace at ${host}`, async () => {
    const page = await open(at('other.test', 'site'));
    await page.evaluate((href) => document.body.append(Object.assign(document.createElement('a'), { href, text: 'trace' })), at(host, 'jaeger', `/trace/${stored}`));
    await page.getByRole('link').click();
    await page.getByText('GET /me').first().waitFor();
    await page.close();
  });
}

test('a listed origin sends spans under any name, and reads none', async () => {
  const page = await open(at('shop.test', 'site'));
  const id = 'c3'.repeat(16);
  const send = ([url, body]) => fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body }).then((res) => res.status);
  assert.equal(await page.evaluate(send, [at('unlisted.test', 'otlp_http', '/v1/traces'), JSON.stringify(otlp(id))]), 200);
  assert.equal((await fetch(`${clew.ui}/api/traces/${id}`)).status, 200);
  assert.equal(await page.evaluate((url) => fetch(url).then(() => true, () => false), at('localhost', 'zipkin', `/api/v2/trace/${id}`)), false);
});
