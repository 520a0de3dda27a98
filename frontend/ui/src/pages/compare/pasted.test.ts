import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pastedTrace, requestOf } from './pasted';

test('a trace is found in what people paste', () => {
  const id = '4bf92f3577b34da6a3ce929d0e0e4736';
  for (const text of [
    id, `\ufeff "${id.toUpperCase()}",\r\n`, `traceparent: 00-${id}-00f067aa0ba902b7-01`, `<https://example.com/clew/trace/${id}?span=1>`, '4bf92f35-77b3-4da6-a3ce-929d0e0e4736',
  ]) assert.equal(pastedTrace(text), id, text);
  for (const text of ['11803532876627986230', `INFO [cart,${id},00f067aa0ba902b7]`, `Root=1-${id.slice(0, 8)}-${id.slice(8)}`]) assert.equal(pastedTrace(text), text);
  for (const text of ['', 'checkout', id + '0', `/trace/${id}0`]) assert.equal(pastedTrace(text), null, text);
});

test('both fields are submitted together', () => {
  const [one, two] = ['1', '2'].map((digit) => `a${digit}`.repeat(16));
  const none = { a: '', b: '', span: '', bSpan: '', ago: '' };
  assert.deepEqual(requestOf(none, { a: one, b: ` "${two}"` }), { ...none, a: one, b: two });
  assert.deepEqual(requestOf({ ...none, a: one, span: '7', ago: '1d' }, { b: two }), { ...none, a: one, b: two, span: '7' });
  assert.deepEqual(requestOf({ ...none, a: one, span: '7', ago: '1d' }, { a: two }), { ...none, a: two, ago: '1d' });
  assert.deepEqual(requestOf({ ...none, a: one, b: two }, { b: ' ' }), { ...none, a: one });
  assert.deepEqual([{ b: two }, { a: one, b: 'order' }].map((typed) => requestOf(none, typed)), ['a', 'b']);
});
