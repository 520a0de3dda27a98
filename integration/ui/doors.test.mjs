// On the demo: every count leads to what it counted, every name to its page, and common questions take three steps.
// CLEW_EFFORT=soak follows all counted links instead of some of each kind. PICTURES=FOLDER keeps pictures of the pages.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, describe, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startDemo } from './lib/clew.mjs';

let clew, browser, page, complaints;

before(async () => {
  [clew, browser] = await Promise.all([startDemo(), startBrowser()]);
  ({ page, complaints } = await newPage(browser, clew.ui + basePath, { viewport: { width: 1280, height: 2400 } }));
});
afterEach(() => assert.deepEqual(complaints.splice(0), []));
after(() => Promise.all([browser?.close(), clew?.stop()]));

const go = (address) => page.goto(`${clew.ui}${basePath}${address}`);
const api = async (route) => (await fetch(`${clew.ui}/api/clew/${route}`)).json();
const param = (name) => new URL(page.url()).searchParams.get(name);
const region = (name) => page.getByRole('region', { name, exact: true });
const link = (name, within = page) => within.getByRole('link', { name, exact: typeof name === 'string' }).first();
const tab = (name) => link(name, page.getByRole('navigation', { name: 'Views' }));
const settled = () => page.waitForFunction(() => document.querySelector('main h1') && !document.querySelector('main .loading, main [aria-busy="true"]'));

/** Opens an address of the app as a click on a link does, which keeps the scripts and the cached responses. */
async function visit(url) {
  await page.evaluate((href) => {
    const a = document.body.appendChild(Object.assign(document.createElement('a'), { href }));
    a.click();
    a.remove();
    return new Promise(requestAnimationFrame);
  }, url);
  await settled();
}

