import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeBlock, inlineCode } from './markdown';

test('text cannot end its code', () => {
  assert.equal(inlineCode('@team [a](b)\n\n# c'), '`@team [a](b) # c`');
  assert.equal(inlineCode('`a`` <b>'), '``` `a`` <b> ```');
  assert.equal(inlineCode('a`\u202e`b'), '``` a``b ```');
  assert.equal(inlineCode(''), '` `');
  assert.equal(codeBlock('a\r\n```\n\t<b>'), '````\na\n```\n\t<b>\n````');
  assert.equal(codeBlock('``\u0000`'), '````\n```\n````');
});
