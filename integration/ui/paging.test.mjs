// Incidents that did not page, and those that paged without a cause.
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';

let clew, browser, page, complaints, range, blip;

before(async () => {
  clew = await startClew({ 'limits.findings.retention': '0s' });
  const end = Date.now();
  clew.load(40_000, '--window', '30m', '--fault', 'errors service=catalog share=0.9 from=-10m until=-9m45s');
  // A fixed range, so that the traffic does not seem to stop while the test runs.
  range = `start=${(end - 1800e3) * 1000}&end=${end * 1000}`;
  const { findings } = await (await fetch(`${clew.ui}/api/clew/findings?${range}`)).json();
  blip = findings.find((f) => f.service === 'catalog');
  assert.equal(blip?.severity, 'minor', JSON.stringify(findings.map((f) => f.title)));
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui, { permissions: ['clipboard-read', 'clipboard-write'] }));
});

afterEach(() => assert.deepEqual(complaints.splice(0), []));

after(async () => {
  await browser?.close();
  await clew?.stop();
});

test('the page of a minor incident says why it did not page, also as Markdown', async () => {
  const reason = `Not paged: ${blip.whyMinor.text}`;
  await page.goto(`${clew.ui}/incident/${blip.incidentId}`);
  await page.getByRole('region', { name: 'Summary' }).getByText(reason).waitFor();
  await page.getByRole('button', { name: 'Copy as Markdown' }).click();
  await page.getByText('Copied the incident').waitFor();
  assert.ok((await page.evaluate(() => navigator.clipboard.readText())).includes(`\n${reason}\n`));
});

const bare = {
  'refusals without a code': { title: '40 % of the requests to edge are refused', kind: 'status', measure: 'status', service: 'edge', unexplained: true },
  'failures without a baseline': { title: '40 % of the requests to edge fail', kind: 'errors', measure: 'errors', service: 'edge', unexplained: true },
  'a silence without a service': { title: 'All services are silent', kind: 'silent', measure: 'rate', service: '', incident: 'e3b0c44298fc1c14', before: 3, now: 0 },
};

for (const [name, fields] of Object.entries(bare)) {
  test(`the start page, the map and the incident's page show ${name}`, async (t) => {
    const { id, incident, incidentId, since, series } = blip;
    const empty = { operation: '', dependency: '', causes: [], suffering: [], query: '{ }', selection: '{ }', before: 0, now: 0.4, calls: 50 };
    const finding = { id, incident, incidentId, since, series, severity: 'major', summary: fields.title, ...empty, ...fields };
    await page.route('**/api/clew/findings?*', (route) => route.fulfill({ json: { findings: [finding] } }));
    await page.route('**/api/clew/incidents?*', (route) => route.fulfill({ json: { incidents: [{ id: incidentId, since, seen: since + 300e3, finding }] } }));
    t.after(() => page.unrouteAll());
    for (const path of [`services?${range}`, `map?${range}`, `incident/${incidentId}`]) {
      await page.goto(`${clew.ui}/${path}`);
      await page.locator('main').getByText(/of the requests to edge|All services are silent/).first().waitFor();
      await page.locator('[aria-label=Services] tbody tr, .map-box, .incident-facts').first().waitFor();
      if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/paging-${fields.kind}-${path.slice(0, 3)}.png` });
      assert.doesNotMatch(await page.locator('main').innerText(), /undefined|NaN|(Errors|Refusals)(: 0\s%| before)/, path);
      assert.deepEqual(await axe(page), []);
    }
  });
}