/** Checks the page with axe, and in the dark on a phone. */
async function inspect(name) {
  await settled();
  const size = page.viewportSize();
  for (const [colorScheme, width] of [['dark', 390], ['light', 1280]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 860 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= document.documentElement.clientWidth);
    if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/doors-${name}-${width}.png`, animations: 'disabled' });
  }
  assert.deepEqual(await axe(page), [], name);
  await page.setViewportSize(size);
}

/** The pages that show no count of spans in a time range. */
const withoutCounts = {
  '/search': 'lists traces', '/traces': 'is where counts lead', '/trace/:id': 'counts only within its trace', '/compare': 'shows two traces', '/upload': 'shows files',
  '/archive': 'lists traces', '/incidents': 'lists incidents', '/findings': 'lists incidents', '/alerts': 'lists rules', '/alert': 'is a form',
};

async function pagesWithCounts() {
  const { groups } = await api('errors?service=cart');
  const { findings } = await api(`findings?start=${new Date(Date.now() - 3 * 3600e3).toISOString()}`);
  const { dependencies } = await api('statements');
  const ofKind = (kind) => dependencies.find((d) => d.kind === kind).name;
  const [statement] = (await api('statements?name=pg-reviews.data.svc')).statements;
  // The tab lacks a root that began before the range, and says so. This range begins before the demo's three hours.
  const firstHour = `lookback=custom&start=${(Date.now() - 4 * 3600e3) * 1000}&end=${(Date.now() - 2 * 3600e3) * 1000}`;
  return [
    '/services?', '/services?environment=production', '/service?name=storefront', '/service?name=cart&environment=production', '/service?name=cart&tab=errors',
    '/service?name=cart&operation=shop.v1.Cart/AddItem', '/service?name=cart&operation=shop.v1.Cart/AddItem&tab=errors',
    '/service?name=reviews', '/service?name=reviews&operation=GET /reviews/{id}', '/service?name=reminder', '/dependency?name=redis-cart.data.svc',
    '/dependency?', `/dependency?name=pg-reviews.data.svc&statement=${statement.id}`, '/dependency?lookback=3h&name=pg-reviews.data.svc&tab=errors',
    ...['cache', 'queue', 'external'].map((kind) => `/dependency?name=${ofKind(kind)}&kind=${kind}`),
    '/errors?', `/errors?group=${groups[0].id}`, '/map?', '/map?service=reviews', '/models?', '/models?by=user',
    '/explore?q={ kind = server }&by=resource.service.name', '/objective?name=storefront works',
    '/breakdown?q={ resource.service.name = "cart" }&compare=slowest', '/service?name=cart&tab=breakdown&compare=version',
    `/dependency?name=pg-catalog.data.svc&tab=breakdown&wholeTraces=true&compare=slowest&${firstHour}`,
    ...['service', 'namespace', 'operation', 'attribute'].map((by) => `/usage?lookback=6h&by=${by}`),
    ...['errors', 'slow'].map((kind) => `/incident/${findings.find((f) => f.kind === kind && f.harm).incidentId}?`),
  ];
}

/** Returns the counted links of the page. Links of one kind are in the same part of it, and have the same parameters. */
const countedLinks = () => page.locator('main a[data-count]').evaluateAll((links) => links.map((a) => {
  const { pathname, searchParams } = new URL(a.href);
  const part = a.closest('section, header')?.querySelector('h1, h2')?.textContent;
  const isEstimate = searchParams.has('harm') || searchParams.has('unit', 'blocks') && a.previousSibling?.textContent === 'about ';
  const kind = JSON.stringify([part, pathname, searchParams.get('kind'), searchParams.get('role'), searchParams.get('having'), [...searchParams.keys()]]);
  return { href: a.href, count: Number(a.dataset.count), text: a.textContent, isEstimate, kind };
}));

test('every counted link leads to as many spans', async (t) => {
  const addresses = await pagesWithCounts();
  const routes = readFileSync(new URL('../../frontend/ui/src/app/routes.ts', import.meta.url), 'utf8');
  for (const [, pattern] of routes.matchAll(/\{ pattern: '(.*?)'/g)) {
    const visited = addresses.some((a) => a.startsWith(pattern.replace(/:.*/, '') + (pattern.includes(':') ? '' : '?')));
    assert.ok(visited || withoutCounts[pattern], `add ${pattern} to pagesWithCounts or to withoutCounts`);
  }
  const followed = new Set();
  const wrong = [];
  await go('/services');
  for (const address of addresses) {
    await visit(`${clew.ui}${basePath}${address}&lookback=1h`);
    await page.locator('main a[data-count]').first().waitFor({ timeout: 20_000 }).catch(() => wrong.push(`${address} has no counted link`));
    if (address.startsWith('/incident')) await link(/^about [\d\s]+$/, region('Numbers').locator('div', { hasText: /^(Failed|Slow) requests/ })).waitFor();
    await settled();
    const links = await countedLinks();
    const chosen = process.env.CLEW_EFFORT === 'soak' ? links : [...new Map(links.toReversed().map((l) => [l.kind, l])).values()];
    for (const { href, count, text, isEstimate } of chosen.filter((l) => !followed.has(l.href))) {
      followed.add(href);
      const shown = /^([\d\s]+) (calls?|errors?|spans?|messages?|requests?|failed)$/.exec(text);
      if (shown && Number(shown[1].replace(/\s/g, '')) !== count) wrong.push(`${address}: "${text}" stands for ${count}`);
      await visit(`${href}&limit=5`);
      const found = await page.evaluate(() => ({ count: Number(document.querySelector('[data-counted]')?.dataset.counted), rows: document.querySelectorAll('a.trace-row').length }));
      // The notifier takes messages in batches, which only span links connect with their queues.
      const isBatch = /service=notifier&side=consumers/.test(href) && (await page.getByText('One span can handle several messages').isVisible());
      // Such a number promises no bound. usage.test.mjs follows the links to blocks where they are exact.
      const isExplained = isEstimate && (await page.getByText(/^The link said .*estimate/).isVisible());
      if (!isBatch && ((found.count !== count && !isExplained) || found.rows === 0)) wrong.push(`${address}: ${count} leads to ${found.count} spans and ${found.rows} traces: ${href}`);
    }
  }
  t.diagnostic(`followed ${followed.size} links of ${addresses.length} pages`);
  assert.deepEqual(wrong, []);
});

test('probes, waits and a sidecar are shown apart from requests', async () => {
  await go('/service?name=reviews.shop-catalog&environment=production');
  await page.getByText('Its proxies add 120 µs to a request').waitFor();
  await page.waitForURL(/name=reviews&/);
  await page.getByRole('button', { name: 'Why these roles?' }).press('Enter');
  await region('Operations').getByText('metrics.roles').waitFor();
  assert.equal(param('why'), 'true');
  assert.match(await words(region('Operations').locator('table')), /Requests GET \/reviews.* Probes .*GET \/healthz .*prober.* Repeats .*:8080\/\* .*proxy.* Other spans SELECT/);
  const firstCount = (within) => within.locator('a[data-count]').first().getAttribute('data-count');
  assert.equal(await firstCount(region('Calls')), await firstCount(region('Operations')));
  await inspect('roles');
  await link(/^GET \/reviews/, region('Operations')).click();
  await link('storefront', region('Callers').filter({ hasText: 'Of this operation' })).waitFor();

  await page.goBack();
  await link(/:8080/, region('Operations')).click();
  await page.getByText('A repeat.').waitFor();
  await tab('Traces').click();
  await page.locator('a.trace-row', { hasNotText: 'Failed' }).first().click();
  await page.locator('.span-doors a[href*="name=reviews&"][href*="role=repeat"]').first().waitFor();

  await go('/dependency?name=redis-cart.data.svc');
  await region('Waits for work').getByText('BRPOP').waitFor();
  assert.doesNotMatch(await words(region('Commands')), /BRPOP/);
});

test('a count says why fewer spans are stored', async () => {
  const at = Date.now() - 5 * 3600e3;
  const spans = [1, 2, 3].map((i) => ({
    traceId: `${i}`.padStart(32, 'f'), spanId: `${i}`.padStart(16, 'a'), traceState: 'ot=th:c', name: 'GET /', kind: 2, startTimeUnixNano: `${at}000000`, endTimeUnixNano: `${at + 5}000000`,
  }));
  await clew.push({ resourceSpans: [{ resource: { attributes: [{ key: 'service.name', value: { stringValue: 'sampled' } }] }, scopeSpans: [{ spans }] }] });
  await go('/service?name=sampled&lookback=6h');
  await link('12 calls').click();
  await page.getByText('Only 3 spans in 3 traces can be opened, because sampling or a retention rule has kept only a part.').waitFor();
  await inspect('sampled');
  // Rollups keep counting what retention has removed.
  await go(`/service?name=cart&tab=traces&counted=9-${at}-${at + 60e3}`);
  await page.getByText(/^The link said 9\. .* retention or a deletion has removed them/).waitFor();
  // The count was not that of another environment.
  await page.getByRole('combobox', { name: 'Environment', exact: true }).selectOption('staging');
  await page.waitForURL(/environment=staging/);
  assert.equal(param('counted'), null);
});

test('a service, an operation and a dependency have the same tabs, which keep the range and the environment', async () => {
  const tabs = { Breakdown: 'Call paths', Errors: /\d+ spans? in \d+ groups?/, Traces: /\d+ spans/, Alerts: 'Create alert' };
  for (const [name, subject] of Object.entries({ service: '/service?name=cart', operation: '/service?name=cart&operation=shop.v1.Cart/AddItem', dependency: '/dependency?name=pg-reviews.data.svc' })) {
    await go(`${subject}&lookback=3h&environment=production`);
    const heading = await page.locator('h1').textContent();
    if (name === 'dependency') await region('Incidents').getByText(/pg-reviews/).first().waitFor();
    if (name === 'dependency' || process.env.PICTURES) await inspect(name);
    for (const [label, content] of Object.entries(tabs)) {
      await tab(label).press('Enter');
      await page.locator('main').getByText(content).first().waitFor();
      assert.deepEqual([await page.locator('h1').textContent(), await tab(label).getAttribute('aria-current'), param('lookback'), param('environment')], [heading, 'page', '3h', 'production']);
      if ((name === 'operation' && label === 'Errors') || process.env.PICTURES) await inspect(`${name}-${label}`);
    }
  }
  await go('/breakdown?service=cart&operation=shop.v1.Cart/AddItem&compare=slowest&lookback=2h');
  await region('Call paths').waitFor();
  assert.deepEqual([await tab('Breakdown').getAttribute('aria-current'), param('compare'), param('lookback')], ['page', 'slowest', '2h']);
});

test('the released address of Breakdown selects the spans of every kind', async () => {
  const at = Date.now() - 5 * 3600e3;
  const spans = [2, 1, 1].map((kind, i) => ({ traceId: `${i}`.padStart(32, 'e'), spanId: `${i}`.padStart(16, 'b'), name: 'work', kind, startTimeUnixNano: `${at}000000`, endTimeUnixNano: `${at + 5}000000` }));
  await clew.push({ resourceSpans: [{ resource: { attributes: [{ key: 'service.name', value: { stringValue: 'mixed' } }] }, scopeSpans: [{ spans }] }] });
  for (const [more, shown] of [['&operation=work', '3 requests'], ['&kind=internal', '2 requests'], ['', '3 requests']]) {
    await go(`/breakdown?service=mixed&lookback=6h${more}`);
    await link(shown).waitFor();
  }
  await page.getByLabel('All span kinds').uncheck();
  await link('1 request').waitFor();
});

test('the card about a dependency opens its page, which shows the same incident', async () => {
  await go('/services');
  const card = page.getByRole('article').filter({ has: page.getByRole('link', { name: /^Open pg-/ }) }).first();
  const title = await card.getByRole('heading').textContent();
  const name = (await link(/^Open pg-/, card).textContent()).replace('Open ', '');
  await link(/^Open pg-/, card).click();
  await page.locator('h1', { hasText: name }).waitFor();
  assert.match(page.url(), /\/dependency\?/);
  await region('Incidents').getByText(title.replace(/[\d.]+ times.*/, '')).first().waitFor();
});

test('services share no colour while another is free', async () => {
  const { services } = await (await fetch(`${clew.ui}/api/v3/services`)).json();
  await go('/services?lookback=6h');
  // The rows are added a few at a time.
  const listed = Number.parseInt(await region('Services').getByRole('heading', { name: /^\d+ services/ }).innerText(), 10);
  await region('Services').locator('.swatch').nth(listed - 1).waitFor();
  await settled();
  const colours = await region('Services').locator('.swatch').evaluateAll((all) => all.map((s) => s.style.background));
  assert.equal(new Set(colours).size, Math.min(services.length, 16), `${services.length} services`);
});

test('charts cut neither their peaks nor their labels', async () => {
  await go('/service?name=cart');
  await page.locator('.plot canvas').first().waitFor();
  await page.evaluate(() => {
    const drawn = { top: Infinity, labels: 0, cut: [] };
    const [{ lineTo }, { fillText }] = [Path2D.prototype, CanvasRenderingContext2D.prototype];
    Path2D.prototype.lineTo = function (x, y) {
      drawn.top = Math.min(drawn.top, y);
      lineTo.call(this, x, y);
    };
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
      const box = this.measureText(text);
      if (text && (x - box.actualBoundingBoxLeft < 0 || x + box.actualBoundingBoxRight > this.canvas.width)) drawn.cut.push(text);
      drawn.labels++;
      fillText.call(this, text, x, y);
    };
    window.drawn = drawn;
  });
  // The last tick is at the right edge if the range ends just after a round time. This service has no deployment there.
  const end = Math.floor(Date.now() / 1800e3) * 1800e3;
  for (const minutes of [0, 1, 2]) {
    await page.evaluate(() => { window.drawn.labels = 0; });
    await visit(`${clew.ui}${basePath}/service?name=storefront&lookback=custom&start=${(end - 3600e3) * 1000}&end=${(end + minutes * 60e3) * 1000}`);
    await page.waitForFunction(() => window.drawn.labels > 20);
  }
  const { top, cut } = await page.evaluate(() => window.drawn);
  assert.deepEqual(cut, []);
  assert.ok(top > 10 && top < 60, `the highest point is ${top} px from the top, of which 8 are padding`);
});

test('a span leads to its service, operation, Breakdown, dependency and error group', async () => {
  await go('/dependency?name=pg-reviews.data.svc&tab=traces&failed=true&lookback=3h&environment=production');
  await page.locator('a.trace-row').first().click();
  const doors = page.getByRole('navigation', { name: 'Pages of this span' });
  await link('Error group', doors).waitFor();
  await inspect('span');
  const heads = { Service: /^reviews$/, Operation: /^reviews › SELECT/, Breakdown: /^reviews › SELECT/, 'pg-reviews.data.svc': /^pg-reviews/, 'Error group': /^reviews$/ };
  for (const [name, head] of Object.entries(heads)) {
    await link(name, doors).click();
    await page.locator('.page-head h1').filter({ hasText: head }).waitFor();
    await (name === 'Breakdown' ? region('Call paths') : name === 'Error group' ? page.getByText('Latest occurrence') : region('Calls')).waitFor();
    assert.deepEqual([param('lookback'), param('environment')], ['3h', 'production'], name);
    if (name === 'Error group') await inspect('group');
    await page.goBack();
  }
  await link('Services').click();
  assert.deepEqual([param('lookback'), param('environment')], ['3h', 'production']);
});

test('the search box finds each by its name', async () => {
  await go('/services');
  const cases = [['pg-cat', /^pg-catalog.*database$/, 'pg-catalog.data.svc'], ['additem', /AddItem.*server in cart$/, 'cart › shop.v1.Cart/AddItem'], ['priced in', /error in cart$/, /priced in EUR/]];
  for (const [typed, suggestion, shown] of cases) {
    await page.getByRole('search', { name: 'Look up' }).getByRole('combobox').fill(typed);
    await page.getByRole('option').filter({ hasText: suggestion }).first().waitFor();
    if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/doors-box-${typed}.png`, clip: { x: 0, y: 0, width: 1280, height: 400 } });
    await page.getByRole('option').filter({ hasText: suggestion }).first().click();
    await page.locator('main').getByText(shown).first().waitFor();
  }
});

