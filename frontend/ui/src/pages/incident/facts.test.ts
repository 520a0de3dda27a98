import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Episode, Incident } from '../../model/answers';
import { caveatsOf, deploymentsOf, factsOf, momentsOf } from './facts';

const at = (minute: number): number => Date.UTC(2026, 2, 4, 3, minute);
const incident = {
  id: 'a', since: at(0), until: at(20), opened: at(2), notified: at(3), alertEnd: at(25), review: { status: 'acknowledged', by: 'ann', at: at(4) },
  finding: { service: 'pay', environment: 'prod', suffering: ['web'] },
} as Incident;

test('the timeline has the alerts of the incident’s time, services and environment', () => {
  const alert = (rule: string, more: Partial<Episode>): Episode => ({ rule, state: 'firing', labels: {}, since: at(5), ...more });
  const alerts = [
    alert('caller', { services: ['web'], resolvedAt: at(22) }), alert('any', { since: at(6) }),
    alert('other service', { services: ['mail'] }), alert('staging', { environment: 'staging' }), alert('pending', { state: 'pending' }),
    alert('earlier', { since: at(-30), resolvedAt: at(-10) }), alert('later', { since: at(50) }),
  ];
  const moments = momentsOf(incident, [{ at: at(-1), service: 'pay', version: '2' }], alerts, at(60));
  assert.deepEqual(moments.map((m) => m.subject ?? m.what), [
    'pay 2', 'The problem began', 'Alert raised', 'ann', 'caller', 'any', 'The problem ended', 'caller', 'Its alert was resolved',
  ]);
});

test('a change that the problem has outlasted did not help', () => {
  const finding = { ...incident.finding, laterFlags: [{ at: at(9), flag: 'cache', variant: 'off' }] };
  const deployments = [-1, 0, 7, 18].map((minute) => ({ at: at(minute), service: 'pay', version: `v${minute}` }));
  const changes = momentsOf({ ...incident, finding, review: undefined }, deployments, [], at(60)).filter((m) => m.subject);
  assert.deepEqual(changes.map((m) => `${m.what} ${m.subject}`), [
    'Deployed pay v-1', 'Deployed pay v0', 'Did not help: deployed pay v7', 'Did not help: changed the flag cache to off', 'Deployed pay v18',
  ]);
});

test('a deployment after the end is left out', () => {
  const deployments = [-5, 20, 21].map((minute) => ({ at: at(minute), service: 'pay', version: `v${minute}` }));
  assert.deepEqual(deploymentsOf(incident, deployments).map((d) => d.version), ['v-5', 'v20']);
  assert.equal(deploymentsOf({ ...incident, until: undefined }, deployments).length, 3);
});

test('an incident that ended without a recovery does not say that its problem ended', () => {
  const last = (outcome: Incident['outcome']): string | undefined => momentsOf({ ...incident, outcome }, [], [], at(60)).at(-2)?.what;
  assert.match(last('displaced') ?? '', /may go on/);
  assert.equal(last('dismissed'), 'The problem ended');
});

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

test('every number that was not counted is called an estimate, and none is 0', () => {
  const harms = (finding: object): string[] => factsOf({ ...incident, finding: { ...incident.finding, kind: 'errors', measure: 'errors', ...finding } })
    .filter((fact) => /^(Failed|Slow|Total)/.test(fact.name)).map((fact) => `${fact.name} ${fact.value}`.replace(/ [\d.]+\s?s$/, ''));
  const harm = { lost: 50, delayed: 0, waited: 0 };
  assert.deepEqual(harms({ harm }), ['Failed requests (estimate) 50']);
  assert.deepEqual(harms({ harm: { ...harm, lost: 0.2 }, counted: { lost: 0, delayed: 0 } }), []);
  assert.deepEqual(harms({ harm, counted: { lost: 53, background: { lost: 0 } } }), ['Failed requests 53']);
  assert.deepEqual(harms({ harm, counted: { lost: 30 } }), ['Failed requests (estimate) 50', 'Failed requests found in traces 30']);
  assert.deepEqual(harms({ harm, counted: { lost: 90 } }), ['Failed requests 90', 'Failed requests due to it (estimate) 50']);
  assert.deepEqual(harms({ harm: { lost: 5, delayed: 9, waited: 3 }, counted: { delayed: 8, background: { delayed: 1 } } }), [
    'Failed requests (estimate) 5', 'Slow requests 8', 'Total delay of requests (estimate)', 'Slow messages and jobs 1',
  ]);
});

