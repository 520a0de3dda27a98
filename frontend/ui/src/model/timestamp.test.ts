import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fixedRange, rangeUpTo, rangeWords, shifted, sinceStart, zoomedOut } from './time-range';
import { parseTimestamp, rangeOfText } from './timestamp';

process.env.TZ = 'Europe/Berlin';
const at = Date.parse('2026-03-04T13:05:06Z');
const hour = 3600e3;
const now = at + 20 * hour;

test('the words for a range have its seconds, if it has any', () => {
  assert.equal(rangeWords(fixedRange(at, at + hour)), '2026-03-04 14:05:06 to 15:05:06');
  assert.equal(rangeWords(fixedRange(at - 6000, at - 6000 + hour)), '2026-03-04 14:05 to 15:05');
});

test('timestamps are read as people bring them', () => {
  const whole = [
    '2026-03-04T13:05:06Z', '2026-03-04t13:05:06z', '2026-03-04 14:05:06', '2026-03-04, 14:05:06', '2026/03/04 14:05:06',
    '2026-03-04T18:35:06+05:30', '2026-03-04 08:05:06-05', '2026-03-04 08:05:06 UTC−5', '2026-03-04 18:35:06 +0530',
    '2026-03-04 14:05:06 +0100 CET m=+0.25', '2026-03-04T14:05:06+01:00[Europe/Berlin]', ' "2026-03-04T13:05:06Z",\n',
    '[04/Mar/2026:06:05:06 -0700]', 'Wed, 04 Mar 2026 13:05:06 GMT', 'Wednesday, 04-Mar-26 13:05:06 GMT', 'Wed Mar  4 14:05:06 2026',
    'Wed Mar  4 13:05:06 UTC 2026', 'Wed Mar 04 2026 14:05:06 GMT+0100 (Central European Standard Time)', 'Mar  4 14:05:06',
    'March 4, 2026, 2:05:06 PM', '14:05:06', '13:05:06Z', '1772629506', "('1772629506')", '1.772629506e+09',
    '2026-03-04 14:05:06,000 ERROR x', '[2026-03-04T13:05:06Z] [warn] retry at 15:00', '2026-03-04 13:05:06 UTC - INFO - x',
  ];
  for (const text of whole) assert.equal(parseTimestamp(text, now), at, text);
  const fractions = ['2026-03-04 14:05:06,120', '2026-03-04T13:05:06.120456789Z', 'Mar 4, 2026 @ 14:05:06.12', '1772629506.12', '1772629506120', '1772629506120000', '1772629506120000000'];
  for (const text of fractions) assert.equal(parseTimestamp(text, now), at + 120, text);
  assert.equal(parseTimestamp('2026-07-01', now), Date.parse('2026-06-30T22:00Z'));
  assert.equal(parseTimestamp('Dec 31 12:30 AM', now), Date.parse('2025-12-30T23:30Z'));
});

test('times are read as people type them', () => {
  // It is 10:05 on 5 March.
  const typed = {
    '2pm': '03-04T14:00', '9 AM': '03-05T09:00', '12am': '03-05T00:00', '2:30 p.m.': '03-04T14:30', 'today 9:50': '03-05T09:50', 'Today at 2pm': '03-05T14:00',
    'yesterday 14:00': '03-04T14:00', 'yesterday, 9:50': '03-04T09:50', '2pm yesterday': '03-04T14:00', 'yesterday 13:00 UTC': '03-04T14:00', 'Mar 3 2pm': '03-03T14:00',
  };
  for (const [text, want] of Object.entries(typed)) assert.equal(parseTimestamp(text, now), Date.parse(`2026-${want}+01:00`), text);
  assert.equal(parseTimestamp('now', now), now);
});

test('a date alone is that whole day, and a moment has half an hour around it', () => {
  const range = (from: string, to: string) => fixedRange(Date.parse(from), Date.parse(to));
  for (const text of ['2026-03-04', 'Mar 4', 'yesterday']) assert.deepEqual(rangeOfText(text, now), range('2026-03-03T23:00Z', '2026-03-04T23:00Z'), text);
  assert.deepEqual(rangeOfText('2026-03-29', now), range('2026-03-28T23:00Z', '2026-03-29T22:00Z'), 'a day of 23 hours');
  assert.deepEqual(rangeOfText('2026-03-04 00:00', now), range('2026-03-03T22:45Z', '2026-03-03T23:15Z'));
  assert.equal(parseTimestamp('2025-12-31', now, 'end'), Date.parse('2025-12-31T23:00Z'));
});

test('a text that names no single moment gets the cause', () => {
  const causes = {
    '""': /Enter a date/, 'soon': /no timestamp/, '13pm': /No day has/, '2.30pm': /no timestamp/, '-5': /no timestamp/, '2026-03-04T14': /no timestamp/, '2026-03-04 14:05:6': /no timestamp/,
    '2026-03-04 14:05 2026-03-05 14:05': /no timestamp/, '03/04/2026 14:05': /day and month/, '2026-03-04 14:05 IST': /“IST”/,
    '2026-03-04 14:05 (PST)': /“PST”/, '2026-02-29 14:05': /no such date/, '2026-13-01': /no such date/, '2026-03-04 25:00': /No day has/, '2026-03-04 14:05+25:00': /offset/,
    '20260304140506': /digits/, '0': /digits/, '0099-01-01T00:00:00Z': /year/, '9999-12-31': /year/, '2026-03-29 02:30': /skip/, '2026-10-25 02:30': /repeat/,
  };
  for (const [text, cause] of Object.entries(causes)) assert.match(String(parseTimestamp(text, now)), cause, text);
});

const lastHour = { from: now - hour, to: now, lookback: '1h' };

test('a range moves by half its length, and stays between 1970 and now', () => {
  const earlier = shifted(lastHour, -1, now);
  assert.deepEqual(earlier, fixedRange(now - 1.5 * hour, now - 0.5 * hour));
  assert.deepEqual(shifted(shifted(earlier, -1, now), 1, now), earlier);
  assert.equal(shifted(earlier, 1, now + 5000).lookback, '1h');
  assert.deepEqual(shifted(fixedRange(1, hour + 1), -1, now), fixedRange(0, hour));
  assert.deepEqual(shifted(fixedRange(now + hour, now + 2 * hour), -1, now), fixedRange(now + 0.5 * hour, now + 1.5 * hour));
});

test('zooming out doubles a range, and a relative one stays relative', () => {
  assert.equal(zoomedOut(lastHour, now).lookback, '2h');
  assert.deepEqual(zoomedOut(fixedRange(at, at + 2 * hour), now), fixedRange(at - hour, at + 3 * hour));
  assert.deepEqual(zoomedOut(fixedRange(0, hour), now), fixedRange(0, 2 * hour));
  assert.equal(zoomedOut(fixedRange(0, now), now).from, 0);
});

test('the range of the newest spans has them, and follows those that still arrive', () => {
  assert.deepEqual(rangeUpTo(at, lastHour, now), fixedRange(at + 54e3 - hour, at + 54e3));
  assert.equal(rangeUpTo(now - 1000, fixedRange(0, hour), now).lookback, '1h');
});

test('the range of an ongoing incident stays relative, and has no time before it', () => {
  assert.deepEqual([now - 750e3, now - 9 * hour].map((since) => sinceStart(since, lastHour).lookback), ['12m', '1h']);
});
