// What people do with a trace beyond reading it: share it, follow it to other
// traces and tools, put its clocks right, open it from a file.
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';
import { awkward, cases, ids, spanID } from './lib/trace-cases.mjs';
import { bigTrace } from './lib/traces.mjs';

const big = 'b16'.padEnd(32, '0');
let clew;
let browser;
let page;
let complaints;
let app;

before(async () => {
  clew = await startClew({
    'limits.links.trace': JSON.stringify(['Logs https://logs.example.com/?q=#{traceID}&from=#{startTime | add -1m | millis}']),
    'limits.links.span': JSON.stringify([
      'Code https://git.example.com/#{code.file.path | path}#L#{code.line.number}',
      'Orders of #{user name}: https://shop.example.com/?user=#{user name}&span=#{spanID}',
    ]),
  });
  app = clew.ui + basePath;
  for (const traces of [...cases(), bigTrace(2000, big)]) await clew.push(traces);
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
});
afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(async () => {
  await browser?.close();
  await clew?.stop();
});

async function open(path, ready = '.row') {
  await page.goto(app + path);
  await page.locator(ready).first().waitFor();
}
const link = (name) => page.getByRole('link', { name, exact: true });
const button = (name) => page.getByRole('button', { name, exact: true });
const addressHas = (name) => page.waitForFunction((n) => new URL(location.href).searchParams.has(n), name);
const duration = () => page.locator('.facts dd').first().innerText();

/** Holds the page to axe in both themes, and to the width of a phone and of 200 % zoom. PICTURES names a folder for pictures. */
async function inspect(name) {
  const picture = (kind) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/${name}-${kind}.png` });
  for (const colorScheme of ['dark', 'light']) {
    await page.emulateMedia({ colorScheme });
    await picture(colorScheme);
    assert.deepEqual(await axe(page), [], colorScheme);
  }
  for (const [width, height] of [[390, 844], [720, 450], [1440, 900]]) {
    await page.setViewportSize({ width, height });
    await page.evaluate(() => new Promise(requestAnimationFrame));
    if (width === 390) await picture('phone');
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `wider than ${width}`);
  }
}

test('many services and odd names stay in their places', async () => {
  await open(`/trace/${ids.names}`);
  const faults = await page.evaluate(() => {
    const box = (e) => (typeof e === 'string' ? document.querySelector(e) : e).getBoundingClientRect();
    const wrong = ['.shares ul', '.minimap'].filter((s) => box(s).bottom > box('.overview').bottom);
    for (const line of document.querySelectorAll('.row .name, .shares button, .trace-title h1')) {
      const parts = [...line.children].map(box);
      const inOrder = parts.every((p, k) => p.width > 0 && (k === 0 || p.left >= parts[k - 1].right - 0.5));
      if (!inOrder || parts.at(-1).right > box(line).right + 0.5 || parts.some((p) => p.height > box(line).height + 0.5)) wrong.push(line.textContent);
    }
    return wrong;
  });
  assert.deepEqual(faults, []);
  assert.equal(await page.locator('h1 .service-name').getAttribute('title'), 'very-long-service-name-'.repeat(8));
  // Each of these overlaps the next by a microsecond.
  const paths = await page.locator('.row', { hasText: 'work' }).locator('.bar').evaluateAll((bars) => bars.map((b) => b.style.getPropertyValue('--path')));
  assert.deepEqual(paths.map((p) => p.includes('--critical')), new Array(20).fill(true));
  await inspect('names');
});

test('a service has its colour whatever a person has seen before', async () => {
  const colours = (p) => p.locator('.shares .swatch').evaluateAll((all) => all.map((s) => s.style.background));
  const other = await newPage(browser, clew.ui);
  await other.page.goto(`${app}/trace/${big}`);
  await other.page.locator('.row').first().waitFor();
  await other.page.evaluate((to) => { history.pushState(null, '', to); dispatchEvent(new PopStateEvent('popstate')); }, `${app}/trace/${ids.names}`);
  await other.page.locator('.row', { hasText: 'service-3' }).waitFor();
  await open(`/trace/${ids.names}`);
  assert.deepEqual(await colours(other.page), await colours(page));
  await other.close();
});

test('a bar with 400 gaps is painted to its end', async () => {
  await open(`/trace/${ids.gaps}`);
  await page.waitForFunction(() => document.querySelector('.times').children.length > 4);
  const [fill, path] = await page.locator('.bar').first().evaluate((b) => [getComputedStyle(b).backgroundImage, b.style.getPropertyValue('--path')]);
  assert.match(fill, /^linear-gradient/);
  assert.match(path, /var\(--critical\) [2-4]\d%,transparent\) [\d.]+% 100%\)$/);
  if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/gaps.png` });
});

