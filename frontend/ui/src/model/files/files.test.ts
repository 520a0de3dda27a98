import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { ending, spansOf, type OTLPSpan, type OTLPTraces } from '../otlp';
import { random, testTraces } from '../testing';
import { buildTrace, kindOf, nameOf, serviceOf } from '../trace';
import { readFiles } from './index';
import { maxBytes } from './limit';
import { noteOutcomes } from './outcomes';

const read = (...files: (string | Buffer)[]) => readFiles(files.map((f) => Object.assign(new Blob([f as BlobPart]), { name: 'f' })));

/** The one trace of some files, a line for each span. */
async function lines(...files: (string | Buffer)[]): Promise<string[]> {
  const { traces, problems } = await read(...files);
  assert.deepEqual([traces.length, problems], [1, []]);
  const t = buildTrace(JSON.parse(traces[0].text) as OTLPTraces);
  return t.spans.map((s, i) => `${t.depth[i]} ${serviceOf(t, i)} ${nameOf(t, i)} ${kindOf(t, i)} ${t.begin[i]}-${t.end[i]} ${t.error[i]} ${JSON.stringify(s.attributes ?? [])}`);
}

const otlp = testTraces([['a/x', '', 1, 90, { kind: 3 }], ['b/y', 'a/x', 4, 50, { kind: 2, status: { code: 2 }, attributes: [{ key: 'n', value: { intValue: '9223372036854775807' } }] }]]);
const clean = JSON.stringify(otlp);
const parts = otlp.resourceSpans!.map((rs) => JSON.stringify({ resourceSpans: [rs] }));

test('OTLP is the same however it was saved', async () => {
  const want = ['0 a a/x client 0-89 0 []', '1 b b/y server 3-49 1 [{"key":"n","value":{"intValue":"9223372036854775807"}}]'];
  const tempo = clean.replace('resourceSpans', 'batches').replace('"kind":3', '"kind":"SPAN_KIND_CLIENT"').replace('"code":2', '"code":"STATUS_CODE_ERROR"')
    .replace(/Id":"([0-9a-f]+)"/g, (_, hex: string) => `Id":"${Buffer.from(hex, 'hex').toString('base64')}"`);
  const ways: Record<string, (string | Buffer)[]> = {
    clean: [clean],
    'BOM and CRLF': ['\ufeff' + JSON.stringify(otlp, null, 2).replaceAll('\n', '\r\n')],
    'UTF-16': [Buffer.from('\ufeff' + clean, 'utf16le')],
    gzip: [gzipSync(clean)],
    'lines, between logs': [[parts[0], '{"resourceLogs":[]}', '', parts[1], parts[1]].join('\n')],
    'two files': parts,
    'from the API': [`{"result":${clean}}`],
    tempo: [tempo],
    'numbers without quotes': [clean.replace(/(Nano|intValue)":"(\d+)"/g, '$1":$2')],
    'names of the .proto file': [clean.replace(/"\w+":/g, (k) => k.replace(/[A-Z]/g, (c) => `_${c.toLowerCase()}`))],
    'upper-case IDs': [clean.replace(/Id":"(\w+)"/g, (_, hex: string) => `Id":"${hex.toUpperCase()}"`)],
  };
  for (const [way, files] of Object.entries(ways)) assert.deepEqual(await lines(...files), want, way);
});

test('a child_of link into the same trace names the parent of a span that has none', async () => {
  const child = otlp.resourceSpans![1].scopeSpans![0].spans![0];
  const depth = async (traceId: string, type: string) => {
    const link = { traceId, spanId: child.parentSpanId, attributes: [{ key: 'opentracing.ref_type', value: { stringValue: type } }] };
    const file = clean.replace(JSON.stringify(child), JSON.stringify({ ...child, parentSpanId: '', links: [link] }));
    return (await lines(file))[1][0];
  };
  assert.equal(await depth(child.traceId, 'child_of'), '1');
  assert.equal(await depth(child.traceId, 'follows_from'), '0');
  assert.equal(await depth('f'.repeat(32), 'child_of'), '0');
});

