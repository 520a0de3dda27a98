import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ending } from './otlp';
import type { OTLPEvent, OTLPValue } from './otlp';
import { countRecords, failureOf, recordsOf, severityOf } from './records';
import { testTraces } from './testing';
import { buildTrace } from './trace';

function record(at: number, kind: string, name: string, more: Record<string, string | OTLPValue>): OTLPEvent {
  const attributes = Object.entries({ 'clew.log': kind, ...more }).map(([key, v]) => ({ key, value: typeof v === 'string' ? { stringValue: v } : v }));
  return { timeUnixNano: String(at), name, attributes };
}

test('records are listed by time, each with one line and a level', () => {
  const t = buildTrace(testTraces([['root', '', 0, 100], ['child', 'root', 1, 50]]));
  const said = { kvlistValue: { values: [{ key: 'content', value: { stringValue: 'Hi' } }] } };
  t.spans[0].events = [
    { name: 'own', timeUnixNano: '1' },
    record(5, 'log', 'log', { 'log.body': 'x'.repeat(400), 'log.severity_number': { intValue: '16' }, 'clew.log.span_id': '' }),
    record(9, 'exception', 'exception', { 'log.body': 'gone', 'exception.type': 'E', 'exception.message': 'gone' }),
  ];
  t.spans[1].events = [
    record(2, 'message', 'gen_ai.user.message', { 'log.body': said, 'log.severity_text': 'chat' }),
    record(2, 'log', 'log', { 'log.body': { kvlistValue: { values: [{ key: 'n', value: { intValue: '1' } }] } }, 'log.severity_number': { intValue: '21' } }),
  ];
  assert.equal(countRecords(t), 4);
  assert.deepEqual(recordsOf(t).map((r) => [r.span, r.stray, r.level, severityOf(r), r.summary]), [
    [1, false, 'chat', 0, 'gen_ai.user.message · Hi'],
    [1, false, 'FATAL', 21, '{"n": 1}'],
    [0, true, 'WARN', 16, `${'x'.repeat(300)}…`],
    [0, false, '', 17, 'E: gone'],
  ]);
});

test('a named line shows its text, and a record says whether it lacks a level', () => {
  const t = buildTrace(testTraces([['root', '', 0, 100]]));
  const warn = { 'log.severity_number': { intValue: '13' } };
  t.spans[0].events = [
    record(1, 'event', 'event src/db.rs:41', { ...warn, 'log.body': 'pool is empty' }),
    record(2, 'event', 'cart.emptied', warn),
    record(3, 'event', 'cart.filled', { 'log.body': 'kettle' }),
    record(4, 'log', 'log', { 'log.body': { kvlistValue: { values: [{ key: 'log', value: { stringValue: 'shipped' } }] } } }),
    record(5, 'exception', 'exception', { 'exception.type': 'E' }),
  ];
  const list = recordsOf(t);
  assert.deepEqual(list.map((r) => [r.summary, r.lacksLevel]), [['pool is empty', false], ['cart.emptied', false], ['cart.filled · kettle', true], ['shipped', true], ['E', false]]);
  assert.deepEqual(list[0].details[0], { key: 'event.name', value: { stringValue: 'event src/db.rs:41' } });
});

test('colour codes are left out, and no character reverses the text', () => {
  const t = buildTrace(testTraces([['root', '', 0, 100]]));
  const body = { kvlistValue: { values: [{ key: 'msg', value: { stringValue: '\u001b[1;31mfailed\u001b[0m [2m] \u202etxt' } }] } };
  t.spans[0].events = [record(1, 'log', 'log', { 'log.body': body })];
  const [r] = recordsOf(t);
  assert.equal(r.summary, 'failed [2m] <U+202E>txt');
  assert.equal(r.details[0].value?.kvlistValue?.values?.[0].value?.stringValue, r.summary);
});

test('a failure without a status message is explained by an exception or a record', () => {
  const t = buildTrace(testTraces([['root', '', 0, 100]]));
  const logged = (body: string, severity: string, more = {}) => record(1, 'log', 'log', { 'log.body': body, 'log.severity_number': { intValue: severity }, ...more });
  const events = [logged('retrying', '13'), logged('of a missing span', '17', { 'clew.log.span_id': 'ab' })];
  t.spans[0].events = events;
  assert.equal(failureOf(t, 0), '');
  events.unshift(logged('gave up', '17'));
  assert.equal(failureOf(t, 0), 'gave up');
  t.spans[0][ending] = { outcome: 'failed', words: 'the call timed out (UT)' };
  assert.equal(failureOf(t, 0), 'the call timed out (UT)');
  events.unshift({ name: 'exception', attributes: [{ key: 'exception.type', value: { stringValue: 'Timeout' } }] });
  assert.equal(failureOf(t, 0), 'Timeout');
  t.spans[0].status = { code: 2, message: 'as sent' };
  assert.equal(failureOf(t, 0), 'as sent');
});
