import assert from 'node:assert/strict';
import { test } from 'node:test';
import { measureKeys, measureQuery, readMeasure, takesField, withWeights } from './traceql-measure';
import { fieldsOf } from './traceql-query';

test('a picked measure is read back', () => {
  for (const measure of measureKeys) {
    for (const [spans, by, hints] of [['{ }', '', ''], ['{ .a = "by / with" } > { .b / 2 > 1 }', 'name, span."a $& b"', 'with (extrapolate=true)']]) {
      const picked = { spans, measure, field: takesField(measure) ? 'span."$& size"' : undefined, by, hints };
      assert.deepEqual(readMeasure(measureQuery(picked)), picked);
    }
  }
  assert.equal(measureQuery({ spans: '{ .a = 1 }', measure: 'errors', by: 'name' }), '({ .a = 1 && status = error } | rate() by (name)) / ({ .a = 1 } | rate() by (name))');
});

test('an error ratio by the rules of the tenant is read back', () => {
  const [gained, lost] = ['span:outcome = "refused" && span:code = 429', '!((span:operation = "GET /a" && span:outcome = "failed"))'];
  for (const failed of [`(span:outcome = "failed" || (${gained}))`, `span:outcome = "failed" && ${lost}`, `(span:outcome = "failed" || (${gained})) && ${lost}`]) {
    for (const spans of ['{ }', '{ .a = 1 }', '{ .a = 1 } >> { .b = 2 }']) {
      const picked = { spans, measure: 'errors' as const, field: undefined, by: 'name', hints: '', failed };
      assert.deepEqual(readMeasure(measureQuery(picked)), picked);
    }
  }
  assert.equal(readMeasure('({ span:outcome = "failed" && .a = 1 } | rate()) / ({ } | rate())'), undefined);
});

test('a typed query is a measure only if it means the same', () => {
  assert.equal(readMeasure('{}|quantile_over_time(duration,.95) by(name)')?.measure, 'p95');
  for (const query of ['', '{ }', '{ } | rate() > 1', '{ } | rate() by (name) | topk(3)', '{ } | quantile_over_time(duration, .5, .9)', '({ .a = 1 } | rate()) / ({ } | rate())', '{ } | rate() /']) {
    assert.equal(readMeasure(query), undefined, query);
  }
});

test('a grouping may have several fields', () => {
  assert.equal(fieldsOf('name,resource.service.name , span."a, b", user name,'), 'name, resource.service.name, span."a, b", ."user name"');
  assert.equal(fieldsOf(' '), '');
});

test('weights join the other hints, and leave a typed choice alone', () => {
  assert.equal(withWeights('{ } | rate()'), '{ } | rate() with (extrapolate=true)');
  assert.equal(withWeights('{ } | rate() with (exemplars=0)'), '{ } | rate() with (exemplars=0, extrapolate=true)');
  for (const typed of ['{ } | rate() with (extrapolate=false)', '{ } | rate() with (extrapolate=true)']) assert.equal(withWeights(typed), typed);
});
