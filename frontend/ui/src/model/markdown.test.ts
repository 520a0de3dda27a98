import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeBlock, inlineCode, notSaidIn, prose } from './markdown';

test('text cannot end its code', () => {
  assert.equal(inlineCode('@team [a](b)\n\n# c'), '`@team [a](b) # c`');
  assert.equal(inlineCode('`a`` <b>'), '``` `a`` <b> ```');
  assert.equal(inlineCode('a`\u202e`b'), '``` a``b ```');
  assert.equal(inlineCode(''), '` `');
  assert.equal(codeBlock('a\r\n```\n\t<b>'), '````\na\n```\n\t<b>\n````');
  assert.equal(codeBlock('``\u0000`'), '````\n```\n````');
});

test('sentences stay prose', () => {
  for (const text of [
    'About 1,200 requests failed for 9 users. Affected callers: web, api-gateway and 2 more.',
    'Error rate of cart (AddItem): 0.24 % → 4.1 % on average, since 10:40 UTC, in 1\u2009489 calls.',
    'All failed calls are on version 1.13.0. The error is “can’t reach Zürich”.',
  ]) assert.equal(prose(text), text);
  assert.equal(prose('Calls to web (GET /cart/{id}) fail in bank.example.com, in pay().'), 'Calls to web (GET `/cart/{id}`) fail in `bank.example.com`, in `pay()`.');
  assert.equal(prose('no key for @team [x](y) <b>: sorry'), 'no key for `@team [x](y) <b>`: sorry');
  assert.equal(prose(''), '');
});

test('no text in a sentence becomes a link, a mention or markup', () => {
  for (const word of [
    '@team', '#12', '!12', '~bug', '%12', 'GH-12', 'SHOP-12', 'a56f908c1', 'org/repo#1', '/close', 'www.example.com', 'example.com', 'http://x', '10.0.0.1', 'a@b.c', 'example。com',
    '<img', '<!--', '<@U1>', '&lt', '[a]', '![a](b)', '[^1]', '*a*', '_a_', '~~a~~', '$a$', '|', '\\', '`', '``a', ':smile', '-', '+', '>', '#', '---', '===', '{{a}}', 'a\u200bb',
  ]) assert.equal(prose(`(${word}), a\n\n${word}`), `(${word.includes('(') ? inlineCode(`${word})`) : `${inlineCode(word)})`}, a ${inlineCode(word)}`);
  assert.equal(prose('1. a\u202e\r\n2. b'), '`1`. a 2. b');
});

test('a quotation is code as a whole', () => {
  assert.equal(prose('They run “SELECT * FROM orders WHERE id=?”. So “it is”.'), 'They run “`SELECT * FROM orders WHERE id=?`”. So “it is”.');
  assert.equal(prose('They run "SELECT \\"a\\" FROM b".'), 'They run "`SELECT \\"a\\" FROM b`".');
  assert.equal(prose('It is “a” @team “b`”.'), 'It is “a” `@team` “`` b` ``”.');
  assert.equal(prose('It is “open @team'), 'It is “open `@team`');
});

test('a sentence is not repeated with other quotes', () => {
  const details = ['They run "SELECT \\"a\\" FROM b".', 'About 640 requests failed.', 'It stalls.'];
  assert.deepEqual(notSaidIn('About 640 requests failed for 9 users. They run “SELECT "a" F…”.', details), ['It stalls.']);
});
