import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { formatAgo, formatDuration, formatEstimate, formatTimeExact, groupDigits, sentence } from './format';

test('durations', () => {
  const cases: [number, string][] = [
    [0, '0 ns'], [7, '7 ns'], [999, '999 ns'], [1000, '1 µs'], [1240, '1.24 µs'], [12_400, '12.4 µs'],
    [830_400, '830 µs'], [1_000_000, '1 ms'], [1_240_000_000, '1.24 s'], [59_900_000_000, '59.9 s'],
    [60e9, '1 min'], [185e9, '3 min 5 s'], [3600e9, '1 h'], [90_061e9, '1 d 1 h'], [-2e6, '−2 ms'],
  ];
  for (const [ns, want] of cases) assert.equal(formatDuration(ns), want);
});

test('durations are those of the server', () => {
  const cases: Record<string, number> = JSON.parse(readFileSync('../../internal/figure/testdata/durations.json', 'utf8'));
  assert.deepEqual(Object.values(cases).map(formatDuration), Object.keys(cases));
});

test('moments keep every digit', () => {
  assert.equal(formatTimeExact(1_700_000_000_123_456_789n), '2023-11-14T22:13:20.123456789Z');
});

test('ages', () => {
  const at = (s: number): string => formatAgo(0n, s * 1000);
  assert.deepEqual([at(1), at(42), at(60), at(7300), at(200_000)], ['just now', '42 seconds ago', '1 minute ago', '2 hours ago', '2 days ago']);
});

test('an estimate claims three digits', () => {
  assert.deepEqual([7, 123_095].map(formatEstimate), ['7', '123\u2009000']);
});

test('digits are grouped', () => {
  assert.deepEqual([groupDigits(7), groupDigits(1234), groupDigits(1234567)], ['7', '1\u2009234', '1\u2009234\u2009567']);
});

test('a sentence does not change the name with which it begins', () => {
  assert.deepEqual(['ask for less', 'namespace-restricted users cannot', 'ruler.stored.enabled is false', 'http_route is no label', 'groupBy: empty', ''].map(sentence),
    ['Ask for less.', 'Namespace-restricted users cannot.', 'ruler.stored.enabled is false.', 'http_route is no label.', 'groupBy: empty.', '']);
});
