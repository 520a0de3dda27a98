import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasZeros, joinSeries, quantityOf, ranked, statisticsOf, textAmong, valueText, withZeroRatios, type Series, type WireValue } from './series';

const of = (name: string, ...values: Series['values']): Series => ({ labels: [{ key: 'span.customer', value: { stringValue: name } }], values });

/** A quarter of a step, two whole ones, and a quarter. */
const columns = { from: 750, to: 3250, step: 1000, count: 4 };

const order = (query: string, series: Series[], totals?: Series[]): string[] => ranked(series, columns, quantityOf(query), totals).map((s) => valueText(s.labels[0].value));

test('a group that only the newest column has is a series too', () => {
  const parts = [{ first: 0, series: [of('old', 1)] }, { first: 1, series: [of('old', 2, 3), of('nil', 4, 4), of('nil', 5, 5)] }, { first: 3, series: [of('new', 50)] }];
  assert.deepEqual(joinSeries(parts, 4), [of('old', 1, 2, 3, null), of('nil', null, 4, 4, null), of('nil', null, 5, 5, null), of('new', null, null, null, 50)]);
});

test('only counts are 0 without spans, and an error ratio without errors', () => {
  const zeros = ['{ .a > 1 } | rate()', '{ } | count() > 2 | count_over_time() by (name) with (extrapolate=true)', '{ } | count_distinct_over_time(.user)'];
  const gaps = ['{ } | max_over_time(duration)', '{ } | rate() by (name) | topk(2)', '{ } | rate() > 5', '({ } | rate()) + 1', '({ } | rate()) / ({ } | rate())'];
  assert.deepEqual([...zeros, ...gaps].filter(hasZeros), zeros);
  assert.deepEqual(withZeroRatios([of('a', null, null, null, 0.5)], [of('b', 1, 1, 1, 1), of('a', null, 3, 0, 2)]), [of('a', null, 0, null, 0.5)]);
});

test('series are ranked by what they measure', () => {
  const series = [of('steady', 2, 2, 2, 2), of('rare', null, 4, null, null), of('none', null, null, null, null)];
  for (const call of ['max_over_time(duration)', 'quantile_over_time(duration, 0.95)', 'avg_over_time(.size)']) assert.deepEqual(order(`{ } | ${call}`, series), ['rare', 'steady']);
  assert.deepEqual(order('({ status = error } | rate()) / ({ } | rate())', series), ['rare', 'steady']);
  for (const call of ['count_over_time()', 'sum_over_time(.size)', 'rate()']) assert.deepEqual(order(`{ } | ${call}`, series), ['steady', 'rare']);
  assert.deepEqual(order('{ } | rate()', [of('burst', 0, 0, 0, 7), of('more', 0, 1, 1, 0)]), ['more', 'burst']);
  assert.deepEqual(order('{ } | count_distinct_over_time(.user)', series, [of('steady', 2), of('rare', 4)]), ['rare', 'steady']);
});

test('steady traffic has no drop in the short columns, and a burst in one counts', () => {
  assert.deepEqual(statisticsOf([2, 8, 8, 2], columns, 'amount'), { lowest: 8, mean: 8, highest: 8, size: 20 });
  assert.deepEqual(statisticsOf([0, 0, 0, 50], columns, 'amount'), { lowest: 0, mean: 20, highest: 50, size: 50 });
  assert.deepEqual(statisticsOf([0, 8, 8, 16], columns, 'rate'), { lowest: 8, mean: 8, highest: 9.6, size: 20 });
  assert.deepEqual(ranked([of('one early span', 4, 0, 0, 0)], columns, 'rate')[0].values, [0.8, 0, 0, 0]);
  assert.deepEqual(statisticsOf([1, 2, null, 6], columns, 'level'), { lowest: 1, mean: 3, highest: 6, size: 6 });
});

test('values that read the same show their types', () => {
  const all: WireValue[] = [{ intValue: '200' }, { stringValue: '200' }, { doubleValue: 200 }, { boolValue: true }, { stringValue: 'true' }, { stringValue: '404' }, { stringValue: '404' }];
  assert.deepEqual(all.map((v) => textAmong(v, all)), ['200', '"200"', '200.0', 'true', '"true"', '404', '404']);
});
