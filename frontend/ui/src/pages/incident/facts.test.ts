import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Incident } from '../../model/answers';
import { caveatsOf, factsOf } from './facts';
import { momentsOf } from './timeline';

const at = (minute: number): number => Date.UTC(2026, 2, 4, 3, minute);
const incident = {
  id: 'a', since: at(0), until: at(20), opened: at(2), notified: at(3), alertEnd: at(25), review: { status: 'acknowledged', by: 'ann', at: at(4) },
  finding: { service: 'pay', environment: 'prod', suffering: ['web'] },
} as Incident;

test('a minor incident says why it did not page', () => {
  const finding = { ...incident.finding, whyMinor: { kind: 'brief', text: 'It is too brief.' } };
  assert.deepEqual(caveatsOf({ ...incident, finding }), ['Not paged: It is too brief.']);
  assert.deepEqual(caveatsOf(incident), []);
});

test('an incident without a cause, a code or a baseline claims none', () => {
  const names = (more: object): string[] => factsOf({ ...incident, finding: { kind: 'status', measure: 'status', before: 0, now: 0.4, ...more } } as Incident).map((fact) => fact.name);
  assert.deepEqual(names({ service: 'web', unexplained: true }), ['Entry service', 'Duration', 'Refusals during it', 'Calls']);
  assert.ok(names({ statusCode: '401', baseline: { start: 1, end: 2 } }).includes('Share of the status before'));
});

const harmFacts = (harm: object, more = {}) =>
  factsOf({ ...incident, finding: { ...incident.finding, kind: 'errors', measure: 'errors', harm, ...more } } as Incident).filter((fact) => /^(Failed|Refused|Slow)/.test(fact.name));

test('the numbers are those of the impact, none is 0, and refusals are no failures', () => {
  const harms = (harm: object): string[] => harmFacts(harm, { counted: { lost: 20 } }).map((fact) => `${fact.name} ${fact.value}`);
  assert.deepEqual(harms({ lost: 1527 }), ['Failed requests about 1\u2009500']);
  assert.deepEqual([405, 406, 415].flatMap((lost) => harms({ lost })), [400, 410, 420].map((n) => `Failed requests about ${n}`));
  assert.deepEqual(harms({ lost: 0.2 }), []);
  assert.deepEqual(harms({ lost: 60, refused: 45, background: { delayed: 1 } }), [
    'Failed requests about 15', 'Refused or cancelled requests about 45', 'Slow messages and jobs 1',
  ]);
});

test('a harm leads to its requests, unless they are sampled', () => {
  const doors = (more = {}) => harmFacts({ lost: 5, background: { delayed: 2 } }, more).map((fact) => fact.counted?.of.only);
  const only = { incident: 'a', tenant: undefined };
  assert.deepEqual(doors(), [{ ...only, harm: 'lost' }, { ...only, background: 'true', harm: 'delayed' }]);
  assert.deepEqual(doors({ estimatedFrom: 3 }), [undefined, undefined]);
});

test('the calls are a link only if all calls of the query were counted', () => {
  const queries = [{}, { kind: 'creep' }, { only: 'resource.service.version = "2"' }].map((more) => {
    const finding = { ...incident.finding, kind: 'slow', measure: 'p95', query: '{ }', calls: 7, ...more };
    return factsOf({ ...incident, finding } as Incident).find((fact) => fact.name === 'Calls')?.counted?.of.q;
  });
  assert.deepEqual(queries, ['{ }', undefined, undefined]);
});

test('the page says that a problem returned, and links no number that covers another time', () => {
  const finding = { ...incident.finding, kind: 'errors', measure: 'errors', since: at(0), query: '{ }', harm: { lost: 10 } };
  const returned = { ...incident, returned: at(14), finding } as Incident;
  assert.deepEqual(factsOf(returned).filter((fact) => fact.counted), []);
  assert.equal(factsOf(returned).find((fact) => fact.name.startsWith('Failed requests'))?.value, 'about 10');
  assert.match(caveatsOf(returned).join(), /returned/);
  assert.equal(momentsOf(returned, [], [], at(60)).find((m) => m.what.includes('returned'))?.at, at(14));
  assert.deepEqual(caveatsOf(incident), []);
});

test('the service of a finding that blames a dependency is its caller', () => {
  const names = factsOf({ ...incident, finding: { ...incident.finding, kind: 'errors', measure: 'errors', dependency: 'reco' } }).map((fact) => fact.name);
  assert.deepEqual(names.slice(0, 2), ['Caller', 'Dependency']);
});

test('the Markdown leaves the figures to the lines, which say whose calls they count', () => {
  const finding = { ...incident.finding, kind: 'errors', measure: 'errors', before: 0.1, now: 0.3, calls: 9, harm: { lost: 3, background: { lost: 2 } } };
  const names = factsOf({ ...incident, finding } as Incident).filter((fact) => fact.isInLines).map((fact) => fact.name);
  assert.deepEqual(names, ['Errors before', 'Errors during it', 'Calls', 'Failed requests']);
});

test('a service is not listed as its own caller', () => {
  const callers = (suffering: string[]) => factsOf({ ...incident, finding: { ...incident.finding, dependency: 'pg', suffering } }).find((fact) => fact.callers)?.subject;
  assert.deepEqual([[], ['pay'], ['web']].map(callers), [undefined, undefined, 'pay, web']);
});

test('a callee that has spans is a service, and no dependency', () => {
  const facts = factsOf({ ...incident, finding: { ...incident.finding, origin: 'wait', dependency: 'api' } });
  assert.equal(facts.find((fact) => fact.subject === 'api')?.name, 'Service');
});

test('the facts name the owner', () => {
  const owned = { ...incident, owner: { team: 'money' }, finding: { ...incident.finding, kind: 'errors', measure: 'errors', now: 1, calls: 1 } } as Incident;
  assert.equal(factsOf(owned).find((fact) => fact.name === 'Owner')?.subject, 'team: money');
});

test('the facts of a silence give rare calls by the minute, and do not count none', () => {
  const finding = { ...incident.finding, kind: 'silent', measure: 'rate', before: 0.4, now: 0, calls: 0 };
  const calls = factsOf({ ...incident, finding } as Incident).filter((fact) => fact.name.startsWith('Calls'));
  assert.deepEqual(calls.map((fact) => `${fact.name} ${fact.value}`), ['Calls before 24/min', 'Calls during it 0/min']);
});

test('hung requests are no errors, and have no spans to link to', () => {
  const finding = { ...incident.finding, kind: 'errors', measure: 'errors', hung: true, query: '{}', calls: 80, now: 0.5, harm: { lost: 40 } };
  const facts = factsOf({ ...incident, finding } as Incident).filter((fact) => fact.isInLines);
  assert.deepEqual(facts.map((fact) => fact.name).slice(-3), ['Share of hung requests during it', 'Calls', 'Hung requests']);
  assert.ok(facts.every((fact) => !fact.counted));
});
