// Pictures for the documentation: what `clew demo` shows. PICTURES names another directory for them.
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startDemo } from './lib/clew.mjs';

const out = process.env.PICTURES ?? fileURLToPath(new URL('../../docs/images', import.meta.url));
mkdirSync(out, { recursive: true });

// Every picture makes the repository larger, so only a few are in both themes.
const both = ['dark', 'light'];
const viewport = { width: 1360, height: 820 };

const clew = await startDemo({}, { traffic: true });
const browser = await startBrowser();
try {
  const found = await clew.summaries(1000);
  // All of its rows fit on the screen.
  const [trace] = found.filter((s) => s.errorSpanCount > 0 && s.spanCount <= 25).sort((a, b) => b.spanCount - a.spanCount);

  const { page, complaints } = await newPage(browser, clew.ui, { viewport, deviceScaleFactor: 1.5 });
  // Both themes are taken of one page, so that they show the same numbers.
  const shoot = async (name, themes = ['light']) => {
    await page.mouse.move(0, 0);
    for (const colorScheme of themes) {
      await page.emulateMedia({ colorScheme });
      await page.waitForTimeout(400);
      await page.screenshot({ path: `${out}/${name}-${colorScheme}.png` });
      console.log(`${out}/${name}-${colorScheme}.png`);
    }
  };
  const visit = async (path, shown) => {
    await page.goto(new URL(path, clew.ui).href);
    await page.locator(shown).first().waitFor();
    await page.waitForLoadState('networkidle');
  };
  const target = (link) => link.first().evaluate((a) => a.href);
  const targetOf = (name) => target(page.getByRole('link', { name }));

  await visit('/services', '.finding:not(:has(.review-tag)) canvas');
  await shoot('services', both);
  const slowdown = page.locator('.finding', { hasText: /slow|latency/ });
  const dependency = await target(slowdown.locator('a.button'));
  const slowIncident = await target(slowdown.locator('h2 a'));
  await visit(await target(page.locator('.finding', { hasText: 'fails the check' }).locator('h2 a')), '.customers tbody tr');
  await shoot('incident', both);
  await visit(slowIncident, '.next-steps a');
  const [different, compare] = await Promise.all(['Compare attributes', 'Compare with a typical trace'].map(targetOf));
  await visit(different, '.different-list li');
  await shoot('explore');
  await visit(compare, '.compare-rows');
  await visit(await targetOf('Compare whole traces'), '.compare-rows');
  await visit(await targetOf('Compare A with a typical trace'), '.compare-rows');
  await shoot('compare');
  // The incident's card would push the statements out of the picture.
  await page.setViewportSize({ ...viewport, height: 920 });
  await visit(dependency, '.statements');
  await shoot('dependency');
  await page.setViewportSize(viewport);
  await visit('/map?service=catalog', '.map-box');
  await shoot('map');
  await visit('/service?name=checkout&tab=breakdown&compare=slowest', '.breakdown-changes li');
  await shoot('breakdown');
  await visit('/search?limit=400', '.trace-row .trace-duration');
  await shoot('search');
  await visit(`/trace/${trace.traceId}`, '.row');
  await page.keyboard.press('Escape'); // a failed trace opens with details
  await shoot('trace', both);
  await page.locator('.row', { has: page.locator('.mark.error') }).last().click();
  await page.locator('.detail').waitFor();
  await shoot('trace-details');
  await page.getByRole('button', { name: 'Close the details' }).click();
  await page.getByRole('tab', { name: 'Flame graph' }).click();
  await shoot('trace-flame', ['dark']);
  await visit('/models', 'a:has-text("demo-small")');
  await page.keyboard.press('4');
  await page.getByRole('link', { name: /^chat-/ }).first().click();
  await page.locator('.chat-tool').first().waitFor();
  await shoot('conversation');
  if (complaints.length > 0) throw new Error(complaints.join('\n'));
} finally {
  await browser.close();
  await clew.stop();
}
