import assert from 'node:assert/strict';
import { test } from 'node:test';
import { random } from '../testing';
import { beginning, layOut } from './index';

const laid = (key: string, text: string): string | undefined => layOut(key, text)?.pieces.map((p) => p.text).join('');
const ofKind = (kind: string, text: string): string => layOut('exception.stacktrace', text)!.pieces.filter((p) => p.kind === kind).map((p) => p.text).join('');

test('SQL has a line for each clause and condition', () => {
  assert.equal(laid('db.query.text', "select left(a, 1), extract(day from b) FROM t LEFT OUTER JOIN u ON t.order = u.id WHERE c = 'x  and '' from' AND d between 1 and 2 or e in (SELECT f FROM v) ORDER BY 1"),
    "select left(a, 1), extract(day from b)\nFROM t\nLEFT OUTER JOIN u ON t.order = u.id\nWHERE c = 'x  and '' from'\n  AND d between 1 and 2\n  or e in (\n  SELECT f\n  FROM v)\nORDER BY 1");
  assert.equal(laid('db.statement', 'SELECT a -- from\n   FROM t WHERE b'), 'SELECT a -- from\n   FROM t WHERE b');
  assert.equal(laid('db.statement', 'GET cart:1'), undefined);
  assert.equal(laid('message', 'select one from the list'), undefined);
});

test('random SQL, whole or cut, loses nothing but white space', () => {
  const words = ['from', 'and', '(', ')', 'select', "'", '"', '$1', '$$', '--', '/*', '*/', ' ', ' ', '\\', 'größe', '😀', 'join'];
  for (let seed = 1; seed <= 500; seed++) {
    const rnd = random(seed);
    const text = 'select ' + Array.from({ length: 30 }, () => words[Math.floor(rnd() * words.length)]).join('');
    assert.equal(laid('db.statement', text)!.replace(/\s/g, ''), text.replace(/\s/g, ''));
  }
});

test('JSON keeps its long numbers and its texts', () => {
  assert.equal(laid('body', '{"id":9223372036854775807,"a":[ ],"b":[1.0,"x, {\\"y\\":"]}'), '{\n  "id": 9223372036854775807,\n  "a": [ ],\n  "b": [\n    1.0,\n    "x, {\\"y\\":"\n  ]\n}');
  assert.equal(laid('body', '{"this one was cut off in the mid'), undefined);
});

test('in a stack trace errors stand out and libraries step back', () => {
  const java = 'java.io.IOException: gone\r\n\tat shop.Cart.get(Cart.java:12)\r\n\tat java.base/java.lang.Thread.run(Thread.java:1)\r\nCaused by: shop.Late\r\n\t... 2 more';
  assert.equal(ofKind('key', java), 'java.io.IOException: gone\nCaused by: shop.Late\n');
  assert.equal(ofKind('faint', java), '\tat java.base/java.lang.Thread.run(Thread.java:1)\n\t... 2 more');
  assert.equal(ofKind('faint', 'Traceback:\n  File "/x/site-packages/f.py", line 1\n    go()\n  File "/app/a.py", line 2\n    get()\nKeyError: 1'), '  File "/x/site-packages/f.py", line 1\n    go()\n');
  assert.equal(ofKind('faint', 'goroutine 1 [running]:\nmain.get()\n\t/app/a.go:1\nlib.Run(0x1)\n\t/go/pkg/mod/lib/b.go:2'), 'lib.Run(0x1)\n\t/go/pkg/mod/lib/b.go:2');
});

test('a beginning is bounded by lines and by characters', () => {
  const pieces = [{ text: 'a\nb' }, { text: 'c\nd', kind: 'key' as const }];
  assert.deepEqual(beginning(pieces, 2, 99).map((p) => p.text), ['a\nb', 'c']);
  assert.deepEqual(beginning(pieces, 9, 1).map((p) => p.text), ['a']);
});
