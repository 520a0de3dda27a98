import assert from 'node:assert/strict';
import { test } from 'node:test';
import { destinations } from './destinations';

test('where a text leads', () => {
  const cases: [string, string[]][] = [
    ['  ', []],
    [' cart', ['service Cart', 'service cart-db', 'find cart', 'service old-cart']],
    ['4711', ['find 4711', 'service shard-4711']],
    ['{ status = error }', ['query { status = error }']],
    ['({ } | rate())', ['query ({ } | rate())']],
    ['{spanId=2, traceId=1}', ['find {spanId=2, traceId=1}']],
    ["{'trace_id': '1'}", ["find {'trace_id': '1'}"]],
    ['{ trace:id = "1" || span.trace_id = "1" }', ['query { trace:id = "1" || span.trace_id = "1" }']],
    ['{"traceId": "1"}', ['find {"traceId": "1"}']],
  ];
  for (const [text, want] of cases) assert.deepEqual(destinations(text, ['cart-db', 'Cart', 'old-cart', 'shard-4711']).map((d) => `${d.kind} ${d.text}`), want);
});
