// Pictures for the documentation: what `clew demo` shows. PICTURES names another directory for them.
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startDemo } from './lib/clew.mjs';

const out = process.env.PICTURES ?? fileURLToPath(new URL('../../docs/images', import.meta.url));
mkdirSync(out, { recursive: true });

// Every picture makes the repository larger: the page in both themes, and each
// view once.
const pictures = ['services-light', 'services-dark', 'explore-light', 'map-light', 'compare-light', 'search-light', 'trace-light', 'trace-dark', 'trace-details-light', 'trace-flame-dark',
  'breakdown-light', 'dependency-light', 'conversation-light', 'incident-light', 'incident-dark'];

const clew = await startDemo({}, { traffic: true });
const browser = await startBrowser();
try {
  const found = await clew.summaries(1000);
  // All of its rows fit on the screen.
  const [trace] = found.filter((s) => s.errorSpanCount > 0 && s.spanCount <= 25).sort((a, b) => b.spanCount - a.spanCount);

  for (const colorScheme of ['light', 'dark']) {
    const { page, complaints, close } = await newPage(browser, clew.ui, { colorScheme, viewport: { width: 1360, height: 820 }, deviceScaleFactor: 1.5 });
    const shoot = async (name) => {
      if (!pictures.includes(`${name}-${colorScheme}`)) return;
      await page.waitForTimeout(400);
      await page.screenshot({ path: `${out}/${name}-${colorScheme}.png` });
      console.log(`${out}/${name}-${colorScheme}.png`);
    };
    const visit = async (path, shown, name) => {
      if (name && !pictures.includes(`${name}-${colorScheme}`)) return;
      await page.goto(new URL(path, clew.ui).href);
      await page.locator(shown).first().waitFor();
      await page.waitForLoadState('networkidle');
      await page.mouse.move(0, 0);
      await shoot(name);
    };
    const target = (link) => link.first().evaluate((a) => a.href);
    await visit('/services', '.finding:not(:has(.review-tag)) canvas', 'services');
    const slowdown = page.locator('.finding', { hasText: /slow|latency/ });
    const dependency = await target(slowdown.locator('a.button'));
    const release = await target(page.locator('.finding', { hasText: 'fails the check' }).locator('h2 a'));
    await visit(await target(slowdown.locator('h2 a')), '.next-steps a');
    const [different, compare] = await Promise.all(['Compare attributes', 'Compare with a typical trace'].map((name) => target(page.getByRole('link', { name }))));
    await visit(release, '.customers tbody tr', 'incident');
    await visit(different, '.different-list li', 'explore');
    await visit(compare, '.compare-rows', 'compare');
    await visit(dependency, '.statements', 'dependency');
    await visit('/map?service=catalog', '.map-box', 'map');
    await visit('/service?name=checkout&tab=breakdown&compare=slowest', '.breakdown-changes li', 'breakdown');
    await visit('/search?limit=400', '.trace-row .trace-duration', 'search');
    await page.goto(`${clew.ui}/trace/${trace.traceId}`);
    await page.locator('.row').first().waitFor();
    await page.keyboard.press('Escape'); // a failed trace opens with details
    await shoot('trace');
    await page.locator('.row', { has: page.locator('.mark.error') }).last().click();
    await page.locator('.detail').waitFor();
    await shoot('trace-details');
    await page.getByRole('button', { name: 'Close the details' }).click();
    await page.getByRole('tab', { name: 'Flame graph' }).click();
    await shoot('trace-flame');
    if (colorScheme === 'light') {
      await visit('/models', 'a:has-text("demo-small")');
      await page.keyboard.press('4');
      await page.getByRole('link', { name: /^chat-/ }).first().click();
      await page.locator('.chat-tool').first().waitFor();
      await page.mouse.move(0, 0);
      await shoot('conversation');
    }
    if (complaints.length > 0) throw new Error(complaints.join('\n'));
    await close();
  }
} finally {
  await browser.close();
  await clew.stop();
}
