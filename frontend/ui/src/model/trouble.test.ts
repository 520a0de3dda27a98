import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Row } from './service-map';
import { endedBriefly, endedWords, hadTrouble, isUnhealthy, rowAsOfNow } from './trouble';

const today = (hour: number, minute: number): number => new Date().setHours(hour, minute, 0, 0);
const failed = { trouble: 'failing', since: today(12, 59), until: today(13, 2) };
const change = { of: 'errors', before: 0, now: 0.03, worse: true };

test('trouble that has ended is not unhealthy, and has the past tense and its times', () => {
  const row = rowAsOfNow({ trouble: ['failing'], ended: [failed], change } as Row);
  assert.deepEqual([isUnhealthy(row), row.change, hadTrouble(row, 'failing')], [false, undefined, true]);
  assert.deepEqual(endedWords(row), ['failed 12:59–13:02']);
});

test('trouble that came back has both times, slowness within a failure has none, and a node has the worst', () => {
  const again = { ...failed, since: today(13, 10), until: today(13, 12) };
  const row = { ended: [failed, again, { ...failed, trouble: 'slower' }, { ...again, trouble: 'slower', until: today(13, 20) }] } as Row;
  assert.deepEqual(endedWords(row), ['failed 12:59–13:02 and 13:10–13:12', 'was slow 13:10–13:20']);
  assert.equal(endedBriefly(row), 'failed 12:59–13:02');
});

test('other trouble of the same calls goes on', () => {
  const slower = { ...change, of: 'p95' };
  const row = rowAsOfNow({ trouble: ['failing', 'slower'], ended: [failed], change: slower } as Row);
  assert.deepEqual([row.trouble, row.change], [['slower'], slower]);
});
