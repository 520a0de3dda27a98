import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Episode } from '../../api/alerts';
import type { Findings } from '../../api/findings';
import type { Incident } from '../../api/incidents';
import { lineEntries } from '../../model/incidents';
import { momentsOf } from './facts';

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
    'pay 2', 'The problem began', 'Clew noticed it', 'Its alert was opened', 'ann', 'caller', 'any', 'The problem ended', 'caller', 'Its alert was resolved',
  ]);
});

test('the time line adds the incidents that the findings leave out, and puts no problem last', () => {
  const found = { findings: [{ incidentId: 'b' }, { incidentId: 'c' }], reviews: { b: { status: 'dismissed', at: 1 } } } as unknown as Findings;
  assert.deepEqual(lineEntries(found, [{ ...incident, id: 'c' }, incident]).map((e) => e.id), ['c', 'a', 'b']);
});