const jaeger = JSON.stringify({
  data: [{
    traceID: 'abc',
    processes: { p1: { serviceName: 'web', tags: [] }, p2: { serviceName: 'db' } },
    spans: [
      { traceID: 'abc', spanID: '1', operationName: 'GET', startTime: 1700000000000000, duration: 9, processID: 'p1', tags: [{ key: 'span.kind', type: 'string', value: 'server' }, { key: 'n', type: 'int64', value: 7 }] },
      {
        traceID: 'abc', spanID: '2', operationName: 'query', startTime: 1700000000000002, duration: 3, processID: 'p2', tags: [{ key: 'error', type: 'bool', value: true }],
        references: [{ refType: 'FOLLOWS_FROM', traceID: 'def', spanID: '9' }, { refType: 'CHILD_OF', traceID: 'abc', spanID: '1' }],
        logs: [{ timestamp: 1700000000000003, fields: [{ key: 'event', type: 'string', value: 'retry' }] }],
      },
    ],
  }],
});

test('Jaeger', async () => {
  assert.deepEqual(await lines(jaeger), ['0 web GET server 0-9000 0 [{"key":"n","value":{"intValue":"7"}}]', '1 db query  2000-5000 1 []']);
  const [trace] = (await read(jaeger)).traces;
  assert.deepEqual(trace.links, [{ from: '2'.padStart(16, '0'), trace: 'def'.padStart(32, '0'), span: '9'.padStart(16, '0') }]);
  assert.match(trace.text, /"timeUnixNano":"1700000000000003000","name":"retry"/);
});

const zipkinSpan = (id: string, serviceName: string, at: number, more: object) => ({ traceId: 'abc', id, name: `op${id}`, timestamp: 1700000000000000 + at, duration: 1, localEndpoint: { serviceName }, ...more });
const zipkin = JSON.stringify([[zipkinSpan('1', 'web', 0, { kind: 'CLIENT' }), zipkinSpan('1', 'cart', 1, { kind: 'SERVER', shared: true }), zipkinSpan('2', 'cart', 2, { parentId: '1' }),
  zipkinSpan('2', 'cart', 0, { timestamp: undefined, tags: { error: '' } })]]);

test('Zipkin, where a server shares the ID of its call and a tag comes late', async () => {
  assert.deepEqual(await lines(zipkin), ['0 web op1 client 0-1000 0 []', '1 cart op1 server 1000-2000 0 []', '2 cart op2  2000-3000 1 []']);
});

test('Zipkin, where several servers answer a call that was not reported', async () => {
  const answer = (service: string) => zipkinSpan('2', service, 1, { parentId: '1', kind: 'SERVER', shared: true });
  const spans = [zipkinSpan('1', 'web', 0, {}), answer('a'), answer('b'), zipkinSpan('3', 'b', 2, { parentId: '2' })];
  const got = (await lines(JSON.stringify(spans))).map((l) => l.slice(0, 7));
  assert.deepEqual([...got].sort(), ['0 web o', '1 a op2', '1 b op2', '2 b op3']);
  assert.equal(got[got.indexOf('2 b op3') - 1], '1 b op2');
});

test('what cannot be read is named, and the rest is kept', async () => {
  const cases: [string | Buffer, RegExp, number][] = [
    [' \n', /is empty/, 0],
    ['\n<html>', /Line 2 is not JSON: it begins with “<html>”/, 0],
    [Buffer.from([10, 200, 1, 10, 3, 0]), /binary/, 0],
    ['{"a":1,}', /line 1 is invalid/, 0],
    ['{"data":[]}', /has no spans in the format of OTLP/, 0],
    ['{"resourceMetrics":[]}', /logs or metrics/, 0],
    ['[{"traceId":"1","id":"1","binaryAnnotations":[]}]', /Zipkin v1/, 0],
    [gzipSync(clean).subarray(0, 12).fill(255, 10), /corrupt or truncated/, 0],
    [`${parts[0]}\n${parts[1].slice(0, 80)}`, /line 2 is incomplete.*before that point was loaded/, 1],
    [clean.replace(/"spanId":"\w+"/, '"spanId":"?"'), /1 span skipped/, 1],
  ];
  for (const [file, want, kept] of cases) {
    const { traces, problems } = await read(file);
    assert.match(problems.join(), want);
    assert.equal(traces.length, kept, String(want));
  }
  assert.match((await readFiles([{ name: 'f', size: maxBytes + 1 } as File])).problems[0], /The limit is 100 MB/);
});

