import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkForm, emptyForm, type SearchForm } from './search-form';
import { searchTraceQL } from './search-traceql';

test('a search in TraceQL', () => {
  const cases: [Partial<SearchForm>, string, string?][] = [
    [{}, '{ }'],
    [{ service: 'a "b"', operation: 'GET', minDuration: '1 ms', maxDuration: '2s' }, '{ resource.service.name = "a \\"b\\"" && (name = "GET" || span:operation = "GET") && duration >= 1ms && duration <= 2s }'],
    [{ tags: 'error=true span.kind=server code=500 "user name"=007 ord-1' }, '{ status = error && kind = server && (.code = 500 || .code = "500") && ."user name" = "007" && has("ord-1") }'],
    [{ tags: 'exception.type=E' }, '{ tag("exception.type", "E") }', 'event.exception.type'],
    [{ tags: 'error=true' }, '{ tag("error", "true") }', 'span.error'],
    [{ tags: 'edge.client=cart edge.server=db edge.connection_type=database error=true' }, ''],
    [{ service: 'cart', tags: 'edge.server=db' }, ''],
    [{ tags: 'hedge.server=a b=edge.server' }, '{ .hedge.server = "a" && .b = "edge.server" }'],
  ];
  for (const [form, want, key] of cases) assert.equal(searchTraceQL(checkForm({ ...emptyForm, ...form }, 1e12).query!, key ? [{ key, value: '' }] : []), want);
});
