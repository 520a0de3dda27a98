import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Episode, Incident } from '../../model/answers';
import { deploymentsOf, momentsOf } from './timeline';

const at = (minute: number): number => Date.UTC(2026, 2, 4, 3, minute);
const incident = {
  id: 'a', since: at(0), until: at(20), opened: at(2), notified: at(3), alertEnd: at(25), review: { status: 'acknowledged', by: 'ann', at: at(4) },
  finding: {
    service: 'pay', serviceNamespace: 'shop', operation: 'POST /pay', measure: 'errors', since: at(0), environment: 'prod', suffering: ['web'],
    affected: { endpoints: [{ service: 'web', operation: 'POST /order' }] },
  },
} as Incident;

test('the timeline has the alerts that are about the incident, and no others', () => {
  const alert = (rule: string, more: Partial<Episode>): Episode => ({ rule, state: 'firing', labels: {}, services: ['pay'], since: at(5), ...more });
  const alerts = [
    alert('caller', { services: ['web'], operation: 'POST /order', resolvedAt: at(22) }), alert('edited', { since: at(6), resolvedAt: at(7), outcome: 'edited' }),
    alert('other endpoint', { services: ['web'], operation: 'GET /' }), alert('other operation', { operation: 'GET /cards' }),
    alert('other peer', { services: ['pay', 'redis'], labels: { client: 'pay', server: 'redis' } }), alert('latency', { measure: 'duration' }),
    alert('no service', { services: undefined }), alert('other service', { services: ['mail'] }), alert('namesake', { serviceNamespace: 'bank' }),
    alert('staging', { environment: 'staging' }), alert('pending', { state: 'pending' }),
    alert('earlier', { since: at(-30), resolvedAt: at(-10) }), alert('old', { since: at(-300) }), alert('later', { since: at(50) }),
  ];
  const moments = momentsOf(incident, [], alerts, at(60)).filter((m) => m.what.endsWith(':'));
  assert.deepEqual(moments.map((m) => `${m.what} ${m.subject}`), [
    'Alert fired: caller', 'Alert fired: edited', 'Alert ended without a recovery: edited', 'Alert resolved: caller',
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

test('an incident that became worse has not ended, and links both ways', () => {
  const moments = momentsOf({ ...incident, previous: 'p', next: 'n' }, [], [], at(60)).filter((m) => m.what.startsWith('The problem'));
  assert.deepEqual(moments.map((m) => [m.at, m.link?.id]), [[at(0), 'p'], [at(20), 'n']]);
});

test('the timeline does not say that an alert was sent if nobody got it', () => {
  const said = (more: Partial<Incident>) => momentsOf({ ...incident, ...more }, [], [], at(30)).filter((m) => m.at === at(3)).map((m) => [m.what, m.subject]);
  assert.deepEqual(said({ sentTo: ['on-call', 'team'] }), [['Sent to', 'on-call and team']]);
  assert.deepEqual(said({ delivery: {} }), [['Alert raised', '(No route matches)']]);
  assert.deepEqual(said({ delivery: { muted: ['team'] }, events: [{ at: at(3), kind: 'raised', severity: 'major' }] }), [['Alert raised as major', '(Muted for: team)']]);
});

test('the timeline has the mute, the rise and each message, at their own times', () => {
  const events = [
    { at: at(3), kind: 'raised', severity: 'major' },
    { at: at(3) + 1, kind: 'sent', severity: 'major', receiver: 'on-call' }, { at: at(3) + 9, kind: 'sent', severity: 'major', receiver: 'team' },
    { at: at(5), kind: 'muted', mute: 'm', by: 'ann', until: at(65) },
    { at: at(8), kind: 'rose', severity: 'critical' }, { at: at(8), kind: 'raised', severity: 'critical' },
    { at: at(12), kind: 'sent', severity: 'critical', receiver: 'team' }, { at: at(11), kind: 'unmuted', mute: 'm' },
  ];
  const moments = momentsOf({ ...incident, review: undefined, sentTo: ['on-call', 'team'], events } as Incident, [], [], at(60));
  assert.deepEqual(moments.map((m) => [new Date(m.at).getUTCMinutes(), m.what, m.subject ?? []].flat().join(' ')), [
    '0 The problem began', '3 Alert raised as major', '3 Sent to on-call and team', '5 Muted for 1 h by ann', '8 It rose to critical',
    '8 Another alert raised as critical', '11 The mute no longer applied', '12 Sent as critical to team', '20 The problem ended', '25 Its alert was resolved',
  ]);
});