test('a field of any other form breaks nothing', async () => {
  const rnd = random(1);
  const others = [null, -1, 1e300, 'x', '==', [], [null], {}, true];
  for (let k = 0; k < 300; k++) {
    const doc: unknown = JSON.parse([clean, jaeger, zipkin][k % 3], (key, v: unknown) => (key && rnd() < 0.06 ? others[Math.floor(rnd() * others.length)] : v));
    assert.doesNotMatch((await read(JSON.stringify(doc))).problems.join(), /cannot be read/, JSON.stringify(doc));
  }
});

const pair = (key: string, stringValue: string) => ({ key, value: { stringValue } });
const base = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), name: 'x', kind: 2, startTimeUnixNano: '5000700', endTimeUnixNano: '9000900' };
const ofService = (service: string, ...spans: Partial<OTLPSpan>[]): OTLPTraces =>
  ({ resourceSpans: [{ resource: { attributes: [pair('service.name', service)] }, scopeSpans: [{ spans: spans.map((s) => ({ ...base, ...s })) }] }] });
const file = (service: string, ...spans: Partial<OTLPSpan>[]): string => JSON.stringify(ofService(service, ...spans));

test('copies of a span count once, in any format and order', async () => {
  const exact = file('a', { events: [{ timeUnixNano: '6000100', name: 'e' }] });
  const logs = [{ timestamp: 6000, fields: [{ key: 'event', value: 'e' }] }];
  const span = { traceID: base.traceId, spanID: base.spanId, operationName: 'x', startTime: 5000, duration: 4000, tags: [{ key: 'span.kind', value: 'server' }], logs };
  const jaeger = JSON.stringify({ data: [{ spans: [{ ...span, process: { serviceName: 'a' } }] }] });
  for (const both of [[exact, jaeger], [jaeger, exact]]) assert.deepEqual((await read(...both)).traces, (await read(exact)).traces);

  const early = file('a', { endTimeUnixNano: '5000700', attributes: [pair('state', 'begun'), pair('user', 'ann')] });
  const late = file('a', { name: '', attributes: [pair('state', 'done')] });
  const merged = [`0 a x server 0-4000200 0 ${JSON.stringify([pair('state', 'done'), pair('user', 'ann')])}`];
  for (const both of [[early, late], [late, early]]) assert.deepEqual(await lines(...both), merged);

  assert.equal((await lines(file('a', {}, { kind: 3 }, { startTimeUnixNano: '5001000' }), file('b', {}))).length, 4);
});

test('the spans of a file fail by their codes, or as their download notes', async () => {
  const http = (code: number) => [pair('http.response.status_code', String(code))];
  const status = { code: 2 };
  const cases: [Partial<OTLPSpan>, number][] = [
    [{ attributes: http(500) }, 1], [{ attributes: http(404), status }, 0], [{ attributes: http(499), status }, 0], [{ attributes: http(200), status }, 1], [{}, 0],
    [{ attributes: [...http(200), pair('rpc.grpc.status_code', '14')] }, 1], [{ attributes: [pair('rpc.grpc.status_code', '5')], status }, 0],
  ];
  for (const [span, errors] of cases) {
    assert.equal((await read(file('a', span))).traces[0].errors, errors, JSON.stringify(span));
    const overruled = ofService('a', span);
    spansOf(overruled)[0][ending] = { outcome: errors ? 'ok' : 'failed' };
    assert.equal((await read(JSON.stringify({ ...overruled, ...noteOutcomes(overruled) }))).traces[0].errors, 1 - errors);
  }
  assert.deepEqual(noteOutcomes(ofService('a', { [ending]: { outcome: 'failed' }, attributes: http(500) })), {});
});
