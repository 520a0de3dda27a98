import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatTags, parseTags, tagsFromAddress, withoutErrorsOnly, withTag } from './tags';

test('logfmt', () => {
  const cases: [string, Record<string, string>][] = [
    ['', {}],
    ['  error=true  ', { error: 'true' }],
    ['error=true http.status_code=500 user.id="a b"', { error: 'true', 'http.status_code': '500', 'user.id': 'a b' }],
    ['a=', { a: '' }],
    ['a=""', { a: '' }],
    ['url=http://x/?a=b&c=d', { url: 'http://x/?a=b&c=d' }],
    ['a="say \\"hi\\"" b="\\\\"', { a: 'say "hi"', b: '\\' }],
    ['a="x=y z"\tb=ü', { a: 'x=y z', b: 'ü' }],
    ['__proto__=1', JSON.parse('{"__proto__":"1"}') as Record<string, string>],
  ];
  for (const [text, want] of cases) assert.deepEqual(parseTags(text), { tags: want, values: [] }, text);
});

test('values without their keys', () => {
  assert.deepEqual(parseTags('ord-4711 a=1 "a b" "x=y" ord-4711 ""'), { tags: { a: '1' }, values: ['ord-4711', 'a b', 'x=y'] });
});

test('what is wrong is said', () => {
  const cases: [string, RegExp][] = [
    ['a = 1', /no key before =: write key=value without spaces/],
    ['=x', /no key before =x/],
    ['a="b', /quotes around the value of a/],
    ['a="b"c', /quotes around the value of a/],
    ['a=b"c', /put values with quotes/],
    ['a=1 a=2', /^a appears twice/],
    ['ok=1 "a b', /quotes in "a/],
    ['a="\\x"', /inside quotes/],
  ];
  for (const [text, want] of cases) {
    const got = parseTags(text);
    assert.ok('error' in got && want.test(got.error), `${text}: ${JSON.stringify(got)}`);
  }
});

test('tags survive a round trip', () => {
  const tags = { a: 'b', empty: '', 'with space': '', q: 'x "y" \\ z', n: 'line\nbreak', u: '☃ é' };
  const odd = { ...tags, 'a=b': 'c=d', '"': '=', '': 'no key', 'tab\t': '\\' };
  assert.deepEqual(parseTags(formatTags(odd, ['a=b', 'x "y"'])), { tags: odd, values: ['a=b', 'x "y"'] });
});

test('tags of addresses', () => {
  const cases: [string, string][] = [
    ['{"error":"true","user.id":"a b"}', 'error=true user.id="a b"'],
    ['{"http.status_code":500,"ok":false}', 'http.status_code=500 ok=false'],
    ['{"user name":"x","a=b":"c"}', '"user name"=x "a=b"=c'],
    ['error=true', 'error=true'],
    ['{broken', '{broken'],
    ['{"a":{"b":1}}', '{"a":{"b":1}}'],
  ];
  for (const [text, want] of cases) assert.equal(tagsFromAddress(text), want);
});

test('one tag is changed', () => {
  assert.equal(withTag('a=1', 'error', 'true'), 'a=1 error=true');
  assert.equal(withTag('error=false a=1', 'error', 'true'), 'a=1 error=true');
  assert.equal(withTag('error=true a=1', 'error', null), 'a=1');
  assert.equal(withTag('a', 'error', 'true'), 'a error=true');
  assert.equal(withTag('=a', 'error', 'true'), '=a');
});

test('error=true asks for failed spans, except in the link of an edge', () => {
  assert.deepEqual(withoutErrorsOnly({ a: '1', error: 'true' }), { tags: { a: '1' }, failed: true });
  for (const tags of [{ error: 'false' }, { error: 'true', 'edge.server': 'db' }] as Record<string, string>[]) assert.deepEqual(withoutErrorsOnly(tags), { tags, failed: false });
});
