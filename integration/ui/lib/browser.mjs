// Headless Chromium, watched for what the app must never do.
import { existsSync } from 'node:fs';
import { chromium } from 'playwright-core';
import { patience } from './until.mjs';

// The headless shell has Chromium's engine without its windows, and takes less CPU.
const places = [process.env.CHROMIUM, '/usr/bin/chromium-headless-shell', '/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];

/** Starts the browser of the system. Playwright and the headless shell each turn the back-forward cache off by default. */
export async function startBrowser({ backForwardCache = false } = {}) {
  const executablePath = places.find((p) => p && existsSync(p));
  if (!executablePath) throw new Error('no Chromium found: install it, or set CHROMIUM to its path');
  const args = ['--no-sandbox', '--disable-gpu', '--force-color-profile=srgb', '--font-render-hinting=none'];
  if (backForwardCache) args.push('--enable-bfcache');
  return chromium.launch({ executablePath, timeout: patience, args, ignoreDefaultArgs: backForwardCache ? ['--disable-back-forward-cache'] : [] });
}

/** A browser context that is patient with a busy machine. */
export async function newContext(browser, options) {
  const context = await browser.newContext(options);
  context.setDefaultTimeout(patience);
  return context;
}

/** Opens a page whose complaints are kept: requests to other hosts, violations
 * of the policy, errors of scripts. */
export async function newPage(browser, origin, options = {}) {
  const context = await newContext(browser, { viewport: { width: 1440, height: 900 }, ...options });
  const page = await context.newPage();
  const complaints = [];
  page.on('request', (r) => {
    if (!r.url().startsWith(origin) && !/^(data|blob):/.test(r.url())) complaints.push(`request to ${r.url()}`);
  });
  page.on('pageerror', (e) => complaints.push(`error: ${e.message}`));
  page.on('console', (m) => {
    // A 404 that a test asks for is an error in the console, too.
    if (m.type() === 'error' && !/status of 404/.test(m.text())) complaints.push(`console: ${m.text()}`);
  });
  await page.addInitScript(() => {
    addEventListener('securitypolicyviolation', (e) => console.error(`policy: ${e.violatedDirective} ${e.blockedURI}`));
  });
  return { page, complaints, close: () => context.close() };
}

/** Stops the clock of a page at a time. The app would follow the server's clock, so it no longer sees that. */
export async function stopClock(page, at) {
  await page.clock.setFixedTime(at);
  await page.addInitScript(() => {
    const { get } = Headers.prototype;
    Headers.prototype.get = function (name) {
      return name === 'Date' ? null : get.call(this, name);
    };
  });
}
