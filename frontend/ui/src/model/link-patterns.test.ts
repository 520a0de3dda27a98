import assert from 'node:assert/strict';
import { test } from 'node:test';
import { patternLinks, type LinkPattern } from './link-patterns';
import { testTraces } from './testing';
import { buildTrace } from './trace';

type Part = LinkPattern['address'][number];

function link(part: Part, value = '', span = 1): string | undefined {
  const t = buildTrace(testTraces([['a', '', 0, 9e9], ['b', 'a', 2e9, 3e9 + 1, { attributes: [{ key: 'x', value: { stringValue: value } }] }]]));
  const [before, after] = { host: ['https://', '.example.com/'], path: ['https://example.com/p/', ''], query: ['https://example.com/?q=', ''] }[part.place!];
  return patternLinks([{ text: [{ text: 'Logs' }], address: [{ text: before }, part, { text: after }] }], t, span)[0]?.href.slice(before.length);
}

const steps = (...names: string[]) => names.map((name) => ({ name }));

test('values are escaped for their place', () => {
  assert.equal(link({ name: 'x', place: 'query' }, "a&b=c #'/"), 'a%26b%3Dc%20%23%27%2F');
  assert.equal(link({ name: 'x', place: 'path' }, 'a/b?c'), 'a%2Fb%3Fc');
  assert.equal(link({ name: 'x', place: 'path', steps: steps('path') }, '\\src\\my app/a#.go'), 'src/my%20app/a%23.go');
  assert.equal(decodeURIComponent(link({ name: 'x', place: 'query', steps: steps('json', 'rison') }, `"it's"`)!), `\\"it!'s\\"`);
  assert.equal(link({ name: 'x', place: 'host' }, 'eu-1'), 'eu-1.example.com/');
});

test('a value that is missing or does not fit gives no link', () => {
  assert.equal(link({ name: 'y', place: 'query' }, 'a'), undefined);
  assert.equal(link({ name: 'x', place: 'host' }, 'example.org/'), undefined);
  assert.equal(link({ name: 'x', place: 'path' }, '..'), undefined);
  assert.equal(link({ name: 'x', place: 'path', steps: steps('path') }, 'a/../../b'), undefined);
  assert.equal(link({ name: 'x', place: 'query', steps: steps('iso') }, 'soon'), undefined);
});

test('times are those of the span, or of the trace', () => {
  assert.equal(link({ name: 'endTime', place: 'query' }), '1700000003000001');
  assert.equal(link({ name: 'trace.endTime', place: 'query', steps: steps('millis') }), '1700000009000');
  assert.equal(link({ name: 'duration', place: 'query' }, '', -1), '9000000');
  assert.equal(link({ name: 'startTime', place: 'query', steps: [{ name: 'add', number: -60e6 }, { name: 'iso' }] }), '2023-11-14T22%3A12%3A22.000Z');
});
