import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hidesIncidents, lackClauses, lacksText, warningsOf, type Lack } from './lacks';

test('the kind decides what is a warning, in any words', () => {
  const shown = ['incident_limit', 'stalled', 'environment_failed', 'of_a_later_release'];
  for (const text of ['only those that stood out', 'add examine=true; or not', 'other words']) {
    const lacks = ['screened', 'unrecorded', ...shown].map((kind) => ({ kind, text }) as Lack);
    const warnings = warningsOf({ lacks }, ['unrecorded']);
    assert.deepEqual(warnings.map((l) => l.kind), shown);
    assert.ok(warnings.every(hidesIncidents));
    assert.equal(lacksText(warnings), text);
  }
  assert.ok(!hidesIncidents({ kind: 'details', text: 'the time was not examined' }));
});

test('an answer without lacks has no warning', () => {
  assert.deepEqual(warningsOf({}), []);
});

test('the details of a timeout have neither its advice nor the names of sources', () => {
  const reason = 'the query ran out of time, so use a shorter time range, or raise frontend.query_timeout';
  const lacks: Lack[] = [
    { kind: 'details', text: `no traces were read: ${reason}` },
    { kind: 'not_examined', text: `a change was not measured, so choose a shorter time range: ${reason}` },
    { kind: 'unread', text: 'incomplete answer: the query ran out of time before it had read 1 of 1 sources: live columns of a (abandoned); use a shorter time range' },
    { kind: 'stalled', text: 'detection has stalled: ask why' },
  ];
  assert.deepEqual(lackClauses(lacks), ['no traces were read', 'a change was not measured', 'some spans were not read', 'detection has stalled: ask why']);
});
