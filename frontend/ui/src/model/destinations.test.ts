import assert from 'node:assert/strict';
import { test } from 'node:test';
import { destinations, namedPages } from './destinations';

test('where a text leads', () => {
  const pages = namedPages(['cart-db', 'Cart', 'old-cart', 'shard-4711'], {
    dependencies: [{ name: 'pg-orders', kind: 'database' }], operations: [{ service: 'web', name: 'GET /orders', kind: 'server' }],
  });
  const cases: [string, string[]][] = [
    ['  ', []],
    [' cart', ['service Cart', 'service cart-db', 'find cart', 'service old-cart']],
    ['pg-o', ['named pg-orders', 'find pg-o']],
    ['orders', ['find orders', 'named pg-orders', 'named GET /orders']],
    ['4711', ['find 4711', 'service shard-4711']],
    ['{ status = error }', ['query { status = error }']],
    ['({ } | rate())', ['query ({ } | rate())']],
    ['{spanId=2, traceId=1}', ['find {spanId=2, traceId=1}']],
    ["{'trace_id': '1'}", ["find {'trace_id': '1'}"]],
    ['{ trace:id = "1" || span.trace_id = "1" }', ['query { trace:id = "1" || span.trace_id = "1" }']],
    ['{"traceId": "1"}', ['find {"traceId": "1"}']],
  ];
  for (const [text, want] of cases) assert.deepEqual(destinations(text, pages).map((d) => `${d.kind} ${d.text}`), want);
});

test('conditions lead to the search, unless they may be a log line or one value', () => {
  const cases: [string, string[]][] = [
    ['customer.id=c-007 error=true', ['search', 'find']],
    ['c-007 error=true', ['search', 'find']],
    ['error=true', ['search', 'find']],
    ['"user name"="a b" region=eu', ['search', 'find']],
    ['customer.id=c-007', ['find']],
    ['two words', ['find']],
    ['customer.id = c-007', ['find']],
    ['user name=Zoë', ['find', 'search']],
    ['url.query=a=1 b=2', ['find', 'search']],
    ['error=true dd.trace_id=4711', ['find', 'search']],
    ['level=warn id=4bf92f3577b34da6a3ce929d0e0e4736', ['find', 'search']],
  ];
  for (const [text, want] of cases) assert.deepEqual(destinations(text, []).map((d) => d.kind), want, text);
});
