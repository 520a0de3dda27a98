import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hiddenWords, isHidden, namespaceWords } from './hidden';

const of = (name: string) => [{ key: 'service.name', value: { stringValue: 'cart' } }, { key: 'k8s.namespace.name', value: { stringValue: name } }];

test('spans are hidden from readers of other namespaces', () => {
  assert.equal(isHidden(null, of('a')), false);
  assert.equal(isHidden(['a', 'b'], of('b')), false);
  assert.equal(isHidden(['a', 'b'], of('c')), true);
  assert.equal(isHidden(['a'], []), true);
  assert.equal(isHidden([], of('a')), true);
});

test('namespaces in words', () => {
  assert.equal(namespaceWords([]), 'no namespace');
  assert.equal(namespaceWords(['a']), 'the namespace a');
  assert.equal(namespaceWords(['a', 'b', 'c']), 'the namespaces a, b and c');
  assert.equal(namespaceWords([...'abcdefg']), 'the namespaces a, b, c, d, e and 2 more');
});

test('what is hidden is called so', () => {
  assert.equal(hiddenWords('Links', ['a', 'b']), 'Links are hidden from you, except in the namespaces a and b.');
  assert.equal(hiddenWords('Links', []), 'Links are hidden from you.');
});
