// Jaeger's own UI, as Jaeger serves it, over Clew.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';

const places = [...process.env.PATH.split(':'), join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'clew-tests/jaeger')];
const jaeger = places.map((p) => join(p, 'jaeger-query')).find(existsSync);

let clew, browser;
const dir = mkdtempSync(join(tmpdir(), 'clew-jaeger-ui-'));

/** Keeps the web app that Jaeger's server has in it. */
async function keepUI() {
  const free = '127.0.0.1:0';
  const server = spawn(jaeger, [`--query.http-server.host-port=${free}`, `--query.grpc-server.host-port=${free}`, `--admin.http.host-port=${free}`],
    { env: { ...process.env, SPAN_STORAGE_TYPE: 'memory' }, stdio: ['ignore', 'ignore', 'pipe'] });
  const ended = new Promise((resolve) => server.on('exit', resolve));
  try {
    let log = '';
    const port = await new Promise((resolve, reject) => {
      server.stderr.on('data', (b) => {
        log += b;
        const said = /"msg":"Starting HTTP server".*"port":(\d+)|"msg":"Query server started".*"http_addr":"[^"]*:(\d+)"/.exec(log);
        if (said) resolve(said[1] ?? said[2]);
      });
      ended.then((code) => reject(new Error(`jaeger-query ended with ${code}:\n${log}`)));
    });
    const get = async (path) => {
      const res = await fetch(`http://127.0.0.1:${port}/${path}`);
      assert.ok(res.ok, `${path}: ${res.status}`);
      return Buffer.from(await res.arrayBuffer());
    };
    const page = await get('');
    const files = new Map([['index.html', page]]);
    for (const [path] of page.toString().matchAll(/static\/[\w./-]+\.(js|css)/g)) files.set(path, await get(path));
    for (const [path, content] of files) {
      mkdirSync(dirname(join(dir, path)), { recursive: true });
      writeFileSync(join(dir, path), content);
    }
  } finally {
    server.kill();
    await ended;
  }
}

before(async () => {
  assert.ok(jaeger, 'there is no jaeger-query: run integration/ui/setup.sh');
  await keepUI();
  clew = await startClew({ 'ui.path': dir });
  clew.load(5000);
  browser = await startBrowser();
});
after(async () => {
  await browser?.close();
  await clew?.stop();
  rmSync(dir, { recursive: true, force: true });
});

test("Jaeger's UI searches, shows a trace, and who calls whom", async () => {
  const { page, complaints, close } = await newPage(browser, clew.ui);
  const refused = [];
  page.on('response', (r) => r.url().includes('/api/') && r.status() >= 400 && refused.push(`${r.status()} ${r.url()}`));
  const text = (selector) => page.locator(selector).first().innerText();

  // What was searched last is asked for first the next time, with its operations.
  await page.goto(`${clew.ui}/search?service=checkout&lookback=1h&limit=20`);
  const found = page.locator('.ResultItem');
  await found.first().waitFor();
  await page.getByRole('button', { name: 'Find Traces' }).click();
  await page.goto(`${clew.ui}/search`);
  await page.getByText('Service (20)').waitFor();
  await page.getByText(/^Operation \([1-9]/).waitFor();
  await page.getByRole('button', { name: 'Find Traces' }).click();
  await found.first().waitFor();
  const [, spans] = /(\d+) Spans/.exec(await found.first().innerText());

  await found.locator('a').first().click();
  await page.locator('.span-row').first().waitFor();
  assert.match(await text('.TracePageHeader'), new RegExp(`Total Spans\\s*${spans}`));
  await page.locator('.span-row .span-view').first().click();
  await page.locator('.detail-row').first().waitFor();
  assert.match(await text('.detail-row'), /service\.version/);
  await page.getByRole('button', { name: 'Archive Trace' }).click();
  await page.getByText('This trace has been archived.').waitFor();
  assert.equal((await (await fetch(`${clew.ui}/api/clew/archive`)).json()).traces[0].spans, Number(spans));

  await page.goto(`${clew.ui}/dependencies`);
  await page.waitForFunction(() => document.querySelectorAll('svg circle').length >= 15);
  await close();
  // It asks another host for a font.
  assert.deepEqual(complaints.filter((c) => c.startsWith('error:')), []);
  assert.deepEqual(refused, []);
});