/** Does at most three things from the start page. */
async function steps(...list) {
  assert.ok(list.length <= 3);
  await go('/');
  for (const step of list) await step();
}

const lookUp = (text, suggestion) => async () => {
  await page.getByRole('search', { name: 'Look up' }).getByRole('combobox').fill(text);
  await page.getByRole('option').filter({ hasText: suggestion }).first().click();
};
const follow = (name, within) => () => link(name, within).click();
const words = async (locator) => (await locator.innerText()).replace(/\s+/g, ' ');

describe('five questions take at most three steps from the start page', () => {
  test('why is this endpoint slow?', async () => {
    await steps(lookUp('GET /c/', 'server in storefront'), () => tab('Breakdown').click(), () => page.getByRole('button', { name: 'Slowest 5 %' }).click());
    assert.match(await words(region('Call paths that differ').getByRole('listitem').first()), /^\+[\d.]+ m?s SELECT product_list.* catalog/);
  });

  test('what happened last night?', async () => {
    await steps(follow('Incidents', page.getByRole('navigation', { name: 'Main' })), follow(/requests to edge/, page.locator('.past .incident-row', { hasText: 'pg-reviews' })));
    assert.match(await words(region('Summary')), /^Ended/);
    const numbers = await words(region('Numbers'));
    // For 20 minutes, nine in ten of these calls failed.
    assert.match(numbers, /Caller reviews .*Dependency pg-reviews\.data\.svc .*Duration 2[01] min.* Errors during it (8\d|9[0-5])(\.\d+)? %/);
  });

  test("which of this customer's requests failed?", async () => {
    await steps(lookUp('c-007', 'find in traces'), () => page.getByLabel('Errors only').check(), () => page.getByRole('button', { name: 'Find traces' }).click());
    const { traces } = await api(`search?${new URLSearchParams({ tags: '{"customer.id":"c-007"}', limit: 1000 })}`);
    const failed = traces.filter((t) => t.errors > 0).map((t) => t.traceId).sort();
    assert.ok(failed.length > 0 && failed.length < traces.length);
    await page.getByRole('heading', { name: new RegExp(`^${failed.length} traces?$`) }).waitFor();
    await settled();
    assert.deepEqual(await page.locator('a.trace-row').evaluateAll((rows) => rows.map((r) => r.dataset.trace).sort()), failed);
  });

  test('what did the failing span log?', async () => {
    await steps(follow('A failed trace', page.getByRole('article').filter({ hasText: 'AddItem' })));
    const details = page.getByRole('complementary', { name: 'Span details' });
    await details.getByText('cannot add an item priced in EUR to a cart in USD').first().waitFor();
    assert.match(await words(details), /^cart shop\.v1\.Cart\/AddItem /);
  });

  test('is the new version worse?', async () => {
    const verdicts = { cart: /1\.13\.0 fails the check.*against 1\.12\.0.*shop\.v1\.Cart\/AddItem/, pricing: /2\.21\.0 passes the check/ };
    for (const [service, verdict] of Object.entries(verdicts)) {
      await steps(follow(service, region('Services')));
      assert.match(await words(region('Versions').locator('tbody').filter({ hasText: 'production' }).first().locator('.verdict-reasons')), verdict);
    }
  });
});
