import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkForm, emptyForm, type SearchForm } from './search-form';
import { formOfTraceQL, searchTraceQL } from './search-traceql';

test('a search in TraceQL', () => {
  const cases: [Partial<SearchForm>, string, string?][] = [
    [{}, '{ }'],
    [{ service: 'a "b"', operation: 'GET', minDuration: '1 ms', maxDuration: '2s' }, '{ resource.service.name = "a \\"b\\"" && (name = "GET" || span:operation = "GET") && duration >= 1ms && duration <= 2s }'],
    [{ tags: 'error=true span.kind=server code=500 "user name"=007 ord-1' }, '{ span:outcome = "failed" && kind = server && (.code = 500 || .code = "500") && ."user name" = "007" && has("ord-1") }'],
    [{ service: 'a', tags: 'b=c error=true', minDuration: '1s', sameSpan: false }, '{ resource.service.name = "a" } && { .b = "c" } && { span:outcome = "failed" } | { trace:duration >= 1s }'],
    [{ q: '{ } | count() > 2 // many', tags: 'b=c', sameSpan: false }, '({ } | count() > 2) && ({ .b = "c" })'],
    [{ q: '{ .a > 1 }', tags: 'b=c' }, '{ .a > 1 && .b = "c" }'],
    [{ tags: 'exception.type=E' }, '{ tag("exception.type", "E") }', 'event.exception.type'],
    [{ tags: 'error=false' }, '{ tag("error", "false") }', 'span.error'],
    [{ tags: 'edge.client=cart edge.server=db edge.connection_type=database error=true' }, ''],
    [{ service: 'cart', tags: 'edge.server=db' }, ''],
    [{ tags: 'hedge.server=a b=edge.server' }, '{ .hedge.server = "a" && .b = "edge.server" }'],
  ];
  for (const [form, want, key] of cases) assert.equal(searchTraceQL(checkForm({ ...emptyForm, sameSpan: true, ...form }, 1e12).query!, key ? [{ key, value: '' }] : []), want);
});

test('a search comes back from TraceQL as the same form', () => {
  const forms: Partial<SearchForm>[] = [
    { service: 'a "b"', operation: 'GET /', tags: 'ord-1 error=true span.kind=server code=500 "user name"="a b"', minDuration: '1ms', maxDuration: '2s' },
    { tags: 'a=b error=false' },
    { minDuration: '1s' },
  ];
  for (const form of forms.flatMap((f) => [true, false].map((sameSpan) => ({ ...emptyForm, ...f, sameSpan })))) {
    const got = formOfTraceQL(searchTraceQL(checkForm(form, 1e12).query!, []));
    assert.deepEqual({ ...got, tags: got.tags.split(' ').sort() }, { ...form, tags: form.tags.split(' ').sort() });
  }
});

test('what the form cannot express stays TraceQL', () => {
  assert.deepEqual(formOfTraceQL('{ .a = "x" && .a = "y" && .b > 1 }'), { ...emptyForm, tags: 'a=x', q: '{ .a = "y" && .b > 1 }', sameSpan: true });
  for (const q of ['{ .a = "x" && .b = "y" } && { .c = "z" }', '{ .a = "x" } >> { .b = "y" }', '{ .a = "x" } | { .b = "y" }', '{ .a = "x" } || { .b = "y" }', '{ status = error }']) {
    assert.deepEqual(formOfTraceQL(q), { ...emptyForm, q });
  }
});