test('a counted harm leads to its requests, and an estimate to none', () => {
  const finding = { ...incident.finding, kind: 'errors', measure: 'errors', harm: { lost: 5, delayed: 0, waited: 0 }, counted: { lost: 9, background: { delayed: 2 } } };
  const doors = factsOf({ ...incident, finding } as Incident).filter((fact) => /^(Failed|Slow)/.test(fact.name)).map((fact) => fact.counted?.of.only);
  const only = { incident: 'a', tenant: undefined };
  assert.deepEqual(doors, [{ ...only, harm: 'lost' }, undefined, { ...only, background: 'true', harm: 'delayed' }]);
});

test('the calls are a link only if all calls of the query were counted', () => {
  const queries = [{}, { kind: 'creep' }, { only: 'resource.service.version = "2"' }].map((more) => {
    const finding = { ...incident.finding, kind: 'slow', measure: 'p95', query: '{ }', calls: 7, ...more };
    return factsOf({ ...incident, finding } as Incident).find((fact) => fact.name === 'Calls')?.counted?.of.q;
  });
  assert.deepEqual(queries, ['{ }', undefined, undefined]);
});

test('the page says that a problem returned, and links no number that covers another time', () => {
  const finding = { ...incident.finding, kind: 'errors', measure: 'errors', since: at(0), query: '{ }', harm: { lost: 10 }, counted: { lost: 9 } };
  const returned = { ...incident, returned: at(14), finding } as Incident;
  assert.deepEqual(factsOf(returned).filter((fact) => fact.counted), []);
  assert.equal(factsOf(returned).find((fact) => fact.name.startsWith('Failed requests'))?.value, '10');
  assert.match(caveatsOf(returned).join(), /returned/);
  assert.equal(momentsOf(returned, [], [], at(60)).find((m) => m.what.includes('returned'))?.at, at(14));
  assert.deepEqual(caveatsOf(incident), []);
});

test('an incident that became worse has not ended, and links both ways', () => {
  const moments = momentsOf({ ...incident, previous: 'p', next: 'n' }, [], [], at(60)).filter((m) => m.what.startsWith('The problem'));
  assert.deepEqual(moments.map((m) => [m.at, m.link?.id]), [[at(0), 'p'], [at(20), 'n']]);
});

test('the service of a finding that blames a dependency is its caller', () => {
  const names = factsOf({ ...incident, finding: { ...incident.finding, kind: 'errors', measure: 'errors', dependency: 'reco' } }).map((fact) => fact.name);
  assert.deepEqual(names.slice(0, 2), ['Caller', 'Dependency']);
});

test('a callee that has spans is a service, and no dependency', () => {
  const facts = factsOf({ ...incident, finding: { ...incident.finding, origin: 'wait', dependency: 'api' } });
  assert.equal(facts.find((fact) => fact.subject === 'api')?.name, 'Service');
});

test('the timeline does not say that an alert was sent if nobody got it', () => {
  const said = (more: Partial<Incident>) => momentsOf({ ...incident, ...more }, [], [], at(30)).filter((m) => m.at === at(3)).map((m) => [m.what, m.subject]);
  assert.deepEqual(said({ sentTo: ['on-call', 'team'] }), [['Sent to', 'on-call and team']]);
  assert.deepEqual(said({ delivery: {} }), [['Alert raised.', 'No route matches']]);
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
