// The Conversation tab and the Models page, in a real browser.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { axe } from './lib/axe.mjs';
import { newPage, startBrowser } from './lib/browser.mjs';
import { basePath, startClew } from './lib/clew.mjs';

let clew, browser, app, page, complaints;

const hostile = '<img src="/stolen.png"> ![x](/stolen.png) <script>alert(1)</script> مرحبا';
const hostileTrace = 'bad'.padStart(32, '0');

/** The spans that OpenInference's instrumentation has recorded, moved to a minute ago. */
const recorded = JSON.parse(readFileSync(new URL('../../frontend/analysis/llm/testdata/openinference.json', import.meta.url), 'utf8'));
const spans = recorded.resourceSpans[0].scopeSpans.flatMap((s) => s.spans);
const shift = BigInt(Date.now() - 60_000) * 1_000_000n - BigInt(spans[0].startTimeUnixNano);
for (const s of spans) for (const key of ['startTimeUnixNano', 'endTimeUnixNano']) s[key] = String(BigInt(s[key]) + shift);

before(async () => {
  clew = await startClew({ 'limits.prices_file': fileURLToPath(new URL('lib/prices.yaml', import.meta.url)) });
  app = clew.ui + basePath;
  browser = await startBrowser();
  ({ page, complaints } = await newPage(browser, clew.ui));
});

after(async () => {
  await browser?.close();
  await clew?.stop();
});

const picture = (name) => process.env.PICTURES && page.screenshot({ path: `${process.env.PICTURES}/models-${name}.png` });
const entry = () => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Models' });
const text = async (selector) => (await page.locator(selector).first().innerText()).replace(/\s+/g, ' ');

/** Checks the page as it is in both themes, and on a phone. */
async function inspect(name) {
  for (const [look, colorScheme, width] of [['dark', 'dark', 1440], ['phone', 'light', 390], ['light', 'light', 1440]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    if (look !== 'light') assert.deepEqual(await axe(page), [], `${name}, ${look}`);
    await picture(`${name}-${look}`);
  }
}

test('a tenant without such spans sees nothing of them', async () => {
  clew.load(500);
  const asked = page.waitForResponse(/api\/clew\/llm\?.*exists/);
  await page.goto(`${app}/trace/${(await clew.summaries(1))[0].traceId}?view=conversation`);
  assert.deepEqual(await (await asked).json(), { exists: false });
  await page.getByRole('tab', { name: 'Timeline', selected: true }).waitFor();
  assert.equal(await page.getByRole('tab', { name: 'Conversation' }).count() + await entry().count(), 0);
});

test('a trace shows its model, its tokens and its conversation', async () => {
  await clew.push(recorded);
  await page.goto(`${app}/trace/${spans[0].traceId}`);
  await page.locator('.model-note').getByText('gpt-4o-mini · 100 in, 40 out').waitFor();
  assert.match(await text('.facts'), /Model calls 2 Cost \$0\.000968 Tokens 300 in, 70 out \(including 64 cached, 10 reasoning\)/);
  await picture('timeline');
  await page.keyboard.press('6');
  await page.locator('.chat').waitFor();
  assert.deepEqual(await page.locator('.chat-role').allTextContents(), ['system', 'user', 'assistant', 'assistant']);
  assert.equal(await text('.chat-tool'), 'Tool call get_weather Span Arguments {"city":"Oslo"} Result {"celsius":4,"sky":"rain"}');
  await inspect('tab');
  await page.getByText('3 earlier messages, sent again').press('Enter');
  await page.locator('.chat-history').getByText('You help travellers.').waitFor();
  await page.getByRole('link', { name: 'Span of get_weather' }).first().click();
  await page.waitForURL(new RegExp(`view=conversation.*span=${spans.find((s) => s.name.startsWith('execute_tool')).spanId}`));
  await page.getByRole('link', { name: 'Whole conversation trip-1' }).click();
  await page.getByText('Take an umbrella to Oslo.').waitFor();
  assert.equal(await page.locator('.chat-trace').count(), 2);
  assert.equal(await page.getByText('How is the weather').count(), 1);
  await inspect('conversation');
});

test('the page leads from a model to a conversation', async () => {
  clew.load(20_000, '--assistant', '--window', '50m');
  await page.goto(`${app}/errors`);
  await entry().click();
  await page.getByRole('row', { name: /^text-embedding-3-small no price 1 / }).waitFor();
  await page.locator('.time-chart canvas').nth(2).waitFor();
  await inspect('page');
  await page.getByRole('link', { name: 'demo-small' }).click();
  await page.getByRole('link', { name: 'assistant' }).waitFor();
  await page.keyboard.press('4');
  await page.reload();
  await page.getByRole('link', { name: 'model: demo-small' }).waitFor();
  await page.getByRole('link', { name: /^chat-/ }).first().click();
  await page.locator('.chat-tool').first().waitFor();
  await picture('demo');
});

test('a cost says what it leaves out', async () => {
  const traceId = 'c057'.padStart(32, '0');
  const call = (spanId, counts) => ({
    ...spans[0], traceId, spanId, parentSpanId: '',
    attributes: [{ key: 'gen_ai.request.model', value: { stringValue: 'short-chat' } }, ...Object.entries(counts).map(([key, intValue]) => ({ key, value: { intValue } }))],
  });
  const counts = { 'gen_ai.usage.input_tokens': 0, 'gen_ai.usage.output_tokens': 0, 'gen_ai.usage.audio_tokens': 7 };
  await clew.push({ resourceSpans: [{ scopeSpans: [{ spans: [call('1'.repeat(16), {}), call('2'.repeat(16), counts)] }] }] });
  for (const [name, path] of [['gaps-page', '/models?model=short-chat'], ['gaps-tab', `/trace/${traceId}?view=conversation`]]) {
    await page.goto(app + path);
    await page.getByText('1 call without token counts.').waitFor();
    await page.getByText('1 call with usage that Clew does not know: gen_ai.usage.audio_tokens.').waitFor();
    assert.match(await text('.facts'), /Cost unknown/);
    await inspect(name);
  }
  assert.equal(await page.getByText('token counts are missing').count(), 1);
});

test('messages stay text, and nothing in them is fetched', async () => {
  const attributes = Object.entries({
    'gen_ai.request.model': hostile, 'gen_ai.conversation.id': hostile,
    'gen_ai.input.messages': JSON.stringify([{ role: hostile, parts: [{ type: 'text', content: `${hostile} ${'x'.repeat(3000)} end` }, { type: 'uri', modality: 'image', uri: `${clew.ui}/stolen.png` }] }]),
  }).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  await clew.push({ resourceSpans: [{ scopeSpans: [{ spans: [{ ...spans[0], traceId: hostileTrace, attributes }] }] }] });
  page.on('request', (r) => new URL(r.url()).pathname.includes('stolen') && complaints.push(r.url()));
  await page.goto(`${app}/trace/${hostileTrace}?view=conversation`);
  await page.getByRole('link', { name: 'Whole conversation' }).click();
  await page.getByRole('heading', { name: `Conversation ${hostile}` }).waitFor();
  await page.getByRole('button', { name: 'Show all' }).click();
  assert.equal(await text('.chat-text'), `${hostile} ${'x'.repeat(3000)} end`);
  assert.equal(await page.locator('main img, main script, .chat-message a').count(), 0);
  assert.deepEqual(complaints, []);
});
