import assert from 'node:assert/strict';
import { test } from 'node:test';
import { agoOf, earlierSentence, previousSentence, readVersus, versusWords, type Earlier } from './versus';

// The clocks went forward on 29 March 2026 at 02:00, and back on 25 October at 03:00.
process.env.TZ = 'Europe/Berlin';

const hour = 3600e3;
const at = (local: string): number => new Date(`2026-${local}`).getTime();
const range = (from: string, to: string) => ({ start: at(from), end: at(to) });

test('an earlier day has the same local hours', () => {
  for (const [day, versus, hours] of [
    ['03-28', 'yesterday', 24], ['03-29', 'yesterday', 23], ['03-30', 'yesterday', 24], ['10-25', 'yesterday', 25],
    ['03-28', 'last-week', 168], ['04-04', 'last-week', 167], ['10-27', 'last-week', 169],
  ] as const) {
    assert.equal(agoOf(range(`${day}T09:00`, `${day}T10:00`), versus, at('12-01T00:00')), hours * hour, `${day} ${versus}`);
  }
  // The hours that are still to come do not count.
  assert.equal(agoOf(range('10-25T00:00', '10-25T23:00'), 'yesterday', at('10-25T01:00')), 24 * hour);
});

test('the address has the choice, and its name suits the time range', () => {
  assert.deepEqual(['versus=last-week', 'versus=constructor', ''].map((q) => readVersus(new URLSearchParams(q))), ['last-week', '', '']);
  const names = (day: string) => (['', 'yesterday', 'last-week'] as const).map((v) => versusWords(v, range(`${day}T09:00`, `${day}T10:00`), at('06-10T12:00')));
  assert.deepEqual(names('06-10'), ['previous period', 'yesterday', 'last week']);
  assert.deepEqual(names('06-08'), ['previous period', 'day before', 'week before']);
});

test('the label has the earlier time, and what is missing is no change', () => {
  const now = at('06-10T12:00');
  const today = range('06-10T09:00', '06-10T10:00');
  const said = (e: Partial<Earlier>) => earlierSentence({ ...range('06-09T09:00', '06-09T10:00'), step: 60e3, coverage: 'whole', ...e }, today, 'yesterday', now);
  const time = '9 Jun 09:00 to 10:00';
  assert.equal(said({}), `The dashed lines show ${time}. No large change since then.`);
  assert.equal(said({ changes: [{ of: 'p95', before: 0.1, now: 0.3, worse: true }] }), `The dashed lines show ${time}. Since then: p95 3×.`);
  assert.equal(said({ coverage: 'none' }), `No calls are stored for ${time}, so nothing is compared.`);
  assert.equal(said({ coverage: 'none', expired: true }), `${time} is beyond the retention, so nothing is compared.`);
  assert.match(said({ coverage: 'part' }), /A part of that time has no calls, so no totals are compared\.$/);
  assert.match(said({ coverage: 'part', expired: true }), /A part of that time is beyond the retention, so no totals/);
  assert.match(said({ coverage: 'overlap' }), /overlaps the time range, so no totals/);
  assert.match(said({ coverage: 'unread' }), /^Not all calls could be read/);
  assert.equal(previousSentence(today, [1, 2], now), 'The dashed lines show 08:00 to 09:00.');
  assert.match(previousSentence(today, [null, 2], now), /only a part has data/);
  assert.match(previousSentence(today, undefined, now), /nothing is compared/);
});

test('the label says if the clocks have changed within a range', () => {
  const earlier: Earlier = { ...range('03-28T01:00', '03-28T06:00'), step: 60e3, coverage: 'whole' };
  assert.match(earlierSentence(earlier, range('03-29T00:00', '03-29T06:00'), 'yesterday', at('03-29T12:00')), /The clocks have changed/);
});