test('a colleague who opens the address sees the same', async () => {
  const seen = (p) => p.evaluate(() => {
    const all = (s) => [...document.querySelectorAll(s)];
    const top = document.querySelector('.ruler')?.getBoundingClientRect().bottom;
    return JSON.stringify([
      all('.row').filter((r) => r.getBoundingClientRect().top >= top).slice(0, 12).map((r) => `${r.id} ${r.className} ${r.ariaExpanded}`),
      all('.handle').map((h) => h.ariaValueText), all('[aria-pressed=true], [aria-sort], .legend, .flame-head, .detail h2').map((e) => e.textContent + e.ariaSort),
      all('.table-row').slice(0, 3).map((r) => r.textContent),
    ]);
  });
  const other = await newPage(browser, clew.ui);
  const same = async (parameter) => {
    await addressHas(parameter);
    const want = await seen(page);
    await other.page.goto(page.url());
    for (let k = 0; k < 200 && (await seen(other.page)) !== want; k++) await other.page.waitForTimeout(100);
    assert.equal(await seen(other.page), want);
  };
  await open(`/trace/${big}`);
  for (const key of ['[', '[', '[', '[', 'PageDown', 'ArrowLeft', 'ArrowLeft', 'ArrowLeft', 'PageDown', 'PageDown', 'Enter', '+', '>']) await page.keyboard.press(key);
  await page.waitForFunction(() => { const [from, to] = new URL(location.href).searchParams.get('zoom')?.split('-') ?? []; return from === '3000000000' && to; });
  await same('top');
  assert.match(page.url(), /fold=\d+\.3\./);
  assert.ok(page.url().length < app.length + 160, page.url());

  await page.keyboard.press('/');
  await page.keyboard.type('publish');
  await button('Show only matches').click();
  await page.locator('.waterfall').evaluate((w) => { w.scrollTop = 24 * 200; });
  await page.locator('.row[aria-rowindex="205"]').click();
  await page.waitForFunction(() => new URL(location.href).searchParams.get('span') === document.querySelector('.detail-facts code').textContent);
  await same('only');

  await page.locator('#tab-table').click();
  await button('By service').click();
  await button('Spans').click();
  await same('sort');
  await page.locator('#tab-flame').click();
  await page.locator('.flame canvas').click({ position: { x: 20, y: 30 } });
  await same('focus');
  assert.deepEqual(other.complaints, []);
  await other.close();
});

test('one step leads to the comparison, and so does the address of Jaeger', async () => {
  await open(`/trace/${ids.order}?span=${spanID(2)}`);
  assert.equal(await link('Compare with a typical trace').getAttribute('href'), `${app}/compare?a=${ids.order}`);
  assert.equal(await link('Compare with a typical span').getAttribute('href'), `${app}/compare?a=${ids.order}&span=${spanID(2)}`);
  await page.goto(`${app}/trace/${ids.order}...${ids.skew}?cohort=${ids.order}`);
  await page.waitForURL(`${app}/compare?a=${ids.order}&b=${ids.skew}`);
});

test('clocks are aligned on request, with what was assumed', async () => {
  await open(`/trace/${ids.skew}`);
  assert.equal(await duration(), '1 h');
  assert.match(await page.locator('.clock-note').innerText(), /about 1 h apart/);
  await button('Align clocks').press('Enter');
  await addressHas('clocks');
  await page.getByRole('region', { name: 'Clock skew adjustments' }).waitFor();
  assert.equal(await page.evaluate(() => document.activeElement.textContent), 'Show times as sent');
  await open(`/trace/${ids.skew}?clocks=aligned&span=${spanID(3)}`);
  assert.equal(await duration(), '200 ms');
  assert.match(await page.locator('.clock-note').innerText(), /clock of front is correct[^]*back on back-7d9 is shown 1 h later: this assumes equal network latency in both directions \(± 15 ms\)/);
  assert.match(await page.locator('.detail').innerText(), /shown 1 h later than its clock said[^]*Starts at\s+\+35 ms/);
  await inspect('clocks');
  await button('Show times as sent').click();
  await page.locator('.facts dd strong', { hasText: '1 h' }).waitFor();
});

test('the filter of each attribute finds its span', async () => {
  await open(`/trace/${ids.order}?span=${spanID(1)}`);
  for (const key of [...Object.keys(awkward), 'k8s.pod.name']) {
    const to = new URL(await link(`Search for traces with this ${key}`).getAttribute('href'));
    assert.equal(to.pathname, `${basePath}/explore`);
    const res = await fetch(`${clew.ui}/tempo/api/search?${new URLSearchParams({ q: to.searchParams.get('q') })}`);
    assert.ok(res.ok, `${to.searchParams.get('q')}: ${await res.clone().text()}`);
    assert.deepEqual((await res.json()).traces.map((t) => t.traceID), [ids.order], to.searchParams.get('q'));
  }
});

test('SQL, JSON and stack traces are laid out, and attributes filtered', async () => {
  await open(`/trace/${ids.order}?span=${spanID(2)}`, '.laid-out');
  const [json, sql, stack] = await page.locator('.laid-out').allInnerTexts();
  assert.match(json, /^{\n {2}"order": 9223372036854775807,\n/);
  assert.match(sql, /\nLEFT JOIN stock s .*\nWHERE i.shop = \$1\n {2}AND s.state = 'on {2}hand'\n/);
  assert.match(stack, /Items.java:42\)\n.*\n\t… 29 more lines of library frames\nCaused by: timeout$/);
  await inspect('details');
  await button('all of 33 lines').press('Enter');
  await button('less').waitFor();
  assert.equal((await page.locator('.laid-out').last().innerText()).split('\n').length, 33);
  await page.getByRole('searchbox', { name: 'Filter attributes' }).fill('flag canary');
  await addressHas('filter');
  await page.reload();
  await page.locator('.attributes').waitFor();
  assert.deepEqual(await page.locator('.attributes dt').allInnerTexts(), ['flag.7']);
  assert.match(await page.locator('.detail').innerText(), /Attributes 1 of 16/);
});

