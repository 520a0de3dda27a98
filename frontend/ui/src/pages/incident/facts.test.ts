import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Incident } from '../../model/answers';
import { caveatsOf, factsOf, tallyOf } from './facts';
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

const harmFacts = (harm: object, counts?: object) =>
  factsOf({ ...incident, finding: { ...incident.finding, kind: 'errors', measure: 'errors', harm } } as Incident, { counts, until: at(20) }).filter((fact) => /^(Failed|Slow)/.test(fact.name));

test('the numbers begin with the figure of the impact, and none is 0', () => {
  const harms = (harm: object, counts?: object): string[] => harmFacts(harm, counts).map((fact) => `${fact.name} ${fact.value}`);
  assert.deepEqual(harms({ lost: 1527 }), ['Failed requests about 1\u2009500']);
  assert.deepEqual(harms({ lost: 1527 }, { lost: 1480 }), ['Failed requests 1\u2009480']);
  assert.deepEqual(harms({ lost: 0.2 }, { lost: 0, delayed: 0 }), []);
  for (const lost of [20, 55, 90]) assert.deepEqual(harms({ lost: 60 }, { lost }), ['Failed requests about 60', `Failed requests found in traces ${lost}`]);
  assert.deepEqual(harms({ lost: 5, delayed: 8 }, { delayed: 8, background: { delayed: 1 } }), [
    'Failed requests about 5', 'Slow requests 8', 'Slow messages and jobs found in traces 1',
  ]);
});

test('an older count follows the impact, and says which time it covers', () => {
  const finding = { ...incident.finding, kind: 'errors', measure: 'errors', harm: { lost: 60 } };
  const ongoing = { ...incident, until: undefined, seen: at(10), finding } as Incident;
  const earlier = { ...ongoing, seen: at(6), finding: { ...finding, harm: { lost: 20 }, counted: { lost: 20 } } } as Incident;
  const failed = factsOf(ongoing, tallyOf(ongoing, earlier)).filter((fact) => fact.name.startsWith('Failed'));
  assert.deepEqual(failed.map((fact) => `${fact.name}: ${fact.value}`), ['Failed requests: about 60', 'Failed requests found in traces of its first 6 min: 20']);
  assert.equal(tallyOf(incident, earlier), undefined);
});

test('a counted harm leads to its requests, and an estimate to none', () => {
  const doors = harmFacts({ lost: 5 }, { lost: 9, background: { delayed: 2 } }).map((fact) => fact.counted?.of.only);
  const only = { incident: 'a', tenant: undefined };
  assert.deepEqual(doors, [undefined, { ...only, harm: 'lost' }, { ...only, background: 'true', harm: 'delayed' }]);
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
  assert.deepEqual(factsOf(returned, { counts: { lost: 9 }, until: at(20) }).filter((fact) => fact.counted), []);
  assert.equal(factsOf(returned).find((fact) => fact.name.startsWith('Failed requests'))?.value, 'about 10');
  assert.match(caveatsOf(returned).join(), /returned/);
  assert.equal(momentsOf(returned, [], [], at(60)).find((m) => m.what.includes('returned'))?.at, at(14));
  assert.deepEqual(caveatsOf(incident), []);
});

test('the service of a finding that blames a dependency is its caller', () => {
  const names = factsOf({ ...incident, finding: { ...incident.finding, kind: 'errors', measure: 'errors', dependency: 'reco' } }).map((fact) => fact.name);
  assert.deepEqual(names.slice(0, 2), ['Caller', 'Dependency']);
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
