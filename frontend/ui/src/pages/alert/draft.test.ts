import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StoredRule } from '../../api/alerts';
import { readSubject, subjectParams, type Subject } from '../../model/alert-subject';
import { blank, conditionOf, draftOf, isTraceQL, namingOf, parseThreshold } from './draft';
import { measuresOf } from './measures';

test('thresholds are read as people write them', () => {
  for (const [unit, text, want] of [
    ['ratio', '99.9', 0.999], ['ratio', ' 0,7 % ', 0.007], ['seconds', '250', 0.25], ['seconds', '1,5 S', 1.5], ['rate', '2/s', 2], ['', '1 000', 1000], ['', '−3', -3],
    ['', '1,000', null], ['seconds', '1,000ms', null], ['', '', null], ['', '0x10', null], ['', '1e999', null], ['ratio', '5s', null],
  ] as const) assert.equal(parseThreshold(unit, text), want, text);
});

test('a ratio that holds always or never is refused', () => {
  const refuses = (op: '>' | '<', threshold: string) => 'threshold' in conditionOf({ ...blank, unit: 'ratio', op, threshold }, 'a', { service: '' }).mistakes;
  assert.deepEqual(['500 %', '100', '-1', '99.9', '0'].map((text) => refuses('>', text)), [true, true, true, false, false]);
  assert.deepEqual(['101', '0', '100'].map((text) => refuses('<', text)), [true, true, false]);
});

test('no label silently replaces a field or another label', () => {
  const naming = (labels: string, severity = 'warning') => namingOf({ ...blank, labels, severity }, 'n');
  assert.match(naming('severity=critical').mistakes.labels!, /already warning/);
  assert.match(naming('team=a\nteam=b').mistakes.labels!, /two values/);
  assert.deepEqual(naming('severity=warning').mistakes, {});
  assert.deepEqual(naming('severity=page', '').naming.labels, { severity: 'page' });
});

test('a rule that is opened and saved stays the same', () => {
  const texts = { id: 'i', revision: 3, name: 'n', environment: 'prod', labels: { team: 'two\nlines', severity: 'page' }, annotations: { runbook: 'r', summary: 's' } };
  const rules: StoredRule[] = [
    { ...texts, alert: { query: '{} | rate()', op: '<', threshold: 0.07, unit: 'ratio', window: '7m', for: '3m' } },
    { ...texts, objective: { service: 's', spanName: 'x', target: 0.9995, fasterThan: '333ms', ignoreErrors: true, window: '12h', minCalls: 5 } },
  ];
  for (const rule of rules) {
    const d = draftOf(rule);
    assert.deepEqual({ ...namingOf(d, d.name!, rule).naming, ...conditionOf(d, d.query, rule.objective!).condition }, rule);
  }
});

test('names stay text in URLs and queries', () => {
  const name = 'a"} or b|c\\\n';
  const subjects: Subject[] = [
    { of: 'service', service: { name, serviceNamespace: '' }, operation: name, kind: '"', role: 'probe' }, { of: 'dependency', name, kind: 'queue' }, { of: 'models', model: name, service: name },
  ];
  for (const s of subjects) {
    assert.deepEqual(readSubject(new URLSearchParams(subjectParams(s))), s);
    for (const query of measuresOf(s).map((m) => m.query('5m'))) {
      assert.ok(query.includes('"a\\"} or b|c\\\\\\n"') && !isTraceQL(query), query);
      assert.doesNotMatch(query.replace(/"(\\.|[^"\\])*"/g, ''), /"|or b/);
    }
  }
});
