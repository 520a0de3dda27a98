import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StageName } from '../../api/graph';
import { readSubject, subjectParams } from '../../model/alert-subject';
import type { Health } from '../../model/service-map';
import { measuresOf } from '../alert/measures';
import { figures, toneOfFigure } from '../map/words';
import { connectionsOf } from './subject';

const row = (service: string, stage: StageName, operation: string) =>
  ({ service, stage, query: `{ resource.service.name = "${service}" && span:operation = "${operation}" && span:environment = "a\\"b" }` });

test('the editor offers the failed connections of each caller, counted once', () => {
  const offered = (connections?: string): string | undefined => {
    const params = new URLSearchParams(subjectParams({ of: 'dependency', name: 'db', kind: 'database', connections }));
    return measuresOf(readSubject(params)).find((m) => m.title === 'Failed connections')?.query('5m');
  };
  const stages = [row('api', 'connect', 'pg.connect'), row('api', 'pool', 'pg-pool.connect'), row('job', 'connect', 'connect'), row('go', 'part', 'sql.rows')];
  assert.equal(offered(connectionsOf(stages)),
    '{ (resource.service.name = "api" && span:operation = "pg-pool.connect") || (resource.service.name = "job" && span:operation = "connect") } | { status = error } | count_over_time()');
  assert.equal(offered(connectionsOf(stages.slice(3))), undefined);
});

test('the error ratio of calls is not red for failed connections', () => {
  const tone = (errors: number) => toneOfFigure({ now: { calls: 100, errors }, trouble: ['failing'], failedStage: { stage: 'pool', errors: 30 } } as Health, figures[1]);
  assert.equal(tone(0), undefined);
  assert.equal(tone(60), 'failing');
});

test('the colour of a figure is that of its incident: amber only if that is minor', () => {
  const tone = (trouble: string, minor: boolean) =>
    figures.flatMap((f) => toneOfFigure({ now: { calls: 9, errors: 1 }, trouble: [trouble], problem: { minor } } as Health, f) ?? [])[0];
  assert.deepEqual([tone('slower', false), tone('failing', true)], ['failing', 'minor']);
});
