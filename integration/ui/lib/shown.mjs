// Reading the figures that a page shows, and comparing rounded ones with their true values.
import assert from 'node:assert/strict';

/** Waits until an element is there, and nothing on the page loads. */
export const settled = (page, selector) =>
  page.waitForFunction((s) => document.querySelector(s) && !document.querySelector('main :is(.loading, [aria-busy=true])'), selector);

const plain = (text) => text.replace(/(?<=\d)\u2009(?=\d)/g, '').replace(/\s+/g, ' ').trim();

/** Returns the text of an element, with single spaces, and none within a number. */
export const textOf = async (locator) => plain(await locator.innerText());

/**
 * Returns the cells of a table by the heading of their row, and then by that of their column.
 * @returns {Promise<Record<string, Record<string, string>>>}
 */
export async function tableOf(locator) {
  const [head, ...rows] = await locator.evaluate((table) => [...table.rows].map((row) => [...row.cells].map((cell) => cell.innerText)));
  return Object.fromEntries(rows.map((row) => [plain(row[0]), Object.fromEntries(row.map((cell, i) => [plain(head[i]), plain(cell)]))]));
}

/** Returns half a unit of the last of some significant digits. */
const rounding = (value, digits) => 0.5 * 10 ** (Math.floor(Math.log10(value)) + 1 - digits);

function assertWithin(shown, truth, allowed, what) {
  assert.ok(Math.abs(shown - truth) <= allowed * (1 + 1e-9), `${what}: the page shows ${shown}, and the truth is ${truth}`);
}

/** Holds the first number of a text, which has two significant digits and all integer ones. error is a share of the truth. */
export function assertNumber(text, truth, what, error = 0) {
  const shown = Number(/[\d.]+/.exec(text)?.[0]);
  assertWithin(shown, truth, Math.min(rounding(shown, 2), 0.5) + error * truth, what);
}

/** Holds a percentage against a share from 0 to 1. */
export function assertShare(text, share, what) {
  const percent = 100 * share;
  if (percent >= 99.5 && percent < 100) assert.match(text, /^>99 %/, what);
  else if (percent > 0 && percent < 0.01) assert.match(text, /^<0\.01 %/, what);
  else if (percent < 0.1) assertWithin(parseFloat(text), percent, 0.005, what);
  else assertNumber(text, percent, what);
}

const millis = { µs: 0.001, ms: 1, s: 1000, min: 60e3 };

/** Holds a duration, such as "1.24 s" or "3 min 5 s", against milliseconds. error is a share of the truth. */
export function assertDuration(text, truth, what, error = 0) {
  const shown = [...text.matchAll(/([\d.]+) (µs|ms|s|min)\b/g)].reduce((sum, [, n, unit]) => sum + n * millis[unit], 0);
  assertWithin(shown, truth, (shown < millis.min ? rounding(shown, 3) : 500) + error * truth, what);
}