test("the tenant's patterns link to logs and code", async () => {
  await open(`/trace/${ids.order}?span=${spanID(2)}`);
  assert.match(await link('Logs').getAttribute('href'), new RegExp(`^https://logs.example.com/\\?q=${ids.order}&from=\\d{13}$`));
  assert.deepEqual(await page.locator('.detail .outside-link').evaluateAll((all) => all.map((a) => a.href)), new Array(2).fill('https://git.example.com/src/my%20stock/items.java#L42'));
  await page.locator('.row').first().click();
  const to = new URL(await link(`Orders of ${awkward['user name']}`).first().getAttribute('href'));
  assert.deepEqual([...to.searchParams], [['user', awkward['user name']], ['span', spanID(1)]]);
});

test('related traces, in both directions', async () => {
  await open(`/trace/${ids.order}`);
  await page.keyboard.press('5');
  const rows = async (name) => (await page.getByRole('region', { name }).locator('tbody tr').allInnerTexts()).map((r) => r.replace(/\s+/g, ' ').trim());
  await link('mailer send mails').waitFor();
  await link('front GET /skew').waitFor();
  assert.deepEqual(await rows('Traces that link to this one'), ['mailer send mails 1 min later 90 ms stock: SELECT items']);
  assert.match((await rows('Traces that this one links to'))[1], /^4040+ not found within an hour of it shop: POST \/orders$/);
  await button('a day').press('Enter');
  await link('audit earlier check').waitFor();
  await inspect('related');
  await link('mailer send mails').press('Enter');
  await page.waitForURL(`${app}/trace/${ids.batch}?span=${spanID(7)}`);
  await page.goBack();
  await link('audit earlier check').waitFor();

  await page.route('**/tempo/api/search*', (r) => r.fulfill({ status: 400, body: 'ask for less time' }));
  await button('a week').click();
  await page.getByRole('alert').filter({ hasText: 'ask for less time' }).waitFor();
  await page.unroute('**/tempo/api/search*');
  complaints.splice(0, Infinity, ...complaints.filter((c) => !/status of 400/.test(c)));
});

test('what the APIs of OTLP, Jaeger and Zipkin give opens from a file as it is stored', async () => {
  const rows = () => page.locator('.row').evaluateAll((all) => all.map((r) => `${r.ariaLevel} ${r.textContent} ${r.querySelectorAll('.mark.error').length}`.toLowerCase()));
  await open(`/trace/${ids.order}`);
  const stored = await rows();
  for (const route of ['api/v3/traces', 'api/traces', 'tempo/api/traces', 'tempo/api/v2/traces', 'zipkin/api/v2/trace']) {
    const res = await fetch(`${clew.ui}/${route}/${ids.order}`, { headers: { Accept: 'application/json' } });
    await open('/upload', '.drop');
    await page.locator('input[type=file]').setInputFiles({ name: 'trace.json', mimeType: 'application/json', buffer: Buffer.from(await res.arrayBuffer()) });
    await page.locator('.row, .failed').first().waitFor();
    assert.deepEqual(await rows(), stored, route);
    await page.waitForFunction(() => /^shop: POST/i.test(document.title));
  }
});

test('several traces are dropped as lines, and the server learns nothing of them', async () => {
  const lines = cases().map((t) => JSON.stringify(t)).join('\n').replaceAll(ids.order, 'f11e'.padEnd(32, '0'));
  await open('/upload', '.drop');
  const asked = [];
  const note = (r) => r.url().includes('/api/') && asked.push(`${r.method()} ${r.url()}`);
  page.on('request', note);
  const drop = () => page.evaluate((bytes) => {
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([new Uint8Array(bytes)], 'traces.jsonl.gz'));
    dataTransfer.items.add(new File(['<b>no</b>'], 'notes.txt'));
    document.querySelector('.drop').dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
  }, [...gzipSync(lines)]);
  await drop();
  await page.getByRole('heading', { name: '6 traces' }).waitFor();
  assert.equal(await page.locator('.failed').innerText(), 'notes.txt: Line 1 is not JSON: it begins with “<b>no</b>”.');
  await inspect('upload');
  await link('shop POST /orders').press('Enter');
  await page.locator('#tab-related').click();
  await link('mailer send mails').click();
  await page.locator('.detail h2', { hasText: 'read' }).waitFor();
  page.off('request', note);
  assert.deepEqual([...new Set(asked)], [`GET ${app}/api/clew/links`]);

  await page.reload();
  await page.getByText('Files are not stored').waitFor();
  await drop();
  await page.locator('.detail h2', { hasText: 'read' }).waitFor();
});
