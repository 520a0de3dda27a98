// Pictures for the documentation: traffic of `clew load`, the same each time.
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { newPage, startBrowser } from './lib/browser.mjs';
import { startClew } from './lib/clew.mjs';

const out = fileURLToPath(new URL('../../docs/images/', import.meta.url));
mkdirSync(out, { recursive: true });

// Every picture makes the repository larger: the page in both themes, and each
// view once.
const pictures = ['services-light', 'services-dark', 'explore-light', 'map-light', 'compare-light', 'search-light', 'trace-light', 'trace-dark', 'trace-details-light', 'trace-flame-dark',
  'breakdown-light', 'dependency-light', 'conversation-light'];

const clew = await startClew();
const browser = await startBrowser();
try {
  clew.load(1_200_000, '--window', '1h', '--assistant',
    '--fault', 'slow service=checkout operation=PlaceOrder version=5.2.0 factor=4 from=-10m',
    '--fault', 'errors service=payment region=us-east-1 share=0.9 from=-16m exception=CertificateError message="certificate has expired"');
  const found = await clew.summaries(1000);
  const trace = found.filter((s) => s.rootOperationName === 'GET /checkout' && s.errorSpanCount > 0).sort((a, b) => b.spanCount - a.spanCount)[0]
    ?? found.sort((a, b) => b.spanCount - a.spanCount)[0];

  for (const colorScheme of ['light', 'dark']) {
    const { page, complaints, close } = await newPage(browser, clew.ui, { colorScheme, viewport: { width: 1360, height: 820 }, deviceScaleFactor: 1.5 });
    const shoot = async (name) => {
      if (!pictures.includes(`${name}-${colorScheme}`)) return;
      await page.waitForTimeout(400);
      await page.screenshot({ path: `${out}${name}-${colorScheme}.png` });
      console.log(`docs/images/${name}-${colorScheme}.png`);
    };
    const next = async (link, shown, name) => {
      await page.goto(`${clew.ui}/services?lookback=30m`);
      await page.locator('.causes').nth(1).waitFor();
      await page.locator('.health .tag').waitFor();
      if (link) await page.locator('.finding', { hasText: 'times slower' }).getByRole('link', { name: link }).click();
      await page.locator(shown).first().waitFor();
      await page.waitForLoadState('networkidle');
      await page.mouse.move(0, 0);
      await shoot(name);
    };
    await next(null, '.finding canvas', 'services');
    await next('What is different?', '.different-list li', 'explore');
    await next('Map', '.map-box', 'map');
    await next('Compare with a normal trace', '.compare-rows', 'compare');
    await page.goto(`${clew.ui}/search?limit=400`);
    await page.locator('.trace-row .trace-duration').first().waitFor();
    await shoot('search');
    await page.goto(`${clew.ui}/trace/${trace.traceId}`);
    await page.locator('.row').first().waitFor();
    await shoot('trace');
    await page.locator('.row', { has: page.locator('.mark.error') }).last().click();
    await page.locator('.detail').waitFor();
    await shoot('trace-details');
    await page.getByRole('button', { name: 'Close the details' }).click();
    await page.getByRole('tab', { name: 'Flame graph' }).click();
    await shoot('trace-flame');
    if (colorScheme === 'light') {
      const visit = async (path, shown) => {
        await page.goto(clew.ui + path);
        await shown.first().waitFor();
        await page.waitForLoadState('networkidle');
      };
      const slowest = page.getByRole('link', { name: 'Slowest 5 %' });
      await visit('/service?name=checkout&lookback=30m', slowest);
      await slowest.click();
      await page.getByRole('region', { name: 'What is different?' }).waitFor();
      await page.mouse.move(0, 0);
      await shoot('breakdown');
      await visit('/dependency?lookback=30m', page.getByRole('link', { name: /orders/ }));
      await page.getByRole('link', { name: /orders/ }).first().click();
      await page.getByLabel('Filter statements').waitFor();
      await page.mouse.move(0, 0);
      await shoot('dependency');
      await visit('/models?lookback=30m', page.getByRole('link', { name: 'demo-small' }));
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
